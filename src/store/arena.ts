// Reusable memory for encoded values and their keys. A buffer for each value would cost some 300 bytes
// of headers, and evicted values would wait for the garbage collector, which lets old garbage grow to
// several times what is alive: 64 MiB of values were seen to take 240 MiB of the process.

import { Widener } from './columns.js'
import type { AsciiKeys } from './ascii-keys.js'
import type { Access } from './columns.js'
import type { Keys } from './slots.js'

/** Short values share blocks of this size, each block for slots of one size. */
const BLOCK_BYTES = 64 * 1024
/** Longer values get their own buffers: they would waste too much of a block. */
export const MAX_PACKED_BYTES = BLOCK_BYTES / 4
/** Offsets and lengths of slots are multiples of this. Addresses count in these units, so 32 bits cover 32 GiB. */
const UNIT = 8
const UNITS_IN_BLOCK = BLOCK_BYTES / UNIT
/** The low bits of an address, which hold the offset. */
const OFFSET_BITS = 31 - Math.clz32(UNITS_IN_BLOCK)
const MAX_BLOCKS = 2 ** 32 / UNITS_IN_BLOCK - 1
/** The null address. */
export const NOWHERE = 2 ** 32 - 1
/** Limit on empty blocks that are kept for reuse; the others go to the garbage collector. */
const MAX_SPARE_BLOCKS = 16

/** One piece of memory, as bytes and as words of 32 bits. */
export interface Memory { readonly bytes: Uint8Array, readonly words: Uint32Array }

const IS_LITTLE_ENDIAN = new Uint8Array(Uint16Array.of(1).buffer)[0] === 1

/** From this length on, copying through a view is faster than copying word by word. */
const MIN_VIEWED_BYTES = 256

/** Copies a value; both offsets must be word-aligned. Up to three bytes after the value may be copied too. */
export function copyWords (from: Memory, at: number, to: Uint32Array, toAt: number, length: number): void {
  const count = (length + 3) >>> 2
  const source = at >>> 2
  const target = toAt >>> 2
  if (length >= MIN_VIEWED_BYTES) {
    to.set(from.words.subarray(source, source + count), target)
    return
  }
  const { words } = from
  let i = 0
  // V8 checks both arrays anew in each round of a loop
  for (; i + 4 <= count; i += 4) {
    to[target + i] = words[source + i] as number
    to[target + i + 1] = words[source + i + 1] as number
    to[target + i + 2] = words[source + i + 2] as number
    to[target + i + 3] = words[source + i + 3] as number
  }
  for (; i < count; i++) to[target + i] = words[source + i] as number
}

interface Block {
  readonly memory: Memory
  /** The same memory as a Buffer, for reading strings: a view per string would cost more than the string. */
  letters: Buffer | undefined
  slotBytes: number
  /** Offsets of slots that were in use and are free. */
  free: number[]
  /** Offset of the first slot that was never used. */
  unused: number
  used: number
}

/**
 * The slot size for `length` bytes: the next size up. There are eight sizes to each doubling, so that
 * at most an eighth of a slot is wasted, and 1/16 on average.
 */
export function slotBytes (length: number): number {
  if (length > MAX_PACKED_BYTES) return length
  if (length <= UNIT) return UNIT
  const step = Math.max(UNIT, 2 ** (28 - Math.clz32(length - 1)))
  return Math.ceil(length / step) * step
}

const WIDE_LETTER = /[\u0100-\uffff]/

/** Whether a text may be stored here: with one byte a letter, and not too long. */
export function isPackable (text: string): boolean {
  return text.length <= MAX_PACKED_BYTES && !WIDE_LETTER.test(text)
}

export class Arena {
  #maxBlocks = 0
  /**
   * Indexed by block number. An address is that number times the {@link UNIT}s in a block, plus the offset in units.
   */
  readonly #blocks: Array<Block | undefined> = []
  readonly #unusedNumbers: number[] = []
  readonly #spare: Memory[] = []
  /** Numbers of the blocks that have room, by slot size. */
  readonly #open = new Map<number, number[]>()

  /** @param maxBytes - what all blocks together may take */
  constructor (maxBytes: number) {
    this.resize(maxBytes)
  }

  /** Changes the limit. Existing blocks stay, even above it. */
  resize (maxBytes: number): void {
    this.#maxBlocks = Math.min(MAX_BLOCKS, Math.floor(maxBytes / BLOCK_BYTES))
  }

  /** Bytes of the blocks that hold values. */
  get bytes (): number {
    return (this.#blocks.length - this.#unusedNumbers.length) * BLOCK_BYTES
  }

  /**
   * Copies a value in.
   * @returns its address, or undefined if it needs its own buffer: it is too long, or the arena is full
   */
  store (bytes: Uint8Array): number | undefined {
    const address = this.#take(bytes.byteLength)
    if (address !== undefined) this.memoryAt(address).bytes.set(bytes, this.offsetOf(address))
    return address
  }

  /** As {@link store}, a byte a letter. @returns undefined also for a text that is not {@link isPackable} */
  storeText (text: string): number | undefined {
    const address = isPackable(text) ? this.#take(text.length) : undefined
    if (address === undefined) return undefined
    const { bytes } = this.memoryAt(address)
    const offset = this.offsetOf(address)
    for (let i = 0; i < text.length; i++) bytes[offset + i] = text.charCodeAt(i)
    return address
  }

  text (address: number, length: number): string {
    const block = this.#blockOf(address)
    const offset = this.offsetOf(address)
    block.letters ??= Buffer.from(block.memory.bytes.buffer)
    return block.letters.toString('latin1', offset, offset + length)
  }

  /** Whether the string at `address` equals `text`. The caller compares the lengths. */
  isText (address: number, text: string): boolean {
    const { bytes } = this.memoryAt(address)
    const offset = this.offsetOf(address)
    for (let i = 0; i < text.length; i++) if (bytes[offset + i] !== text.charCodeAt(i)) return false
    return true
  }

  /** A view of the value. Do not keep it: once the value is freed, others overwrite it. */
  view (address: number, length: number): Uint8Array {
    const offset = this.offsetOf(address)
    return this.memoryAt(address).bytes.subarray(offset, offset + length)
  }

  #take (length: number): number | undefined {
    if (length > MAX_PACKED_BYTES) return undefined
    const size = slotBytes(length)
    const number = this.#open.get(size)?.at(-1) ?? this.#openBlock(size)
    const block = number === undefined ? undefined : this.#blocks[number]
    if (number === undefined || block === undefined) return undefined
    let offset = block.free.pop()
    if (offset === undefined) {
      offset = block.unused
      block.unused += size
    }
    block.used++
    if (isFull(block)) this.#open.get(size)?.pop()
    return number * UNITS_IN_BLOCK + offset / UNIT
  }

  free (address: number): void {
    const number = address >>> OFFSET_BITS
    const block = this.#blockOf(address)
    const open = this.#open.get(block.slotBytes) ?? []
    if (isFull(block)) open.push(number)
    block.free.push(this.offsetOf(address))
    if (--block.used > 0) return
    open.splice(open.indexOf(number), 1)
    this.#blocks[number] = undefined
    this.#unusedNumbers.push(number)
    if (this.#spare.length < MAX_SPARE_BLOCKS) this.#spare.push(block.memory)
  }

  #openBlock (size: number): number | undefined {
    if (this.#unusedNumbers.length === 0 && this.#blocks.length >= this.#maxBlocks) return undefined
    const number = this.#unusedNumbers.pop() ?? this.#blocks.length
    this.#blocks[number] = {
      memory: this.#spare.pop() ?? newMemory(),
      letters: undefined,
      slotBytes: size,
      free: [],
      unused: 0,
      used: 0
    }
    const open = this.#open.get(size)
    if (open === undefined) this.#open.set(size, [number])
    else open.push(number)
    return number
  }

  /** The memory of the block that holds an address. The value starts at {@link offsetOf} the address. */
  memoryAt (address: number): Memory {
    return this.#blockOf(address).memory
  }

  offsetOf (address: number): number {
    return (address & (UNITS_IN_BLOCK - 1)) * UNIT
  }

  #blockOf (address: number): Block {
    const block = this.#blocks[address >>> OFFSET_BITS]
    if (block === undefined) throw new RangeError(`nothing is stored at ${address}`)
    return block
  }
}

function newMemory (): Memory {
  const bytes = new Uint8Array(BLOCK_BYTES)
  return { bytes, words: new Uint32Array(bytes.buffer) }
}

function isFull (block: Block): boolean {
  return block.free.length === 0 && block.unused + block.slotBytes > BLOCK_BYTES
}

// The keys of a store by slot, in the arena rather than on the garbage collector's heap. On the heap, a key
// would be in the old generation when it is evicted, and would wait for a full collection.

/**
 * Other tables start with 64 slots and grow at the same rate, so this size keeps them from all being copied at once.
 */
const FIRST_SIZE = 72

export class PackedKeys implements Keys {
  readonly #arena: Arena
  #address = new Uint32Array(FIRST_SIZE)
  #length = new Uint16Array(FIRST_SIZE)
  static readonly #columns: ReadonlyArray<Access<PackedKeys>> = [
    [keys => keys.#address, (keys, column) => { keys.#address = column }],
    [keys => keys.#length, (keys, column) => { keys.#length = column }]
  ]

  readonly #widener = new Widener(this, PackedKeys.#columns, FIRST_SIZE)
  /** Keys that are not in the arena, by slot. */
  readonly #unpacked = new Map<number, string>()

  constructor (arena: Arena) {
    this.#arena = arena
  }

  set (slot: number, key: string): void {
    if (slot >= this.#widener.dueAt) this.#widener.reach(slot)
    const address = this.#arena.storeText(key)
    this.#address[slot] = address ?? NOWHERE
    this.#length[slot] = key.length
    if (address === undefined) this.#unpacked.set(slot, key)
  }

  get (slot: number): string {
    const address = this.#address[slot] as number
    return address === NOWHERE
      ? (this.#unpacked.get(slot) as string)
      : this.#arena.text(address, this.#length[slot] as number)
  }

  /** The arena address of a slot's key; {@link NOWHERE} = the key is not in the arena. */
  addressOf (slot: number): number {
    return this.#address[slot] as number
  }

  lengthOf (slot: number): number {
    return this.#length[slot] as number
  }

  is (slot: number, key: string): boolean {
    const address = this.#address[slot] as number
    if (address === NOWHERE) return this.#unpacked.get(slot) === key
    return this.#length[slot] === key.length && this.#arena.isText(address, key)
  }

  isBytes (slot: number, keys: AsciiKeys, index: number): boolean {
    const address = this.#address[slot] as number
    if (address === NOWHERE) return this.is(slot, keys.at(index))
    const { letters, starts } = keys
    const to = starts[index + 1] as number
    let i = starts[index] as number
    if (this.#length[slot] !== to - i) return false
    const { bytes, words } = this.#arena.memoryAt(address)
    let at = this.#arena.offsetOf(address)
    for (; i + 4 <= to; i += 4, at += 4) if (words[at >>> 2] !== letters.getUint32(i, IS_LITTLE_ENDIAN)) return false
    for (; i < to; i++, at++) if (bytes[at] !== letters.getUint8(i)) return false
    return true
  }

  delete (slot: number): void {
    const address = this.#address[slot] as number
    if (address === NOWHERE) this.#unpacked.delete(slot)
    else this.#arena.free(address)
  }
}
