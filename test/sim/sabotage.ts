import type { Entry } from '../../src/core/entry.ts'
import type { Env } from '../../src/core/env.ts'
import { EVERYTHING } from '../../src/core/path.ts'
import { prefixRange } from '../../src/store/layout.ts'
import { Digest } from '../../src/store/digest.ts'
import { LocalStore } from '../../src/store/local.ts'
import type { Commit, FeedPage, MergeSource, Write, Written } from '../../src/store/store.ts'
import type { StoreEngine, StoreStep } from '../../src/store/store-engine.ts'
import type { Link } from '../../src/sync/link/link.ts'
import type { Transport } from '../../src/sync/protocol/transport.ts'
import { canaries, neverWithholds, replaced } from './canary.ts'
import { type ClusterPlan, FAST_DISK } from '../../src/sim/cluster.ts'
import type { SimulatedEngine } from '../../src/sim/disk.ts'
import { sha256 } from '../../src/sim/env.ts'
import type { NodePlan } from '../../src/sim/node.ts'
import { override, type Overrides } from '../../src/sim/override.ts'
import type { Scene } from '../../src/sim/scene.ts'
import { backups } from '../../src/sim/scenes/backups.ts'
import { clone } from '../../src/sim/scenes/clones.ts'
import { collection, fencing } from '../../src/sim/scenes/deletes.ts'
import { damage } from '../../src/sim/scenes/damage.ts'
import { drift } from '../../src/sim/scenes/drift.ts'
import { mixedLeaders } from '../../src/sim/scenes/leaders.ts'
import { returning } from '../../src/sim/scenes/returning.ts'
import { permissions, withTokens } from '../../src/sim/scenes/permissions.ts'
import { rotationScene } from '../../src/sim/scenes/rotation.ts'
import { topologyScene } from '../../src/sim/scenes/topologies.ts'
import { watching } from '../../src/sim/scenes/watching.ts'

/** A deliberate defect, the scenario that exposes it, and the check that must detect it. */
interface Sabotage {
  readonly scene: Scene
  readonly plan: Partial<ClusterPlan>
  readonly rule: string
}

/** Defect: the change feed omits which peer sent a change, so the change is echoed back to that peer. */
const feedWithoutSender = replaced({
  changesAfter: async (store, seq: number, limit: number): Promise<FeedPage> => {
    const { changes, upTo } = await store.changesAfter(seq, limit)
    return { changes: changes.map((change) => ({ ...change, from: '' })), upTo }
  },
})

/**
 * Defect: the store keeps one id for all its starts. Peers then can't tell a node from a second one on a copy of its
 * disk.
 */
const constantRunId: NonNullable<NodePlan['open']> = async (engine, env, options) =>
  new Proxy(await LocalStore.open(engine, env, options), {
    get(store, name) {
      if (name === 'run') return 'run'
      const value: unknown = Reflect.get(store, name, store)
      return typeof value === 'function' ? (value.bind(store) as unknown) : value
    },
  })

/** Defect: the store acknowledges a write that the disk refused. */
const acksRefusedWrites: NonNullable<NodePlan['open']> = async (engine, env, options) =>
  override(await LocalStore.open(engine, env, options), {
    write: (store, writes: readonly Write[]) =>
      store.write(writes).catch(() =>
        writes.map(({ path, decide }): Written => {
          const timestamp = env.now()
          const at = typeof path === 'string' ? path : path(timestamp)
          const data = decide(undefined) ?? null
          const entry = {
            path: at,
            created: timestamp,
            updated: timestamp,
            origin: options.nodeId,
            data,
          }
          return { entry, changed: true, seq: store.seq + 1 }
        }),
      ),
  })

/** Defect: the store delays each write by an extra 500 ms. */
const delayedWrites: NonNullable<NodePlan['open']> = async (engine, env, options) =>
  override(await LocalStore.open(engine, env, options), {
    write: async (store, writes: readonly Write[]) => {
      await new Promise<void>((resolve) => env.setTimer(500, resolve))
      return store.write(writes)
    },
  })

/** Defect: the store's timers never fire, so future-dated versions never become visible. */
const deadTimers: NonNullable<NodePlan['open']> = (engine, env, options) =>
  LocalStore.open(engine, { ...env, setTimer: () => () => undefined }, options)

/**
 * Defect: while a future-dated version is hidden, listeners get the path's first version instead of its latest visible
 * one.
 */
const showsOldestVersion = replaced({
  watch: (store, listener: (commit: Commit) => void) => {
    const first = new Map<string, Entry>()
    return store.watch(({ changes, seq }) => {
      const told = changes.map((change) => {
        const { entry, after } = change
        if (after === undefined) return change
        if (!first.has(entry.path)) first.set(entry.path, after)
        return entry === after ? change : { ...change, after: first.get(entry.path)! }
      })
      listener({ changes: told, seq })
    })
  },
})

/** Defect: the store does not verify checksums. */
const noChecksums: NonNullable<NodePlan['open']> = (engine, env, options) => {
  const stored = (path: string) => (engine as SimulatedEngine).unchecked(path)
  return LocalStore.open({ ...engine, held: stored }, env, options)
}

/** Defect: a commit is not atomic, but written to the disk in two halves. */
const tornWrites: NonNullable<NodePlan['open']> = (engine, env, options) => {
  const write: StoreEngine['write'] = async (steps, shown) => {
    const half = Math.ceil(steps.length / 2)
    await Promise.all([engine.write(steps.slice(0, half)), engine.write(steps.slice(half))])
    shown?.()
  }
  return LocalStore.open({ ...engine, write }, env, options)
}

/** Defect: the store erases everything when its disk has lost the newest writes. */
const erasesAfterLoss: NonNullable<NodePlan['open']> = async (engine, env, options) => {
  let isLost = false
  engine.watchLoss?.(() => (isLost = true))
  if (isLost) {
    const steps: StoreStep[] = []
    for await (const chunk of engine.scan(prefixRange('')))
      for (const [key] of chunk) steps.push({ key })
    for await (const chunk of engine.walk({ by: 'path', pattern: EVERYTHING }))
      for (const old of chunk) steps.push({ path: old.entry.path, old })
    await engine.write(steps)
  }
  return LocalStore.open(engine, env, options)
}

/** Defect: the store ignores all signs of data loss, from its disk or its peers. */
const ignoresLoss: NonNullable<NodePlan['open']> = async (engine, env, options) =>
  override(await LocalStore.open({ ...engine, watchLoss: () => undefined }, env, options), {
    knows: () => true,
    remembers: () => true,
  })

/** Returns a cluster configuration in which replication uses a store with some methods replaced. */
function withSyncStore(methods: Overrides): Partial<ClusterPlan> {
  return { sync: (options) => ({ ...options, store: override(options.store, methods) }) }
}

/** Defect: anti-entropy deletes every entry that the peer did not send. */
const deletesUnoffered = withSyncStore({
  merge: async (store, entries: readonly Entry[], source: MergeSource) => {
    const merged = await store.merge(entries, source)
    if (source.repair !== true) return merged
    const offered = new Set(entries.map(({ path }) => path))
    const held = await store.list('**')
    const absent = held.entries.filter(({ path }) => !offered.has(path))
    await store.write(absent.map(({ path }) => ({ path, inferred: true, decide: () => null })))
    return merged
  },
})

/** Defect: a node never reconnects after losing a link. */
const neverRedials: Partial<ClusterPlan> = {
  sync: ({ transport, ...options }) => {
    const dialed = new Set<string>()
    const dial: Transport['dial'] = async (url) => {
      if (dialed.has(url)) throw new Error('it was dialed before')
      dialed.add(url)
      return transport.dial(url)
    }
    return { ...options, transport: { dial } }
  },
}

/**
 * Returns a cluster configuration in which subscriptions use a store with some methods replaced.
 */
function withStateStore(methods: Overrides): Partial<ClusterPlan> {
  // In the simulator, the data API always gets a complete `Store`.
  return {
    state: (options) => ({ ...options, store: override(options.store, methods) }),
  }
}

/** Defect: subscribers are not told of changes from peers. */
const viewsMissPeers = withStateStore({
  watch: (store, listener: (commit: Commit) => void) =>
    store.watch(({ changes, seq }) => {
      listener({ changes: changes.filter(({ from }) => from === ''), seq })
    }),
})

/** Defect: a subscriber's snapshot is older than its sequence number claims. */
const staleSnapshots = withStateStore({
  visit: async (store, pattern: string, visitor: (entry: Entry) => void) => {
    await store.visit(pattern, visitor)
    return 1 + (await store.visit(pattern, () => undefined))
  },
})

/** Wraps an environment so that timers with this delay can't be cancelled. */
function withoutCancel(env: Env, lengthMs: number): Env {
  const setTimer: Env['setTimer'] = (delayMs, callback) => {
    const cancel = env.setTimer(delayMs, callback)
    return delayMs === lengthMs ? () => undefined : cancel
  }
  return { ...env, setTimer }
}

/** Defect: a slow subscriber's timeout is not cancelled after it catches up. */
const keepsReaderTimeout: Partial<ClusterPlan> = {
  state: (options) => ({ ...options, env: withoutCancel(options.env, 30_000) }),
}

/** Defect: the timeout for a failing disk is not cancelled after the disk recovers. */
const keepsDiskTimeout: NonNullable<NodePlan['open']> = (engine, env, options) =>
  LocalStore.open(engine, withoutCancel(env, 2000), options)

/** Defect: a backup keeps its disk scan open after its reader has left. */
const leaksBackupScan = replaced({
  backup: (store): AsyncIterable<Uint8Array> => {
    const frames = store.backup()[Symbol.asyncIterator]()
    return { [Symbol.asyncIterator]: () => ({ next: () => frames.next() }) }
  },
})

/**
 * Defect: a node believes what any client with a token reports about other nodes. It should believe only cluster
 * members.
 */
const trustsHearsay = withTokens(({ fleet: { gossip } }) => {
  const receive = gossip.receive.bind(gossip)
  gossip.receive = ({ peer }, reports) => receive({ peer, restricted: false } as Link, reports)
})

const star = topologyScene('star')

/**
 * Deliberate defects that the simulator must detect. Each name begins with the ids of the invariants that it breaks,
 * from `test/INVARIANTS.md`.
 */
export const sabotages: Readonly<Record<string, Sabotage>> = {
  'I1 I8: a link that was lost is not dialed again': {
    scene: star,
    plan: neverRedials,
    rule: 'convergence',
  },
  'I1: digests stay as they were at first': {
    scene: star,
    plan: { open: replaced({ digest: () => Promise.resolve(new Digest(sha256)) }) },
    rule: 'digests',
  },
  'I2: tombstones are collected too early': {
    scene: collection,
    plan: { open: canaries['tombstones are collected too early']! },
    rule: 'loss',
  },
  'I2: what the disk refused is acknowledged': {
    scene: star,
    plan: { open: acksRefusedWrites },
    rule: 'durability',
  },
  'I3 I12: what a fenced node has is merged like anything else': {
    // With other faults, many seeds would miss this defect.
    scene: { ...fencing, faults: [] },
    plan: { open: neverWithholds },
    rule: 'order',
  },
  'I3 I10: what was there before is shown while a version waits': {
    scene: drift,
    plan: { open: showsOldestVersion },
    rule: 'tombstones',
  },
  'I4: versions change on their way': {
    scene: star,
    plan: withSyncStore({
      merge: (store, entries: readonly Entry[], source: MergeSource) =>
        store.merge(
          entries.map((entry) => ({ ...entry, origin: source.peer })),
          source,
        ),
    }),
    rule: 'invention',
  },
  'I5: checkpoints run ahead': {
    scene: star,
    plan: { open: canaries['checkpoints run ahead']! },
    rule: 'checkpoints',
  },
  'I6: what a peer lacks is deleted': { scene: star, plan: deletesUnoffered, rule: 'absence' },
  'I7: subscribers hear of no change of a peer': {
    scene: watching,
    plan: viewsMissPeers,
    rule: 'views',
  },
  'I7: a subscriber that has caught up is given up': {
    // Many writes make readers fall behind, and no crash ends their subscriptions.
    scene: { ...watching, faults: [], pausesMs: [2] },
    plan: keepsReaderTimeout,
    rule: 'readers',
  },
  'I7: what is written while somebody joins is missed': {
    scene: watching,
    plan: staleSnapshots,
    rule: 'views',
  },
  'I7: a reader sees what is deleted or deferred': {
    scene: drift,
    plan: { open: replaced({ read: (store, path: string) => store.newest(path) }) },
    rule: 'reads',
  },
  'I7 I10: what is deferred stays there': {
    scene: drift,
    // Each collection reads all that is deferred, for hours.
    plan: { open: deadTimers, collectIntervalMs: 600_000 },
    rule: 'visible',
  },
  'I9: a write waits for more than its disk': {
    scene: star,
    plan: { open: delayedWrites },
    rule: 'latency',
  },
  'I11: everything is compared all the time': {
    scene: drift,
    plan: { sync: (options) => ({ ...options, repairIntervalMs: 2000 }) },
    rule: 'quiet',
  },
  'I26: checksums are not looked at': {
    // Many flips and reads, so that a client reads a flipped entry before another rule notices it.
    scene: { ...damage, faults: ['flip', 'flip', 'flip'], pausesMs: [2], faultPausesMs: [100] },
    plan: { open: noChecksums },
    rule: 'integrity',
  },
  'I5: a write reaches the disk in two halves': {
    scene: damage,
    plan: { open: tornWrites },
    rule: 'checkpoints',
  },
  'I2: a store begins anew after its newest writes were lost': {
    scene: damage,
    plan: { open: erasesAfterLoss },
    rule: 'loss',
  },
  'I1: nobody notices that the newest writes were lost': {
    scene: { ...damage, faults: ['tail', 'tail', 'part'], faultPausesMs: [100, 400] },
    plan: { open: ignoresLoss },
    rule: 'convergence',
  },
  'I12: what a node wrote while it was away is withheld as if it were old': {
    scene: returning,
    plan: withSyncStore({
      merge: (store, entries: readonly Entry[], source: MergeSource) =>
        store.merge(entries, { ...source, doubted: new Set(entries.map(({ path }) => path)) }),
    }),
    rule: 'arrival',
  },
  "I12: the leader's deletes hold nowhere": {
    scene: returning,
    plan: { leaderWins: [] },
    rule: 'undead',
  },
  'I12: what people drop is forgotten where it was withheld, and deleted nowhere': {
    scene: returning,
    plan: { open: replaced({ resolveWithheld: () => Promise.resolve(0) }) },
    rule: 'undead',
  },
  'I13: tombstones never go': {
    scene: star,
    plan: { open: canaries['tombstones never go']! },
    rule: 'collection',
  },
  'I13: tombstones go before their retention ends': {
    scene: star,
    plan: {
      collectIntervalMs: 60_000,
      sync: (options) => ({ ...options, keepTombstones: 0, feedKeepMs: 0 }),
    },
    rule: 'collection',
  },
  'I15: changes go back to where they came from': {
    scene: star,
    plan: { open: feedWithoutSender },
    rule: 'crossings',
  },
  'I19: links carry more than their keys': {
    scene: mixedLeaders,
    plan: {
      sync: ({ leaderKeys: _, branches = [], ...options }) => ({
        ...options,
        keys: ['**'],
        branches: branches.map(({ url }) => ({ url, keys: ['**'] })),
      }),
    },
    rule: 'confinement',
  },
  'I21: two runs of a node look alike': {
    scene: clone,
    plan: { open: constantRunId },
    rule: 'clones',
  },
  'T3: a secret is replaced at one stroke': {
    scene: rotationScene([['old'], ['new'], ['new'], ['new']]),
    plan: {},
    rule: 'gap',
  },
  'T1: links are not sealed': {
    scene: rotationScene(),
    plan: { secrets: () => undefined },
    rule: 'sealed',
  },
  'A11: a node with a token reports for others': {
    scene: permissions,
    plan: { build: () => trustsHearsay },
    rule: 'hearsay',
  },
  'S1: a write is given up after its disk has recovered': {
    // On a slow disk, a write is under way whenever the deadline comes.
    scene: {
      ...{ ...damage, faults: ['partial', 'partial', 'partial'], pausesMs: [10] },
      begin: ({ world }) => ({ storm: () => world.run(10_000) }),
    },
    plan: { open: keepsDiskTimeout, disk: { ...FAST_DISK, writeMs: [20, 40] } },
    rule: 'outage',
  },
  'S9: a backup stays open after its reader has left': {
    scene: backups,
    plan: { open: leaksBackupScan },
    rule: 'scans',
  },
  'S2: writes are told of before the disk has them': {
    scene: star,
    plan: { open: canaries['writes are acknowledged too early']! },
    rule: 'feed',
  },
}
