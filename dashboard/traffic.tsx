import { visible } from './json.ts'
import { Panel, Table } from './parts.tsx'
import type { SyncStatus } from './status.ts'
import { bytes } from './time.ts'

const HEADS = ['Node', 'Today', 'Yesterday', 'Last 31 days', 'Today by key']

export function Traffic({ traffic = [] }: { traffic: SyncStatus['traffic'] }) {
  if (traffic.length === 0) return null
  return (
    <Panel title="Traffic">
      <Table label="Traffic" heads={HEADS}>
        {traffic.map(({ peer, today, days }) => (
          <tr key={peer}>
            <th scope="row">{peer}</th>
            <td>{bytes(days[0] ?? 0)}</td>
            <td>{bytes(days[1] ?? 0)}</td>
            <td>{bytes(days.reduce((sum, day) => sum + day, 0))}</td>
            <td>
              <ul class="lags">
                {today.map(({ key, sent, received }) => (
                  <li key={key}>
                    <code>{visible(key)}</code> {bytes(sent)} sent, {bytes(received)} received
                  </li>
                ))}
              </ul>
            </td>
          </tr>
        ))}
      </Table>
      <p class="quiet">Days end at midnight UTC. The headers of the network are not counted.</p>
    </Panel>
  )
}
