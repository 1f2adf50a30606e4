import { skerryError } from '../../core/errors.ts'
import { equalJson } from '../../core/json.ts'

/** A completion callback, called with an error on failure and with no argument on success. */
export type Answer = (error?: unknown) => void

/** Receives the result of a replica write: an error, or undefined for success. May be called twice. */
export interface Recipient {
  answer(error?: unknown): void
}

/**
 * The alldata-compatible storage interface: `put` calls back or returns a promise. The storage receives its own copy
 * of the event, and may modify it.
 */
export interface EventStorage {
  put(key: string, event: unknown, callback: Answer): unknown
}

/** The parameters of a scan over stored events, in key order. */
export interface ReplicaRange {
  /** First key, inclusive. */
  readonly from: string
  /** Key before which to stop; without it, at the end. */
  readonly below?: string | undefined
  /** Most rows of one page. */
  readonly limit: number
  /** Rows carry the SHA-256 of the event instead of the event. */
  readonly digests?: boolean | undefined
  /** Filters by subject. A node without a subject index ignores the filter. */
  readonly subject?: string | undefined
}

/** The key of an event with its JSON text, or with the digest of that text. */
export type ReplicaRow = readonly [key: string, value: string]

/** The retention bounds of a node's log, exchanged so that all nodes drop the same events. */
export interface LogExtent {
  /** The retention cutoff: this node has dropped all events with lower keys. */
  readonly start: string
  /** The node agrees to drop all events below this key. */
  readonly droppable: string
}

/** Rows in key order. A page may be cut short at any row, so `more` says whether it was. */
export interface ReplicaPage {
  readonly rows: readonly ReplicaRow[]
  readonly more: boolean
  /** The node's retention bounds; absent if the node never drops events. */
  readonly log?: LogExtent | undefined
}

/** An event as it is stored. */
export interface StoredReplica {
  readonly key: string
  /** The event's JSON text. */
  readonly text: string
}

/**
 * A storage that can be read back, which `get`, `scan` and repair need. Events are JSON texts:
 * nothing on the way to a disk or to a peer parses and prints them again.
 */
export interface ReplicaStore {
  /**
   * Refuses, before anything is sent anywhere, an event that may not be put here.
   * @throws SKERRY_EVENTS_CONFLICT, SKERRY_EVENTS_KEY_INVALID, SKERRY_EVENTS_KEY_OUT_OF_WINDOW
   */
  checkReplica(key: string, text: string): void | Promise<void>
  /** Durable once it returns, or the promise is fulfilled. Writing the same again changes nothing. */
  writeReplica(key: string, text: string): void | Promise<void>
  /**
   * Writes many replicas at once. Optional.
   * @returns an answer for each, in their order: nothing for success, else its error
   */
  writeReplicas?(replicas: readonly StoredReplica[]): Promise<readonly unknown[]>
  readReplica(key: string): Promise<string | undefined>
  rangeReplicas(range: ReplicaRange): Promise<ReplicaPage>
}

/** A storage that can drop its oldest events. */
export interface DroppingStore extends ReplicaStore {
  /** The lowest key that an event can have; empty while nothing was dropped. */
  readonly start: string
  /** The key of the oldest stored event, if any. */
  readonly oldest: string | undefined
  /** Agrees to drop events below this key. Peers learn the key from later scan replies. */
  agreeToDrop(droppable: string): void
  /** The highest retention cutoff that keeps all events since `timeMs`, and all open intervals. */
  startFor(timeMs: number): string
  /** The interval that a key belongs to. */
  intervalOf(key: string): { readonly from: string; readonly below: string }
  /**
   * Permanently deletes the intervals below a key. Also resumes an interrupted deletion.
   * @returns the number of deleted events
   */
  dropBefore(start: string): Promise<number>
}

/** True if a storage can drop its oldest events. */
export function isDroppingStore(storage: EventStorage | ReplicaStore): storage is DroppingStore {
  return 'dropBefore' in storage && typeof storage.dropBefore === 'function'
}

/** Whether a storage can be read back. */
export function isReplicaStore(storage: EventStorage | ReplicaStore): storage is ReplicaStore {
  return 'rangeReplicas' in storage && typeof storage.rangeReplicas === 'function'
}

/**
 * Calls a function that completes by callback or by promise. A rejected promise always counts as failure.
 * @param byCallback true if only the callback signals success, since an async function may return earlier
 */
export function answerOf(
  call: (callback: Answer) => unknown,
  byCallback: boolean,
  answer: Answer,
): void {
  let returned: unknown
  try {
    returned = call(answer)
  } catch (error) {
    answer(error ?? 'it threw nothing')
    return
  }
  if (!isThenable(returned)) return
  returned.then(
    () => {
      if (!byCallback) answer()
    },
    (error: unknown) => answer(error ?? 'rejected without a reason'),
  )
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function'
}

/**
 * The JSON text of an event.
 * @throws SKERRY_JSON_INVALID if it has none (undefined, a function, a cycle, a bigint)
 */
export function eventText(event: unknown): string {
  let text: string | undefined
  let why = 'an event needs a JSON form'
  try {
    text = JSON.stringify(event)
  } catch (error) {
    why = String(error)
  }
  if (text === undefined) throw skerryError('JSON_INVALID', why)
  return text
}

/** Compares two JSON texts by value, numbers to the last digit. Invalid JSON equals only itself. */
export function sameEvent(a: string, b: string): boolean {
  try {
    return equalJson(a, b)
  } catch {
    return false
  }
}
