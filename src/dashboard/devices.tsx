import type { ListedDevice } from '../core/devices.ts'
import { counted } from '../features/status/format.ts'
import { AppVersions, useDevices } from './app-versions.tsx'
import { Pager, Search } from './data/controls.tsx'
import { PAGE_ROWS } from './data/listing.ts'
import { visible } from './json.ts'
import { Failure, Panel, Pill, Table } from './parts.tsx'
import type { Route } from './route.ts'
import type { Session } from './session.ts'
import { ago, dayAndTime } from './time.ts'

const HEADS = ['User', 'App version', 'Last seen', 'Device', 'Refused writes']
const MAX_VERSIONS = 200

export function Devices({ session, place }: { session: Session; place: Route }) {
  const { filter, page, show, version } = place
  const query = new URLSearchParams({ filter, page: `${page}`, limit: `${PAGE_ROWS}` })
  if (show === 'version') query.set('appVersion', version)
  const { value, error } = useDevices(session, query.toString())
  return (
    <div class="devices">
      <Panel title="App versions">
        {value && <AppVersions page={value} most={MAX_VERSIONS} />}
      </Panel>
      <section class="panel finder" aria-label="List of devices">
        <Search place={place} label="Search devices" hint="A user, version or device" />
        {error && <Failure error={error} />}
        <p class="quiet summary" aria-live="polite">
          {value ? `${counted(value.total, 'device')} at this node` : '…'}
          {show === 'version' && (
            <>
              {' '}
              with {version ? `version ${visible(version)}` : 'no version'}.{' '}
              <a href="#devices">Show all</a>
            </>
          )}
        </p>
        {value && value.devices.length > 0 && (
          <Table label="Devices" heads={HEADS}>
            {value.devices.map((row) => (
              <Row key={row.device} {...row} nowMs={value.nowMs} />
            ))}
          </Table>
        )}
        <Pager total={value?.total ?? 0} place={place} />
        <p class="quiet hint">
          A device is one user’s offline storage.
          {value?.droppedUntilMs !== undefined &&
            ` The list has dropped devices that were last seen ${dayAndTime(value.droppedUntilMs)} or earlier.`}
        </p>
      </section>
    </div>
  )
}

function Row(row: ListedDevice & { nowMs: number }) {
  const { device, user, userName = user, appVersion, connected, lastSeenMs, refused, nowMs } = row
  return (
    <tr>
      <th scope="row">{visible(userName) || <i class="quiet">no token</i>}</th>
      <td>{appVersion ?? <i class="quiet">no version</i>}</td>
      <td title={dayAndTime(lastSeenMs)}>
        {connected ? <Pill tone="good">connected</Pill> : ago(nowMs - lastSeenMs)}
        {row.unseenSinceRestore && ', before the restore'}
      </td>
      <td>
        <code class="quiet">{device}</code>
      </td>
      <td>
        {refused > 0 && (
          <a href="#sync">
            <Pill tone="warn">{refused} refused</Pill>
          </a>
        )}
      </td>
    </tr>
  )
}
