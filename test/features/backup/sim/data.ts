import { createHash } from 'node:crypto'
import type { Env } from '../../../../src/core/env.ts'
import type { Bucket } from '../../../../src/features/backup/continuous/bucket.ts'
import { type Base, Catalog } from '../../../../src/features/backup/continuous/catalog.ts'
import { replay, tryBases } from '../../../../src/features/backup/continuous/replay.ts'
import {
  planRestore,
  type RestoreChoice,
} from '../../../../src/features/backup/continuous/restore-plan.ts'
import { MemoryVolume } from '../../../../src/features/files/memory-volume.ts'
import { hashOf } from '../../../../src/store/folder-volume.ts'
import { metadataKey, packStored } from '../../../../src/store/layout.ts'
import { MemoryEngine } from '../../../../src/store/memory.ts'
import { RECORD } from '../../../../src/store/records.ts'

export const DATABASES = ['events', 'store'] as const

export type Engines = Record<(typeof DATABASES)[number], MemoryEngine>

export const createEngines = (): Engines => ({
  events: new MemoryEngine(),
  store: new MemoryEngine(),
})

export const keepAsIs = async (bytes: Uint8Array) => bytes

/** Hashes all that a restore must bring back. It leaves out the lineage, which a restore rewrites. */
export function fingerprint(engines: Engines): string {
  const sum = createHash('sha256')
  for (const name of DATABASES) {
    for (const stored of engines[name].all) sum.update(packStored(stored))
    for (const [key, value] of engines[name].items('', '\x7f'))
      if (key !== metadataKey(RECORD.backupLineage) && !key.includes('secret/'))
        sum.update(`${name} ${key}`).update(value)
  }
  return sum.digest('hex')
}

export async function restore(env: Env, bucket: Bucket, choice: RestoreChoice = {}) {
  const catalog = new Catalog(bucket)
  const plan = await planRestore(catalog, choice)
  const parts = { env, catalog, decode: keepAsIs, hashFile: hashOf, progress: () => undefined }
  const attempt = async (base: Base) => {
    const engines = createEngines()
    const volume = new MemoryVolume()
    const copy = { volume, open: async (part: string) => engines[part as keyof Engines] }
    return { engines, volume, ...(await replay(parts, plan, base, copy)) }
  }
  return tryBases(plan, attempt, () => undefined)
}
