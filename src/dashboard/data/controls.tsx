import { useEffect, useRef, useState } from 'preact/hooks'
import { go, hashOf, type Route, placeOf } from '../route.ts'
import { PAGE_ROWS } from './listing.ts'
import { Marked } from './preview.tsx'

/** Debounce delay of the search box. */
const TYPING_MS = 250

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
  // Keep the path in one piece if a search word contains a slash, so that the match can be highlighted.
  const slash = words.some((word) => word.includes('/')) ? 0 : path.indexOf('/') + 1
  return (
    <a
      class="path"
      href={hashOf({ ...place, open: path })}
      aria-current={path === place.open ? 'true' : undefined}
      data-path={path}
    >
      <code>
        <span class="quiet">
          <Marked text={path.slice(0, slash)} words={words} />
        </span>
        <Marked text={path.slice(slash)} words={words} />
      </code>
    </a>
  )
}
