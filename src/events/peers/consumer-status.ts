import { isObject } from '../../core/value.ts'

/** With this many open dead letters, a consumer waits at the next one. */
export const MAX_OPEN_DEAD_LETTERS = 1_000

/** The events that retention has dropped before a consumer handled them. */
export interface ExpiredEvents {
  /** Their number since the consumer's first start. */
  readonly events: number
  /** All these events had keys below this one. */
  readonly below: string
  /** When the number last grew while the consumer ran, in milliseconds since the epoch. */
  readonly noticedMs: number
}

/** One member's part in a shared consumer. */
export interface ShareStatus {
  /** From 0 to 1: the member's fraction of the slots. Without `by`, it is 1 on the member that handles all events. */
  readonly share: number
  readonly by?: string
  /** The time for which `share` has been 0, in milliseconds; absent while the member has a share. */
  readonly idleMs?: number
  /** Why the member can't read or save the shared progress. It handles no event meanwhile. */
  readonly blocked?: string
  /** The oldest event that waits for any member, once it has been the oldest for a minute. */
  readonly overdue?: { readonly key: string; readonly forMs: number }
  /** The number of job keys that its worker holds without running them. */
  readonly unattendedKeys?: number
}

export interface ConsumerStatus {
  readonly name: string
  /**
   * How far the consumer is behind, in milliseconds: the age of the event that it handles, or the time since it could
   * last read. 0 once it has handled all events. For a stopped consumer, it is the age of its next event.
   * A shared consumer includes the events that wait for other members.
   */
  readonly lagMs: number
  /** The event at which the handler has failed three times, or has been for a minute. No later one is handled. */
  readonly stuck?: {
    readonly key: string
    readonly failures: number
    readonly forMs: number
    /** Present if the handler has failed and there is a `deadLetter`. At 0, that function fails too, or is running. */
    readonly attemptsLeft?: number
    /** Present if the handler got several events. `key` is then the first, and any of them may be the cause. */
    readonly batch?: { readonly events: number; readonly lastKey: string }
  }
  /** Present once the attempts to read events or the progress have kept failing for 10 s. `why` is the last error. */
  readonly stalled?: { readonly forMs: number; readonly why: string }
  readonly expired?: ExpiredEvents
  /** Present with the option `worker`. */
  readonly shared?: ShareStatus
  /** The number of events given to `deadLetter` since the consumer started on this node; absent while it is 0. */
  readonly deadLetters?: number
  /** The last event that this node has given to `deadLetter`, also before a restart, and when, in milliseconds since the epoch. */
  readonly lastDeadLetter?: { readonly key: string; readonly atMs: number }
  /** The number of dead letters that are neither replayed nor discarded; only with a URL or `keepDeadLetters`. */
  readonly openDeadLetters?: number
  /** The host of the consumer's URL, if it has one. */
  readonly receiver?: string
  /** The last request to that URL that has failed since this node started. */
  readonly lastFailure?: { readonly why: string; readonly agoMs: number }
  /**
   * Present while an unshared consumer handles no event, since the member `node` has progress under its name. A new
   * consumer has no `node` until it has asked the others.
   */
  readonly waiting?: { readonly node?: string }
  /** The other nodes that run an unshared consumer of this name; absent if there are none. */
  readonly alsoOn?: readonly string[]
}

/** Checks the status of a consumer that a peer has sent. */
export function isConsumerStatus(value: unknown): value is ConsumerStatus {
  if (!hasTypes(value, { name: 'string', lagMs: 'number' })) return false
  const { stuck, stalled, expired, shared, lastDeadLetter, lastFailure, waiting } = value
  const { openDeadLetters = 0, receiver = '' } = value
  return (
    typeof openDeadLetters === 'number' &&
    typeof receiver === 'string' &&
    (!lastFailure || hasTypes(lastFailure, { why: 'string', agoMs: 'number' })) &&
    (!waiting || (isObject(waiting) && typeof (waiting['node'] ?? '') === 'string')) &&
    (!shared || isShare(shared)) &&
    (!stalled || hasTypes(stalled, { forMs: 'number', why: 'string' })) &&
    (!lastDeadLetter || hasTypes(lastDeadLetter, { key: 'string', atMs: 'number' })) &&
    (!stuck || isStuck(stuck)) &&
    (!expired || hasTypes(expired, { events: 'number', below: 'string', noticedMs: 'number' }))
  )
}

function isShare(value: unknown): boolean {
  if (!hasTypes(value, { share: 'number' })) return false
  const { overdue } = value
  return !overdue || hasTypes(overdue, { key: 'string', forMs: 'number' })
}

function isStuck(value: unknown): boolean {
  if (!hasTypes(value, { key: 'string', failures: 'number', forMs: 'number' })) return false
  const { batch } = value
  return !batch || hasTypes(batch, { events: 'number', lastKey: 'string' })
}

function hasTypes(value: unknown, types: Record<string, string>): value is Record<string, unknown> {
  return (
    isObject(value) && Object.entries(types).every(([name, type]) => typeof value[name] === type)
  )
}
