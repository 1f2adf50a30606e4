import type { Entry } from '../../src/core/entry.ts'
import { LocalStore } from '../../src/store/local.ts'
import type { CollectionRule } from '../../src/store/replication.ts'
import type { Merged, MergeSource, Store } from '../../src/store/store.ts'
import { isVersionStep } from '../../src/store/store-engine.ts'
import type { NodePlan } from '../../src/sim/node.ts'
import { override, type Overrides } from '../../src/sim/override.ts'

/** Delay between saving a replication checkpoint and saving its data, in a store that is broken on purpose. */
const AHEAD_MS = 100

/** The storage key prefix of pending range deletes. */
const RANGE_DELETES = 'r'

/** Stores that are broken on purpose, to show that the checkers detect each defect. */
export const canaries: Readonly<Record<string, NonNullable<NodePlan['open']>>> = {
  /** Defect: the node with the higher id wins a conflict, even if its write is older. */
  'origin decides before time': broken(async (store, entries, source) => {
    const winners: Entry[] = []
    for (const entry of entries) {
      const stored = await store.newest(entry.path)
      if (stored === undefined || stored.origin <= entry.origin) winners.push(entry)
    }
    return store.merge(winners, source)
  }),
  /** Defect: deletes from peers are ignored. */
  'tombstones are ignored': broken((store, entries, source) =>
    store.merge(
      entries.filter(({ data }) => data !== null),
      source,
    ),
  ),
  /** Defect: a replication checkpoint is saved before the changes that it covers. */
  'checkpoints run ahead': async (engine, env, options) =>
    override(await LocalStore.open(engine, env, options), {
      merge: async (store, entries: readonly Entry[], source: MergeSource) => {
        await store.saveCheckpoints(source.checkpoints ?? [])
        await new Promise<void>((resolve) => env.setTimer(AHEAD_MS, resolve))
        return store.merge(entries, source)
      },
    }),
  /** Defect: tombstones are purged without waiting for peers. */
  'tombstones are collected too early': replaced({
    collect: (store, rule: CollectionRule) => store.collect({ ...rule, waitFor: [] }),
  }),
  /**
   * Defect: the store does not record the age of the tombstones that it has purged, so it can't recognise stale data.
   */
  'no horizon is kept': replaced({
    collect: (store, rule: CollectionRule) => store.collect({ ...rule, linked: false }),
  }),
  'tombstones never go': replaced({ collect: () => Promise.resolve(0) }),
  /** Defect: the store keeps no record of a large range delete, so a crash leaves the delete half done. */
  'a delete by glob is not recorded': (engine, env, options) => {
    const write: typeof engine.write = (steps, shown) =>
      engine.write(
        steps.filter((step) => isVersionStep(step) || !step.key.startsWith(RANGE_DELETES)),
        shown,
      )
    return LocalStore.open({ ...engine, write }, env, options)
  },
  /** Defect: a large range delete is not resumed after a crash. */
  'a delete by glob ends with the process': (engine, env, options) => {
    const scan: typeof engine.scan = (range) =>
      engine.scan(range.from === RANGE_DELETES ? { ...range, to: range.from } : range)
    return LocalStore.open({ ...engine, scan }, env, options)
  },
  /** Defect: writes are acknowledged before they are durable. */
  'writes are acknowledged too early': async (engine, env, options) => {
    const unsynced = {
      durable: true,
      get: engine.get.bind(engine),
      held: engine.held.bind(engine),
      scan: engine.scan.bind(engine),
      walk: engine.walk.bind(engine),
      close: engine.close.bind(engine),
      write: async (...[steps, shown]: Parameters<typeof engine.write>) => {
        void engine.write(steps)
        shown?.()
      },
    }
    return LocalStore.open(unsynced, env, options)
  },
}

/**
 * A broken store that accepts old data from a long-absent peer, so that deleted entries come back.
 */
export const neverWithholds = broken((store, entries, source) =>
  store.merge(entries, { ...source, doubted: new Set(), repair: false }),
)

function broken(
  merge: (store: Store, entries: readonly Entry[], source: MergeSource) => Promise<Merged>,
): NonNullable<NodePlan['open']> {
  return replaced({ merge })
}

/** Returns a function that opens a store with some methods replaced, to inject a defect. */
export function replaced(methods: Overrides): NonNullable<NodePlan['open']> {
  return async (engine, env, options) =>
    override(await LocalStore.open(engine, env, options), methods)
}
