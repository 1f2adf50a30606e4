import { countOf, counted } from '../../features/status/format.ts'
import { Table } from '../parts.tsx'
import type { JobsStatus } from './status.ts'

export function Jobs({ jobs }: { jobs: JobsStatus }) {
  const { running, failing, overdue, problems } = jobs
  const unlisted = failing + overdue - problems.length
  return (
    <section class="panel" aria-labelledby="jobs-title">
      <h2 id="jobs-title">Jobs on this node</h2>
      <p class="quiet">
        {countOf(running)} running, {countOf(failing)} failing, {countOf(overdue)} overdue.
        {unlisted > 0 && ` Not listed: ${counted(unlisted, 'job')}.`}
      </p>
      {problems.length > 0 && (
        <Table label="Failing and overdue jobs" heads={['Job key', 'State', 'Attempts', 'Error']}>
          {problems.map(({ key, state, attempts, error }, at) => (
            <tr key={at}>
              <th scope="row">
                <code>{key}</code>
              </th>
              <td>{state}</td>
              <td>{countOf(attempts)}</td>
              <td>{error}</td>
            </tr>
          ))}
        </Table>
      )}
    </section>
  )
}
