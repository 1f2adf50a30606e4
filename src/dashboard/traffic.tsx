import { type ComponentChildren, Fragment } from 'preact'
import { sizeWords } from '../core/fleet/format.ts'
import { shortIds } from './ids.ts'
import { visible } from './json.ts'
import { Panel, Table } from './parts.tsx'
import type { SyncStatus } from './status.ts'

const HEADS = ['Node and pattern', 'Sent today', 'Received today', 'Yesterday', '7 days', '31 days']

export function Traffic({ traffic }: { traffic: SyncStatus['traffic'] }) {
  if (traffic.length === 0) return null
  return (
    <Panel title="Traffic">
      <Table label="Traffic" heads={HEADS}>
        {traffic.map(({ peer, today, days, keys }) => (
          <Fragment key={peer}>
            <Row days={days} ways={today}>
              {shortIds(peer)}
            </Row>
            {keys.map(({ key, days }) => (
              <Row key={key} days={days} ways={today.filter((counts) => counts.key === key)}>
                <span class="quiet">{shortIds(peer)}</span> <code>{visible(key)}</code>
              </Row>
            ))}
          </Fragment>
        ))}
      </Table>
      <p class="quiet">Days end at midnight UTC. The headers of the network are not counted.</p>
    </Panel>
  )
}

interface RowProps {
  readonly children: ComponentChildren
  /** The bytes of each day, today first. */
  readonly days: readonly number[]
  readonly ways: readonly { readonly sent: number; readonly received: number }[]
}

function Row({ children, days, ways }: RowProps) {
  const sum = (counts: readonly number[]) => sizeWords(counts.reduce((all, one) => all + one, 0))
  return (
    <tr>
      <th scope="row">{children}</th>
      <td>{sum(ways.map(({ sent }) => sent))}</td>
      <td>{sum(ways.map(({ received }) => received))}</td>
      <td>{sizeWords(days[1] ?? 0)}</td>
      <td>{sum(days.slice(0, 7))}</td>
      <td>{sum(days)}</td>
    </tr>
  )
}
