import { lstat, opendir } from 'node:fs/promises'
import { join } from 'node:path'
import type { DiskReport } from '../../core/fleet/report.ts'
import { FILES } from '../../store/volume.ts'

/** Maps the file names in a data directory to categories of disk usage. The first match counts. */
const CONTENTS: readonly (readonly [name: RegExp, what: string])[] = [
  [new RegExp(`^${FILES}$`), 'files'],
  [/^data\.sqlite-wal$/, 'the write-ahead log'],
  [/^data\.sqlite/, 'entries and their history'],
  [/^(events|hints)$/, 'events'],
  [/^index-/, 'saved indexes'],
  [/^(data\.damaged|ahead-)/, 'copies that were set aside'],
  [/^/, 'the rest of the data directory'],
]

/** Parts below this share of the used bytes are left out. */
const LEAST_SHARE = 0.01

/** Breaks down the `usedBytes` of a data directory's disk by category. */
export async function fillingOf(dir: string, usedBytes: number): Promise<DiskReport['filledBy']> {
  const parts = new Map<string, number>()
  let others = usedBytes
  for await (const { name } of await opendir(dir)) {
    const [, what] = CONTENTS.find(([pattern]) => pattern.test(name))!
    const bytes = await bytesAt(join(dir, name))
    parts.set(what, (parts.get(what) ?? 0) + bytes)
    others -= bytes
  }
  return [...parts, ['what lies outside of the data directory', others] as const]
    .filter(([, bytes]) => bytes >= LEAST_SHARE * usedBytes)
    .sort(([, a], [, b]) => b - a)
}

async function bytesAt(path: string): Promise<number> {
  try {
    const found = await lstat(path)
    let bytes = found.size
    if (!found.isDirectory()) return bytes
    for await (const { name } of await opendir(path)) bytes += await bytesAt(join(path, name))
    return bytes
  } catch (error) {
    // The file was removed meanwhile, or belongs to another user, such as `lost+found`.
    if (/^(ENOENT|EACCES)$/.test((error as NodeJS.ErrnoException).code ?? '')) return 0
    throw error
  }
}
