// Names the machine that this process runs on, so that members know which of them die together.

import { createHash } from 'node:crypto'
import { hostname } from 'node:os'
import { readSystemFile } from '../system-file.js'

/** Linux picks this id at random at each start of the kernel, which all containers of a machine share. */
const BOOT_ID = '/proc/sys/kernel/random/boot_id'
const MACHINE_CHARACTERS = 12

/**
 * Returns the same id in all processes of a machine, in containers or not. It is a hash: other members, and other programs' logs, learn neither the kernel's id nor the host's name.
 *
 * @param read - reads a file as text
 */
export function thisMachine (read = readSystemFile): string {
  const id = read(BOOT_ID).trim()
  return createHash('sha256').update(`groupcache machine ${id === '' ? hostname() : id}`).digest('base64url').slice(0, MACHINE_CHARACTERS)
}
