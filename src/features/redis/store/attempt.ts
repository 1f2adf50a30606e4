import type { HybridClock } from '../../../core/hlc.ts'
import { skerryError } from '../../../core/errors.ts'
import type { GroupContext } from '../../../store/commit/group-context.ts'
import { Group } from '../../../store/commit/group.ts'
import type { StoredVersion } from '../../../store/stored-version.ts'
import { type Grant, GroupClock, TimestampsExhausted } from './clock.ts'
import { countChanges } from './commit.ts'
import type { MetadataCache } from './metadata.ts'

/** The most paths that one request may change, since all its changes must fit into one Lua script call. */
export const MAX_CHANGES = 20_000

/** The most attempts to commit a request while other servers keep changing the same paths. */
const MAX_ATTEMPTS = 64

export interface Work<T> {
  /** The paths that the operation will read. Their records are fetched from Redis before it runs. */
  readonly paths: readonly string[]
  readonly run: (group: Group) => T | Promise<T>
  /** True if the operation may run only on the server that holds the store's replication lease. */
  readonly fenced?: boolean
  /** The size of the new data of an operation that can be split. Default 0. */
  readonly characters?: number | undefined
  /** The remote caller of the operation. Default: this process. */
  readonly caller?: string | undefined
  /** The metadata records in the operation's read set. Redis rejects the commit if any of them has changed. */
  readonly notes?: MetadataCache
  /** True refuses the operation if its records exceed the memory limit. Internal work is never refused. */
  readonly mayBeRefused?: boolean
  /** Commits a large operation in two halves, one after the other. Default: the operation is atomic. */
  inHalves?(commit: (half: Work<T>) => Promise<T>): Promise<T>
  /** Corrects the sequence numbers in the operation's result. They are only guesses until Redis has committed. */
  renumbered?(result: T, renumber: (seq: number) => number): T
}

export interface Request {
  readonly work: Work<unknown>
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  /** The caller's name. Requests of different callers are committed in turn. */
  readonly caller: string
  attempts: number
}

export interface Accepted {
  readonly request: Request
  readonly result: unknown
  /** The index of this request's first change among all changes of the commit. */
  readonly from: number
  readonly to: number
}

export interface Attempt {
  readonly group: Group
  readonly accepted: readonly Accepted[]
  readonly clock: GroupClock
  readonly readSet: ReadonlyMap<string, StoredVersion | undefined>
  /** The metadata records that the group has read while it ran. */
  readonly notes: ReadonlyMap<string, Buffer | undefined>
  readonly provisional: number
  readonly gcRevision: number
  readonly postponed: readonly Request[]
}

export interface AttemptContext {
  readonly clock: HybridClock
  /** The timestamps that Redis has reserved for this attempt, after a conflict with those of another server. */
  readonly grant: Grant | undefined
  readonly context: Omit<GroupContext, 'held' | 'clock' | 'note'>
  note(key: string): Promise<Buffer | undefined>
  /** The newest sequence number that this server has seen in the change feed. */
  readonly seq: number
  readonly gcRevision: number
  /** The records of the requests' paths, as last read from Redis. */
  readonly records: ReadonlyMap<string, StoredVersion | undefined>
  /** Returns true once the time for filling this group commit has run out. */
  isOverdue(): boolean
}

/** Stages write requests into a new group commit until it is full or overdue. A request that throws is rejected. */
export async function attempt(
  requests: readonly Request[],
  context: AttemptContext,
): Promise<Attempt> {
  const { gcRevision, records } = context
  const clock = new GroupClock(context.clock, context.grant)
  const readSet = new Map<string, StoredVersion | undefined>()
  // Number new changes above all loaded records, since this server may lag behind the feed. Redis renumbers them.
  let provisional = context.seq
  for (const record of records.values()) {
    provisional = Math.max(provisional, record?.seq ?? 0)
  }
  const stored = (path: string): StoredVersion | undefined => {
    const found = records.get(path)
    readSet.set(path, found)
    return found
  }
  const notes = new Map<string, Buffer | undefined>()
  const note = async (key: string) =>
    (notes.has(key) ? notes : notes.set(key, await context.note(key))).get(key)
  const group = new Group({ ...context.context, clock, held: stored, note }, provisional)
  const accepted: Accepted[] = []
  const postponed: Request[] = []
  for (const request of requests) {
    const isFull =
      postponed.length > 0 || group.isFull || (request !== requests[0] && context.isOverdue())
    const ran = isFull ? 'postponed' : await run(request, group)
    if (ran === 'postponed') postponed.push(request)
    else if (ran !== undefined) accepted.push(ran)
  }
  return { group, accepted, clock, readSet, notes, provisional, gcRevision, postponed }
}

/** @throws SKERRY_WRITE_FAILED if one request may not change so many paths */
export function assertFits(changes: number): void {
  if (changes <= MAX_CHANGES) return
  throw skerryError('WRITE_FAILED', `one call may change ${MAX_CHANGES} paths; split it`)
}

/** Counts a request's failed commit attempt. At `MAX_ATTEMPTS`, rejects the request and returns false. */
export function mayTryAgain(request: Request): boolean {
  if (++request.attempts < MAX_ATTEMPTS) return true
  request.reject(skerryError('WRITE_CONTENDED', MAX_ATTEMPTS))
  return false
}

async function run(request: Request, group: Group): Promise<Accepted | 'postponed' | undefined> {
  const from = group.changes.length
  const before = countChanges(group)
  const rollBack = group.savepoint()
  try {
    const result = await request.work.run(group)
    assertFits(countChanges(group) - before)
    return { request, result, from, to: group.changes.length }
  } catch (error) {
    rollBack()
    if (error instanceof TimestampsExhausted) return mayTryAgain(request) ? 'postponed' : undefined
    request.reject(error)
    return undefined
  }
}
