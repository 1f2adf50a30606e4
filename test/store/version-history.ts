import { HistoryRetention } from '../../src/state/rules/history-retention.ts'
import type { Filters } from '../../src/state/rules/filters.ts'
import type { Engine } from '../../src/store/engine.ts'
import { type StoreEngine } from '../../src/store/store-engine.ts'
import { prefixRange } from '../../src/store/layout.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { KeptVersion, Store } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

export const NS_PER_MS = 1_000_000n

interface Opened {
  readonly engine?: StoreEngine
  readonly env?: VirtualEnv
  readonly filters?: Filters
}

export function open(history: Record<string, number>, opened: Opened = {}): Promise<LocalStore> {
  const { engine = new MemoryEngine(), env = new VirtualEnv(1), filters = {} } = opened
  return LocalStore.open(engine, env, {
    nodeId: 'here',
    history: new HistoryRetention(history, filters),
  })
}

/** Reads the history of a path, newest first, page by page. */
export async function history(store: Store, path: string): Promise<KeptVersion[]> {
  let page = await store.history(path, { limit: 3 })
  const versions = [...page.versions]
  while (page.next !== undefined) {
    page = await store.history(path, { limit: 3, before: page.next })
    versions.push(...page.versions)
  }
  return versions
}

/** Reads the history of a path, newest first: each version's data with its kind, one letter. */
export async function kept(store: Store, path: string): Promise<string[]> {
  return (await history(store, path)).map(({ entry, kind }) => `${entry.data} ${kind}`)
}

/** Lists the history records in the engine. */
export async function leftOver(engine: Engine): Promise<string[]> {
  const keys: string[] = []
  for (const letter of ['u', 'v', 'y']) {
    for await (const chunk of engine.scan(prefixRange(letter)))
      keys.push(...chunk.map(([key]) => key))
  }
  return keys
}

export async function present(store: Store, path: string): Promise<string | null | undefined> {
  return (await store.history(path, { limit: 1 })).current?.data
}

/** A rule that lets every tombstone go. */
