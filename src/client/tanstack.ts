import { mapWithPlaces } from '../core/list-places.ts'
import type { Watch } from '../core/watch.ts'
import { afterInBackground } from './system.ts'

// Follows TanStack DB's contract for sync adapters, and imports nothing of it: the app chooses the version.

interface Row {
  readonly path: string
}

/** The part of TanStack DB's sync interface that the adapter uses. */
interface SyncTarget<R> {
  begin(): void
  write(change: { type: 'insert' | 'update' | 'delete'; value: R }): void
  commit(): unknown
  markReady(): void
  markError(error: unknown): void
}

/** How far the lists behind one or more collections can be trusted. */
export interface ListState {
  /** False while a list is unknown, or while the device may lack some of its entries. */
  readonly complete: boolean
  /** True while all lists are in sync with the node. */
  readonly live: boolean
  /** The error of the first list that has failed, as for a missing permission. */
  readonly failure: Error | undefined
}

/** A {@link ListState} that changes. Both functions suit React's `useSyncExternalStore`. */
export interface ListStateStore {
  /** Calls `listener` when the state may have changed. Returns a function that unsubscribes. */
  readonly subscribe: (listener: () => void) => () => void
  /** Returns the same object until the state changes. */
  readonly snapshot: () => ListState
}

/** What `createCollection` of TanStack DB takes. */
export interface CollectionOptions<R> {
  readonly getKey: (row: R) => string
  readonly sync: {
    readonly sync: (target: SyncTarget<R>) => () => void
    readonly rowUpdateMode: 'full'
  }
  readonly utils: ListStateStore
}

const UNKNOWN: ListState = { complete: false, live: false, failure: undefined }

/** The pause between two calls of `open` while the app has no open client. */
const REOPEN_MS = 100

/** The running collections that have failed, with their errors. */
const failures = new Map<SyncTarget<never>, Error>()

/**
 * Makes the options of a read-only collection for TanStack DB. Each row is an entry, and its key is the path. The
 * collection is empty while its watch has no value, as after a change of user, or has ended. Write through the client.
 * @param open called whenever TanStack DB starts the collection, and after its client has closed until it gives the
 * watch of another. It may return undefined while there is no client. The watch is closed when TanStack DB cleans up.
 * @example const bookings = createCollection(collectionOptions(() => client.watch('bookings/*')))
 */
export function collectionOptions<R extends Row>(
  open: () => Watch<readonly R[]> | undefined,
): CollectionOptions<R> {
  const listeners = new Set<() => void>()
  let running: ListState | undefined

  function notify(): void {
    for (const listener of [...listeners]) listener()
  }

  function sync(target: SyncTarget<R>): () => void {
    let watch = openWatch(open)
    let shown: readonly R[] | undefined
    /** The error of the last call of `open`. */
    let openFailure: Error | undefined
    let cancelReopen: (() => void) | undefined

    function refresh(): void {
      if (watch?.ended) {
        watch.close()
        watch = undefined
      }
      if (!watch) cancelReopen ??= afterInBackground(REOPEN_MS, reopen)
      const failure = watch ? watch.failure : openFailure
      const before = shown
      running = watch ?? { ...UNKNOWN, failure }
      shown = failure ? undefined : watch?.value
      if (shown !== before) writeDifference(target, before ?? [], shown ?? [])
      if (failure) {
        if (failures.get(target) !== failure) target.markError(failure)
        failures.set(target, failure)
      } else if (failures.delete(target) || shown || watch?.unavailable) target.markReady()
      if (before && !shown) updateFailedQueries()
      notify()
    }

    /** Nothing tells of the app's next client, so this asks again and again. */
    function reopen(): void {
      cancelReopen = undefined
      const before = openFailure
      try {
        watch = openWatch(open)
        openFailure = undefined
      } catch (error) {
        openFailure ??= error as Error
      }
      watch?.listen(refresh)
      if (watch || openFailure !== before) refresh()
      else cancelReopen = afterInBackground(REOPEN_MS, reopen)
    }

    watch?.listen(refresh)
    refresh()
    return () => {
      cancelReopen?.()
      watch?.close()
      failures.delete(target)
      running = undefined
      notify()
    }
  }

  function subscribe(listener: () => void): () => void {
    const own = (): void => listener()
    listeners.add(own)
    return () => listeners.delete(own)
  }

  return {
    getKey: (row) => row.path,
    sync: { sync, rowUpdateMode: 'full' },
    utils: { subscribe, snapshot: combined(() => [running ?? UNKNOWN]) },
  }
}

/** Returns undefined while the app has no open client. */
function openWatch<W extends Watch<unknown>>(open: () => W | undefined): W | undefined {
  try {
    const watch = open()
    if (!watch?.ended) return watch
    watch.close()
  } catch (error) {
    if ((error as { code?: unknown } | undefined)?.code !== 'SKERRY_CLIENT_CLOSED') throw error
  }
  return undefined
}

/**
 * Combines the states of the collections that a query joins. An inner join lacks rows while any list is incomplete.
 * @example
 * const lists = joinState(bookings, customers)
 * const { complete } = useSyncExternalStore(lists.subscribe, lists.snapshot)
 */
export function joinState(
  ...collections: readonly { readonly utils: ListStateStore }[]
): ListStateStore {
  return {
    subscribe(listener) {
      const stops = collections.map(({ utils }) => utils.subscribe(listener))
      return () => stops.forEach((stop) => stop())
    },
    snapshot: combined(() => collections.map(({ utils }) => utils.snapshot())),
  }
}

/** Makes a function that combines some states, and returns the same object until the result changes. */
function combined(read: () => readonly ListState[]): () => ListState {
  let last = UNKNOWN
  return () => {
    const states = read()
    const failure = states.find((each) => each.failure)?.failure
    const complete = !failure && states.every((each) => each.complete)
    const live = states.every((each) => each.live)
    if (complete !== last.complete || live !== last.live || failure !== last.failure)
      last = { complete, live, failure }
    return last
  }
}

/** Writes the rows that differ as one transaction. A watch keeps the objects of unchanged entries. */
function writeDifference<R extends Row>(
  target: SyncTarget<R>,
  before: readonly R[],
  after: readonly R[],
): void {
  const stays = new Uint8Array(before.length)
  target.begin()
  mapWithPlaces(after, before, (value, at) => {
    if (at >= 0) stays[at] = 1
    if (before[at] !== value) target.write({ type: at < 0 ? 'insert' : 'update', value })
  })
  for (let at = 0; (at = stays.indexOf(0, at)) >= 0; at++)
    target.write({ type: 'delete', value: before[at]! })
  target.commit()
}

/**
 * TanStack DB stops updating a query while one of its collections has failed, so the query would keep a former user's
 * rows of its other collections. This lets all such queries run once.
 */
function updateFailedQueries(): void {
  for (const target of failures.keys()) target.markReady()
  for (const [target, failure] of failures) target.markError(failure)
}
