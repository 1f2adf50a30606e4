import type { EngineItem } from './engine.ts'
import { versionKey, packStored, pathOfVersionKey, unpackStored } from './layout.ts'
import type { StoreStep } from './store-engine.ts'
import type { StoredVersion } from './stored-version.ts'

// Backups and earlier releases keep everything as keys and values, with entries under `versionKey`.

/** Matches the storage keys of secondary indexes in LevelDB data. They are not copied, since SQLite builds its own. */
const INDEX = /^([shiat]|mchangelog$|mcreations$)/

export function isIndex(key: string): boolean {
  return INDEX.test(key)
}

export function itemOf(stored: StoredVersion): EngineItem {
  return [versionKey(stored.entry.path), packStored(stored)]
}

/** Converts the key-value pairs of a backup or an old database into writes for an empty engine. Skips indexes. */
export function stepsOf(items: readonly EngineItem[]): StoreStep[] {
  const steps: StoreStep[] = []
  for (const [key, value] of items) {
    const path = pathOfVersionKey(key)
    if (path !== undefined) steps.push({ path, held: unpackStored(value), old: undefined })
    else if (!isIndex(key)) steps.push({ key, value })
  }
  return steps
}
