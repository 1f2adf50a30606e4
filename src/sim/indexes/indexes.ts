import type { Entry } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import { Indexes } from '../../features/indexes/indexes.ts'
import type { StateOptions } from '../../state/options.ts'
import type { Node } from '../node.ts'
import type { World } from '../world.ts'

/** The JSON fields that simulated nodes index, by glob. Queries on other globs use a full scan. */
const INDEXED = { 'users/*': ['n', 'of'], 'log/*': ['n'] }

const byStore = new WeakMap<object, Indexes>()

/** Adds secondary indexes to the state of a simulated node. */
export function withIndexes({ store, env, ...options }: StateOptions): StateOptions {
  const indexes = new Indexes({ store, env, index: INDEXED })
  byStore.set(store, indexes)
  return { ...options, store, env, indexes }
}

/** Checks that each ready index has exactly one row for each of the node's entries that match its glob. */
export function checkIndexes(world: World, node: Node, entries: readonly Entry[]): void {
  for (const { pattern, state, entries: size } of byStore.get(node.store)?.status() ?? []) {
    const { length } = entries.filter(({ path }) => matches(pattern, path))
    if (state !== 'ready' || size === length) continue
    const counts = `${size} rows for ${length} entries`
    world.fail('views', `the index of ${pattern} at ${node.name} has ${counts}`)
  }
}
