import type { HybridClock } from '../../../core/hlc.ts'
import { skerryError } from '../../../core/errors.ts'
import type { Steps } from '../../../core/turns.ts'
import type { GroupContext } from '../../../store/commit/group-context.ts'
import { Group } from '../../../store/commit/group.ts'
import type { Held } from '../../../store/held.ts'
import { type Grant, GroupClock, StampsExhausted } from './clock.ts'
import { countChanges } from './commit.ts'

/** The most paths that one request may change, since all its changes must fit into one Lua script call. */
const MAX_CHANGES = 20_000

/** The most attempts to commit a request while other servers keep changing the same paths. */
const MAX_ATTEMPTS = 64

export interface Work<T> {
  /** The paths that the operation will read. Their records are fetched from Redis before it runs. */
  readonly paths: readonly string[]
  readonly run: (group: Group) => T | Steps<T>
  /** True if the operation may run only on the server that holds the store's replication lease. */
  readonly fenced?: boolean
  /** Corrects the sequence numbers in the operation's result. They are only guesses until Redis has committed. */
  renumbered?(result: T, renumber: (seq: number) => number): T
}

export interface Request {
  readonly work: Work<unknown>
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  /** The current records of the request's paths, as last fetched from Redis. */
  readonly loaded: Map<string, Held | undefined>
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
  readonly readSet: ReadonlyMap<string, Held | undefined>
  readonly provisional: number
  readonly gcRevision: number
  readonly postponed: readonly Request[]
}

export interface AttemptContext {
  readonly clock: HybridClock
  /**
   * Timestamps that Redis has reserved for this attempt, because another server had overtaken those of the last one.
   */
  readonly grant: Grant | undefined
  readonly context: Omit<GroupContext, 'held' | 'clock'>
  /**
   * The newest sequence number known to this server. New changes are provisionally numbered from here. Redis assigns
   * their final numbers at commit.
   */
  readonly provisional: number
  readonly gcRevision: number
  known(path: string): Held | undefined
}

/** Stages write requests into a new group commit until it is full. A request that throws is rejected. */
export function* attempt(requests: readonly Request[], context: AttemptContext): Steps<Attempt> {
  const { provisional, gcRevision } = context
  const clock = new GroupClock(context.clock, context.grant)
  const readSet = new Map<string, Held | undefined>()
  const loaded = newestOf(requests)
  const held = (path: string): Held | undefined => {
    const found = newer(loaded.get(path), context.known(path))
    readSet.set(path, found)
    return found
  }
  const group = new Group({ ...context.context, clock, held }, provisional)
  const accepted: Accepted[] = []
  const postponed: Request[] = []
  for (const request of requests) {
    const ran = group.isFull ? 'postponed' : yield* run(request, group)
    if (ran === 'postponed') postponed.push(request)
    else if (ran !== undefined) accepted.push(ran)
    yield
  }
  return { group, accepted, clock, readSet, provisional, gcRevision, postponed }
}

/** Counts a request's failed commit attempt. At `MAX_ATTEMPTS`, rejects the request and returns false. */
export function mayTryAgain(request: Request): boolean {
  if (++request.attempts < MAX_ATTEMPTS) return true
  request.reject(skerryError('WRITE_CONTENDED', MAX_ATTEMPTS))
  return false
}

function* run(request: Request, group: Group): Steps<Accepted | 'postponed' | undefined> {
  const from = group.changes.length
  const before = countChanges(group)
  try {
    const result = yield* group.attempt(request.work.run, () => {
      if (countChanges(group) - before > MAX_CHANGES) {
        throw skerryError('WRITE_FAILED', `one call may change ${MAX_CHANGES} paths; split it`)
      }
    })
    return { request, result, from, to: group.changes.length }
  } catch (error) {
    if (error instanceof StampsExhausted) return mayTryAgain(request) ? 'postponed' : undefined
    request.reject(error)
    return undefined
  }
}

function newestOf(requests: readonly Request[]): ReadonlyMap<string, Held | undefined> {
  if (requests.length === 1) return requests[0]!.loaded
  const newest = new Map<string, Held | undefined>()
  for (const { loaded } of requests) {
    for (const [path, held] of loaded) newest.set(path, newer(held, newest.get(path)))
  }
  return newest
}

/**
 * Returns the newer of two copies of a path's record. A future-dated version keeps its sequence number when it becomes
 * visible. So for equal numbers, the copy without a hidden version is the newer one.
 */
function newer(a: Held | undefined, b: Held | undefined): Held | undefined {
  if (a === undefined || b === undefined) return a ?? b
  if (a.seq !== b.seq) return a.seq > b.seq ? a : b
  return a.visibleEntry === undefined ? a : b
}
