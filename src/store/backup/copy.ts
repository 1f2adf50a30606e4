import type { EngineItem } from '../engine.ts'
import { stepsOf } from '../items.ts'
import { pathOfVersionKey, unpackStored } from '../layout.ts'
import type { StoreEngine, StoreStep } from '../store-engine.ts'
import type { Volume } from '../volume.ts'

/** The name of the main database in a backup. */
export const STORE = 'store'

/** The databases that hold JSON entries by path. The event log and its hints hold raw key-value records instead. */
export const STORES = ['cluster', STORE]

/** The last value of a key, as a backup has it; null if it was removed. */
export type Change = readonly [key: string, value: Uint8Array | null]

/** The new databases and files that a restore fills. */
export interface Copy {
  readonly volume: Volume
  /** Returns the database with this name in a backup, and creates it at the first call. */
  open(part: string): Promise<StoreEngine>
}

/** Writes records of a backup, none of which the database has yet. */
export async function writeItems(copy: Copy, part: string, items: readonly EngineItem[]) {
  const steps = STORES.includes(part)
    ? stepsOf(items)
    : items.map(([key, value]) => ({ key, value }))
  await (await copy.open(part)).write(steps)
}

/** Replaces or removes records. No key may occur twice. */
export async function writeChanges(copy: Copy, part: string, changes: readonly Change[]) {
  const engine = await copy.open(part)
  const steps = changes.map(([key, value]): StoreStep => {
    const path = STORES.includes(part) ? pathOfVersionKey(key) : undefined
    if (path === undefined) return value ? { key, value } : { key }
    // The engine needs the old record to remove the chunks of its ledger.
    return { path, old: engine.held(path), ...(value && { held: unpackStored(value) }) }
  })
  await engine.write(steps)
}
