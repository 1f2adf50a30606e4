import type { Env } from '../core/env.ts'
import { matches, sharedKeys } from '../core/path.ts'
import type { Store } from '../store/store.ts'
import type { StoreEngine } from '../store/store-engine.ts'
import type { StateOptions } from '../state/options.ts'
import { Sync } from '../sync/sync.ts'
import type { SyncOptions } from '../sync/options.ts'
import type { Secrets } from '../sync/trust/secrets.ts'
import { Disk, type DiskOptions } from './disk.ts'
import { WallClock } from './env.ts'
import { History } from './history.ts'
import { offered, type Topology, upwards, urlOf } from './layout.ts'
import { CALM, Network } from './network.ts'
import type { NetworkOptions } from './connection.ts'
import { type Links, Node, type NodePlan } from './node.ts'
import type { World } from './world.ts'

/** A variant of Skerry for a simulated node to run, such as an earlier release. */
export interface Build {
  /** Opens the node's store with this variant's implementation. Default: the current code. */
  readonly open?: NonNullable<NodePlan['open']>
  readonly links: (options: SyncOptions) => Links
}

/** Configuration of a simulated cluster; the defaults are fast and free of faults. */
export interface ClusterPlan {
  readonly topology: Topology
  readonly size: number
  /** Returns the path patterns that a node replicates. Default: those of the topology. */
  readonly keys?: (node: number) => readonly string[]
  /**
   * Returns true if `node` accepts changes to `path` from other nodes. By default, a node accepts changes to all paths
   * that it replicates.
   */
  readonly takes?: (node: string, path: string) => boolean
  /** Returns the error of a node's wall clock at the start; positive if the clock is ahead. */
  readonly clockOffsetMs?: (node: number) => number
  readonly clockDriftPpm?: (node: number) => number
  readonly disk?: DiskOptions
  readonly network?: NetworkOptions
  readonly repairIntervalMs?: number
  readonly collectIntervalMs?: number
  readonly tombstoneTtlMs?: number
  /** Keeps tombstones after all peers have them. */
  readonly retention?: Pick<SyncOptions, 'keepTombstones' | 'feedKeepMs'>
  /** Globs for which the leader rejects a long-absent follower's stale entries, without asking an operator. */
  readonly leaderWins?: readonly string[]
  /** Values of at least this many characters are replicated in several messages. */
  readonly partsFrom?: number
  /**
   * Extra time allowed for convergence if some links save bandwidth. Such links ping rarely, so they notice faults
   * later.
   */
  readonly meteredMs?: number
  /** Returns the secrets that encrypt a node's links. Default: no encryption. */
  readonly secrets?: (node: number) => Secrets | undefined
  /** Advances a node to the next step of a secret rotation. */
  readonly rotate?: (node: number) => void
  /** Alters each node's replication options, so that a test can inject a defect. */
  readonly sync?: (options: SyncOptions) => SyncOptions
  /** Alters the options of each node's data API, so that a test can inject a defect. */
  readonly state?: (options: StateOptions) => StateOptions
  /** Opens each node's store. A test can supply a deliberately broken one. */
  readonly open?: (engine: StoreEngine, env: Env, options: { nodeId: string }) => Promise<Store>
  /**
   * Returns the variant of Skerry that a node runs, such as an earlier release. Default: the
   * current code.
   */
  readonly build?: (node: number) => Build | undefined
}

export const FAST_DISK: DiskOptions = { writeMs: [0.1, 2], scanMs: [0, 1], chunk: 100 }

/** Two nodes that are configured to be linked, and the path patterns that they replicate. */
export interface Edge {
  readonly a: Node
  readonly b: Node
  readonly keys: readonly string[]
}

/** A simulated cluster of nodes named n0, n1, …, linked in the plan's topology. */
export class Cluster {
  readonly world: World
  readonly network: Network
  readonly history: History
  readonly nodes: readonly Node[]
  readonly edges: readonly Edge[]
  readonly plan: ClusterPlan

  constructor(world: World, plan: ClusterPlan) {
    this.world = world
    this.plan = plan
    this.network = new Network(world, world.random.fork(), plan.network ?? CALM)
    this.history = new History(world, {
      together: (a, b, path) => this.#areConnected(a.name, b.name, path),
      tombstoneTtlMs: plan.tombstoneTtlMs,
    })
    this.nodes = Array.from({ length: plan.size }, (_, i) => this.#node(i))
    this.edges = this.nodes.flatMap((_, i) => this.#edgesOf(i))
  }

  start(): void {
    for (const node of this.nodes) node.start()
  }

  /** Creates a second node from a copy of this node's disk. It is not started yet. */
  clone(node: Node): Node {
    const i = this.nodes.indexOf(node)
    const twin = this.#node(i, `${node.name}-twin`)
    twin.disk.restore(node.disk.copy())
    this.history.cloned(node, twin)
    return twin
  }

  /**
   * Partitions a node from all others in both directions, or heals that partition if `cut` is
   * false.
   */
  isolate(node: Node, cut = true): void {
    for (const other of this.nodes) if (other !== node) this.part(node, other, cut)
  }

  part(a: Node, b: Node, cut = true): void {
    if (cut) {
      this.network.block(a.name, b.name)
      this.network.block(b.name, a.name)
    } else {
      this.network.unblock(a.name, b.name)
      this.network.unblock(b.name, a.name)
    }
  }

  /** True if changes to `path` replicate between the two nodes, directly or through other nodes. */
  #areConnected(from: string, to: string, path: string): boolean {
    const reached = new Set([from])
    for (const name of reached) {
      for (const { a, b, keys } of this.edges) {
        if (!keys.some((key) => matches(key, path))) continue
        if (a.name === name) reached.add(b.name)
        if (b.name === name) reached.add(a.name)
      }
    }
    return reached.has(to)
  }

  #offered(i: number): readonly string[] {
    return this.plan.keys?.(i) ?? offered(this.plan.topology, i)
  }

  /** Lists the links between node `i` and the nodes with lower numbers. */
  #edgesOf(i: number): Edge[] {
    const lower = upwards(this.plan.topology, i, this.plan.size).filter(({ to }) => to < i)
    return lower.map(({ to, keys = this.#offered(i) }) => ({
      a: this.nodes[to]!,
      b: this.nodes[i]!,
      keys: sharedKeys(this.#offered(to), keys),
    }))
  }

  #node(i: number, name = `n${i}`): Node {
    const { topology, disk = FAST_DISK, state } = this.plan
    const build = this.plan.build?.(i)
    const open = build?.open ?? this.plan.open
    const { world, network, history } = this
    const { clockOffsetMs, clockDriftPpm } = this.plan
    const plan: NodePlan = {
      name,
      id: `n${i}`,
      url: name === `n${i}` ? urlOf(i) : `sim://${name}`,
      disk: new Disk(disk, world.random.fork()),
      clock: new WallClock(world, clockOffsetMs?.(i) ?? 0, clockDriftPpm?.(i) ?? 0),
      links: (parts) => {
        const options = { ...parts, ...this.#syncOptions(topology, i), keys: this.#offered(i) }
        const altered = this.plan.sync?.(options) ?? options
        return build?.links(altered) ?? new Sync(altered)
      },
      ...(open && { open }),
      ...(state && { state }),
    }
    return new Node(plan, { world, network, history })
  }

  /** Builds the replication options of node `i`: its leader, peers, secrets and intervals. */
  #syncOptions(topology: Topology, i: number): Partial<SyncOptions> {
    const { repairIntervalMs, collectIntervalMs, tombstoneTtlMs, leaderWins, partsFrom } = this.plan
    const ways = upwards(topology, i, this.plan.size)
    const secrets = this.plan.secrets?.(i)
    const urls = topology === 'mesh' ? ways.map(({ to }) => urlOf(to)) : []
    const [leader, ...branches] = topology === 'mesh' ? [] : ways
    return {
      ...(leader && { leader: urlOf(leader.to) }),
      ...(leader?.keys && { leaderKeys: leader.keys }),
      branches: branches.map(({ to, keys = [] }) => ({ url: urlOf(to), keys })),
      peers: urls,
      ...this.plan.retention,
      ...(secrets && { secrets }),
      ...(repairIntervalMs !== undefined && { repairIntervalMs }),
      ...(collectIntervalMs !== undefined && { collectIntervalMs }),
      ...(tombstoneTtlMs !== undefined && { tombstoneTtlMs }),
      ...(leaderWins !== undefined && i === 0 && { leaderWins }),
      ...(partsFrom !== undefined && { partsFrom }),
      onEvent: (event) => {
        if (event.type !== 'unlinked' || event.reason.code !== 'SKERRY_LINK_PROTOCOL') return
        this.world.fail('protocol', `${event.peer}: ${event.reason.message}`)
      },
    }
  }
}
