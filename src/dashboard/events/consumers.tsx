import { consumerRows, type KnownConsumers } from '../../core/fleet/consumers.ts'
import { Panel, Table } from '../parts.tsx'

export function Consumers({ id, events }: { id: string; events: KnownConsumers }) {
  const rows = consumerRows(id, events)
  if (rows.length === 0) return null
  return (
    <Panel title="Consumers">
      <Table label="Consumers" heads={['Name', 'Node', 'State', 'Lag']}>
        {rows.map(({ name, node, state, lag }) => (
          <tr key={`${node} ${name}`}>
            <th scope="row">{name}</th>
            <td>{node}</td>
            <td>{state}</td>
            <td>{lag}</td>
          </tr>
        ))}
      </Table>
    </Panel>
  )
}
