import type { MemoryEngine } from '../store/memory.ts'
import { checkProgress } from './checkers.ts'
import type { Cluster } from './cluster.ts'
import type { Node } from './node.ts'
import type { Random } from './random.ts'
import { GLOBS } from './workload.ts'

/** The faults injected by default. */
export const FAULTS = [
  'kill',
  'power',
  'halfway',
  'stop',
  'pause',
  'part',
  'isolate',
  'deafen',
  'reset',
  'tarPit',
  'disk',
  'wipe',
  'rewind',
  'clock',
] as const

/**
 * All kinds of faults. Three are used only on request: `flip` corrupts stored data, `partial`
 * interrupts writes, and `tail` loses the last synced writes.
 */
export type Fault = (typeof FAULTS)[number] | 'flip' | 'partial' | 'tail'

export interface FaultOptions {
  /**
   * The kinds of faults to inject in this run. Fewer kinds give more faults of each (swarm
   * testing).
   */
  readonly kinds: readonly Fault[]
  /** The mean time between two faults, in milliseconds. */
  readonly meanPauseMs: number
  /** Range of a fault's duration, in milliseconds. */
  readonly lastsMs: readonly [low: number, high: number]
  /** The largest single jump of a clock, forwards or backwards. */
  readonly clockStepMs: number
}

/** Injects random faults, and heals each after a while. */
export class Faults {
  readonly #cluster: Cluster
  readonly #options: FaultOptions
  readonly #random: Random
  readonly #copies = new Map<Node, MemoryEngine>()
  #running = false

  constructor(cluster: Cluster, options: FaultOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#random = cluster.world.random.fork()
  }

  start(): void {
    this.#running = true
    if (this.#options.kinds.length > 0) this.#next()
  }

  /** Stops injecting faults, and heals all current ones. */
  heal(): void {
    this.#running = false
    this.#cluster.world.note('everything heals')
    this.#cluster.network.heal()
    for (const node of this.#cluster.nodes) {
      node.disk.fault(0, [])
      node.resume()
      // A disk with a failed sync accepts no write until its node restarts.
      if (this.#options.kinds.includes('disk')) node.crash(false)
      node.start()
    }
  }

  #next(): void {
    const pauseMs = -Math.log(1 - this.#random.next()) * this.#options.meanPauseMs
    this.#cluster.world.at(pauseMs, '', async () => {
      if (!this.#running) return
      const node = this.#random.pick(this.#cluster.nodes)
      const kind = this.#random.pick(this.#options.kinds)
      this.#cluster.world.note(`fault: ${kind} ${node.name}`)
      await this.#inject(kind, node)
      this.#next()
      await checkProgress(this.#cluster)
      this.#cluster.history.checkNothingLost()
    })
  }

  #inject(kind: Fault, node: Node): void | Promise<void> {
    const { network } = this.#cluster
    const other = this.#random.pick(this.#cluster.nodes)
    switch (kind) {
      case 'kill':
      case 'power':
        node.crash(kind === 'power')
        return this.#later(() => node.start())
      case 'halfway':
        return this.#crashDuringDelete(node)
      case 'stop':
        return node.stop(() => this.#startAfterStop(node))
      case 'pause':
        node.pause()
        return this.#later(() => node.resume())
      case 'part':
        this.#cluster.part(node, other)
        return this.#later(() => this.#cluster.part(node, other, false))
      case 'isolate':
        this.#cluster.isolate(node)
        return this.#later(() => this.#cluster.isolate(node, false))
      case 'deafen':
        network.block(other.name, node.name)
        return this.#later(() => network.unblock(other.name, node.name))
      case 'reset':
        return network.reset(node.name, other.name)
      case 'tarPit':
        network.tarPit(node.plan.url, true)
        return this.#later(() => network.tarPit(node.plan.url, false))
      case 'disk':
        node.disk.fault(0.3, this.#random.pick([['write'], ['sync'], ['write', 'sync']]))
        return this.#later(() => this.#replaceDisk(node))
      case 'partial':
        node.disk.fault(0.3, ['partial'])
        return this.#later(() => node.disk.fault(0, []))
      case 'tail':
        node.crash(true)
        node.loseTail()
        return this.#later(() => node.start())
      case 'wipe':
        return this.#lose(node, () => node.disk.wipe())
      case 'rewind':
        return this.#rewind(node)
      case 'flip':
        return this.#flip(node)
      case 'clock':
        return node.plan.clock.step(this.#random.within([-1, 1]) * this.#options.clockStepMs)
    }
  }

  /**
   * Crashes the node just after it acknowledges a range delete, before most of the tombstones are
   * written.
   */
  #crashDuringDelete(node: Node): void {
    if (!node.serving) return
    node.deleteAll(this.#random.pick(GLOBS), () => {
      if (!this.#running) return
      node.crash(false)
      this.#later(() => node.start())
    })
  }

  #startAfterStop(node: Node): void {
    // A shutdown that ends after the healing must start the node itself.
    if (this.#running) this.#later(() => node.start())
    else node.start()
  }

  #replaceDisk(node: Node): void {
    node.disk.fault(0, [])
    node.crash(false)
    this.#later(() => node.start())
  }

  /** Alternates between two actions for a node: one call backs up its disk, and the next restores that backup. */
  #rewind(node: Node): void {
    const copy = this.#copies.get(node)
    this.#copies.delete(node)
    if (copy === undefined) this.#copies.set(node, node.disk.copy())
    else this.#lose(node, () => node.disk.restore(copy))
  }

  /** Crashes the node, and corrupts a random entry on its disk. Sometimes corrupts a metadata record too. */
  #flip(node: Node): void {
    node.crash(false)
    const contents = node.disk.copy()
    const paths = contents.all.map(({ entry }) => entry.path)
    const keys = contents.items('', '~').map(([key]) => key)
    node.lose(() => {
      if (paths.length > 0) node.disk.flip(this.#random.pick(paths))
      if (keys.length > 0 && this.#random.chance(0.3)) node.disk.flipRecord(this.#random.pick(keys))
    })
    this.#later(() => node.start())
  }

  #lose(node: Node, replacement: () => void): void {
    node.crash(this.#random.chance(0.5))
    node.lose(replacement)
    this.#later(() => node.start())
  }

  #later(mend: () => void): void {
    this.#cluster.world.at(this.#random.within(this.#options.lastsMs), '', () => {
      // The final healing has already undone the fault.
      if (this.#running) mend()
    })
  }
}
