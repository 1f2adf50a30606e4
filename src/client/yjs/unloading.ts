import { SAVE_AT_UNLOAD, type SaveAtUnload, type UnloadEntry } from '../unload.ts'
import type { ProviderHost } from './host.ts'

interface Editor {
  /** Returns the unsaved edits as a new entry, unless an earlier call has returned them all. */
  unsavedEntry(): UnloadEntry | undefined
  /** Saves in the ordinary way. Resolves to false if those edits may still be unsaved. */
  save(): Promise<boolean>
}

const editorsByClient = new WeakMap<object, Set<Editor>>()

/** Saves a document's last edits when its page may be about to end. Returns a function that stops this. */
export function saveOnUnload({ client, platform }: ProviderHost, editor: Editor): () => void {
  const store = (client as { [SAVE_AT_UNLOAD]?: SaveAtUnload })[SAVE_AT_UNLOAD]
  if (!store) return () => undefined
  const { globals } = platform
  const editors = editorsByClient.get(client) ?? new Set<Editor>()
  editorsByClient.set(client, editors.add(editor))
  const listener = () => void saveAll([...editors], store)
  globals.document?.addEventListener('visibilitychange', listener)
  globals.addEventListener?.('pagehide', listener)
  return () => {
    editors.delete(editor)
    globals.document?.removeEventListener('visibilitychange', listener)
    globals.removeEventListener?.('pagehide', listener)
  }
}

/** All documents share one transaction, since a browser drops one that waits for another. */
async function saveAll(editors: readonly Editor[], store: SaveAtUnload): Promise<void> {
  const entries = editors.flatMap((editor) => editor.unsavedEntry() ?? [])
  const discard = entries.length > 0 && store(entries)
  if (!discard) return
  const saved = await Promise.all(editors.map((editor) => editor.save()))
  if (!saved.includes(false)) discard()
}
