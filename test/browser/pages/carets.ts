import { EditorView } from '@codemirror/view'
import { Editor, Node } from '@tiptap/core'
import { Collaboration } from '@tiptap/extension-collaboration'
import { CollaborationCaret } from '@tiptap/extension-collaboration-caret'
import { yCollab } from 'y-codemirror.next'
import { Awareness } from 'y-protocols/awareness'
import * as Y from 'yjs'
import { connect } from '../../../src/client.ts'
import { SkerryProvider } from '../../../src/yjs.ts'

// The page of carets.long.test.ts. The query has the node's address, the editor and the user's name.

declare const location: { search: string }
declare const document: {
  body: never
  getElementById(id: string): never
  querySelectorAll(selector: string): { textContent: string }[]
}
declare const MutationObserver: new (listener: () => void) => {
  observe(node: never, options: object): void
}

const query = new URLSearchParams(location.search)
const user = { name: query.get('name'), color: '#0d7a8c' }
const doc = new Y.Doc()
const awareness = new Awareness(doc)
const client = connect(query.get('node')!, { offline: 'carets' })
const provider = new SkerryProvider(client, 'texts/menu', doc, { awareness })

const editors = {
  CodeMirror() {
    const text = doc.getText()
    awareness.setLocalStateField('user', user)
    return new EditorView({
      doc: text.toJSON(),
      extensions: yCollab(text, awareness),
      parent: document.body,
    })
  },
  Tiptap: () =>
    new Editor({
      element: document.getElementById('root'),
      extensions: [
        Node.create({ name: 'doc', topNode: true, content: 'paragraph+' }),
        Node.create({
          name: 'paragraph',
          content: 'text*',
          parseHTML: () => [{ tag: 'p' }],
          renderHTML: () => ['p', 0],
        }),
        Node.create({ name: 'text' }),
        Collaboration.configure({ document: doc }),
        CollaborationCaret.configure({ provider, user }),
      ],
    }),
}
void provider.whenSynced.then<unknown>(editors[query.get('editor') as keyof typeof editors])

const CARET = '.cm-ySelectionCaret, .collaboration-carets__caret'
const counts = new Set<number>()
new MutationObserver(() => counts.add(document.querySelectorAll(CARET).length)).observe(
  document.body,
  {
    subtree: true,
    childList: true,
  },
)

Object.assign(globalThis, {
  /** Each number of carets that the page has shown. */
  counts,
  /** The lines of the editor, with the name of each caret at its place. */
  lines: () =>
    [...document.querySelectorAll('.cm-line, p')].map((line) =>
      line.textContent.replaceAll('\u2060', ''),
    ),
})
