// Reads the files that options name, in the encodings that people save them in.

import { InvalidParametersError } from '@libp2p/interface'
import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'
import { warn } from '../../util/warnings.js'
import { messageOf } from '../errors.js'

/** @param what - the flag or variable that names the file @throws InvalidParametersError */
export function readBytes (file: string, what: string): Buffer {
  try {
    return readFileSync(file)
  } catch (err) {
    throw new InvalidParametersError(`${what}: ${messageOf(err)}`)
  }
}

/** The text of a file in UTF-8 or UTF-16; undefined for any other encoding. */
export function unicodeText (bytes: Buffer): string | undefined {
  const [first, second] = bytes
  const isUtf16 =
    (first === 0xff && second === 0xfe) ||
    (first === 0xfe && second === 0xff) ||
    (bytes.length % 2 === 0 && (first === 0) !== (second === 0))
  if (isUtf16) return new TextDecoder(first === 0xfe || first === 0 ? 'utf-16be' : 'utf-16le').decode(bytes)
  return isUtf8(bytes) ? new TextDecoder().decode(bytes) : undefined
}

/**
 * The characters of Windows-1252 from 0x80 to 0x9f. The TextDecoder of Node.js 20 gives control characters there, and
 * members that share a secret may run on different versions.
 */
const WINDOWS_1252 = '€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ'

/**
 * Decodes Windows-1252, which older Windows programs write; undefined if control characters show that the bytes are not
 * text.
 */
export function windows1252Text (bytes: Buffer, file: string): string | undefined {
  const text = bytes
    .toString('latin1')
    .replace(/[\u0080-\u009f]/g, letter => WINDOWS_1252[letter.charCodeAt(0) - 0x80] as string)
  if (/[^\P{Cc}\t\r\n]/u.test(text)) return undefined
  warn('GROUPCACHE_ENCODING', `${file} is not UTF-8, and is read as Windows-1252. ` +
    'Members that read it otherwise do not find this one: save it as UTF-8')
  return text
}
