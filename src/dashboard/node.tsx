import { fileWords, spanOf } from '../features/status/format.ts'
import { Facts, Panel, Pill } from './parts.tsx'
import type { Status } from './status.ts'

export function ThisNode({ status }: { status: Status }) {
  const { id, url, version, ready, durable, leads, uptimeMs, epoch, run } = status
  return (
    <Panel title="This node">
      <Facts
        facts={[
          ['Id', <code>{id}</code>],
          ['Address', url],
          ['Version', version],
          ['Ready', ready ? 'yes' : <Pill tone="bad">no</Pill>],
          ['Data', durable ? 'on disk' : <Pill tone="warn">in memory only</Pill>],
          ['Runs the links', leads ? undefined : 'no: another server of its store does'],
          ['Up', spanOf(uptimeMs)],
          ['Changes so far', status.seq.toLocaleString()],
          ['Files', status.fileTransfers && fileWords(status.fileTransfers)],
          ['Sockets', status.sockets],
          ['Watched', status.watched],
        ]}
      />
      <details>
        <summary class="quiet">Epoch and run</summary>
        <Facts
          facts={[
            ['Epoch', <code>{epoch}</code>],
            ['Run', <code>{run}</code>],
          ]}
        />
      </details>
      {status.accessErrors.map((error) => (
        <p class="failure" key={error}>
          Not read: {error}
        </p>
      ))}
    </Panel>
  )
}
