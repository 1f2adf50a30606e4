import { pack, readText, unpack } from '../../core/codec.ts'
import { readNote } from '../../store/reading.ts'
import type { Note, Store } from '../../store/store.ts'

// People are kept in notes of the store, not in entries, so that no read, feed, export or peer can reach them.

export function noteOf(name: string, value: unknown): Note {
  return { name, value: pack(JSON.stringify(value)) }
}

export async function noted<T>(store: Store, name: string): Promise<T | undefined> {
  const value = await readNote(store, name)
  return value && valueIn<T>(value)
}

/** Reads the notes whose names begin with `prefix`, by the rest of their names. */
export async function notedBelow<T>(store: Store, prefix: string): Promise<Map<string, T>> {
  const notes = await store.notes(prefix)
  return new Map(notes.map(({ name, value }) => [name.slice(prefix.length), valueIn<T>(value)]))
}

function valueIn<T>(value: Uint8Array): T {
  return JSON.parse(readText(unpack(value), 'note')) as T
}
