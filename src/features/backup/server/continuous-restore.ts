import { crc32 } from 'node:zlib'
import { backoffSpanMs } from '../../../core/backoff.ts'
import { sleep } from '../../../core/sleep.ts'
import { machineEnv } from '../../../server/machine/env.ts'
import type { Copy } from '../../../store/backup/copy.ts'
import { hashOf } from '../../../store/folder-volume.ts'
import type { Bucket } from '../continuous/bucket.ts'
import { type Base, Catalog } from '../continuous/catalog.ts'
import { replay, type Replayed, type ReplayParts, tryBases } from '../continuous/replay.ts'
import { planRestore, type RestoreChoice } from '../continuous/restore-plan.ts'
import { createDecoder } from './codec.ts'
import { openBucket } from './open-bucket.ts'

/** Of thousands of requests, some fail at any provider. These tries take about half a minute. */
const READ_RETRIES = 7

export interface ContinuousRestore extends RestoreChoice {
  /** The file with the secret key of an encrypted backup. */
  readonly identity?: string | undefined
  readonly progress: ReplayParts['progress']
  /** Is told why a base is of no use, before the one before it is tried. */
  readonly skipBase: (why: string) => void
}

/**
 * Restores a continuous backup.
 * @param from `s3://BUCKET/PREFIX`, or a folder
 * @param build makes a data directory by `fill`, and leaves nothing behind if that fails
 * @returns also the start of a newer run than the restored one, if that has no base
 * @throws SKERRY_BACKUP_INVALID, SKERRY_BACKUP_LOCKED, SKERRY_BACKUP_RIVALS, SKERRY_BUCKET_FAILED
 */
export async function restoreContinuous<T>(
  from: string,
  options: ContinuousRestore,
  build: (fill: (copy: Copy) => Promise<Replayed>) => Promise<T>,
): Promise<T & { skippedRun: { id: string; startMs: number } | undefined }> {
  const bucket = await openBucket(from)
  const abort = new AbortController()
  try {
    const catalog = new Catalog(retryReads(bucket, abort.signal))
    const plan = await planRestore(catalog, options)
    const attempt = async (base: Base) => {
      const decode = createDecoder(await openIdentity(options.identity, base.recipients))
      const { progress } = options
      const parts = { env: machineEnv, catalog, decode, crc32, hashFile: hashOf, progress }
      return build((copy) => replay(parts, plan, base, copy))
    }
    return { ...(await tryBases(plan, attempt, options.skipBase)), skippedRun: plan.skipped }
  } finally {
    abort.abort()
    bucket.close()
  }
}

async function openIdentity(identity: string | undefined, recipients: readonly string[]) {
  if (recipients.length === 0) return undefined
  return (await import('../../../server/backup/age.ts')).decryptionBy(identity, recipients)
}

/** Outlasts a short outage. That does not apply to the first request, so that a wrong key or address fails at once. */
function retryReads(bucket: Bucket, signal: AbortSignal): Bucket {
  let hasAnswered = false
  async function retry<T>(read: () => Promise<T>): Promise<T> {
    for (let retries = 0; ; retries++) {
      try {
        const result = await read()
        hasAnswered = true
        return result
      } catch (error) {
        if (!hasAnswered || retries === READ_RETRIES || signal.aborted) throw error
        await sleep(machineEnv, backoffSpanMs(retries), signal)
      }
    }
  }
  return {
    put: bucket.put.bind(bucket),
    delete: bucket.delete.bind(bucket),
    get: (name) => retry(() => bucket.get(name)),
    getNote: (name) => retry(() => bucket.getNote(name)),
    list: (folder, after) => retry(() => bucket.list(folder, after)),
  }
}
