import { buildDataDirectory } from '../../../assembly/staging.ts'
import type { RedisOptions } from '../../../cluster/redis/connection.ts'
import { pack } from '../../../core/codec.ts'
import type { Env } from '../../../core/env.ts'
import { skerryError } from '../../../core/errors.ts'
import { sleep } from '../../../core/sleep.ts'
import { assertVacant } from '../../../store/backup/directory.ts'
import { packClock } from '../../../store/disk/opening.ts'
import { packIdentity } from '../../../store/epochs/identity.ts'
import { CLOCK_KEY, FORMAT, FORMAT_KEY, IDENTITY_KEY } from '../../../store/layout.ts'
import { openForCopy } from '../../../store/sqlite.ts'
import type { StoreEngine } from '../../../store/store-engine.ts'
import type { Head } from './head.ts'
import { RedisSource, type StoreName } from './source.ts'

/** The default lease of a store on Redis, in which its holder sends three heartbeats. */
const LEASE_MS = 5_000

export interface Move extends StoreName {
  readonly connection: RedisOptions
  /** Must be empty or missing; it is left so after an error. */
  readonly data: string
  /** Called with the number of records that are copied so far. */
  readonly progress: (records: number) => void
}

export interface Moved {
  readonly node: string
  readonly records: number
}

/**
 * Copies a store on Redis into a data directory. Unlike a restored backup, the copy lacks nothing. So it keeps the
 * epoch of its change feed, and peers and devices resume where they were.
 * @throws SKERRY_DIR_NOT_EMPTY, SKERRY_FILE_FAILED, SKERRY_OPTION_INVALID, SKERRY_REDIS_UNAVAILABLE
 * @throws SKERRY_REDIS_STORE_UNKNOWN, SKERRY_REDIS_STORE_IN_USE, SKERRY_REDIS_STORE_DAMAGED
 */
export async function moveOffRedis(move: Move, env: Env): Promise<Moved> {
  await assertVacant(move.data)
  const source = await RedisSource.open(move.connection, move)
  try {
    const head = await source.readHead()
    if (head === undefined) {
      const others = (await source.listStores()).map(formatFlags).sort()
      throw skerryError('REDIS_STORE_UNKNOWN', formatFlags(move), others)
    }
    await assertResting(source, head)
    if (head.isLeased) {
      // Only its heartbeats tell a holder that is reconnecting from one that has crashed.
      await sleep(env, LEASE_MS)
      await assertResting(source, head)
    }
    return await buildDataDirectory(move.data, async (building) => {
      const engine = await openForCopy(building)
      try {
        const records = await copy(source, head, engine, move.progress)
        return { node: head.identity.nodeId, records }
      } finally {
        await engine.close()
        // A server that has started meanwhile explains any error of the copy, so this refusal takes precedence.
        await assertResting(source, head)
      }
    })
  } finally {
    source.close()
  }
}

/** Refuses a store that has a server, or has changed since `head` was read. Its later writes would be left behind. */
async function assertResting(source: RedisSource, head: Head): Promise<void> {
  if ((await source.hasServers()) || (await source.readHead())?.revision !== head.revision)
    throw skerryError('REDIS_STORE_IN_USE')
}

async function copy(
  source: RedisSource,
  { identity, seq, mark }: Head,
  engine: StoreEngine,
  progress: Move['progress'],
): Promise<number> {
  let records = 0
  for await (const versions of source.versions()) {
    await engine.write(versions.map((held) => ({ path: held.entry.path, held, old: undefined })))
    progress((records += versions.length))
  }
  for await (const items of source.records()) {
    await engine.write(items.map(([key, value]) => ({ key, value })))
    progress((records += items.length))
  }
  await engine.write([
    { key: FORMAT_KEY, value: pack(FORMAT) },
    { key: IDENTITY_KEY, value: packIdentity(identity) },
    // Redis has no record of which tombstones were purged, so any may be gone.
    { key: CLOCK_KEY, value: packClock({ seq, mark, purgedSeq: seq }) },
  ])
  return records
}

function formatFlags({ name, prefix }: StoreName): string {
  return `--name ${name} --prefix ${prefix}`
}
