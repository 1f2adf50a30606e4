import { Facts, Failure, Panel, Pill, Table } from './parts.tsx'
import { useLoaded } from './poll.ts'
import type { Session } from './session.ts'
import { counted, spanOf } from '../features/status/format.ts'
import { PathText } from './data/controls.tsx'
import { Value } from './data/value.tsx'

interface Limit {
  readonly count?: number
  readonly countOf?: true
  readonly maxAgeMs?: number
  readonly keep?: string
  readonly cleanupIntervalMs?: number
}

interface Filter {
  readonly pattern: string
  readonly verbs: readonly string[]
  readonly hooks: readonly string[]
  readonly schema?: unknown
  readonly limit?: Limit
  readonly ttlMs?: number
}

type Action = Pick<Filter, 'pattern' | 'schema'>

interface Subscription {
  readonly pattern: string
  readonly subscribers: number
}

/** Shows the node's actions and filters, and the paths that have subscribers. Reloads those whenever `tick` changes. */
export function Rules({ session, tick }: { session: Session; tick: unknown }) {
  const actions = useLoaded<readonly Action[]>(() => session.json('?api=actions'), [session])
  const filters = useLoaded<readonly Filter[]>(() => session.json('?api=filters'), [session])
  const state = useLoaded<readonly Subscription[]>(
    () => session.json('?api=state'),
    [session, tick],
  )
  const failure = filters.error ?? actions.error
  return (
    <>
      {failure && <Failure error={failure} />}
      {actions.value?.map((action) => (
        <ActionPanel key={action.pattern} action={action} />
      ))}
      {filters.value?.length === 0 && (
        <Panel title="Filters">
          <p class="quiet">
            No filters: every {actions.value?.length ? 'other path' : 'path'} takes any JSON.
          </p>
        </Panel>
      )}
      {filters.value?.map((filter) => (
        <FilterPanel key={filter.pattern} filter={filter} />
      ))}
      <Panel title="Watched">
        {state.error && <Failure error={state.error} />}
        {state.value?.length === 0 && <p class="quiet">Nobody watches anything.</p>}
        {state.value !== undefined && state.value.length > 0 && (
          <Table label="Watched" heads={['Path or glob', 'Subscribers']}>
            {state.value.map(({ pattern, subscribers }) => (
              <tr key={pattern}>
                <th scope="row">
                  <PathText path={pattern} />
                </th>
                <td>{subscribers}</td>
              </tr>
            ))}
          </Table>
        )}
      </Panel>
    </>
  )
}

function ActionPanel({ action: { pattern, schema } }: { action: Action }) {
  return (
    <section class="panel" aria-label={`Action ${pattern}`}>
      <h2>
        <code>{pattern}</code> <Pill>action</Pill>
      </h2>
      {schema === undefined ? (
        <p class="quiet">No schema: it takes any JSON as its arguments.</p>
      ) : (
        <details open>
          <summary>Schema of its arguments</summary>
          <Value data={JSON.stringify(schema)} label={`Arguments of ${pattern}`} />
        </details>
      )}
    </section>
  )
}

function FilterPanel({ filter }: { filter: Filter }) {
  const { pattern, verbs, hooks, limit, ttlMs, schema } = filter
  const functions = hooks.filter((hook) => hook !== 'schema')
  return (
    <section class="panel" aria-label={`Filter ${pattern}`}>
      <h2>
        <code>{pattern}</code>{' '}
        {verbs.map((verb) => (
          <Pill key={verb}>{verb}</Pill>
        ))}
      </h2>
      <Facts
        facts={[
          ['Functions', functions.length > 0 ? functions.join(', ') : undefined],
          ['Keeps at most', limit && countOf(limit)],
          ['For at most', limit?.maxAgeMs === undefined ? undefined : age(limit.maxAgeMs)],
          ['Keeps the', limit?.keep],
          ['Lives for', ttlMs === undefined ? undefined : age(ttlMs)],
        ]}
      />
      {schema !== undefined && (
        <details open>
          <summary>Schema</summary>
          <Value data={JSON.stringify(schema)} label={`Schema of ${pattern}`} />
        </details>
      )}
    </section>
  )
}

function countOf({ count, countOf }: Limit): string | undefined {
  if (countOf) return 'as many as a function says'
  return count === undefined ? undefined : counted(count, 'entry', 'entries')
}

function age(ms: number): string {
  return ms < 1000 ? `${ms} ms` : spanOf(ms)
}
