import { useLayoutEffect, useState } from 'preact/hooks'

/** The navigation state of the page. The URL's fragment holds it, so it can be bookmarked and reaches no server log. */
export interface Route {
  readonly tab: string
  /** The list on the data tab: `deleted`, `conflicts`, `differences` or `withheld`; empty for the entries. Other tabs have their own. */
  readonly show: string
  readonly node: string
  /** The app version whose devices are listed, if `show` is `version`. */
  readonly version: string
  /** The folder whose entries are listed, such as `teams/acme`; empty for all. */
  readonly group: string
  readonly filter: string
  /** The sort column of the entry list: `path`, `changed` or `data.FIELD`. A leading `-` reverses the order. */
  readonly sort: string
  /** A flag in the dashboard's URL. If it is non-empty and a search finds exactly one entry, that entry opens. */
  readonly jump: string
  readonly page: number
  readonly open: string
  /** The time on which the timeline of incidents is centred, in milliseconds since the epoch. */
  readonly at: string
  /** The end of the 24-hour period shown on the incident timeline, in milliseconds since the epoch. */
  readonly until: string
}

const TEXTS = [
  'show',
  'node',
  'version',
  'group',
  'filter',
  'sort',
  'jump',
  'open',
  'at',
  'until',
] as const

export function placeOf(hash: string): Route {
  const [tab = '', query = ''] = hash.replace(/^#/, '').split('?', 2)
  const fields = new URLSearchParams(query)
  const page = Number(fields.get('page'))
  const texts = Object.fromEntries(TEXTS.map((name) => [name, fields.get(name) ?? '']))
  return { ...texts, tab, page: Number.isSafeInteger(page) && page > 0 ? page : 1 } as Route
}

/** Builds the URL fragment for a navigation state, omitting defaults. */
export function hashOf({ tab, page = 1, ...texts }: Partial<Route> & { tab: string }): string {
  const fields = new URLSearchParams()
  for (const name of TEXTS) if (texts[name]) fields.set(name, texts[name])
  if (page > 1) fields.set('page', String(page))
  const query = fields.toString()
  return `#${tab}${query === '' ? '' : `?${query}`}`
}

/** Navigates within the page. With `replace`, no entry is added to the browser's history. */
export function go(place: Route, replace = false): void {
  const hash = hashOf(place)
  if (hash === location.hash) return
  if (!replace) {
    location.hash = hash
    return
  }
  history.replaceState(null, '', hash)
  dispatchEvent(new HashChangeEvent('hashchange'))
}

/** Removes all but the tab from the navigation state. */
export function clearRoute(): void {
  const { tab } = placeOf(location.hash)
  go({ ...placeOf(''), tab }, true)
}

export function useRoute(): Route {
  const [place, setPlace] = useState(() => placeOf(location.hash))
  // A plain effect would start to listen only after the paint, and miss a change until then.
  useLayoutEffect(() => {
    const moved = (): void => setPlace(placeOf(location.hash))
    addEventListener('hashchange', moved)
    return () => removeEventListener('hashchange', moved)
  }, [])
  return place
}
