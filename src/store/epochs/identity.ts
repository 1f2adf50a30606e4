import { pack, readCount, readText, readTimestamp, readTuple, unpack } from '../../core/codec.ts'
import { type Env, randomId } from '../../core/env.ts'
import type { Position } from '../store.ts'

const RUNS_KEPT = 50

/** The number of previous change-feed ids (epochs) to remember. Feed positions from those epochs stay valid. */
const FORMER_KEPT = 10
/** The number of process starts to remember for each earlier id (epoch) of the change feed. */
const FORMER_RUNS_KEPT = 10

/** One period of uptime of the store, from opening to closing. */
interface Run {
  readonly id: string
  /** The first sequence number assigned after this start of the store. */
  readonly firstSeq: number
}

export interface FormerEpoch {
  readonly epoch: string
  /** The last process starts and the final sequence number under this feed id. Older releases omit it. */
  readonly ending?: { readonly runs: readonly Run[]; readonly seq: number } | undefined
}

export interface Identity {
  readonly nodeId: string
  readonly epoch: string
  readonly runs: readonly Run[]
  readonly formerly: readonly FormerEpoch[]
  /** Changes up to this sequence number are assumed replicated, since peers' acknowledgements may have been lost. */
  readonly acknowledgedTo: number
  /** The start of the overwrite log. A new epoch drops it, and so does a start by a release that keeps no such log. */
  readonly logsOverwritesAfter?: bigint
}

export function newIdentity(env: Env, nodeId: string): Identity {
  return { nodeId, epoch: randomId(env), runs: [], formerly: [], acknowledgedTo: 0 }
}

export function startRun(env: Env, identity: Identity, firstSeq: number): Identity {
  const runs = [...identity.runs, { id: randomId(env), firstSeq }].slice(-RUNS_KEPT)
  return { ...identity, runs }
}

/** Gives the store's change feed a new epoch (id) without data loss. Positions in the old epoch stay valid. */
export function renewed(env: Env, identity: Identity, firstSeq: number): Identity {
  const { nodeId, epoch, acknowledgedTo } = identity
  const ending = { runs: identity.runs.slice(-FORMER_RUNS_KEPT), seq: firstSeq - 1 }
  const formerly = [{ epoch, ending }, ...identity.formerly].slice(0, FORMER_KEPT)
  return startRun(env, { ...newIdentity(env, nodeId), formerly, acknowledgedTo }, firstSeq)
}

/** Returns a store identity with a new change-feed epoch, after data loss. Old feed positions become invalid. */
export function rewound(env: Env, identity: Identity, firstSeq: number): Identity {
  const { nodeId, runs } = identity
  const acknowledgedTo = runs.at(-1)!.firstSeq - 1
  return startRun(env, { ...newIdentity(env, nodeId), acknowledgedTo }, firstSeq)
}

/**
 * True if `position` has ever existed in this store's change feed. Peers learn only durable positions. So an unknown
 * position from a peer means that this store was rolled back.
 * @param seq the change feed's latest sequence number
 */
export function inHistory(identity: Identity, seq: number, position: Position): boolean {
  const { epoch, runs, formerly } = identity
  if (position.epoch === epoch) return inRuns(runs, RUNS_KEPT, seq, position)
  const former = formerly.find((each) => each.epoch === position.epoch)
  if (former?.ending === undefined) return former !== undefined
  return inRuns(former.ending.runs, FORMER_RUNS_KEPT, former.ending.seq, position)
}

function inRuns(runs: readonly Run[], kept: number, seq: number, position: Position): boolean {
  const at = runs.findIndex((run) => run.id === position.run)
  // A forgotten run ended before the oldest remembered one began.
  if (at === -1) return runs.length === kept && position.seq < runs[0]!.firstSeq
  const next = runs[at + 1]
  return position.seq <= (next ? next.firstSeq - 1 : seq)
}

/** True if a feed position belongs to the current change feed, and to a run of the store that is still recorded. */
export function remembersRun({ epoch, runs }: Identity, position: Position): boolean {
  return position.epoch === epoch && runs.some(({ id }) => id === position.run)
}

export function packIdentity(identity: Identity): Uint8Array {
  const { nodeId, epoch, formerly, acknowledgedTo } = identity
  const endings = formerly.map(({ ending }) =>
    ending ? [packRuns(ending.runs), ending.seq] : null,
  )
  const names = formerly.map((former) => former.epoch)
  const logged = identity.logsOverwritesAfter === undefined ? [] : [identity.logsOverwritesAfter]
  return pack([nodeId, epoch, packRuns(identity.runs), names, acknowledgedTo, endings, ...logged])
}

export function unpackIdentity(bytes: Uint8Array): Identity {
  const [nodeId, epoch, runs, names, acknowledgedTo, said, logged] = readTuple(
    unpack(bytes),
    'identity',
  )
  const endings = readTuple(said ?? [], 'endings of former epochs').map(unpackEnding)
  return {
    nodeId: readText(nodeId, 'node id'),
    epoch: readText(epoch, 'epoch'),
    runs: unpackRuns(runs),
    formerly: readTuple(names ?? [], 'former epochs').map((name, i) => {
      return { epoch: readText(name, 'epoch'), ending: endings[i] }
    }),
    acknowledgedTo: readCount(acknowledgedTo ?? 0, 'acknowledged sequence'),
    ...(logged !== undefined && { logsOverwritesAfter: readTimestamp(logged, 'start of log') }),
  }
}

function packRuns(runs: readonly Run[]): [id: string, firstSeq: number][] {
  return runs.map(({ id, firstSeq }) => [id, firstSeq])
}

function unpackRuns(runs: unknown): Run[] {
  return readTuple(runs, 'runs').map((run) => {
    const [id, firstSeq] = readTuple(run, 'run')
    return { id: readText(id, 'run id'), firstSeq: readCount(firstSeq, 'first sequence') }
  })
}

function unpackEnding(ending: unknown): FormerEpoch['ending'] {
  if (ending === null) return undefined
  const [runs, seq] = readTuple(ending, 'ending')
  return { runs: unpackRuns(runs), seq: readCount(seq, 'sequence') }
}
