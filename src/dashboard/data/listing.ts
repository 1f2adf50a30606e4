import { useEffect, useRef, useState } from 'preact/hooks'
import type { Count } from '../../features/dashboard/count.ts'
import { termsOf } from '../../features/dashboard/search-terms.ts'
import type { Route } from '../route.ts'
import { type Loaded, useLoaded } from '../poll.ts'
import type { Session } from '../session.ts'
import type { Previewed } from './preview.tsx'

export interface Line extends Previewed {
  readonly path: string
  /** The time of the last change; undefined if the entry was deleted. */
  readonly changedMs?: number
  /** The counters that are below 0 or uncertain. */
  readonly counts?: readonly Count[]
  /** Further words to highlight, which match the search only by their accents or a typo. */
  readonly spellings?: readonly string[]
  /** The error code if the entry can't be read. */
  readonly error?: string
  /** True if the node did not read the value, because the page had reached its size limit. */
  readonly unread?: boolean
}

/** The response to `GET /?api=browse`: a page of entries, and the entry counts by first path segment. */
export interface Browsed {
  /** The number of entries under each first path segment. */
  readonly groups: readonly { readonly name: string; readonly count: number }[]
  /** The total number of distinct first path segments. `groups` may list fewer. */
  readonly groupCount: number
  readonly held: number
  /** With a `group`: its first folders, the number of all its folders, and the number of its entries. */
  readonly folders?: Browsed['groups']
  readonly folderCount?: number
  readonly inGroup?: number
  readonly entries: readonly Line[]
  readonly total: number
  /** The number of values that were too long to be searched to their end. */
  readonly partlySearched?: number
  readonly hints?: readonly string[]
}

export const PAGE_ROWS = 50

/** Pause before the dashboard reloads a list, as a multiple of the time that the previous load took. */
const PAUSE_FACTOR = 9
const LONG_PAUSE_FACTOR = 99

export interface ListProps {
  readonly session: Session
  readonly place: Route
  /** A value that changes whenever the node's data changes, so that the list reloads. */
  readonly change: unknown
}

export interface Listing<T> extends Loaded<T> {
  /** False while the loaded value still belongs to an earlier search. */
  readonly isCurrent: boolean
  readonly reload: () => void
}

/** Returns the order of the entries: the chosen column, or else the best match first if the search has words. */
export function sortOf({ sort, filter }: Route): string {
  return sort || (termsOf(filter).words.length > 0 ? 'rank' : '')
}

/**
 * Loads a page of a list from `GET /?api=`, and reloads it when the data changes.
 * @param mayLag returns true if reloads should take only 1 % of the node's time
 */
export function useListing<T>(
  api: string,
  props: ListProps,
  mayLag?: (last: T) => boolean,
): Listing<T> {
  const { filter, group, node } = props.place
  const sort = api === 'browse' ? sortOf(props.place) : props.place.sort
  return useListingAt(`?${new URLSearchParams({ api, filter, group, sort, node })}`, props, mayLag)
}

/**
 * Does the same as {@link useListing} for any route.
 * @param search the route with its query, apart from `page` and `limit`
 */
export function useListingAt<T>(
  search: string,
  { session, place: { page }, change }: ListProps,
  mayLag?: (last: T) => boolean,
): Listing<T> {
  const latest = useRef(change)
  latest.current = change
  const [asked, setAsked] = useState({ change })
  const inTurn = useLatestOnly()
  const read = async () => {
    const startMs = performance.now()
    const answer = await session.json<T>(`${search}&page=${page}&limit=${PAGE_ROWS}`)
    return { answer, search, asked, tookMs: performance.now() - startMs }
  }
  const { value, ...loaded } = useLoaded(() => inTurn(read), [session, search, page, asked])
  const reload = (): void => setAsked({ change: latest.current })
  // Wait for a search to finish before repeating it, or a busy node would never show a result.
  const isAnswered =
    (value?.asked === asked && value.search === search) || loaded.error !== undefined
  const isDue = isAnswered && asked.change !== change
  useEffect(() => {
    if (!isDue) return undefined
    const factor = value && mayLag?.(value.answer) ? LONG_PAUSE_FACTOR : PAUSE_FACTOR
    const timer = setTimeout(reload, factor * (value?.tookMs ?? 0))
    return () => clearTimeout(timer)
  }, [isDue, asked])
  return { ...loaded, value: value?.answer, isCurrent: value?.search === search, reload }
}

/** Maximum time that a list request waits for the previous request to finish. */
const MAX_WAIT_MS = 1000

/** Runs one read at a time, and skips superseded ones, since each search scans the whole store. */
function useLatestOnly() {
  const last = useRef<Promise<unknown>>(Promise.resolve())
  return <T>(read: () => Promise<T>): Promise<T | undefined> => {
    const overdue = new Promise((resolve) => setTimeout(resolve, MAX_WAIT_MS))
    const turn = Promise.race([Promise.allSettled([last.current]), overdue])
    const mine: Promise<T | undefined> = turn.then(() =>
      last.current === mine ? read() : undefined,
    )
    last.current = mine
    return mine
  }
}
