import { pack, readText, unpack } from '../../core/codec.ts'
import { readMetadata } from '../../store/reading.ts'
import type { MetadataRecord, Store } from '../../store/store.ts'

// Users are kept in metadata records of the store, not in entries, so that no read, feed, export or peer can reach
// them.

export function recordOf(name: string, value: unknown): MetadataRecord {
  return { name, value: pack(JSON.stringify(value)) }
}

export async function readRecord<T>(store: Store, name: string): Promise<T | undefined> {
  const value = await readMetadata(store, name)
  return value && valueIn<T>(value)
}

/** Reads the metadata records whose names begin with `prefix`, into a map keyed by the name without the prefix. */
export async function readRecords<T>(store: Store, prefix: string): Promise<Map<string, T>> {
  const records = await store.notes(prefix)
  return new Map(records.map(({ name, value }) => [name.slice(prefix.length), valueIn<T>(value)]))
}

function valueIn<T>(value: Uint8Array): T {
  return JSON.parse(readText(unpack(value), 'note')) as T
}
