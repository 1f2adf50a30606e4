import { useEffect } from 'preact/hooks'
import { counted, countOf } from '../../features/status/format.ts'
import { termsOf } from '../../features/dashboard/search-terms.ts'
import { Failure } from '../parts.tsx'
import { go, hashOf, type Route } from '../route.ts'
import { usePermissions } from '../permissions.ts'
import type { Session } from '../session.ts'
import { Pager, Search } from './controls.tsx'
import { Download } from './download.tsx'
import { Breadcrumbs, Folders } from './folders.tsx'
import { List } from './list.tsx'
import { type Browsed, type Listing, useListing } from './listing.ts'

export interface FinderProps {
  readonly session: Session
  readonly found: Listing<Browsed>
  readonly place: Route
  readonly compose: () => void
}

export function Finder({ session, found, place, compose }: FinderProps) {
  const mayWrite = usePermissions().mayAny('write')
  const { value, error, isCurrent } = found
  const result = isCurrent ? value : undefined
  useEffect(() => {
    if (place.jump === '' || result === undefined) return
    const only = result.total === 1 ? result.entries[0]?.path : undefined
    go({ ...place, jump: '', open: only ?? place.open }, true)
  }, [place.jump, result])
  return (
    <section class="panel finder" aria-label="Entries">
      {place.group !== '' && <Breadcrumbs group={place.group} />}
      <div class="find">
        <Search place={place} label="Search entries" hint="Words, users/* or price<5" />
        {mayWrite && (
          <button type="button" onClick={compose}>
            {termsOf(place.filter).globs.length > 0 ? 'Push…' : 'New…'}
          </button>
        )}
      </div>
      {result && place.filter === '' && (
        <Folders key={place.group} group={place.group} browsed={result} />
      )}
      <div class="tally">
        <p class="quiet summary" aria-live="polite">
          {result ? summaryOf(result, place) : '…'}
        </p>
        {value !== undefined && value.total > 0 && <Download {...{ session, place }} />}
      </div>
      {result?.hints?.map((hint) => (
        <p key={hint} class="notice" role="status">
          {hint}.
        </p>
      ))}
      {error && <Failure error={error} />}
      {result?.total === 0 && place.filter !== '' && <DeletedMatches {...{ session, place }} />}
      {value !== undefined && value.entries.length > 0 && (
        <List lines={value.entries} place={place} />
      )}
      <Pager total={value?.total ?? 0} place={place} />
    </section>
  )
}

function summaryOf(
  { total, held, inGroup = held, partlySearched }: Browsed,
  { filter }: Route,
): string {
  if (held === 0) return 'Nothing is stored yet.'
  if (filter === '') return counted(total, 'entry', 'entries')
  const rest = partlySearched
    ? `; ${counted(partlySearched, 'large value')} searched only in part`
    : ''
  return `${countOf(total)} of ${counted(inGroup, 'entry', 'entries')} found${rest}`
}

/** Shows a link to the deleted entries that match the search. Used when no existing entry matches. */
function DeletedMatches({ session, place }: { session: Session; place: Route }) {
  const { value, isCurrent } = useListing<{ total: number }>('deleted', {
    session,
    place,
    change: 0,
  })
  if (!isCurrent || !value?.total) return null
  return (
    <a href={hashOf({ tab: 'data', show: 'deleted', filter: place.filter })}>
      {counted(value.total, 'deleted entry matches', 'deleted entries match')}
    </a>
  )
}
