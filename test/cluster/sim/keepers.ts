import { skerryError } from '../../../src/core/errors.ts'
import { Keeper } from '../../../src/cluster/keepers/keeper.ts'
import type { KeeperMessage, KeeperReply } from '../../../src/cluster/keepers/messages.ts'
import { ReplicatedRegistry } from '../../../src/cluster/keepers/registry.ts'
import { RowStore } from '../../../src/cluster/keepers/row-store.ts'
import { KeepersClient } from '../../../src/cluster/keepers/client.ts'
import { ForwardingRegistry } from '../../../src/cluster/registry/proxy.ts'
import { NoticeListeners } from '../../../src/cluster/registry/notices.ts'
import type { Registry } from '../../../src/cluster/registry/registry.ts'
import { Disk } from './disk.ts'
import type { RegistryFaults } from './registry.ts'
import { Host, type World } from './world.ts'

const CALL_TIMEOUT_MS = 2_000
const MESSAGE_TIMEOUT_MS = 800
/** One error object shared by all timeouts, since creating a stack trace for each is slow. */
const NO_ANSWER = skerryError('REGISTRY_UNAVAILABLE', 'no answer in time')

interface KeeperProcess {
  readonly host: Host
  readonly registry: ReplicatedRegistry
}

export interface KeepersOptions {
  readonly names: readonly string[]
  readonly slots: number
  readonly leaseMs: number
  readonly KeeperClass?: typeof Keeper | undefined
}

/** Simulates the nodes of a Raft-replicated registry, on an unreliable network. */
export class Keepers {
  readonly world: World
  readonly faults: RegistryFaults = { loss: 0, slow: 0 }
  readonly cut = new Set<string>()
  /** Names of the registry nodes whose disk is full. */
  readonly full = new Set<string>()
  readonly failures: string[] = []
  /** The time that every message takes on top of its random delay. */
  latencyMs = 0
  /** The notices of all keepers. A real client subscribes again after a keeper's restart. */
  readonly notices = new NoticeListeners()
  readonly #options: KeepersOptions
  readonly disks = new Map<string, Disk>()
  readonly #running = new Map<string, KeeperProcess>()

  constructor(world: World, options: KeepersOptions) {
    this.world = world
    this.#options = options
    for (const name of options.names) this.start(name)
  }

  get up(): boolean {
    return true
  }

  get state(): never {
    throw new Error('several keepers have no single state')
  }

  start(name: string): void {
    const host = new Host(this.world, name)
    const disk = this.disks.get(name) ?? new Disk()
    this.disks.set(name, disk)
    const { names, slots, leaseMs, KeeperClass } = this.#options
    const rows = new RowStore(disk.open(host, () => this.full.has(name)))
    const registry = new ReplicatedRegistry(
      {
        ...{ env: host.env, id: name, slots, leaseMs },
        peers: names.filter((other) => other !== name),
        rows,
        ask: (peer, message) => this.#carry(host, peer, message),
        failed: (error) => this.#failed(name, error),
      },
      KeeperClass,
    )
    this.#running.set(name, { host, registry })
    registry.subscribe((notice) => this.notices.notify(notice))
    void registry.start()
  }

  /** Copies a keeper's disk, as a backup and its restore leave it. */
  async backup(name: string): Promise<Disk> {
    const copy = this.disks.get(name)!.copy()
    const rows = new RowStore(copy.open(new Host(this.world, 'restore'), () => false))
    await rows.markSetBack({ hasHoles: false })
    return copy
  }

  health(name: string): string[] {
    return this.#running.get(name)!.registry.health.map(({ state }) => state)
  }

  host(name: string): Host {
    return this.#running.get(name)!.host
  }

  clientFor(host: Host): Registry {
    const { names } = this.#options
    const makes = names.map((name) => () => new KeeperClient(this, host, name))
    return new KeepersClient(host.env, makes)
  }

  exchange<T>(
    from: Host,
    to: string,
    timeoutMs: number,
    ask: (keeper: ReplicatedRegistry) => Promise<T>,
  ): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      from.after(timeoutMs, () => reject(NO_ANSWER))
      if (from.crashed || this.#isLost(from.name, to)) return
      this.world.after(this.#delayMs(), () => {
        const { host, registry } = this.#running.get(to)!
        const back = (settle: () => void): void => {
          if (host.crashed || this.#isLost(from.name, to)) return
          from.after(this.#delayMs(), settle)
        }
        host.deliver(() => {
          ask(registry).then(
            (answer) => back(() => resolve(structuredClone(answer))),
            (error: Error) => back(() => reject(error)),
          )
        })
      })
    })
  }

  #carry(from: Host, to: string, message: KeeperMessage): Promise<KeeperReply> {
    return this.exchange(from, to, MESSAGE_TIMEOUT_MS, (keeper) => keeper.receive(message))
  }

  #isLost(from: string, to: string): boolean {
    // Processes whose names end in the same digit share a machine, and need no network.
    if (from.at(-1) === to.at(-1)) return false
    return this.cut.has(from) || this.cut.has(to) || this.world.chance(this.faults.loss)
  }

  #delayMs(): number {
    const { world, faults } = this
    return (
      this.latencyMs + (world.chance(faults.slow) ? world.between(5, 1_000) : world.between(0.2, 3))
    )
  }

  /**
   * Records an error as a failure of the simulation. Ignores errors about an unavailable registry, which faults cause
   * on purpose.
   */
  #failed(name: string, error: unknown): void {
    const text = error instanceof Error ? error.message : String(error)
    if (!text.includes('registry')) this.failures.push(`${name}: ${text}`)
  }
}

class KeeperClient extends ForwardingRegistry {
  readonly #keepers: Keepers
  readonly #host: Host
  readonly #keeper: string
  #unsubscribe: () => void = () => {}

  constructor(keepers: Keepers, host: Host, keeper: string) {
    super()
    this.#keepers = keepers
    this.#host = host
    this.#keeper = keeper
  }

  open(slots: number): Promise<void> {
    return this.forward(async (registry) => {
      await registry.open(slots)
      this.#unsubscribe = this.#keepers.notices.subscribe((notice) => {
        if (this.#keepers.cut.has(this.#host.name)) return
        this.#host.after(1, () => this.listeners.notify(notice))
      })
    })
  }

  async close(): Promise<void> {
    this.#unsubscribe()
  }

  protected forward<T>(ask: (registry: ReplicatedRegistry) => Promise<T>): Promise<T> {
    return this.#keepers.exchange(this.#host, this.#keeper, CALL_TIMEOUT_MS, ask)
  }
}
