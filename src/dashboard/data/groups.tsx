import { countOf } from '../../features/status/format.ts'
import { useFleet } from '../fleet-view.ts'
import { visiblePath } from '../json.ts'
import { hashOf, type Route } from '../route.ts'
import { usePermissions } from '../permissions.ts'
import type { Browsed } from './listing.ts'
import { NEW_ENTRY, useDraftPaths } from './drafts.ts'

export interface GroupsProps {
  readonly browsed: Browsed | undefined
  readonly place: Route
  readonly withheld: number
  readonly compose: () => void
}

export function Groups({ browsed, place, withheld, compose }: GroupsProps) {
  const { groups = [], groupCount = 0, held = 0 } = browsed ?? {}
  const isAll = place.show === '' && place.group === ''
  return (
    <nav class="panel groups" aria-labelledby="groups-title">
      <h2 id="groups-title">Groups</h2>
      <ul>
        <Group title="All" count={held} place={{}} isHere={isAll} />
        {groups.map(({ name, count }) => {
          const isHere = place.show === '' && place.group.split('/')[0] === name
          return (
            <Group key={name} title={name} count={count} place={{ group: name }} isHere={isHere} />
          )
        })}
        {groupCount > groups.length && (
          <li class="quiet">{countOf(groupCount - groups.length)} more: search for them</li>
        )}
      </ul>
      <OtherLists {...{ place, withheld }} />
      <Unsaved place={place} compose={compose} />
    </nav>
  )
}

function OtherLists({ place, withheld }: Pick<GroupsProps, 'place' | 'withheld'>) {
  const permissions = usePermissions()
  const isAdmin = permissions.may('admin')
  const { peers } = useFleet()
  const [furthest] = [...peers].sort((a, b) => (b.missing ?? 0) - (a.missing ?? 0))
  const to = (show: string, node = '') => ({ place: { show, node }, isHere: place.show === show })
  return (
    <ul class="apart">
      <Group title="Recently deleted" {...to('deleted')} />
      {permissions.may('monitor') && <Group title="Conflicts" {...to('conflicts')} />}
      {furthest && <Group title="What differs" {...to('differences', furthest.id)} />}
      {isAdmin && (withheld > 0 || place.show === 'withheld') && (
        <Group title="Withheld" count={withheld} {...to('withheld')} />
      )}
    </ul>
  )
}

function Unsaved({ place, compose }: Pick<GroupsProps, 'place' | 'compose'>) {
  const drafts = useDraftPaths()
  if (drafts.length === 0) return null
  return (
    <>
      <h2 class="apart">Not saved</h2>
      <ul>
        {drafts.map((path) => (
          <li key={path}>
            {path === NEW_ENTRY ? (
              <button type="button" class="plain" onClick={compose}>
                New entry
              </button>
            ) : (
              <NavLink title={path} place={{ ...place, open: path }} isHere={path === place.open} />
            )}
          </li>
        ))}
      </ul>
    </>
  )
}

interface NavLinkProps {
  readonly title: string
  readonly count?: number
  readonly place: Partial<Route>
  readonly isHere: boolean
}

function Group(props: NavLinkProps) {
  return (
    <li>
      <NavLink {...props} />
    </li>
  )
}

function NavLink({ title, count, place, isHere }: NavLinkProps) {
  return (
    <a href={hashOf({ tab: 'data', ...place })} aria-current={isHere ? 'true' : undefined}>
      <span>{visiblePath(title)}</span>
      {count !== undefined && <span class="quiet">{countOf(count)}</span>}
    </a>
  )
}
