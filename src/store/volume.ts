import { skerryError } from '../core/errors.ts'
import { FILE_HASH } from '../core/file.ts'
import type { EngineItem } from './engine.ts'
import { backupBytes } from './disk/backup.ts'
import type { Crc32 } from './disk/checksum.ts'

/** The name of the files' folder in a data directory, and of their part in a backup. */
export const FILES = 'files'

/** The bytes of a node's files. A whole file has its hash as its name, and one that is still arriving a longer name. */
export interface Volume {
  /** Resolves to undefined if nothing has this name. */
  size(name: string): Promise<number | undefined>
  /** Adds bytes at `at`, the present size. A power cut may lose them. */
  append(name: string, at: number, bytes: Uint8Array): Promise<void>
  /** Reads the bytes from `start` up to `end`, and fails if some are missing. */
  read(name: string, start: number, end: number): AsyncIterable<Uint8Array>
  /** Renames a fully received file to its hash, and resolves once that is durable. */
  finish(name: string, file: string): Promise<void>
  remove(name: string): Promise<void>
  /** Lists the whole files. */
  list(): AsyncIterable<string> | Iterable<string>
  /** Resolves to the space still available for files, in bytes. */
  room(): Promise<number>
  close?(): Promise<void>
}

/** Streams all whole files as a part of a backup. Each record is a piece, with the key `HASH OFFSET SIZE`. */
export function volumeBackup(volume: Volume, crc32: Crc32): AsyncIterable<Uint8Array> {
  async function* scan(): AsyncGenerator<EngineItem[]> {
    for await (const file of volume.list()) {
      const size = await volume.size(file)
      if (size === 0) yield [[`${file} 0 0`, new Uint8Array()]]
      if (!size) continue
      let at = 0
      for await (const bytes of volume.read(file, 0, size)) {
        yield [[`${file} ${at} ${size}`, bytes]]
        at += bytes.length
      }
    }
  }
  return backupBytes({ scan, crc32 })
}

/** Writes the next records of a backup's files. */
export async function restoreFilePieces(
  volume: Volume,
  items: readonly EngineItem[],
): Promise<void> {
  for (const [key, bytes] of items) {
    const [file = '', at, size] = key.split(' ')
    if (!FILE_HASH.test(file)) throw skerryError('BACKUP_INVALID', 'a file has no hash as its name')
    await volume.append(`${file}.part`, Number(at), bytes)
    if (Number(at) + bytes.length === Number(size)) await volume.finish(`${file}.part`, file)
  }
}
