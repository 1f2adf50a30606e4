// Who else is here. None of it is stored, and a user disappears with their connection.
import { usePresence, useSync } from 'skerry/react'
import { Awareness } from 'y-protocols/awareness'
import type * as Y from 'yjs'
import { client } from './session.ts'

const COLORS = ['#0d7a8c', '#a8449b', '#168052', '#a86200', '#4f5bd5', '#c5303e']

const colorOf = (name: string) =>
  COLORS[Array.from(name).reduce((sum, char) => sum + char.charCodeAt(0), 0) % COLORS.length]

export function Viewers({ team }: { team: string }) {
  const { principal: me } = useSync(client)
  const { value: others } = usePresence(client, `teams/${team}/here`, {})
  // Each tab is a member of its own.
  const names = new Set(others.map(({ principal }) => principal).filter((name) => name !== me))
  return (
    <div className="viewers">
      {[...names].sort().map((name) => (
        <span key={name} style={{ background: colorOf(name) }}>
          {name} is here
        </span>
      ))}
    </div>
  )
}

/** Labels each cursor by the name that the node gives. A member could send any name, and any CSS as a colour. */
export function cursorsOf(doc: Y.Doc): Awareness {
  const awareness = new Awareness(doc)
  awareness.on('change', () => {
    for (const [id, state] of awareness.getStates())
      if (id !== awareness.clientID)
        state.user = { name: state.principal, color: colorOf(state.principal) }
  })
  return awareness
}
