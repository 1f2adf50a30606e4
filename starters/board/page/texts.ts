// Reads descriptions that no editor can show any more.
import type { RefusedWrite } from 'skerry/client'
import * as Y from 'yjs'

/** Yjs holds back the edits of a text that it lacks, such as a deleted one. This appends their characters. */
export function readText(doc: Y.Doc): string {
  let text = doc.getText('body').toString()
  const heldBack = doc.store.pendingStructs?.update
  for (const struct of heldBack ? Y.decodeUpdateV2(heldBack).structs : [])
    if (struct instanceof Y.Item && struct.content instanceof Y.ContentString)
      text += struct.content.str
  return text
}

/** Returns what the user has typed in the refused writes of a description. No provider opens those without access. */
export function readRefusedText(writes: RefusedWrite[]): string {
  const doc = new Y.Doc()
  for (const { write } of writes) {
    if (write.kind !== 'set') continue
    const { update } = write.data as { update: string }
    Y.applyUpdateV2(
      doc,
      Uint8Array.from(atob(update), (char) => char.charCodeAt(0)),
    )
  }
  return readText(doc)
}
