import { skerryError } from '../../core/errors.ts'
import { FORMAT } from './layout.ts'
import type { Identity } from '../../store/epochs/identity.ts'

/** The lease on links and tombstone collection. */
export interface Lease {
  /** The server; empty if nobody. */
  readonly holder: string
  readonly term: string
  readonly beat: string
}

/** A position in the order of commits and releases. */
export interface Point {
  readonly seq: number
  /** Deferred versions that were shown to readers; they keep their sequence numbers. */
  readonly released: number
}

/** A new epoch, with the last surviving sequence number of the previous one. */
export interface Rewind {
  readonly epoch: string
  readonly to: number
}

export interface Memory {
  /** True if it refuses writes for lack of memory. */
  readonly isFull: boolean
  readonly usedBytes: number
  /** 0 without a limit. */
  readonly maxBytes: number
}

/** The store's metadata in Redis. */
export interface Head extends Point {
  readonly identity: Identity
  /** The clock's highest stamp. */
  readonly mark: bigint
  /** The latest epochs, the newest last. */
  readonly rewinds: readonly Rewind[]
  readonly lease: Lease
  /** The revision of GC horizons and withheld versions. */
  readonly remains: number
  /** False if another Redis, or the same one restarted, holds the data since the epoch began. */
  readonly sameRedis: boolean
  /** Changes up to this number are in the index by creation. */
  readonly indexedTo: number
  /** Only a beat reads it. */
  readonly memory: Memory | undefined
}

/**
 * Parses the head from a script's answer; undefined if there is no store.
 * @throws SKERRY_DATA_DIR_NEWER if a newer version wrote it
 */
export function parseHead(told: readonly (string | null)[]): Head | undefined {
  const [format, nodeId, epoch, runs, seq, released] = told
  const [mark, rewinds, holder, term, beat, redis] = told.slice(6)
  const [formerly, acknowledgedTo, remains, indexedTo, full, used, max] = told.slice(12)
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
    remains: Number(remains),
    seq: Number(seq),
    released: Number(released),
    mark: BigInt(mark!),
    rewinds: parseRuns(rewinds ?? '').map(({ id, firstSeq }) => ({ epoch: id, to: firstSeq })),
    lease: { holder: holder!, term: term!, beat: beat! },
    sameRedis: redis === 'same',
    indexedTo: Number(indexedTo),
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

/** Epochs that ended without loss, as Redis keeps them: `epoch=seq=run:first,run:first` each, or the epoch alone. */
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

/** A stamp as scripts compare it: 19 digits. */
export function stampDigits(stamp: bigint): string {
  return stamp.toString().padStart(19, '0')
}
