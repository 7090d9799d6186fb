// Encodes values, with errors that name the key, and decides whether this member can read the bytes of other members.

import {
  AnyCodec, encodeWith, formatOf, isFresh, learnedBy, namesClasses, onlyReads, adviceFor, SizeBudget,
  type LearnedClasses
} from '../memory/codec/index.ts'
import { CodecError, ValueTooLargeError, show, showType, type KeyErrorInit } from '../base/errors.ts'
import { DEFAULT_FORMAT } from '../util/constants.ts'
import { warnOnce } from '../util/warnings.ts'
import type { GroupSettings } from './settings.ts'

type EncoderSettings<V> = Pick<GroupSettings<V>, 'codec' | 'maxValueBytes'>

export class Encoder<V> {
  /** Names the format in which this group writes values. The name travels with each value. */
  format: string
  private readonly group: string
  private readonly settings: EncoderSettings<V>
  private codec: GroupSettings<V>['codec']
  private hasWarned = false

  constructor (group: string, settings: EncoderSettings<V>) {
    this.group = group
    this.settings = settings
    this.codec = settings.codec
    this.format = formatOf(settings.codec)
  }

  /** Call this after the settings have changed. @returns whether the format is the same as before */
  reconfigure (): boolean {
    const before = this.format
    const { codec } = this.settings
    // a store's new codec has no format yet, which looks like a format without a name: it would pass off the old values
    // as those of the format that it adopts
    const isYetToLearn = codec instanceof AnyCodec && codec !== this.codec
    this.codec = codec
    this.format = formatOf(codec)
    return this.format === before && !isYetToLearn
  }

  /**
   * @param learns - the value is a result of this process, whose unlisted instances keep their classes
   * @throws CodecError | ValueTooLargeError
   */
  encode (key: string, value: V, learns = false): Uint8Array {
    const { codec, maxValueBytes: limit } = this.settings
    const budget = new SizeBudget(limit)
    try {
      const encoded: unknown = encodeWith(codec, value, this.warn, budget, learns, key)
      if (!(encoded instanceof Uint8Array)) {
        throw new TypeError(`the codec returned ${showType(encoded)} instead of a Uint8Array`)
      }
      if (this.format === '') this.format = formatOf(codec)
      // the exact size replaces the estimate
      budget.spend(encoded.length - budget.bytes)
      // a user's codec may return a view of a large or reused buffer, so cache a copy of exactly the value's bytes
      return isFresh(codec, encoded) ? encoded : new Uint8Array(encoded)
    } catch (cause) {
      throw budget.isExceeded
        ? new ValueTooLargeError({ ...this.subject(key), bytes: budget.bytes, limit })
        : new CodecError({ action: 'encode', ...this.subject(key), cause })
    }
  }

  /** Warns once per group, so that a user who counts on a class learns that it is lost. */
  private readonly warn = (what: string, instance: object): void => {
    if (this.hasWarned) return
    this.hasWarned = true
    const advice = 'Its methods and decorators are lost, so a field that the class hides, such as a password hash ' +
      `with @Exclude, may be sent to clients. ${adviceFor(instance)}`
    warnOnce('GROUPCACHE_CLASS_INSTANCE', `group ${show(this.group)}: ${what}. ${advice}`, this.group)
  }

  private subject (key: string): KeyErrorInit {
    return { group: this.group, key }
  }

  /** Whether the caller of a load may have its very result. Decoding a page takes as long as encoding it. */
  decodesToItself (value: unknown): boolean {
    return typeof value === 'string' && this.format === DEFAULT_FORMAT && onlyReads(this.codec)
  }

  /** Whether a value has instances of a class that this group has not learned. They decode to plain objects. */
  lacksClass (key: string, bytes: Uint8Array): boolean {
    return namesClasses(bytes) && this.learned?.lacks(key, bytes) === true
  }

  get learned (): LearnedClasses | undefined {
    return learnedBy(this.codec)
  }

  /** Whether another member's format is this group's. A store adopts the first format that it expects. */
  acceptFormat (format: string): boolean {
    const { codec } = this.settings
    if (!(codec instanceof AnyCodec)) return format === this.format
    const isTaken = codec.takes(format)
    this.format = codec.format
    return isTaken
  }

  /** Whether another member's value can be stored here. If the format has no name, this tries to decode the value. */
  isReadable (format: string, bytes: Uint8Array): boolean {
    if (!this.acceptFormat(format)) return false
    if (format !== '' || this.settings.codec instanceof AnyCodec) return true
    try {
      this.settings.codec.decode(new Uint8Array(bytes))
      return true
    } catch {
      return false
    }
  }
}
