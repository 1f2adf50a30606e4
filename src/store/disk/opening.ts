import { pack, readCount, readTimestamp, readTuple, unpack } from '../../core/codec.ts'
import { NODE_ID, timestampOf } from '../../core/entry.ts'
import { type Env, randomId } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { isMergedOrigin } from '../../core/merge/merge.ts'
import { EVERYTHING } from '../../core/path.ts'
import { COVERAGE_KEY, coverageAtStart } from '../history/coverage.ts'
import type { HistoryPolicy } from '../history/policy.ts'
import { newIdentity, packIdentity, startRun, unpackIdentity } from '../epochs/identity.ts'
import { Horizons } from '../tombstones/horizons.ts'
import { PeerPositions } from '../epochs/peer-positions.ts'
import { WithheldVersions } from '../withheld/withheld.ts'
import type { StoreEngine } from '../store-engine.ts'
import { CLOCK_KEY, FORMAT, FORMAT_KEY, IDENTITY_KEY, KIND, recordsAt } from '../layout.ts'

export type Opened = Awaited<ReturnType<typeof openStore>>

/** Loads or creates the store's identity, clock and replication state, and records this start. */
export async function openStore(
  engine: StoreEngine,
  env: Env,
  { nodeId, history }: { readonly nodeId?: string; readonly history?: HistoryPolicy },
) {
  if (nodeId !== undefined && !NODE_ID.test(nodeId)) {
    throw skerryError('OPTION_INVALID', 'id', nodeId, 'use 1 to 64 of A-Z a-z 0-9 _ . -')
  }
  const records = [FORMAT_KEY, IDENTITY_KEY, CLOCK_KEY].map((key) => engine.get(key))
  const [format, stored, time] = records
  const missing = records.filter((record) => record === undefined).length
  // The first start writes all three, so a missing one means damage.
  const isForgetful = missing > 0 && missing < records.length
  let mayLackAny = isForgetful
  engine.watchLoss?.(({ isOfAnyAge }) => (mayLackAny ||= isOfAnyAge))
  if (missing === records.length && !mayLackAny && (await recordsAt(engine, '', 1)).length > 0) {
    throw skerryError('CODEC_INVALID', 'what lies there is not a store')
  }
  const found = format === undefined ? FORMAT : readCount(unpack(format), 'format')
  if (found > FORMAT) throw skerryError('DATA_DIR_NEWER', found, FORMAT)

  const clock = readClock(time)
  const { purgedSeq } = clock
  const { seq, mark, origin } = mayLackAny ? await rebuiltClock(engine, clock) : clock
  const known = stored && unpackIdentity(stored)
  if (engine.sharing && known && nodeId !== undefined && nodeId !== known.nodeId) {
    const why = `the servers of this store are the node '${known.nodeId}'; leave it out`
    throw skerryError('OPTION_INVALID', 'id', nodeId, why)
  }
  const before = known ?? newIdentity(env, nodeId ?? origin ?? randomId(env))
  // Another server of a shared store may be of a release that logs no overwrites.
  const log = !engine.sharing && { logsOverwritesAfter: mark > env.now() ? mark : env.now() }
  const named = { ...log, ...before, nodeId: nodeId ?? before.nodeId }
  // A server that joins others must not end the run that their links are in.
  const identity = known && engine.sharing ? named : startRun(env, named, seq + 1)
  // A tool such as `restore` opens the store without a policy, and changes no entry.
  const coverage = history
    ? coverageAtStart(engine.get(COVERAGE_KEY), history.rules ?? [], env.now(), seq === 0)
    : []
  await engine.write([
    ...coverage,
    { key: FORMAT_KEY, value: pack(FORMAT) },
    { key: IDENTITY_KEY, value: packIdentity(identity) },
    { key: CLOCK_KEY, value: packClock({ seq, mark, purgedSeq }) },
  ])
  const ledger = await PeerPositions.load(engine, identity.acknowledgedTo)
  const horizons = await Horizons.load(engine)
  const withheld = await WithheldVersions.load(engine)
  const archived = (await recordsAt(engine, KIND.history, 1)).length > 0
  const moments = await recordsAt(engine, KIND.clockSample)
  const parts = { ledger, horizons, withheld, archived, moments }
  return { identity, seq, mark, purgedSeq, ...parts, isForgetful }
}

interface Clock {
  readonly seq: number
  readonly mark: bigint
  /** The highest sequence number of any purged tombstone. */
  readonly purgedSeq: number
  /** This node's id, if it was recovered from an entry that this node had written. */
  readonly origin?: string | undefined
}

export function packClock({ seq, mark, purgedSeq }: Clock): Uint8Array {
  return pack([seq, mark, purgedSeq])
}

export function readClock(bytes: Uint8Array | undefined): Clock {
  if (bytes === undefined) return { seq: 0, mark: 0n, purgedSeq: 0 }
  // An earlier release, also one that shares this store, does not record its purges. So any tombstone may be gone.
  const [seq, mark, purged = seq] = readTuple(unpack(bytes), 'clock')
  // A build before 0.2.0 stores a boolean in that place.
  const purgedSeq = readCount(typeof purged === 'boolean' ? seq : purged, 'purged sequence')
  return { seq: readCount(seq, 'sequence'), mark: readTimestamp(mark, 'mark'), purgedSeq }
}

/** Scans all records for the highest sequence number and timestamp. Used if the saved values are lost or stale. */
async function rebuiltClock(engine: StoreEngine, { seq, mark, origin }: Clock) {
  for await (const chunk of engine.walk({ by: 'path', pattern: EVERYTHING })) {
    for (const { entry, from, visibleEntry, seq: numbered } of chunk) {
      if (numbered > seq) seq = numbered
      // The clock must not follow a future-dated version.
      if (timestampOf(entry) > mark && visibleEntry === undefined) mark = timestampOf(entry)
      if (from === '' && !isMergedOrigin(entry.origin))
        origin = entry.via ?? (entry.origin || origin)
    }
  }
  return { seq, mark, origin }
}
