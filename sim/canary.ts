import type { Entry } from '../src/core/entry.ts'
import { LocalStore } from '../src/store/local.ts'
import type { CollectionRule } from '../src/store/replication.ts'
import type { Merged, MergeSource, Store } from '../src/store/store.ts'
import { isHeldStep } from '../src/store/store-engine.ts'
import type { NodePlan } from './node.ts'
import { override, type Overrides } from './override.ts'

/** The lead of a premature checkpoint. A longer lead needs fewer seeds for a crash to hit it. */
const AHEAD_MS = 100

/** The first letter of the keys of range deletes. */
const RANGE_DELETES = 'r'

/** Stores that are broken on purpose, to show that the checkers detect each defect. */
export const canaries: Readonly<Record<string, NonNullable<NodePlan['open']>>> = {
  /** Versions are compared by origin first, and only then by time. */
  'origin decides before time': broken(async (store, entries, source) => {
    const winners: Entry[] = []
    for (const entry of entries) {
      const held = await store.newest(entry.path)
      if (held === undefined || held.origin <= entry.origin) winners.push(entry)
    }
    return store.merge(winners, source)
  }),
  /** Tombstones from peers are not merged. */
  'tombstones are ignored': broken((store, entries, source) =>
    store.merge(
      entries.filter(({ data }) => data !== null),
      source,
    ),
  ),
  /** A checkpoint is written long before the changes that it covers. */
  'checkpoints run ahead': async (engine, env, options) =>
    override(await LocalStore.open(engine, env, options), {
      merge: async (store, entries: readonly Entry[], source: MergeSource) => {
        await store.saveCheckpoints(source.checkpoints ?? [])
        await new Promise<void>((resolve) => env.setTimer(AHEAD_MS, resolve))
        return store.merge(entries, source)
      },
    }),
  /** Tombstones are collected without waiting for peers. */
  'tombstones are collected too early': replaced({
    collect: (store, rule: CollectionRule) => store.collect({ ...rule, waitFor: [] }),
  }),
  /** Collected tombstones leave no horizon. */
  'no horizon is kept': replaced({
    collect: (store, rule: CollectionRule) => store.collect({ ...rule, linked: false }),
  }),
  'tombstones never go': replaced({ collect: () => Promise.resolve(0) }),
  /** A large delete by glob leaves no record, so that a crash undoes half of it. */
  'a delete by glob is not recorded': (engine, env, options) => {
    const write: typeof engine.write = (steps, shown) =>
      engine.write(
        steps.filter((step) => isHeldStep(step) || !step.key.startsWith(RANGE_DELETES)),
        shown,
      )
    return LocalStore.open({ ...engine, write }, env, options)
  },
  /** A large delete by glob is not resumed after a crash. */
  'a delete by glob ends with the process': (engine, env, options) => {
    const scan: typeof engine.scan = (range) =>
      engine.scan(range.from === RANGE_DELETES ? { ...range, to: range.from } : range)
    return LocalStore.open({ ...engine, scan }, env, options)
  },
  /** Writes are answered before they are durable. */
  'writes are acknowledged too early': async (engine, env, options) => {
    const hasty = {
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
    return LocalStore.open(hasty, env, options)
  },
}

/** A store that never withholds a stale peer's versions. The scenarios in `deletion.ts` detect that. */
export const credulous = broken((store, entries, source) =>
  store.merge(entries, { ...source, doubted: new Set(), repair: false }),
)

/** Opens a store with a replaced `merge`. */
function broken(
  merge: (store: Store, entries: readonly Entry[], source: MergeSource) => Promise<Merged>,
): NonNullable<NodePlan['open']> {
  return replaced({ merge })
}

/** Opens a store with some methods replaced. */
export function replaced(methods: Overrides): NonNullable<NodePlan['open']> {
  return async (engine, env, options) =>
    override(await LocalStore.open(engine, env, options), methods)
}
