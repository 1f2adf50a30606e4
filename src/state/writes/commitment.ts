import {
  COMMIT_LEVELS,
  type CommitAsked,
  type CommitLevel,
  type Commitment,
  type CommitPlace,
  type Committer,
  type Connection,
} from '../../core/commitment.ts'
import { SkerryError, skerryError } from '../../core/errors.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import type { Written } from '../../store/store.ts'
import { othersIn } from '../../core/mistakes/options.ts'
import { assertHonoured, unhonoured } from '../../core/mistakes/narrowing.ts'
import type { Condition } from './version.ts'
import type { WriteResult } from './writing.ts'

const DEFAULT_COMMIT_TIMEOUT_MS = 5_000

const MAX_COMMIT_TIMEOUT_MS = 60_000

const HONOURED = ['commit', 'commitTimeoutMs', 'idempotencyKey', 'from']

/** The commit level that a write waits for, and the timeout. */
export interface CommitOptions {
  /**
   * The consistency level: one, a majority or all of the path's replicas must store the write durably. Nodes that keep
   * their data only in memory don't count. Default: only this node.
   */
  readonly commit?: CommitLevel | undefined
  /** The timeout for reaching the consistency level in `commit`, in ms, from 1 to 60,000. Default 5,000. */
  readonly commitTimeoutMs?: number | undefined
  /** Makes the write take effect once, however often it is repeated under this key within 30 days. Default none. */
  readonly idempotencyKey?: string | undefined
  /** The client's connection. Its writes keep their order, and closing it ends their wait. Default: this process. */
  readonly from?: Connection | undefined
}

export type WriteOptions = Condition & CommitOptions

/** The result of a write, once durable on this node. `commitment` waits for acknowledgements by other nodes. */
export interface Performed<T> {
  readonly result: T
  /** Set if nothing was written, because the request was made under its idempotency key before. */
  readonly isRepeat?: true
  /** Set if a repeat has the numbers of entries that the first try deleted. Otherwise they are 0. */
  readonly isOutcomeKept?: true
  /** Resolves once enough nodes acknowledge, or on timeout; never rejects. Undefined without a commit level. */
  readonly commitment: Promise<Commitment> | undefined
}

/**
 * Thrown when a write is durable on this node, but too few nodes acknowledged it before the timeout. The write is not
 * rolled back and keeps replicating, so retry it only if it is idempotent.
 */
export class CommitError extends SkerryError {
  /** Nodes that acknowledged the write. */
  readonly committed: readonly string[]
  /** The nodes that count towards the commit level but have not acknowledged the write. */
  readonly missing: readonly string[]
  /** The local result of each write. */
  readonly results: readonly WriteResult[]

  constructor({ committed, missing }: Commitment, results: readonly WriteResult[]) {
    const { code, status, message } = skerryError('COMMIT_UNREACHED', committed, missing)
    super(code, status, message)
    this.committed = committed
    this.missing = missing
    this.results = results
  }
}

/**
 * Validates a write's commit level and timeout. Returns undefined if no commit level is given.
 * @throws SKERRY_COMMIT_INVALID
 */
export function commitAsked(options: CommitOptions): CommitAsked | undefined {
  const { commit, commitTimeoutMs, from } = options
  assertHonoured(othersIn(options, HONOURED), HONOURED)
  if (options.idempotencyKey !== undefined && typeof options.idempotencyKey !== 'string')
    throw skerryError('REQUEST_INVALID', 'an idempotency key must be a string')
  // A list has a time under this name.
  if (from !== undefined && from?.caller === undefined) throw unhonoured('from', [])
  if (commit === undefined) {
    if (commitTimeoutMs === undefined) return undefined
    throw skerryError('COMMIT_INVALID', 'a time to wait goes with a level only')
  }
  if (!COMMIT_LEVELS.includes(commit)) {
    throw skerryError('COMMIT_INVALID', `the level must be one of ${COMMIT_LEVELS.join(', ')}`)
  }
  const timeoutMs = commitTimeoutMs ?? DEFAULT_COMMIT_TIMEOUT_MS
  if (!Number.isInteger(timeoutMs) || timeoutMs < 1 || timeoutMs > MAX_COMMIT_TIMEOUT_MS) {
    const bounds = `1 to ${MAX_COMMIT_TIMEOUT_MS}`
    throw skerryError('COMMIT_INVALID', `wait for a whole number of milliseconds from ${bounds}`)
  }
  return { level: commit, timeoutMs, from }
}

/** Maps each path that the writes changed to the sequence number of its last change. */
export function changesOf(written: readonly Written[]): Map<string, number> {
  const changes = new Map<string, number>()
  for (const { entry, changed, seq } of written) {
    if (changed) changes.set(entry!.path, Math.max(seq, changes.get(entry!.path) ?? 0))
  }
  return changes
}

/** Checks commit levels on a node without replication: only the local write counts. */
export class SingleNodeCommitter implements Committer {
  readonly #store: Pick<EntryStore, 'nodeId' | 'durable'>

  constructor(store: Pick<EntryStore, 'nodeId' | 'durable'>) {
    this.#store = store
  }

  async reserve(): Promise<CommitPlace> {
    const { nodeId, durable } = this.#store
    const commitment = { reached: durable, committed: durable ? [nodeId] : [], missing: [] }
    return { wait: () => Promise.resolve(commitment), release: () => undefined }
  }
}
