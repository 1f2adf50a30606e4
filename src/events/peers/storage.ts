import { murmur3 } from '../../cluster/ring/hash.ts'
import type { Env } from '../../core/env.ts'
import { SkerryError, skerryError } from '../../core/errors.ts'
import { scanJson } from '../../core/json-scan.ts'
import { isSameJson } from '../../core/json.ts'
import type { ConsumerStatus } from './consumer-status.ts'
import type { MemberList } from './member-list.ts'

/** The most events in a page that a node sends. */
export const MAX_PAGE_ROWS = 5_000

/** A completion callback, called with an error on failure and with no argument on success. */
export type Answer = (error?: unknown) => void

/**
 * Receives the result of a replica write: an error, or undefined for success. Must tolerate
 * repeated calls.
 */
export interface Recipient {
  answer(error?: unknown): void
}

/**
 * A write-only storage for events. Its `put` signals completion by calling back or by returning a promise. It gets its
 * own copy of the event.
 */
export interface EventStorage {
  put(key: string, event: unknown, callback: Answer): unknown
}

export interface ReplicaRange {
  /** First key, inclusive. */
  readonly from: string
  /** Upper bound of keys, exclusive. Default: none. */
  readonly below?: string | undefined
  readonly limit: number
  /** True to return the SHA-256 of each event instead of its text. */
  readonly digests?: boolean | undefined
  /**
   * Returns only events whose indexed field has this value. A node without that index ignores the
   * filter.
   */
  readonly subject?: string | undefined
  /** The length limit of events in a page. A peer may replace longer ones; see {@link standInFor}. Default: none. */
  readonly most?: number | undefined
  /**
   * Asks for `summary` in place of rows: the digests of the months, days or hours whose keys begin with this prefix.
   * A node that has no digests ignores it.
   */
  readonly summarize?: string | undefined
  /**
   * The `mark` of an earlier page, or an empty string to get a first one. The node may leave out the events that it
   * already had at that mark.
   */
  readonly since?: string | undefined
  /** A lower first key. It replaces `from` at a node that knows exactly which events it has stored after `since`. */
  readonly lateFrom?: string | undefined
  /** With `since`: the node may send a short checksum of each event in place of its text. */
  readonly checksums?: boolean | undefined
  /** The digest of the reader's own events in this range. A node with exactly those may answer with no rows. */
  readonly unless?: string | undefined
}

/** The number and digest of a node's events whose keys have a prefix. The digest is empty while it is unknown. */
export type PrefixDigest = readonly [prefix: string, events: number, digest: string]

/** Builds a placeholder for a long event: `#` and the event's SHA-256. JSON never starts with `#`. */
export function standInFor(text: string, env: Env): string {
  return `#${env.hash(text)}`
}

export function isStandIn(value: string): boolean {
  return value.startsWith('#')
}

/** Computes what a node sends for an event if it is asked for `checksums`. JSON never starts with `=`. */
export function checksumEvent(text: string): string {
  return `=${murmur3(text)}`
}

/** The key of an event with its JSON text, or with the digest of that text. */
export type ReplicaRow = readonly [key: string, value: string]

/**
 * A node's retention cutoffs: the keys below which it has deleted events, and is ready to delete them. Nodes exchange
 * these keys, so that all delete the same events.
 */
export interface LogExtent {
  /** The retention cutoff: this node has dropped all events with lower keys. */
  readonly start: string
  /** The proposed retention cutoff: the node is ready to delete all events below this key. */
  readonly droppable: string
}

/** A page of rows in key order. It may have fewer rows than requested; `more` is true if others follow. */
export interface ReplicaPage {
  readonly rows: readonly ReplicaRow[]
  readonly more: boolean
  /** The answer to `summarize`. It leaves out the prefixes without events. */
  readonly summary?: readonly PrefixDigest[] | undefined
  /** The node's current and proposed retention cutoff; absent if it never deletes events. */
  readonly log?: LogExtent | undefined
  /** True if the node may lack replicas that it has acknowledged, so that it can't stand in for a silent node. */
  readonly isRefilling?: boolean
  /** True if the node is being decommissioned. It accepts no replicas, and those that it has don't count. */
  readonly isLeaving?: boolean
  /** The consumers that run on the node. */
  readonly consumers?: readonly ConsumerStatus[] | undefined
  /** The consumers that have saved progress on the node, but don't run. */
  readonly stoppedConsumers?: readonly ConsumerStatus[] | undefined
  /** The members that the node knows; absent if it follows no cluster, or does not report them. */
  readonly members?: MemberList | undefined
  /** The answer to `since`: names the state of the node's log just before this page was read. */
  readonly mark?: string | undefined
  /** True if the node could not apply `lateFrom`, since it does not know the mark, as after its restart. */
  readonly hasGap?: boolean
}

export interface StoredReplica {
  readonly key: string
  readonly text: string
}

/**
 * A readable store of event replicas, needed for reads and repair. Events are passed as JSON text, to avoid parsing.
 */
export interface ReplicaStore {
  /** The members that this node knows, if it follows a cluster. */
  readonly memberList?: MemberList | undefined
  /** True while the store may lack replicas that it once had. */
  readonly isRefilling?: boolean
  /** True while the store refuses all replicas with SKERRY_EVENTS_LEAVING. */
  readonly isLeaving?: boolean
  /** Sets `isLeaving` durably. Resolves once all earlier writes can be read. A decommission needs this method. */
  setLeaving?(isLeaving: boolean): Promise<void>
  /**
   * Validates a new event before it is sent to any replica node.
   * @throws SKERRY_EVENTS_CONFLICT, SKERRY_EVENTS_KEY_INVALID, SKERRY_EVENTS_KEY_OUT_OF_WINDOW
   */
  checkReplica(key: string, text: string): void | Promise<void>
  /** Stores a replica durably. Writing the same replica again changes nothing. */
  writeReplica(key: string, text: string): void | Promise<void>
  /**
   * Stores a batch of replicas.
   * @returns a result for each replica, in order: an error, or undefined for success
   */
  writeReplicas?(replicas: readonly StoredReplica[]): Promise<readonly unknown[]>
  readReplica(key: string): Promise<string | undefined>
  /** The size of a replica in bytes, found without reading it; 0 if there is none. */
  sizeOf?(key: string): number
  rangeReplicas(range: ReplicaRange): Promise<ReplicaPage>
  /** Computes `unless` for the rows of a page of this store; undefined if that would not be cheap. */
  digestOf?(rows: readonly ReplicaRow[]): string | undefined
  /** The digest of an hour; undefined if the hour has changed or shown damage since that was computed. */
  hourDigest?(hour: string): PrefixDigest | undefined
  /** Discards the digests of the hours of these keys. */
  damaged?(keys: readonly string[]): void
  /** Calls the listener when the store is closed. Without it, stopped consumers are not listed. */
  addCloseListener?(listener: () => void): void
}

export interface DroppingStore extends ReplicaStore {
  /** The retention cutoff, as an event key: all events with lower keys are deleted. Empty if none were deleted. */
  readonly start: string
  /** The key of the oldest stored event, if any. */
  readonly oldest: string | undefined
  /**
   * Proposes a retention cutoff: this node agrees to delete the events with keys below `droppable`. Peers see the
   * proposal when they next scan this node's events.
   */
  agreeToDrop(droppable: string): void
  /**
   * Computes a retention cutoff: the key below which events may be deleted. Events from `timeMs` onwards are kept, and
   * so is every time partition that still accepts writes.
   */
  startFor(timeMs: number): string
  intervalOf(key: string): { readonly from: string; readonly below: string }
  /**
   * Permanently deletes the events below a key. Also resumes an interrupted deletion.
   * @returns the number of deleted events
   */
  dropBefore(start: string): Promise<number>
}

export function isDroppingStore(storage: EventStorage | ReplicaStore): storage is DroppingStore {
  return 'dropBefore' in storage && typeof storage.dropBefore === 'function'
}

export function isReplicaStore(storage: EventStorage | ReplicaStore): storage is ReplicaStore {
  return 'rangeReplicas' in storage && typeof storage.rangeReplicas === 'function'
}

/**
 * Calls a function that completes by callback or by promise, and passes its outcome to `answer`.
 * @param byCallback true if only the callback signals success; a rejected promise still counts as
 * failure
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
 * Serialises an event.
 * @param print `jsonOf` for a new event. A replica must be stored as it is.
 * @throws SKERRY_JSON_INVALID if it has no JSON form, as with undefined, a function, a cycle or a bigint
 */
export function eventText(
  event: unknown,
  print: (event: unknown) => string = JSON.stringify,
): string {
  let text: string | undefined
  let why = 'an event needs a JSON form'
  try {
    text = print(event)
  } catch (error) {
    why = String(error)
  }
  if (text === undefined) throw skerryError('JSON_INVALID', why)
  return text
}

/** The length of two events up to which they are compared without waiting for a time slice. */
export const COMPARED_AT_ONCE = 32 * 1024

/** Compares two JSON texts by value, without rounding numbers. Invalid JSON equals only the identical text. */
export function isSameEvent(a: string, b: string): boolean {
  if (a === b) return true
  try {
    scanJson(a)
    scanJson(b)
  } catch (error) {
    if (error instanceof SkerryError) return false
    throw error
  }
  return isSameJson(a, b)
}
