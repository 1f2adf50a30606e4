import { pack, readCount, readStamp, readTuple, unpack } from '../../core/codec.ts'
import { NODE_ID } from '../../core/entry.ts'
import { type Env, randomId } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { newIdentity, packIdentity, startRun, unpackIdentity } from '../epochs/identity.ts'
import { Horizons } from '../tombstones/horizons.ts'
import { PeerLedger } from '../epochs/peer-ledger.ts'
import { holdsHistory } from '../archive/archive.ts'
import { WithheldVersions } from '../withheld/withheld.ts'
import { readRemains } from './remains.ts'
import { readMoments } from '../clock/write-times.ts'
import { allOf } from '../engine.ts'
import type { StoreEngine } from '../store-engine.ts'
import { CLOCK_KEY, FORMAT, FORMAT_KEY, IDENTITY_KEY, prefixRange } from '../layout.ts'

/** The state that a store finds when it opens. */
export type Opened = Awaited<ReturnType<typeof openStore>>

/** Reads or makes the store's identity, and records the start of a new run. */
export async function openStore(
  engine: StoreEngine,
  env: Env,
  { nodeId }: { readonly nodeId?: string },
) {
  if (nodeId !== undefined && !NODE_ID.test(nodeId)) {
    throw skerryError('OPTION_INVALID', 'id', nodeId, 'use 1 to 64 of A-Z a-z 0-9 _ . -')
  }
  const notes = [FORMAT_KEY, IDENTITY_KEY, CLOCK_KEY].map((key) => engine.get(key))
  const [format, stored, time] = notes
  const missing = notes.filter((note) => note === undefined).length
  // The first start writes all three, so a missing one means damage.
  const isForgetful = missing > 0 && missing < notes.length
  const remains = await readRemains(engine, isForgetful)
  if (missing === notes.length && remains === undefined) await assertEmpty(engine)
  const found = format === undefined ? FORMAT : readCount(unpack(format), 'format')
  if (found > FORMAT) throw skerryError('DATA_DIR_NEWER', found, FORMAT)

  const clock = readClock(time)
  const seq = Math.max(clock.seq, remains?.seq ?? 0)
  const mark = remains && remains.mark > clock.mark ? remains.mark : clock.mark
  const known = stored && unpackIdentity(stored)
  const before = known ?? newIdentity(env, nodeId ?? remains?.nodeId ?? randomId(env))
  const identity = startRun(env, { ...before, nodeId: nodeId ?? before.nodeId }, seq + 1)
  await engine.write([
    { key: FORMAT_KEY, value: pack(FORMAT) },
    { key: IDENTITY_KEY, value: packIdentity(identity) },
    { key: CLOCK_KEY, value: pack([seq, mark]) },
  ])
  const ledger = await PeerLedger.load(engine, identity.acknowledgedTo)
  const horizons = await Horizons.load(engine)
  const withheld = await WithheldVersions.load(engine)
  const archived = await holdsHistory(engine)
  const moments = await readMoments(engine, env)
  return { identity, seq, mark, ledger, horizons, withheld, archived, moments, isForgetful }
}

/** Refuses a non-empty database without a format record, since another program wrote it. */
async function assertEmpty(engine: StoreEngine): Promise<void> {
  const found = await allOf(engine.scan({ ...prefixRange(''), limit: 1 }))
  if (found.length > 0) throw skerryError('CODEC_INVALID', 'what lies there is not a store')
}

function readClock(bytes: Uint8Array | undefined) {
  if (bytes === undefined) return { seq: 0, mark: 0n }
  const [seq, mark] = readTuple(unpack(bytes), 'clock')
  return { seq: readCount(seq, 'sequence'), mark: readStamp(mark, 'mark') }
}
