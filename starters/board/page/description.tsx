import { EditorView, keymap, placeholder } from '@codemirror/view'
import { useEffect, useRef, useState } from 'react'
import { SkerryProvider } from 'skerry/yjs'
import { yCollab, yUndoManagerKeymap } from 'y-codemirror.next'
import * as Y from 'yjs'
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
  useEffect(() => {
    const provider = new SkerryProvider(client, path, new Y.Doc())
    openTexts.add(provider)
    // Stored text that loads later reaches the editor like any other edit.
    const text = provider.doc.getText('body')
    const extensions = [SETUP, yCollab(text, null)]
    const view = new EditorView({ parent: parent.current!, doc: text.toString(), extensions })
    provider.on('error', (error) => setProblem(error.message))
    provider.on('closed', (reason) => {
      view.destroy()
      setProblem(reason.message)
    })
    return () => {
      view.destroy()
      void closeText(provider)
    }
  }, [path])
  return (
    <>
      <div ref={parent} />
      {problem && <p role="alert">{problem}</p>}
    </>
  )
}
