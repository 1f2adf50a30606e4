import { useState } from 'preact/hooks'
import { tableLines } from '../../core/csv/lines.ts'
import { Failure } from '../parts.tsx'
import type { Route } from '../route.ts'
import { RequestError, requestErrorOf, type Session } from '../session.ts'
import { sortOf } from './listing.ts'

/** How long the address of a download stays valid. A browser may read it only after asking where to save. */
const ADDRESS_MS = 60_000

/** The answer of `GET /?api=found`. */
interface Found {
  readonly found: readonly {
    readonly path: string
    readonly text: string
    readonly stamp: string
  }[]
}

/** A button that saves all pages of the current search as CSV, in the order that is shown. */
export function Download({ session, place }: { session: Session; place: Route }) {
  const [busy, setBusy] = useState(false)
  const [error, setError] = useState<RequestError>()
  const start = (): void => {
    if (busy) return
    setBusy(true)
    setError(undefined)
    download(session, { ...place, sort: sortOf(place) })
      .catch((thrown: unknown) => setError(requestErrorOf(thrown)))
      .finally(() => setBusy(false))
  }
  return (
    <>
      <button type="button" class="plain link" aria-disabled={busy} onClick={start}>
        Download CSV
      </button>
      {error && <Failure error={error} />}
    </>
  )
}

async function download(session: Session, { filter, group, sort }: Route): Promise<void> {
  const query = new URLSearchParams({ api: 'found', filter, group, sort }).toString()
  const { found } = await session.json<Found>(`?${query}`)
  const lines = tableLines(
    new Map(found.map(({ path, text }) => [path, text])),
    new Map(found.map(({ path, stamp }) => [path, BigInt(stamp)])),
    ',',
    (limit) => new RequestError('TOO_WIDE', 0, `A table has at most ${limit}: narrow the search.`),
  )
  const href = URL.createObjectURL(new Blob([...lines], { type: 'text/csv' }))
  Object.assign(document.createElement('a'), {
    href,
    download: `${group || 'entries'}.csv`,
  }).click()
  setTimeout(() => URL.revokeObjectURL(href), ADDRESS_MS)
}
