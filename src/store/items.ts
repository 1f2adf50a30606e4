import type { EngineItem } from './engine.ts'
import { heldKey, packHeld, pathOfHeldKey, unpackHeld } from './layout.ts'
import type { StoreStep } from './store-engine.ts'
import type { Held } from './held.ts'

// Backups and earlier releases keep everything as keys and values, with entries under `heldKey`.

/** Matches the storage keys of index records, as opposed to primary data. Indexes can be rebuilt from the entries. */
const INDEX = /^([shiat]|mchangelog$|mcreations$)/

export function isIndex(key: string): boolean {
  return INDEX.test(key)
}

export function itemOf(held: Held): EngineItem {
  return [heldKey(held.entry.path), packHeld(held)]
}

/** Converts exported key-value pairs into writes for an empty storage engine. Index records are skipped. */
export function stepsOf(items: readonly EngineItem[]): StoreStep[] {
  const steps: StoreStep[] = []
  for (const [key, value] of items) {
    const path = pathOfHeldKey(key)
    if (path !== undefined) steps.push({ path, held: unpackHeld(value), old: undefined })
    else if (!isIndex(key)) steps.push({ key, value })
  }
  return steps
}
