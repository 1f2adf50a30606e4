import { type Entry, timestampOf } from '../../core/entry.ts'
import { lastSegment } from '../../core/path.ts'
import type { StateEntry } from '../../core/value.ts'
import type { Limit } from './limit.ts'
import type { StandardSchema } from './standard-schema.ts'

/** The visible entry of a path before and after a change; undefined if there is none. */
export interface StateChange<T = unknown> {
  readonly path: string
  readonly before: StateEntry<T> | undefined
  readonly after: StateEntry<T> | undefined
}

/** Information about a write or delete, passed to the user-defined filters. */
export interface WriteContext {
  /** The name of the authenticated caller; undefined without a token, and for calls in the same process. */
  readonly principal: string | undefined
}

/** Information about a write, passed to the filter `write`. */
export interface WriteFilterContext<T = unknown> extends WriteContext {
  /** The entry as it is stored before this write, whatever read filters hide; undefined if the write creates it. */
  readonly before: StateEntry<T> | undefined
  /**
   * True if `skerry recover --devices` brings back a version that the device says it had from this node. That data has
   * passed the filter before, so the filter can keep an author or a time in it. `principal` need not be its author.
   */
  readonly recovery?: boolean
}

/**
 * The rules and hooks for a path or glob. All functions except `beforeRead` and `afterWrite` must be synchronous. If a
 * function throws, the error is logged and only that request is refused (SKERRY_FILTER_REFUSED).
 *
 * @example
 * const filters = {
 *   'users/*': {
 *     schema: { type: 'object', properties: { name: { type: 'string' } }, required: ['name'] },
 *     read: (path, entry) => ({ ...entry, data: { ...entry.data, password: undefined } }),
 *   },
 *   'log/*': { write: (path, line) => ({ line, level: 'info' }) },
 * }
 */
// oxlint-disable-next-line typescript/no-explicit-any -- only the filter's author knows the type of the data
export interface Filter<T = any> {
  /** True allows reads, writes and deletes on a node that denies them by default (option `static`). */
  readonly open?: boolean
  /** Checks or changes the data of a write. Returns the data to store, nothing to store `data`, or false to refuse. */
  readonly write?: (path: string, data: T, context: WriteFilterContext<T>) => unknown
  /** Called with the written path once the write is durable. */
  readonly afterWrite?: (path: string) => unknown
  /** Filters an entry before a reader sees it. Returns the entry, possibly with other data; undefined hides it. */
  readonly read?: (path: string, entry: StateEntry<T>) => { readonly data: unknown } | undefined
  /**
   * Filters a whole list in one call; a single entry comes as a list of one. Returns the entries to show, possibly with
   * other data. Their order stays as it was.
   * @param path the path or glob that is read
   */
  readonly readList?: (
    path: string,
    entries: StateEntry<T>[],
  ) => readonly { readonly path: string; readonly data: unknown }[]
  /** Called before an entry is deleted; throwing or returning false prevents that. */
  readonly delete?: (path: string, context: WriteContext) => unknown
  /**
   * A JSON Schema (2020-12 or draft-07) or a synchronous Standard Schema (zod, valibot) that data must fit when it is
   * written. The output of a Standard Schema is stored, and a field that it drops is refused.
   */
  readonly schema?: StandardSchema | Readonly<Record<string, unknown>>
  /** True makes this a room that stores no entries, and that wider filters don't close. */
  readonly presenceOnly?: boolean
  /** Limits the number and age of entries; the excess is deleted. */
  readonly limit?: Limit
  /** The time to live after an entry's last write, in milliseconds. Default: unlimited. */
  readonly ttlMs?: number
  /** A hook awaited before each read, and before the initial data of a subscription is loaded. */
  readonly beforeRead?: (path: string) => unknown
  /** Called in order for each local or replicated change that readers can see. May lag after a large write. */
  readonly onChange?: (change: StateChange<T>) => unknown
  /** Called when a subscription to a path or glob starts. */
  readonly onSubscribe?: (path: string) => unknown
  /** Called when a subscription ends, for any reason. */
  readonly onUnsubscribe?: (path: string) => unknown
}

/**
 * Filters by path or glob, `**` for everything. All matching `read`, `readList`, `write` and `delete` functions apply,
 * the narrowest first. Of any other part, only the most specific one applies.
 */
export type Filters = Readonly<Record<string, Filter>>

/** Converts a stored entry to the form that applications see, with parsed data instead of JSON text. */
export function valueOf(entry: Entry, data: unknown = JSON.parse(entry.data!)): StateEntry {
  const { path, created, updated } = entry
  return { path, index: lastSegment(path), created, updated, data }
}

/** True if two entries have the same data and times, so that subscribers need no update. */
export function looksLike(a: Entry | undefined, b: Entry | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  return a.data === b.data && a.created === b.created && timestampOf(a) === timestampOf(b)
}
