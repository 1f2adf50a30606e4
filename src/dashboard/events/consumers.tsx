import { consumerRows, type KnownConsumers } from '../../core/fleet/consumers.ts'
import { Panel, Table } from '../parts.tsx'

export function Consumers({ id, events }: { id: string; events: KnownConsumers }) {
  const rows = consumerRows(id, events)
  if (rows.length === 0) return null
  const hasShares = rows.some(({ share }) => share !== undefined)
  const hasFailures = rows.some(({ lastFailure }) => lastFailure !== undefined)
  const heads = ['Name', 'Node', 'State', ...(hasShares ? ['Share'] : []), 'Lag']
  if (hasFailures) heads.push('Last failure')
  return (
    <Panel title="Consumers">
      <Table label="Consumers" heads={heads}>
        {rows.map(({ name, node, state, share, lag, deadLetters, lastFailure }) => (
          <tr key={`${node} ${name}`}>
            <th scope="row">{name}</th>
            <td>{node}</td>
            <td>{deadLetters ? `${state}, ${deadLetters}` : state}</td>
            {hasShares && <td>{share ?? '–'}</td>}
            <td>{lag}</td>
            {hasFailures && <td>{lastFailure ?? '–'}</td>}
          </tr>
        ))}
      </Table>
    </Panel>
  )
}
