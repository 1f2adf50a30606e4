import { skerryError } from '../../src/core/errors.ts'
import { Keeper } from '../../src/features/cluster/keepers/keeper.ts'
import type { KeeperMessage, KeeperReply } from '../../src/features/cluster/keepers/messages.ts'
import { ReplicatedRegistry } from '../../src/features/cluster/keepers/registry.ts'
import { RowStore } from '../../src/features/cluster/keepers/row-store.ts'
import { KeepersClient } from '../../src/features/cluster/keepers/client.ts'
import type { RegistryStore } from '../../src/features/cluster/registry/embedded.ts'
import { ForwardingRegistry } from '../../src/features/cluster/registry/proxy.ts'
import type { Registry } from '../../src/features/cluster/registry/registry.ts'
import type { Entry } from '../../src/core/entry.ts'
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
  readonly #options: KeepersOptions
  readonly #disks = new Map<string, Map<string, string>>()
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
    const disk = this.#disks.get(name) ?? new Map<string, string>()
    this.#disks.set(name, disk)
    const { names, slots, leaseMs, KeeperClass } = this.#options
    const registry = new ReplicatedRegistry(
      {
        ...{ env: host.env, id: name, slots, leaseMs },
        peers: names.filter((other) => other !== name),
        rows: new RowStore(storeOn(disk, host, this.full)),
        ask: (peer, message) => this.#carry(host, peer, message),
        failed: (error) => this.#failed(name, error),
      },
      KeeperClass,
    )
    this.#running.set(name, { host, registry })
    void registry.start()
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
    return world.chance(faults.slow) ? world.between(5, 1_000) : world.between(0.2, 3)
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
      this.#unsubscribe = registry.subscribe((notice) => {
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

/** Simulates a disk: writes are atomic, and survive a crash of the process. */
function storeOn(disk: Map<string, string>, host: Host, full: ReadonlySet<string>): RegistryStore {
  const entry = (path: string, data: string) => ({ path, data }) as Entry
  return {
    newest: async (path) => {
      const data = disk.get(path)
      return data === undefined ? undefined : entry(path, data)
    },
    list: async (glob) => {
      const prefix = glob.slice(0, -1)
      const found = [...disk].filter(([path]) => path.startsWith(prefix))
      return { seq: 0, entries: found.map(([path, data]) => entry(path, data)) }
    },
    write: (writes) =>
      new Promise((resolve, reject) => {
        host.after(host.world.between(0.1, 4), () => {
          if (full.has(host.name)) return reject(new Error('the disk of the registry is full'))
          for (const { path, decide } of writes) {
            const data = (decide as () => string | null)()
            if (data === null) disk.delete(path as string)
            else disk.set(path as string, data)
          }
          resolve([])
        })
      }),
    close: async () => {},
  }
}
