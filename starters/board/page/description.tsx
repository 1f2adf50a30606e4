import { EditorView, keymap, placeholder } from '@codemirror/view'
import { useEffect, useRef, useState } from 'react'
import { useSync } from 'skerry/react'
import { SkerryProvider } from 'skerry/yjs'
import { yCollab, yUndoManagerKeymap } from 'y-codemirror.next'
import * as Y from 'yjs'
import { cursorsOf } from './presence.tsx'
import { client, closeText, openTexts } from './session.ts'

const SETUP = [
  EditorView.lineWrapping,
  EditorView.contentAttributes.of({ 'aria-label': 'Description' }),
  keymap.of(yUndoManagerKeymap),
  placeholder('Write together, also offline'),
]

/** A shared text. Yjs merges what several users type, and Skerry stores and syncs it. */
export function Description({ path }: { path: string }) {
  const parent = useRef<HTMLDivElement>(null)
  const [problem, setProblem] = useState('')
  const isRefused = useSync(client).refused.some(({ write }) => write.path.startsWith(`${path}/`))
  // The client retries a refused edit, and its error ends when that succeeds.
  useEffect(() => {
    if (!isRefused) setProblem('')
  }, [isRefused])
  useEffect(() => {
    const doc = new Y.Doc()
    const awareness = cursorsOf(doc)
    const provider = new SkerryProvider(client, path, doc, { awareness })
    openTexts.set(provider, path)
    // Stored text that loads later reaches the editor like any other edit.
    const text = doc.getText('body')
    const extensions = [SETUP, yCollab(text, awareness)]
    const view = new EditorView({ parent: parent.current!, doc: text.toString(), extensions })
    provider.on('error', (error) => setProblem(error.message))
    provider.on('closed', (reason) => {
      view.destroy()
      setProblem(reason.message)
    })
    return () => {
      view.destroy()
      void closeText(provider)
      awareness.destroy()
    }
  }, [path])
  return (
    <>
      <div ref={parent} />
      {problem && <p role="alert">{problem}</p>}
    </>
  )
}
