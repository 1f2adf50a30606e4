import { compareVersions, type Entry, isTombstone } from '../core/entry.ts'
import type { Change, Store } from '../store/store.ts'
import type { SyncOptions } from '../sync/options.ts'
import type { Direction } from '../sync/protocol/sharing.ts'
import { Cluster, type ClusterPlan } from './cluster.ts'
import { sha256 } from './env.ts'
import { type Fault, Faults } from './faults.ts'
import { say } from './say.ts'
import type { Node } from './node.ts'
import { randomFaults } from './plans.ts'
import type { Scenario } from './scenario.ts'
import { CONVERGENCE_LIMIT_MS, stopAll } from './settle.ts'
import type { World } from './world.ts'

/** Time limit for a node to start. */
const SERVING_MS = 5000

/** Interval between convergence checks; long enough for pending writes to reach the disks. */
const POLL_MS = 500

/** Time given to repairs and reconnects after the last delete. A deleted entry must not come back within it. */
const OFFERED_MS = 60_000

const PATHS = 4

/** The kinds of fault to inject. Disk loss is left out, so that each node's expected data is predictable. */
const KINDS: readonly Fault[] = [
  ...(['kill', 'power', 'stop', 'pause'] as const),
  ...(['part', 'isolate', 'deafen', 'reset', 'tarPit'] as const),
]

/**
 * True if `node` accepts replicated changes to `path`. Shops accept only prices; the head office accepts everything
 * else.
 */
function takes(node: string, path: string): boolean {
  return path.startsWith('prices/') !== (node === 'n0')
}

const salesOf = (node: string): string => `sales/${node}/*`

/**
 * A simulated head office and its shops, with one-way replication: prices go to the shops, and
 * sales to the office.
 */
class Chain {
  readonly cluster: Cluster
  readonly office: Node
  readonly shops: readonly Node[]
  /** The latest tombstone written by the simulated head office (the leader) for each path. */
  readonly #deleted = new Map<string, Entry>()
  #number = 0

  constructor(world: World, base: Partial<ClusterPlan>) {
    const { random } = world
    const skewMs = random.pick([0, 50, 5000])
    const offsets = Array.from({ length: 4 }, () => random.within([-1, 1]) * skewMs)
    this.cluster = new Cluster(world, {
      ...{ topology: 'star', size: 2 + random.below(3) },
      clockOffsetMs: (node) => offsets[node]!,
      keys: (node) => (node === 0 ? ['**'] : ['prices/*', salesOf(`n${node}`)]),
      takes,
      repairIntervalMs: random.pick([2000, 20_000]),
      collectIntervalMs: random.pick([200, 5000]),
      ...base,
      sync: (options) => {
        const watched = this.#watched(options)
        return base.sync?.(watched) ?? watched
      },
    })
    const [office, ...shops] = this.cluster.nodes
    this.office = office!
    this.shops = shops
  }

  /**
   * Writes or deletes a random entry at a random node. The office changes prices and sales, and a shop only its own
   * sales.
   */
  request(): void {
    const { random } = this.cluster.world
    const node = random.pick(this.cluster.nodes)
    if (!node.serving) return
    const shop = node === this.office ? random.pick(this.shops) : node
    const isPrice = node === this.office && random.chance(0.6)
    this.put(node, `${isPrice ? 'prices' : `sales/${shop.name}`}/${random.below(PATHS)}`)
  }

  /** Writes a new value to the path, or randomly deletes it. */
  put(node: Node, path: string, isDelete = this.cluster.world.random.chance(0.3)): void {
    const data = isDelete ? null : `{"n":${this.#number++}}`
    node.write([{ path, decide: () => data }])
  }

  /** Describes the first price or sale not yet replicated between the simulated head office and a shop, if any. */
  left(): string | undefined {
    const stored = (node: Node, path: string) => node.disk.record(path)?.entry
    for (const shop of this.shops) {
      for (let n = 0; n < PATHS; n++) {
        const [price, shown] = [this.office, shop].map((node) => stored(node, `prices/${n}`))
        if ((price?.data ?? null) !== (shown?.data ?? null)) {
          return `${shop.name} has ${say(shown)}, the office ${say(price)}`
        }
        const sold = stored(shop, `sales/${shop.name}/${n}`)
        const got = stored(this.office, `sales/${shop.name}/${n}`)
        if (sold === undefined || isTombstone(sold)) continue
        if (got !== undefined && compareVersions(got, sold, sha256) >= 0) continue
        return `${shop.name} has ${say(sold)}, the office ${say(got)}`
      }
    }
    return undefined
  }

  #watched(options: SyncOptions): SyncOptions {
    const { store } = options
    const directions = new Map<string, Direction>([
      ['prices/*', 'pull'],
      [salesOf(store.nodeId), 'push'],
    ])
    store.watch(({ changes }) => changes.forEach((change) => this.#check(store, change)))
    return store.nodeId === 'n0' ? options : { ...options, directions }
  }

  /**
   * Checks that a change was replicated only in the allowed direction. Also checks that deleted entries do not reappear
   * on the leader.
   */
  #check({ nodeId }: Store, { entry, from }: Change): void {
    const { world } = this.cluster
    const isOffice = nodeId === 'n0'
    if (from === '') {
      if (isOffice && isTombstone(entry)) this.#deleted.set(entry.path, entry)
      return
    }
    if (!takes(nodeId, entry.path)) {
      world.fail('direction', `${nodeId} took ${say(entry)} from ${from}`)
    }
    const deleted = this.#deleted.get(entry.path)
    if (!isOffice || deleted === undefined || isTombstone(entry)) return
    if (compareVersions(entry, deleted, sha256) > 0) return
    world.fail('direction', `${from} brought ${say(entry)} back, over ${say(deleted)}`)
  }
}

async function play(world: World, base: Partial<ClusterPlan>): Promise<void> {
  const { random } = world
  const chain = new Chain(world, base)
  const { cluster, office } = chain
  await beginApart(chain)
  await agree(chain)
  await missDelete(chain)
  const faults = new Faults(cluster, randomFaults(random, KINDS))
  const endMs = world.nowMs + random.within([1000, 5000])
  faults.start()
  while (world.nowMs < endMs) {
    chain.request()
    await world.run(random.within([0, 40]))
  }
  faults.heal()
  await agree(chain)
  // The office's edits and deletes of received sales must never be undone.
  const sold = chain.shops.flatMap(({ name }) => [`sales/${name}/0`, `sales/${name}/1`])
  for (const path of sold) chain.put(office, path, path.endsWith('0'))
  for (const shop of chain.shops) {
    await world.run(OFFERED_MS / chain.shops.length)
    cluster.network.reset(office.name, shop.name)
  }
  await agree(chain)
  for (const path of sold.filter((each) => each.endsWith('0'))) {
    const stored = office.disk.record(path)?.entry
    if (stored && !isTombstone(stored))
      world.fail('direction', `the office has ${say(stored)} again`)
  }
  await world.run(0)
  await stopAll(cluster)
}

/** Has a shop miss the delete of a price for good: it is away and forgotten until the tombstone is gone. */
async function missDelete(chain: Chain): Promise<void> {
  const { cluster, office, shops } = chain
  const { world, history } = cluster
  const [shop, path] = [world.random.pick(shops), 'prices/0']
  await world.run(SERVING_MS)
  cluster.isolate(shop)
  await world.run(OFFERED_MS)
  office.forget(shop.name, () => chain.put(office, path, true))
  await world.runUntil(() => office.disk.record(path) === undefined, OFFERED_MS)
  // The shop deletes the price under its own timestamp, which no write of the history explains.
  history.decided(path)
  cluster.isolate(shop, false)
  await agree(chain)
}

/**
 * Creates conflicts before the nodes first connect: writes prices at the head office, and then newer ones at each shop.
 */
async function beginApart({ cluster, office, shops }: Chain): Promise<void> {
  const { world, nodes, history } = cluster
  for (const shop of shops) cluster.isolate(shop)
  cluster.start()
  await world.runUntil(() => nodes.every((node) => node.serving), SERVING_MS)
  for (const node of [office, ...shops]) {
    const paths = Array.from({ length: PATHS }, (_, n) => `prices/${n}`)
    node.write(paths.map((path) => ({ path, decide: () => `"${node.name}"` })))
    await world.run(100)
    // Configuring one-way replication counts as the operator's decision to discard the shops' prices.
    for (const path of paths) history.decided(path)
  }
  for (const shop of shops) cluster.isolate(shop, false)
}

/** Waits until all prices have reached the shops, and all sales the office. */
async function agree(chain: Chain): Promise<void> {
  const { world, nodes } = chain.cluster
  const endMs = world.nowMs + CONVERGENCE_LIMIT_MS
  await world.run(POLL_MS)
  for (;;) {
    const left = nodes.every((node) => node.serving) ? chain.left() : 'a node has not started'
    if (left === undefined) return
    if (world.nowMs >= endMs) world.fail('direction', `after ${CONVERGENCE_LIMIT_MS} ms: ${left}`)
    await world.run(POLL_MS)
  }
}

/**
 * Creates the scenario that checks one-way replication. A test can inject a defect through `base`.
 */
export function oneWayScenario(base: Partial<ClusterPlan> = {}): Scenario {
  return {
    name: 'one-way',
    summary: 'shops get prices and send sales; nothing goes the other way or comes back',
    run: (world) => play(world, base),
  }
}
