import { Fragment } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { markSpaces } from '../json.ts'
import { go, hashOf, type Route, placeOf } from '../route.ts'
import { PAGE_ROWS } from './listing.ts'
import { Marked } from './preview.tsx'

/** Debounce delay of the search box. */
const TYPING_MS = 250

/** Matches each segment of a path, with the slash after it. */
const SEGMENTS = /[^/]*\/|[^/]+/g

/** The length of the longest segment that is kept on one line. */
const MAX_UNBROKEN = 24

const PLAIN_INPUT = { autocapitalize: 'off', autocomplete: 'off', spellcheck: false } as const

export function Search({ place, label, hint }: { place: Route; label: string; hint: string }) {
  const [text, setText] = useState(place.filter)
  const search = (jump: string): void =>
    go({ ...placeOf(location.hash), filter: text, page: 1, jump }, true)
  const input = useRef<HTMLInputElement>(null)
  // Keep the focus in the search box if the search began in another tab.
  useEffect(() => void (place.jump !== '' && input.current?.focus()), [])
  useEffect(() => setText(place.filter), [place.filter])
  useEffect(() => {
    if (text === place.filter) return undefined
    const timer = setTimeout(() => search(''), TYPING_MS)
    return () => clearTimeout(timer)
  }, [text, place.filter])
  return (
    <form
      role="search"
      onSubmit={(event) => {
        event.preventDefault()
        search(place.show === '' ? 'yes' : '')
      }}
    >
      <input
        ref={input}
        type="search"
        aria-label={label}
        placeholder={hint}
        {...PLAIN_INPUT}
        value={text}
        onInput={({ currentTarget }) => setText(currentTarget.value)}
      />
    </form>
  )
}

/** The search box at the top of tabs other than the data tab. */
export function QuickSearch() {
  return (
    <form
      role="search"
      class="quick"
      onSubmit={(event) => {
        event.preventDefault()
        const filter = event.currentTarget.querySelector('input')!.value
        location.hash = hashOf({ tab: 'data', filter, jump: 'yes' })
      }}
    >
      <input
        type="search"
        aria-label="Find an entry"
        placeholder="Find an entry"
        {...PLAIN_INPUT}
      />
    </form>
  )
}

export function Pager({ total, place }: { total: number; place: Route }) {
  const pages = Math.max(1, Math.ceil(total / PAGE_ROWS))
  if (pages === 1 && place.page === 1) return null
  const to = (page: number): void => go({ ...place, page: Math.min(page, pages) })
  return (
    <nav class="actions pager" aria-label="Pages">
      <button type="button" disabled={place.page <= 1} onClick={() => to(place.page - 1)}>
        Previous
      </button>
      <span>
        {place.page} of {pages}
      </span>
      <button type="button" disabled={place.page >= pages} onClick={() => to(place.page + 1)}>
        Next
      </button>
    </nav>
  )
}

/** A link that opens an entry beside its list. */
export function PathLink({
  path,
  place,
  words,
}: {
  path: string
  place: Route
  words: readonly string[]
}) {
  // The breadcrumbs show a nested folder, so its rows need not repeat it.
  const isBelow = place.group.includes('/') && path.startsWith(`${place.group}/`)
  return (
    <a
      class="path"
      href={hashOf({ ...place, open: path })}
      aria-current={path === place.open ? 'true' : undefined}
      data-path={path}
    >
      <PathText path={isBelow ? path.slice(place.group.length + 1) : path} words={words} />
    </a>
  )
}

/** Shows a path that wraps only after its slashes, unless a segment is too long for a phone. */
export function PathText({ path, words = [] }: { path: string; words?: readonly string[] }) {
  const segments = markSpaces(path).match(SEGMENTS) ?? []
  // A search word with a slash is highlighted in each segment that it spans.
  const parts = words.flatMap((word) => word.match(SEGMENTS) ?? [])
  return (
    <code>
      {segments.map((text, at) => (
        <Fragment key={at}>
          <span
            class={`${text.length > MAX_UNBROKEN ? '' : 'segment'} ${text.endsWith('/') ? 'quiet' : ''}`}
          >
            <Marked text={text} words={parts} />
          </span>
          <wbr />
        </Fragment>
      ))}
    </code>
  )
}
