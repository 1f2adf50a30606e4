import { EditorView } from '@codemirror/view'
import { yCollab } from 'y-codemirror.next'
import * as Y from 'yjs'
import { connect } from '../../../src/client.ts'
import { SkerryProvider } from '../../../src/yjs.ts'

// The page of editor.long.test.ts: CodeMirror on a shared text. The query has the node's address and `saveMs`.

declare const location: { search: string }
declare const document: { body: never }

const query = new URLSearchParams(location.search)
const client = connect(query.get('node')!, {
  offline: 'editor',
  ...(query.has('encrypted') && { encryption: { key: () => new Uint8Array(32) } }),
})
const provider = new SkerryProvider(client, 'texts/menu', new Y.Doc(), {
  initial: (doc) => doc.getText().insert(0, 'soup'),
  saveMs: Number(query.get('saveMs')),
})
void provider.whenLoaded.then(({ doc }) => {
  const text = doc.getText()
  return new EditorView({
    doc: text.toJSON(),
    extensions: yCollab(text, null),
    parent: document.body,
  })
})

const title = new SkerryProvider(client, 'texts/title', new Y.Doc(), { saveMs: 60_000 })

Object.assign(globalThis, { client, provider, title })
