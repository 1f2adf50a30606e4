import { skerryError } from '../../../core/errors.ts'
import { FORMAT } from './layout.ts'
import type { Identity } from '../../../store/epochs/identity.ts'

export interface Lease {
  /** The id of the server that holds the lease; empty if the lease is free. */
  readonly holder: string
  readonly term: string
  readonly beat: string
}

/** A position in the change feed of a store on Redis. */
export interface Point {
  readonly seq: number
  /**
   * Counts the updates that get no sequence number: purging a tombstone, and showing a future-dated version to readers
   * once its time has come.
   */
  readonly released: number
}

/** The start of a new change feed id (`epoch`). `to` is the last sequence number that Redis still had at that time. */
export interface Rewind {
  readonly epoch: string
  readonly to: number
}

export interface Memory {
  readonly isFull: boolean
  readonly usedBytes: number
  /** Redis's `maxmemory`; 0 for no limit. */
  readonly maxBytes: number
}

export interface Head extends Point {
  readonly identity: Identity
  /** The highest timestamp issued by any server. */
  readonly mark: bigint
  /**
   * The recent changes of the change feed's id, oldest first. They tell a server how many of its writes Redis has lost.
   */
  readonly rewinds: readonly Rewind[]
  readonly lease: Lease
  /**
   * A counter that rises whenever the metadata on purged tombstones changes. Servers use it to validate their caches.
   */
  readonly gcRevision: number
  /** False if Redis has restarted or failed over since the last check, and so may have lost writes. */
  readonly sameRedis: boolean
  /** The creation-time index includes all changes up to this sequence number. */
  readonly indexedTo: number
  /** True if Redis has replicas, but would accept writes without them. */
  readonly isFailoverUnsafe: boolean
  /** Redis's memory use. Only the heartbeat script reports it. */
  readonly memory: Memory | undefined
}

/**
 * Parses the store's metadata from a script's reply; undefined if there is no store.
 * @throws SKERRY_DATA_DIR_NEWER if a newer release wrote the store
 */
export function parseHead(fields: readonly (string | null)[]): Head | undefined {
  const [format, nodeId, epoch, runs, seq, released] = fields
  const [mark, rewinds, holder, term, beat, redis] = fields.slice(6)
  const [formerly, acknowledgedTo, gcRevision, indexedTo, unsafeFailover] = fields.slice(12)
  const [full, used, max] = fields.slice(17)
  if (format === null || format === undefined) return undefined
  if (Number(format) > FORMAT) throw skerryError('DATA_DIR_NEWER', Number(format), FORMAT)
  return {
    identity: {
      nodeId: nodeId!,
      epoch: epoch!,
      runs: parseRuns(runs!),
      formerly: parseFormer(formerly!),
      acknowledgedTo: Number(acknowledgedTo),
    },
    gcRevision: Number(gcRevision),
    seq: Number(seq),
    released: Number(released),
    mark: BigInt(mark!),
    rewinds: parseRuns(rewinds ?? '').map(({ id, firstSeq }) => ({ epoch: id, to: firstSeq })),
    lease: { holder: holder!, term: term!, beat: beat! },
    sameRedis: redis === 'same',
    indexedTo: Number(indexedTo),
    isFailoverUnsafe: unsafeFailover === '1',
    memory:
      full === undefined
        ? undefined
        : { isFull: full !== '', usedBytes: Number(used), maxBytes: Number(max) },
  }
}

function parseRuns(text: string): Identity['runs'] {
  return text
    .split(' ')
    .filter((run) => run !== '')
    .map((run) => {
      const colon = run.indexOf(':')
      return { id: run.slice(0, colon), firstSeq: Number(run.slice(colon + 1)) }
    })
}

/** Serialises the change feed's earlier ids (epochs) as text, to be stored in Redis. */
export function formerText(formerly: Identity['formerly']): string {
  return formerly
    .map(({ epoch, ending }) => {
      if (ending === undefined) return epoch
      const runs = ending.runs.map(({ id, firstSeq }) => `${id}:${firstSeq}`)
      return `${epoch}=${ending.seq}=${runs.join(',')}`
    })
    .join(' ')
}

function parseFormer(text: string): Identity['formerly'] {
  return text
    .split(' ')
    .filter((former) => former !== '')
    .map((former) => {
      const [epoch, seq, runs] = former.split('=')
      if (runs === undefined) return { epoch: epoch! }
      return {
        epoch: epoch!,
        ending: { runs: parseRuns(runs.replaceAll(',', ' ')), seq: Number(seq) },
      }
    })
}

export function timestampDigits(timestamp: bigint): string {
  return timestamp.toString().padStart(19, '0')
}

/** Splits the reply of a script that reads a page into its header and its items. */
export function readPage(answer: Buffer[]): [Point & { last: boolean; epoch: string }, Buffer[]] {
  const [seq, released, last, epoch, ...flat] = answer
  const at = { seq: Number(seq), released: Number(released) }
  const point = { ...at, last: String(last) === '1', epoch: String(epoch) }
  return [point, flat]
}
