import { useEffect, useState } from 'preact/hooks'
import { termsOf } from '../../features/dashboard/search-terms.ts'
import { go, type Route, placeOf } from '../route.ts'
import { Composer } from './composer.tsx'
import { Conflicts } from './conflicts.tsx'
import { Deletes } from './deletes.tsx'
import { Differences } from './differences.tsx'
import { EntryPane } from './entry.tsx'
import { Finder } from './finder.tsx'
import { Groups } from './groups.tsx'
import { type Browsed, type ListProps, useListing } from './listing.ts'
import { Withheld } from './withheld.tsx'

export interface DataProps extends ListProps {
  readonly withheld: number
}

export function Data({ session, place, change, withheld }: DataProps) {
  // While another list is shown, load only the groups, without the search.
  const browsed = place.show === '' ? place : placeOf('')
  const found = useListing<Browsed>('browse', { session, place: browsed, change })
  const [composing, setComposing] = useState(false)
  useEffect(() => void (place.open !== '' && setComposing(false)), [place.open])
  const beginEntry = (): void => {
    // While the address names the open entry, a click on its row would change nothing.
    go({ ...place, open: '' })
    setComposing(true)
  }
  const compose = (path: string | undefined): void => {
    setComposing(false)
    if (path === undefined) return
    found.reload()
    go({ ...place, open: path })
  }
  const aside = composing || place.open !== ''
  return (
    <div class={`data ${aside ? 'split' : ''}`}>
      <Groups {...{ place, withheld }} browsed={found.value} compose={beginEntry} />
      {place.show === 'deleted' && <Deletes session={session} place={place} change={change} />}
      {place.show === 'conflicts' && <Conflicts {...{ session, place, change }} />}
      {place.show === 'differences' && <Differences {...{ session, place, change }} />}
      {place.show === 'withheld' && <Withheld session={session} change={withheld} />}
      {place.show === '' && <Finder {...{ session, found, place }} compose={beginEntry} />}
      {composing && <Composer session={session} path={pathPrefixOf(place)} done={compose} />}
      {!composing && place.open !== '' && (
        <EntryPane
          key={place.open}
          session={session}
          path={place.open}
          close={() => leave(place)}
        />
      )}
    </div>
  )
}

/** Suggests a path prefix for a new entry, based on the dashboard's current search or selected path group. */
function pathPrefixOf({ filter, group }: Route): string {
  return termsOf(filter).globs[0] ?? (group === '' ? '' : `${group}/`)
}

/** Closes the pane of the open entry, and focuses that entry's row in the list. */
function leave(place: Route): void {
  go({ ...place, open: '' })
  requestAnimationFrame(() => {
    document.querySelector<HTMLElement>(`[data-path="${CSS.escape(place.open)}"]`)?.focus()
  })
}
