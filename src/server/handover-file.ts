import { existsSync, readFileSync, rmSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { PRIVATE_FILE } from '../core/mode.ts'
import type { HandoverFile } from '../state/options.ts'
import { giveToOwner } from '../store/sqlite/files.ts'
import type { Logger } from './log.ts'
import { VERSION } from './version.ts'

const CHECKSUM_BYTES = 4

/** Keeps the hash trees of kept lists in a data directory. The file needs no sync, since it has a checksum. */
export function openHandoverFile(data: string, logger: Logger): HandoverFile {
  const path = join(data, 'kept-trees')
  return {
    take() {
      if (!existsSync(path)) return undefined
      try {
        const file = readFileSync(path)
        rmSync(path)
        const bytes = file.subarray(CHECKSUM_BYTES)
        return computeChecksum(bytes).equals(file.subarray(0, CHECKSUM_BYTES)) ? bytes : undefined
      } catch (error) {
        logger.warn({ err: error, path }, 'the saved hashes of kept lists could not be read')
        return undefined
      }
    },
    async save(bytes) {
      await writeFile(path, [computeChecksum(bytes), bytes], { mode: PRIVATE_FILE })
      giveToOwner(path)
    },
  }
}

/** It covers the version, since another release may hash or select entries differently. */
function computeChecksum(bytes: Uint8Array): Buffer {
  const checksum = Buffer.alloc(CHECKSUM_BYTES)
  checksum.writeUInt32BE(crc32(bytes, crc32(VERSION)))
  return checksum
}
