import { Panel } from '../parts.tsx'
import { NODE_URL } from '../session.ts'

/** Shows on an empty node how to write an entry and connect a client. */
export function FirstSteps({ needsToken }: { needsToken: boolean }) {
  const header = needsToken ? '  -H "Authorization: Bearer $TOKEN" \\\n' : ''
  const command = `curl ${NODE_URL}tasks/1 \\
${header}  -H 'Content-Type: application/json' \\
  -d '{"title":"Try Skerry"}'`
  const program = `import { connect } from 'skerry/client'

const client = connect('${NODE_URL.slice(0, -1)}', {${needsToken ? '\n  token,' : ''}
  offline: true,
  appVersion: '1.0',
})
client.watch('tasks/*', console.log)`
  return (
    <div class="steps">
      <Panel title="1. Write a first entry">
        <p class="quiet">An entry is JSON at a path. Run this in a terminal:</p>
        <pre tabIndex={0}>{command}</pre>
        <p class="quiet">
          Or open <a href="#data">the data</a>, and choose <i>New…</i>
        </p>
      </Panel>
      <Panel title="2. Connect your app">
        <p class="quiet">It gets each change, and keeps working offline:</p>
        <pre tabIndex={0}>{program}</pre>
        <p class="quiet">
          For a page at another address, start the node with <code>--allowed-origin</code>.
        </p>
      </Panel>
    </div>
  )
}
