import { skerryError } from '../../../src/core/errors.ts'
import { RegistryState } from '../../../src/cluster/registry/state.ts'
import type { RegistryData, StateVerbs } from '../../../src/cluster/registry/state.ts'
import { RegistryProxy, type StateVerb } from '../../../src/cluster/registry/proxy.ts'
import type { Given, Notice, Result } from '../../../src/cluster/registry/registry.ts'
import type { Host, World } from './world.ts'

const CALL_TIMEOUT_MS = 400

export interface RegistryFaults {
  loss: number
  /** Probability that a message is delayed, perhaps beyond the timeout. */
  slow: number
}

/** A simulated registry server, with an asynchronous replica. */
export class RegistryServer {
  readonly world: World
  readonly faults: RegistryFaults = { loss: 0, slow: 0 }
  readonly clients = new Set<RegistryClient>()
  readonly cut = new Set<string>()
  readonly #StateClass: typeof RegistryState
  state: RegistryState
  up = true
  #copy: RegistryData
  readonly #slots: number
  #runs = 1
  #wallOffsetMs = 1_700_000_000_000

  constructor(world: World, slots: number, lagMs: number, StateClass: typeof RegistryState) {
    this.world = world
    this.#StateClass = StateClass
    this.#slots = slots
    this.state = this.#newState()
    this.#copy = copyOf(this.state.data)
    const replicate = (): void => {
      if (this.up) this.#copy = copyOf(this.state.data)
      world.after(lagMs, replicate)
    }
    world.after(lagMs, replicate)
  }

  clientFor(host: Host): RegistryClient {
    return new RegistryClient(this, host)
  }

  stepWallClock(byMs: number): void {
    this.#wallOffsetMs += byMs
  }

  /**
   * Stops the registry server. After `downMs` its replica takes over, without the latest changes.
   */
  failOver(downMs: number): void {
    if (!this.up) return
    this.up = false
    this.world.after(downMs, () => {
      const data = copyOf(this.#copy)
      this.state = new this.#StateClass(`run-${++this.#runs}`, () => this.#nowMs(), true, data)
      this.up = true
      this.world.note(`failover ${data.version}`)
    })
  }

  /** Restarts the registry at once. It keeps its data, and forgets all sessions. */
  restart(): void {
    const data = copyOf(this.state.data)
    this.state = new this.#StateClass(`run-${++this.#runs}`, () => this.#nowMs(), 'whole', data)
    this.world.note('restarted')
  }

  empty(): void {
    if (!this.up) return
    this.#runs++
    this.state = this.#newState()
    this.#copy = copyOf(this.state.data)
    this.world.note('emptied')
  }

  /** Takes a backup, and returns a function that restores it. */
  backup(): () => void {
    const data = copyOf(this.state.data)
    return () => {
      const run = `run-${++this.#runs}`
      this.state = new this.#StateClass(run, () => this.#nowMs(), true, { ...data, life: run })
      this.world.note('restored')
    }
  }

  #newState(): RegistryState {
    const state = new this.#StateClass(`run-${this.#runs}`, () => this.#nowMs(), true)
    state.agreeOnSlots(this.#slots)
    return state
  }

  #nowMs(): number {
    return Math.floor(this.world.now + this.#wallOffsetMs)
  }
}

class RegistryClient extends RegistryProxy {
  readonly #server: RegistryServer
  readonly #host: Host

  constructor(server: RegistryServer, host: Host) {
    super()
    this.#server = server
    this.#host = host
    server.clients.add(this)
  }

  open(): Promise<void> {
    return this.#send(() => undefined)
  }

  async close(): Promise<void> {
    this.#server.clients.delete(this)
  }

  publish(notice: Notice): Promise<void> {
    return this.#send(() => {
      for (const client of this.#server.clients) client.#receive(notice)
    })
  }

  #receive(notice: Notice): void {
    if (this.#lost()) return
    this.#host.after(this.#delayMs(), () => this.listeners.notify(notice))
  }

  protected call<V extends StateVerb>(verb: V, ...given: Given<V>): Promise<Result<V>> {
    return this.#send((state) => state[verb](...given))
  }

  #send<T>(verb: (state: StateVerbs) => T): Promise<T> {
    const { world } = this.#server
    return new Promise<T>((resolve, reject) => {
      let answered = false
      this.#host.after(CALL_TIMEOUT_MS, () => {
        if (!answered) reject(skerryError('REGISTRY_UNAVAILABLE', 'no answer in time'))
      })
      if (this.#silent()) return
      world.after(this.#delayMs(), () => {
        if (this.#lost()) return
        // Clones the reply, since processes share no memory.
        const answer = structuredClone(verb(this.#server.state))
        if (this.#lost()) return
        this.#host.after(this.#delayMs(), () => {
          answered = true
          resolve(answer)
        })
      })
    })
  }

  /**
   * True if a request never reaches the registry: the client has crashed, or the network loses it.
   */
  #silent(): boolean {
    return this.#host.crashed || this.#lost()
  }

  #lost(): boolean {
    const { up, cut, faults, world } = this.#server
    return !up || cut.has(this.#host.name) || world.chance(faults.loss)
  }

  #delayMs(): number {
    const { world, faults } = this.#server
    return world.chance(faults.slow) ? world.between(5, 1_000) : world.between(0.2, 3)
  }
}

/** Copies the cluster registry's data, to simulate a replica. Immutable parts are shared, for speed. */
function copyOf(data: RegistryData): RegistryData {
  const keys = Array.from(data.keys, ([slot, held]) => [slot, new Set(held)] as const)
  return { ...data, members: new Map(data.members), keys: new Map(keys) }
}
