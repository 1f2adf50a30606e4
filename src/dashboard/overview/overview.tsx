import type { ComponentChildren } from 'preact'
import { counted, countOf, sizeWords, spanOf } from '../../core/fleet/format.ts'
import { OPEN_THE_APP, unseenWords } from '../../core/fleet/unseen-devices.ts'
import type { FleetOverview } from '../../features/status/overview.ts'
import { NEARLY_FULL, type Verdict } from '../../features/status/verdict.ts'
import { AppVersions, sumOf, useDevices } from '../app-versions.tsx'
import { viewBackup } from '../backup.tsx'
import { type Browsed, useListing } from '../data/listing.ts'
import { Items } from '../fleet/items.tsx'
import { Icon } from '../fleet/marks.tsx'
import { OnDemand } from '../on-demand.tsx'
import { Failure, Meter, Panel, Pill } from '../parts.tsx'
import { useJournal } from '../past/journal.ts'
import { tallyOf } from '../past/log-lines.ts'
import { Past } from '../past/past.tsx'
import { usePermissions } from '../permissions.ts'
import { placeOf, type Route } from '../route.ts'
import type { Status, ViewProps } from '../status.ts'
import { FailedTasks } from '../tasks/failed.tsx'
import { ago } from '../time.ts'
import { FirstSteps } from './first-steps.tsx'
import { Recent, type RecentRow } from './recent.tsx'

const MAX_VERSIONS = 4
const MAX_CONFLICTS = 4

/** The continuous backup of a busy node is always a few seconds behind. */
const USUAL_BACKUP_LAG_MS = 10_000

/** The first steps stay up to this many entries, until a client has connected. */
const FIRST_ENTRIES = 3

/** Above this many entries, they are counted less often. With a read filter, each count scans the whole store. */
const LIVE_COUNT_ENTRIES = 1000

interface OverviewProps extends ViewProps {
  readonly place: Route
  readonly verdict: Verdict
}

/** The first screen of a node without peers. */
export function Overview({ session, status, place, verdict }: OverviewProps) {
  const permissions = usePermissions()
  const [readsAll, readsAny] = [permissions.may('read'), permissions.mayAny('read')]
  const list = { session, place: placeOf(''), change: status.seq }
  const entries = useListing<Browsed>(
    'browse',
    { ...list, change: readsAny && status.seq },
    ({ held }) => !readsAll || held > LIVE_COUNT_ENTRIES,
  )
  const recent = useListing<{ writes: RecentRow[] }>('overview', list)
  const devices = useDevices(session, 'limit=1')
  const lastDay = useJournal(session, '')
  const conflicts = lastDay.value?.conflicts
  const error =
    recent.error ?? devices.error ?? lastDay.error ?? (readsAny ? entries.error : undefined)
  const otherConnections = devices.value
    ? devices.value.unidentified + sumOf(devices.value, 'otherConnections')
    : 0
  const hasNoClient = devices.value?.total === 0 && otherConnections === 0
  const isNew = entries.value && entries.value.held <= (hasNoClient ? FIRST_ENTRIES : 0)
  // The links of the journal lead to the tab `fleet`.
  const showsPast = place.tab === 'fleet'
  return (
    <div class="overview">
      <section class="panel look" aria-labelledby="verdict">
        <h2 class="verdict" id="verdict" aria-live="polite">
          {verdict.isWell && <Icon mark="well" />}
          {verdict.headline}
        </h2>
        <p class="quiet">
          Skerry {status.version}, running for {spanOf(Math.max(1000, status.uptimeMs), 1)}.{' '}
          {!showsPast && <a href="#fleet">The last 24 hours</a>}
          {!showsPast && lastDay.value?.incidents[0] && `: ${tallyOf(lastDay.value)}`}
        </p>
        {status.unseenDevices && (
          <p>
            {unseenWords(status.unseenDevices)} {OPEN_THE_APP} See{' '}
            <a href="#devices">these devices</a>.
          </p>
        )}
        <FailedTasks status={status} />
        <Items items={verdict.items} session={session} />
      </section>
      {showsPast && <Past {...{ session, place, lastDay }} isListedAbove={false} />}
      {error && error.status > 0 && <Failure error={error} />}
      <div class="tiles">
        {readsAny && (
          <Tile title="Entries" href="#data" value={entries.value && countOf(entries.value.held)}>
            {readsAll
              ? entries.value &&
                (entries.value.held === 0
                  ? 'nothing is stored yet'
                  : `in ${counted(entries.value.groupCount, 'group')}`)
              : 'that you may read'}
          </Tile>
        )}
        <Tile
          title="Connected devices"
          href="#devices"
          value={devices.value && countOf(sumOf(devices.value, 'connected'))}
        >
          {hasNoClient
            ? 'none seen so far'
            : devices.value && `of ${countOf(devices.value.total)} known`}
          {otherConnections > 0 && <div>and {counted(otherConnections, 'other connection')}</div>}
        </Tile>
        <Disk status={status} />
        <Backup overview={verdict.overview} />
      </div>
      {readsAll && isNew && <FirstSteps needsToken={session.token !== undefined} />}
      <div class="activity">
        <Panel title="Recent writes" more={readsAny && ['All entries', '#data?sort=-changed']}>
          <Recent
            rows={recent.value?.writes}
            none={readsAll ? 'Writes appear here as they arrive.' : 'None that you may read.'}
          />
        </Panel>
        <Panel title="App versions" more={['All devices', '#devices']}>
          {devices.value && <AppVersions page={devices.value} most={MAX_VERSIONS} />}
        </Panel>
        <Panel title="Conflicts" more={readsAny && ['All conflicts', '#data?show=conflicts']}>
          <p class="quiet">
            {conflicts ? `${conflicts.length || 'None'} in the last 24 hours.` : '…'}
          </p>
          <Recent
            rows={conflicts
              ?.filter((one): one is RecentRow => 'path' in one)
              .slice(-MAX_CONFLICTS)
              .reverse()}
          />
        </Panel>
      </div>
      {status.webhookCount && permissions.may('admin') && (
        <OnDemand>{({ Webhooks }) => <Webhooks session={session} />}</OnDemand>
      )}
    </div>
  )
}

interface TileProps {
  readonly title: string
  readonly value: string | undefined
  readonly href?: string
  readonly children: ComponentChildren
}

function Tile({ title, value = '…', href, children }: TileProps) {
  return (
    <section class="panel tile" aria-label={title}>
      <h2>{href ? <a href={href}>{title}</a> : title}</h2>
      <strong>{value}</strong>
      <small class="quiet">{children}</small>
    </section>
  )
}

function Backup({ overview: { nodes, nowMs } }: { overview: FleetOverview }) {
  const { sentence, tone } = viewBackup(nodes[0]!)
  const { behindMs, lastMs } = nodes[0]!.backup ?? {}
  const summarize = (): string => {
    if (behindMs !== undefined) return behindMs < USUAL_BACKUP_LAG_MS ? 'Current' : 'Behind'
    return lastMs === undefined ? 'None' : ago(nowMs - lastMs)
  }
  return (
    <Tile title="Backup" value={summarize()}>
      <div>{sentence}</div>
      {tone && <Pill tone={tone}>has a problem</Pill>}
    </Tile>
  )
}

function Disk({ status: { durable, space } }: { status: Status }) {
  if (!durable)
    return (
      <Tile title="Storage" value="In memory">
        lost when the node stops
      </Tile>
    )
  if (!space)
    return (
      <Tile title="Storage" value="Not known">
        the store reports no limit
      </Tile>
    )
  const size = space.usedBytes + space.freeBytes
  const share = space.usedBytes / size
  return (
    <Tile title="Storage" value={`${sizeWords(space.freeBytes)} free`}>
      {Math.round(share * 100)} % of {sizeWords(size)} used
      <Meter share={share} isHigh={share >= NEARLY_FULL} />
    </Tile>
  )
}
