import { migrationRows } from '../../core/fleet/migrations.ts'
import { shortIds } from '../ids.ts'
import { visible } from '../json.ts'
import { Panel, Pill, Table } from '../parts.tsx'
import type { ViewProps } from '../status.ts'

const HEADS = ['Node', 'Pattern', 'Steps', 'Entries left', 'Unconverted', 'Old fields']

export function Migrations({ status }: ViewProps) {
  if (migrationRows(status.fleet).length === 0) return null
  return (
    <Panel title="Migrations">
      <Table label="Migrations" heads={HEADS}>
        {migrationRows(status.fleet).map((row) => (
          <tr key={`${row.node} ${row.pattern}`}>
            <th scope="row">{shortIds(row.node)}</th>
            <td>
              <code>{visible(row.pattern)}</code>
            </td>
            <td>
              <code>{row.checksum}</code>
            </td>
            {[row.left, row.unconverted].map((count, column) => (
              <td key={column}>
                <Pill tone={count === '0' ? 'good' : 'warn'}>{count}</Pill>
              </td>
            ))}
            <td class="wide">{visible(row.oldFields.join(', '))}</td>
          </tr>
        ))}
      </Table>
    </Panel>
  )
}
