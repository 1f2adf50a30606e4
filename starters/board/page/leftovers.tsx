import { useEffect, useState } from 'react'
import { useWatch } from 'skerry/react'
import { readStrandedText, SkerryProvider } from 'skerry/yjs'
import * as Y from 'yjs'
import { client, closeText, openTexts, report } from './session.ts'

/**
 * A device that is offline can still write on a task that somebody has deleted. The node takes those checklist items
 * and that description, so the team sees them here until a member discards them.
 */
export function Leftovers({ team }: { team: string }) {
  const { value: deleted = [] } = useWatch(client, `teams/${team}/deleted/*`)
  const { value: items = [] } = useWatch(client, `teams/${team}/checklists/*/*`)
  const { value: texts = [] } = useWatch(client, `teams/${team}/texts/*/*`)
  // A refused entry is only on this device, and has its own notice.
  const paths = [...items, ...texts].filter(({ refused }) => !refused).map(({ path }) => path)
  const idOf = (path: string) => path.split('/')[3]
  const ids = new Set(paths.map(idOf))
  return deleted
    .filter(({ index }) => ids.has(index))
    .map(({ index: id, data }) => (
      <Leftover
        key={id}
        team={team}
        id={id}
        title={data.title}
        items={items.filter(({ path }) => idOf(path) === id).map((item) => item.data.text)}
        paths={paths.filter((path) => idOf(path) === id)}
      />
    ))
}

type LeftoverProps = { team: string; id: string; title: string; items: string[]; paths: string[] }

function Leftover({ team, id, title, items, paths }: LeftoverProps) {
  // An operator may have brought the task back.
  const task = useWatch(client, `teams/${team}/tasks/${id}`)
  if (!task.complete || task.value) return null
  function discard() {
    if (!confirm('Discard this text for everybody?')) return
    // Only the entries that are shown, since more may be on their way.
    Promise.all(paths.map((path) => client.delete(path))).catch(report)
  }
  return (
    <p role="alert">
      <span>
        <b>{title}</b> was deleted while somebody wrote on it. Copy what you need:
        <Text path={`teams/${team}/texts/${id}`} />
        {items.map((item, at) => (
          <q key={at}>{item}</q>
        ))}
      </span>
      <button onClick={discard}>Discard</button>
    </p>
  )
}

function Text({ path }: { path: string }) {
  const [text, setText] = useState('')
  useEffect(() => {
    const doc = new Y.Doc()
    doc.on('afterTransaction', () => setText(readStrandedText(doc, 'body')))
    const provider = new SkerryProvider(client, path, doc)
    openTexts.set(provider, path)
    return () => void closeText(provider)
  }, [path])
  return text && <q>{text}</q>
}
