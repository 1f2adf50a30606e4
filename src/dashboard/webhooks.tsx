import { useCallback } from 'preact/hooks'
import { counted, spanOf } from '../features/status/format.ts'
import { type Backlog, GAP_CAUSES, type WebhookStatus } from '../features/webhooks/status.ts'
import { PathText } from './data/controls.tsx'
import { Failure, Panel, Pill, Table } from './parts.tsx'
import { usePolled } from './poll.ts'
import type { Session } from './session.ts'

const HEADS = ['Webhook', 'State', 'Backlog', 'Last error', 'Next attempt']
const POLL_MS = 3000

type Hook = WebhookStatus & { readonly backlog?: Backlog }

export function Webhooks({ session }: { session: Session }) {
  const load = () => session.json<{ webhooks: Hook[] }>('_skerry/webhooks?backlog')
  const { value, error } = usePolled(useCallback(load, [session]), POLL_MS)
  return (
    <Panel title="Webhooks">
      {error && <Failure error={error} />}
      <Table label="Webhooks" heads={HEADS}>
        {value?.webhooks.map((hook) => (
          <Row key={hook.name} {...hook} />
        ))}
      </Table>
    </Panel>
  )
}

function Row({ name, path, host, oldest, backlog, failure, retryInMs, gap, hints }: Hook) {
  const span = (ms: number) => spanOf(Math.max(1000, ms), 1)
  return (
    <tr>
      <th scope="row">
        <strong>{name}</strong>
        <div class="quiet">
          <PathText path={path} /> to {host}
        </div>
      </th>
      <td>
        {failure ? (
          <Pill tone="bad">failing for {span(failure.durationMs)}</Pill>
        ) : (
          <Pill tone="good">{oldest ? 'sending' : 'caught up'}</Pill>
        )}
      </td>
      <td>
        {backlog
          ? `${backlog.more ? 'at least ' : ''}${counted(backlog.count, 'change')}`
          : 'not known'}
        {oldest && (
          <div class="quiet">
            next: <PathText path={oldest.path} />, {span(oldest.ageMs)} old
          </div>
        )}
      </td>
      <td>
        {failure?.cause}
        {gap && <div>The receiver may differ: {GAP_CAUSES[gap]}.</div>}
        {hints?.map((hint) => (
          <div key={hint}>Its condition has matched nothing: {hint}.</div>
        ))}
      </td>
      <td>{failure && (retryInMs === undefined ? 'under way' : `in ${span(retryInMs)}`)}</td>
    </tr>
  )
}
