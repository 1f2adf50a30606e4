import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import type { Verdict } from '../features/status/verdict.ts'
import { Access, SignIn } from './access.tsx'
import { QuickSearch } from './data/controls.tsx'
import { Data } from './data/data.tsx'
import { FleetContext, fleetViewOf, NO_FLEET, useFleet } from './fleet-view.ts'
import { CutOff } from './fleet/cut-off.tsx'
import { Fleet } from './fleet/fleet.tsx'
import { Marks } from './fleet/marks.tsx'
import { useKeptFocus } from './focus.ts'
import { shortIds } from './ids.ts'
import { OnDemand } from './on-demand.tsx'
import { Overview } from './overview/overview.tsx'
import { type PolledStatus, useStatusLoader, useVerdict } from './look.ts'
import { clearRoute, type Route, useRoute } from './route.ts'
import { type Loaded, usePolled } from './poll.ts'
import {
  type CallerPermissions,
  PermissionsContext,
  usePermissions,
  usePolledPermissions,
} from './permissions.ts'
import { keptToken, NODE_URL, Session } from './session.ts'
import type { Status } from './status.ts'
import { clockTime, shortMoment } from './time.ts'
import { views } from './views.ts'

/** Interval between polls of the status, while the page is visible. */
const STATUS_INTERVAL_MS = 2000

/**
 * The number of polls between reloads of the entry list. Used only if the user may not read the node's status, which
 * would otherwise signal changes.
 */
const RELOAD_POLLS = 2

/** The root component. A new token starts a new session, so no data of the old one stays on the screen. */
export function App() {
  const [turn, setTurn] = useState(0)
  return <SessionPage key={turn} changed={() => setTurn(turn + 1)} />
}

function SessionPage({ changed }: { readonly changed: () => void }) {
  const session = useMemo(() => new Session(keptToken()), [])
  useEffect(() => {
    session.keepAlive(changed)
    return () => session.close()
  }, [session])
  const { permissions: rights, refusal } = usePolledPermissions(session)
  const loaded = usePolled(useStatusLoader(session, rights.mayAny('monitor')), STATUS_INTERVAL_MS)
  const place = useRoute()
  const isSignedIn = session.token !== undefined && rights.answer !== undefined
  // When the session ends, the user's search and open path must not pass to the next user of the tab.
  useLayoutEffect(() => (isSignedIn ? clearRoute : undefined), [isSignedIn])
  useRecovery(loaded.error !== undefined)
  const status = loaded.value?.status
  const verdict = useVerdict(status)
  const fleet = useMemo(
    () => (verdict ? fleetViewOf(status!, verdict.overview) : NO_FLEET),
    [verdict],
  )
  const isAlone = fleet.nodes.length === 1
  const short = status && shortIds(status.id)
  // A generated id only serves to tell nodes apart.
  const name = isAlone && short !== status?.id ? undefined : short
  useTitle(verdict, name)
  const main = useKeptFocus()
  const tabs = tabsOf(status, rights, isAlone)
  const tab = tabs.includes(place.tab) ? place.tab : tabs[0]!
  return (
    <PermissionsContext.Provider value={rights}>
      <FleetContext.Provider value={fleet}>
        <Marks />
        <header class="top">
          <Title name={name} isAlone={isAlone} />
          <Freshness loaded={loaded} />
          <Access held={session.token !== undefined} refusal={refusal} changed={changed} />
        </header>
        {refusal === undefined && <Tabs tabs={tabs} tab={tab} verdict={verdict} />}
        <Unreached loaded={loaded} name={name} />
        {loaded.error === undefined && <CutOff />}
        <main ref={main}>
          {refusal === undefined ? (
            <Tab tab={tab} session={session} place={place} look={loaded.value} verdict={verdict} />
          ) : (
            <SignIn held={session.token !== undefined} refusal={refusal} changed={changed} />
          )}
        </main>
      </FleetContext.Provider>
    </PermissionsContext.Provider>
  )
}

/** Dispatches the browser event `online` when a failing node responds again, so the WebSocket reconnects at once. */
function useRecovery(failing: boolean): void {
  const failed = useRef(false)
  useEffect(() => {
    if (failed.current && !failing) dispatchEvent(new Event('online'))
    failed.current = failing
  }, [failing])
}

function useTitle(verdict: Verdict | undefined, name: string | undefined): void {
  const count = verdict?.items.length ?? 0
  useEffect(() => {
    document.title = `${count > 0 ? `(${count}) ` : ''}${name === undefined ? '' : `${name} · `}Skerry`
  }, [count, name])
}

/** Lists the tabs for the visitor's permissions. A visitor without access to the status gets only the data tab. */
function tabsOf(
  status: Status | undefined,
  permissions: CallerPermissions,
  isAlone: boolean,
): string[] {
  if (status === undefined) return ['data']
  const own = [isAlone ? 'overview' : 'fleet']
  if (permissions.mayAny('read')) own.push('data')
  own.push('devices', 'sync')
  if (permissions.may('admin')) own.push('rules')
  if (permissions.may('admin') && status.people?.managed) own.push('users')
  const allowed = viewsOf(status).filter(({ needs = [] }) =>
    needs.every((verb) => permissions.may(verb)),
  )
  return [...new Set([...own, ...allowed.map(({ tab }) => tab)])]
}

function viewsOf(status: Status) {
  return views.filter(({ field }) => !field || status[field] !== undefined)
}

interface TabsProps {
  readonly tabs: readonly string[]
  readonly tab: string
  readonly verdict: Verdict | undefined
}

function Tabs({ tabs, tab, verdict }: TabsProps) {
  const nav = useRef<HTMLElement>(null)
  // Scroll the current tab into view, since a phone has no room for all tabs.
  useEffect(() => {
    nav.current?.querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest' })
  }, [tab, tabs.length])
  if (tabs.length === 1) return <div class="tabs" />
  return (
    <div class="sections">
      <nav class="tabs" aria-label="Sections" ref={nav}>
        {tabs.map((name) => (
          <a key={name} href={`#${name}`} aria-current={name === tab ? 'page' : undefined}>
            {name[0]!.toUpperCase() + name.slice(1)}
            {name === tabs[0] && <Badge verdict={verdict} />}
          </a>
        ))}
      </nav>
      {tab !== 'data' && tabs.includes('data') && <QuickSearch />}
    </div>
  )
}

/** Shows the number of unresolved problems of all nodes beside a tab's name. */
function Badge({ verdict }: { verdict: Verdict | undefined }) {
  const items = verdict?.items ?? []
  if (items.length === 0) return null
  const isNow = items.some(({ urgency }) => urgency === 'now')
  return (
    <span class={`badge ${isNow ? 'now' : ''}`} title={verdict!.headline}>
      {items.length}
      <span class="unseen"> to look into</span>
    </span>
  )
}

function Title({ name, isAlone }: { name: string | undefined; isAlone: boolean }) {
  return (
    <>
      <h1>
        <img src={`${NODE_URL}_skerry/dashboard/icon.svg`} alt="" width={28} height={28} /> Skerry
      </h1>
      {name !== undefined && (
        <p>
          {!isAlone && <span class="from">seen from </span>}
          <strong>{name}</strong>
        </p>
      )}
    </>
  )
}

function Freshness({ loaded: { error, loadedMs } }: { loaded: Loaded<PolledStatus> }) {
  const state = useFleet().cutOffFrom.length > 0 ? 'offline,' : 'live,'
  if (loadedMs === undefined) return <p class="fresh" />
  return (
    <p class="fresh quiet">
      {error ? 'as of' : state} {clockTime(loadedMs)}
    </p>
  )
}

interface UnreachedProps {
  readonly loaded: Loaded<PolledStatus>
  readonly name: string | undefined
}

function Unreached({ loaded, name = 'The node' }: UnreachedProps) {
  const { value, error, failingSinceMs } = loaded
  if (error === undefined || failingSinceMs === undefined) return null
  const what = error.status === 0 ? 'can’t be reached' : 'does not answer as it should'
  return (
    <div class="banner" role="alert">
      <strong>
        {name} {what} since {shortMoment(failingSinceMs)}.
      </strong>{' '}
      {error.status !== 0 && <span>{error.message} </span>}
      {value && 'What you see is how it was then. '}It is tried again every{' '}
      {STATUS_INTERVAL_MS / 1000} s.
    </div>
  )
}

interface TabProps {
  readonly tab: string
  readonly session: Session
  readonly place: Route
  readonly look: PolledStatus | undefined
  readonly verdict: Verdict | undefined
}

function Asking() {
  return <p class="quiet">Asking the node…</p>
}

function Tab({ tab, session, place, look, verdict }: TabProps) {
  const { answer } = usePermissions()
  if (look === undefined) return <Asking />
  const { status, turn } = look
  if (tab === 'data' || status === undefined) {
    // Drafts belong to a user, who must be known first.
    if (answer === undefined) return <Asking />
    // Include the conflict count, since a conflict that this node wins changes no entry.
    const change = status ? status.seq + status.sync.conflicts : Math.floor(turn / RELOAD_POLLS)
    const withheld = status?.sync.withheld ?? 0
    // Other permissions load everything anew, so that nothing forbidden stays on the screen.
    const key = JSON.stringify([answer.name, answer.rights])
    return <Data key={key} {...{ session, place, change, withheld }} />
  }
  const shared = { session, status, place, tick: turn, verdict: verdict! }
  if (tab === 'overview') return <Overview {...shared} />
  if (tab === 'fleet') return <Fleet {...shared} />
  return (
    <OnDemand key={tab}>
      {(rare) => (
        <>
          {tab === 'devices' && <rare.Devices {...shared} />}
          {tab === 'rules' && <rare.Roles {...shared} change={turn} />}
          {tab === 'rules' && <rare.Rules {...shared} />}
          {tab === 'users' && <rare.Users {...shared} />}
          {tab === 'sync' && <rare.ThisNode status={status} />}
          {tab === 'sync' && <rare.Sync status={status} />}
          {viewsOf(status).map(({ tab: own, name }) => {
            const Content = rare[name]
            return own === tab && <Content key={name} {...shared} />
          })}
        </>
      )}
    </OnDemand>
  )
}
