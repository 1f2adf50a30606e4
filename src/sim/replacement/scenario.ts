import { FAST_DISK } from '../cluster.ts'
import { Disk } from '../disk.ts'
import { CALM, Network } from '../network.ts'
import type { Scenario } from '../scenario.ts'
import type { World } from '../world.ts'
import { GoMachine } from './go-machine.ts'
import { Http } from './http.ts'
import { Ledger } from './ledger.ts'
import { LEADER, type Machine, PORT } from './machine.ts'
import { SkerryMachine } from './skerry-machine.ts'

/** Time allowed for convergence. It exceeds the longest pause between reconnects or polls. */
const SETTLE_MS = 90_000

/** The time without writes that the migration guide requires before a Go node is stopped. */
const DRAIN_MS = 10_000

/** Operator errors to simulate in a migration from Go servers, to test that the simulation's checks catch them. */
export type Mistake = 'wipe a node' | 'stop Go nodes unread'

/**
 * Creates the scenario that follows the manual's migration from Go servers to Skerry, under writes,
 * partitions and crashes.
 */
export function replacementScenario(mistake?: Mistake): Scenario {
  return {
    name: 'replacement',
    summary: 'a fleet of Go nodes is replaced node by node while all of them write',
    run: (world) => new Replacement(world, mistake).play(),
  }
}

class Replacement {
  readonly #world: World
  readonly #mistake: Mistake | undefined
  readonly #http: Http
  readonly #ledger: Ledger
  readonly #machines = new Map<string, Machine>()
  /** Hosts that are about to be replaced, and so get neither writes nor faults. */
  readonly #draining = new Set<string>()
  #writes = 0

  constructor(world: World, mistake: Mistake | undefined) {
    const delayMs = [0.2, world.random.pick([2, 20, 60])] as const
    this.#world = world
    this.#mistake = mistake
    this.#http = new Http(new Network(world, world.random.fork(), { ...CALM, delayMs }))
    this.#ledger = new Ledger(world)
  }

  async play(): Promise<void> {
    const { random } = this.#world
    const hosts = ['a', 'b', 'c', 'd'].slice(0, 2 + random.below(3))
    const goLeader = this.#startGo(LEADER)
    for (const host of [...hosts, 'first']) {
      void goLeader.set(`things/${host}`, `{"ip":"${host}","port":${PORT}}`)
    }
    for (const host of hosts) this.#startGo(host)
    await this.#work(1000)
    this.#world.note('step 1: a Skerry node joins')
    this.#startSkerry('first')
    await this.#work(2000)
    this.#world.note('step 2: Go nodes are replaced')
    for (const host of hosts.splice(0, 1 + random.below(hosts.length))) {
      this.#startSkerry(host)
      await this.#work(2000)
    }
    await this.#replaceLeader(hosts.length === 0 && random.chance(0.5))
    await this.#work(6000)
    await this.#settle()
    this.#world.note('step 4: the remaining Go nodes are replaced')
    await this.#work(2000)
    for (const host of hosts) this.#draining.add(host)
    if (this.#mistake !== 'stop Go nodes unread') await this.#drain()
    for (const host of hosts) this.#startSkerry(host)
    this.#draining.clear()
    await this.#work(1000)
    await this.#settle()
    this.#ledger.check(this.#machines.get(LEADER)!)
  }

  async #replaceLeader(isEmpty: boolean): Promise<void> {
    const world = this.#world
    const first = (): SkerryMachine => this.#machines.get('first') as SkerryMachine
    await world.runUntil(() => first().data('things/first') !== undefined, SETTLE_MS)
    world.note(`step 3: the leader is replaced${isEmpty ? ' by an empty one' : ''}`)
    this.#stop(LEADER)
    const goNodes = [...this.#machines.values()].filter((one) => one instanceof GoMachine)
    this.#ledger.goLeaderEnded(goNodes)
    await this.#work(world.random.pick([100, 3000]))
    if (this.#mistake === 'wipe a node') this.#startSkerry('a')
    if (isEmpty) return this.#startSkerry(LEADER)
    const promoted = first()
    this.#stop('first')
    this.#startSkerry(LEADER, promoted)
  }

  async #drain(): Promise<void> {
    for (const host of this.#draining) this.#setCut(host, false)
    await this.#work(1000)
    await this.#world.run(DRAIN_MS)
  }

  /**
   * Waits until all machines have the same data, without further client requests. Fails the simulation if that takes
   * too long.
   */
  async #settle(): Promise<void> {
    const machines = [...this.#machines.values()]
    const differs = (path: string) => new Set(machines.map((one) => one.data(path))).size > 1
    for (let waitedMs = 0; waitedMs < SETTLE_MS; waitedMs += 1000) {
      await this.#world.run(1000)
      if (!this.#ledger.paths.some(differs)) return
    }
    const path = this.#ledger.paths.find(differs)!
    const held = machines.map((one) => `${one.host} has ${one.data(path)}`)
    this.#world.fail('convergence', `${path}: ${held.join(', ')}`)
  }

  /** Runs random writes and faults for a time, often in bursts. */
  async #work(durationMs: number): Promise<void> {
    const world = this.#world
    const { random } = world
    for (const endMs = world.nowMs + durationMs; world.nowMs < endMs;) {
      const machine = random.pick([...this.#machines.values()])
      if (!this.#draining.has(machine.host)) this.#act(machine)
      await world.run(random.within([0, random.pick([20, 1200])]))
    }
  }

  #act(machine: Machine): void {
    const { random } = this.#world
    const { host } = machine
    const number = ++this.#writes
    // Each path is written for a while and then left alone, so that later writes hide no loss.
    const path = `users/k${Math.floor(number / 4) + random.below(3)}`
    if (host !== LEADER && random.chance(0.12)) {
      this.#setCut(host, true)
      this.#world.at(random.within([100, 6000]), '', () => this.#setCut(host, false))
    }
    if (!random.chance(0.1)) void machine.write(path, random.chance(0.2) ? null : `"v${number}"`)
    else if (machine instanceof SkerryMachine) this.#startSkerry(host, machine)
    else if (machine instanceof GoMachine) this.#readOrSynchronize(machine, path)
  }

  /**
   * Makes a legacy Go follower read a path or run a full sync, at random. While the leader is a Go server too, the
   * follower only reads, since a full sync between Go servers would lose entries.
   */
  #readOrSynchronize(machine: GoMachine, path: string): void {
    const isSafe = this.#machines.get(LEADER) instanceof SkerryMachine
    void (isSafe && this.#world.random.chance(0.5) ? machine.synchronize() : machine.read(path))
  }

  #setCut(host: string, isCut: boolean): void {
    const change = isCut ? 'block' : 'unblock'
    this.#world.note(`fault: ${change} ${host}`)
    this.#http.network[change](host, LEADER)
    this.#http.network[change](LEADER, host)
  }

  #startGo(host: string): GoMachine {
    const machine = new GoMachine(host, this.#http, this.#ledger)
    this.#machines.set(host, machine)
    return machine
  }

  /** Replaces a host's server by a Skerry node, which starts empty or on the disk of `from`. */
  #startSkerry(host: string, from?: SkerryMachine): void {
    const { random } = this.#world
    this.#stop(host)
    const data = from?.plan ?? { nodeId: host, disk: new Disk(FAST_DISK, random.fork()) }
    this.#machines.set(host, new SkerryMachine({ ...data, host }, this.#http, this.#ledger))
  }

  #stop(host: string): void {
    this.#world.note(`fault: ${host} stops`)
    this.#machines.get(host)?.kill()
    this.#machines.delete(host)
  }
}
