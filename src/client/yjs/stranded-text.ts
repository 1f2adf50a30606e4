// Reads what a user has typed into a text that no editor can show any more, so that they can copy it.
import type * as Y from 'yjs'
import type { RefusedWrite } from '../writes.ts'
import { decode } from './format.ts'
import { docOf, listWaitingStrings } from './updates.ts'

/**
 * Returns a text of a document, followed by the characters of edits that Yjs holds back since it lacks what they
 * build on. Those are the late edits of a deleted document.
 * @param name the name of the text, as in `doc.getText(name)`
 */
export function readStrandedText(doc: Y.Doc, name: string): string {
  return doc.getText(name).toJSON() + listWaitingStrings(doc).join('')
}

/**
 * Returns what the user has typed in refused edits of one document. It ignores other writes.
 * @param refused some of `client.sync.state.refused`
 * @param name the name of the text, as in `doc.getText(name)`
 */
export function readRefusedText(refused: readonly RefusedWrite[], name: string): string {
  const updates = refused.flatMap(({ write }) =>
    write.kind === 'set' ? (decode(write.data)?.update ?? []) : [],
  )
  return readStrandedText(docOf(updates), name)
}
