import { type FileHandle, open, readdir, rename, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { SnapshotFiles } from '../snapshots.ts'
import { PRIVATE_FILE } from '../../../core/mode.ts'
import { appendInSteps } from '../../../runtime/large-file.ts'
import { giveToOwner } from '../../../store/sqlite/files.ts'

const NAME = /^index-[0-9a-f]+(\.new)?$/

/** The size of a chunk's header in a snapshot file: its length, and the CRC-32 of all chunks so far. */
const HEAD_BYTES = 8

const MAX_CHUNK_BYTES = 64 * 1024 * 1024

/** The disk space that must stay free for the store; otherwise no snapshot is written. */
const MIN_FREE_BYTES = 64 * 1024 * 1024

/** Stores index snapshots in the data directory. Skips the final fsync, since checksums detect partial writes. */
export class IndexFiles implements SnapshotFiles {
  readonly #dir: string

  constructor(dir: string) {
    this.#dir = dir
  }

  async *read(name: string): AsyncGenerator<Uint8Array> {
    if (!(await readdir(this.#dir)).includes(`index-${name}`)) return
    await using file = await open(join(this.#dir, `index-${name}`))
    let sum = 0
    for (let head; (head = await readUpTo(file, HEAD_BYTES)).length === HEAD_BYTES;) {
      const chunk = await readUpTo(file, Math.min(head.readUInt32BE(0), MAX_CHUNK_BYTES))
      sum = crc32(chunk, sum)
      if (sum !== head.readUInt32BE(4)) throw new Error(`the file index-${name} is damaged`)
      yield chunk
    }
  }

  async write(name: string, chunks: Iterable<Uint8Array>): Promise<void> {
    const path = join(this.#dir, `index-${name}`)
    await rm(`${path}.new`, { force: true })
    // Create the file off the event loop, since that waits for a busy disk.
    const file = await open(`${path}.new`, 'wx', PRIVATE_FILE)
    try {
      giveToOwner(`${path}.new`)
      await appendInSteps(file, this.#framed(chunks))
      await file.close()
      await rename(`${path}.new`, path)
    } finally {
      await file.close()
      await rm(`${path}.new`, { force: true })
    }
  }

  async *#framed(chunks: Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    let sum = 0
    for (const chunk of chunks) {
      const { bavail, bsize } = await statfs(this.#dir)
      if (bavail * bsize < MIN_FREE_BYTES) throw new Error('the disk is nearly full')
      const head = Buffer.alloc(HEAD_BYTES)
      head.writeUInt32BE(chunk.length, 0)
      head.writeUInt32BE((sum = crc32(chunk, sum)), 4)
      yield* [head, chunk]
    }
  }

  async keepOnly(names: readonly string[]): Promise<void> {
    for (const file of await readdir(this.#dir)) {
      const isKept = names.some((name) => file === `index-${name}`)
      if (NAME.test(file) && !isKept) await rm(join(this.#dir, file))
    }
  }
}

/** Reads bytes into an unpooled buffer, so that the result is aligned for a view as 32-bit words. */
async function readUpTo(file: FileHandle, length: number): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafeSlow(length), 0, length)
  return buffer.subarray(0, bytesRead)
}
