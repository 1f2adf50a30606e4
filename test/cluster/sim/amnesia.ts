import type { Registry } from '../../../src/cluster/registry/registry.ts'
import { Disk } from './disk.ts'
import { Keepers } from './keepers.ts'
import { Host, World } from './world.ts'

const ROUNDS = 4
const SLOTS = [0, 1, 2, 3]
const QUIET_MS = 20_000
/** The most by which the clocks of two hosts differ. No epoch can rise by a clock that went back. */
const CLOCKS_APART_MS = 10_000

/**
 * Simulates keepers whose disks are wiped, restored or damaged, one at a time, while a client adds keys and claims a
 * slot. Often a keeper is outdated by then, and all start after a power cut, in any order. In the end, all lose
 * their disks.
 * @param isRestoreSecret true to restore disks behind the back of their keeper, to test the checker
 * @returns the violations
 */
export function runAmnesiaScenario(seed: number, isRestoreSecret = false): Promise<string[]> {
  return new Scenario(seed, isRestoreSecret).run()
}

class Scenario {
  readonly #world: World
  readonly #names: readonly string[]
  readonly #keepers: Keepers
  readonly #client: Registry
  readonly #isRestoreSecret: boolean
  readonly #confirmed: string[] = []
  readonly #violations: string[] = []
  #epoch = 0

  constructor(seed: number, isRestoreSecret: boolean) {
    const world = new World(seed)
    this.#world = world
    this.#isRestoreSecret = isRestoreSecret
    this.#names = ['k1', 'k2', 'k3', 'k4', 'k5'].slice(0, world.chance(0.7) ? 3 : 5)
    this.#keepers = new Keepers(world, { names: this.#names, slots: SLOTS.length, leaseMs: 1_000 })
    this.#client = this.#keepers.clientFor(new Host(world, 'client'))
  }

  async run(): Promise<string[]> {
    // Lets the keepers read their disks, which takes no simulated time.
    await this.#pass(0)
    await this.#pass(QUIET_MS / 2)
    await Promise.all([this.#client.open(SLOTS.length), this.#pass(1_000)])
    this.#keepWorking(0)
    for (let round = 0; round < ROUNDS && this.#violations.length === 0; round++) {
      await this.#loseDisk()
      await this.#check()
    }
    if (this.#violations.length === 0) await this.#loseAllDisks()
    return [...this.#violations, ...this.#keepers.failures]
  }

  /** Restarts all keepers, and later starts them with empty disks. Epochs must still rise, by the clock alone. */
  async #loseAllDisks(): Promise<void> {
    for (const isWiped of [false, true]) {
      const before = this.#epoch
      for (const name of this.#names) this.#keepers.host(name).crash()
      if (isWiped) {
        this.#keepers.disks.clear()
        await this.#pass(CLOCKS_APART_MS)
      }
      for (const name of this.#names) this.#keepers.start(name)
      await this.#pass(0)
      await this.#pass(QUIET_MS / 2)
      if (this.#epoch === before) this.#violations.push('C18 nothing is granted after a restart')
    }
  }

  async #loseDisk(): Promise<void> {
    const [world, keepers] = [this.#world, this.#keepers]
    const victim = world.pick(this.#names)
    const disk = keepers.disks.get(victim)!
    const copying = this.#isRestoreSecret ? Promise.resolve(disk.copy()) : keepers.backup(victim)
    const [backup] = await Promise.all([copying, this.#pass(1_000)])
    Object.assign(keepers.faults, { loss: world.between(0, 0.05), slow: world.between(0, 0.05) })
    for (let n = 1; n < this.#names.length / 2; n++) keepers.cut.add(world.pick(this.#names))
    await this.#pass(world.between(0, 8_000))
    for (const name of world.chance(0.7) ? this.#names : [victim]) {
      keepers.host(name).crash()
      world.after(world.pick([10, 500, 8_000]), () => keepers.start(name))
    }
    if (world.chance(0.3)) disk.damage(world.pick(disk.paths))
    else keepers.disks.set(victim, world.pick([new Disk(), backup]))
    keepers.cut.clear()
    await this.#pass(8_000)
    Object.assign(keepers.faults, { loss: 0, slow: 0 })
    await this.#pass(QUIET_MS)
  }

  #keepWorking(step: number): void {
    // A call that fails has promised nothing.
    const next = (): void => this.#world.after(700, () => this.#keepWorking(step + 1))
    this.#work(step).then(next, next)
  }

  async #work(step: number): Promise<void> {
    await this.#client.addKeys(new Map([[step % SLOTS.length, [`key-${step}`]]]))
    this.#confirmed.push(`key-${step}`)
    await this.#client.openSession('session', 'worker')
    const answer = await this.#client.claim('session', 0, [0])
    for (const { epoch } of typeof answer === 'string' ? [] : answer.granted) {
      if (epoch <= this.#epoch) this.#violations.push(`C2 epoch ${epoch} follows ${this.#epoch}`)
      this.#epoch = epoch
    }
  }

  async #check(): Promise<void> {
    const confirmed = [...this.#confirmed]
    const [read] = await Promise.allSettled([this.#client.keysIn(SLOTS), this.#pass(10_000)])
    const states = this.#names.flatMap((name) => this.#keepers.health(name))
    if (
      read.status === 'rejected' ||
      this.#epoch === 0 ||
      states.some((state) => state !== 'ready')
    ) {
      this.#violations.push(`C18 the keepers did not recover: ${states.join()}`)
      return
    }
    const kept = new Set([...read.value.values()].flat())
    const lost = confirmed.filter((key) => !kept.has(key))
    if (lost.length > 0) this.#violations.push(`C18 confirmed keys are lost: ${lost.join()}`)
  }

  #pass(ms: number): Promise<void> {
    return this.#world.run(this.#world.now + ms)
  }
}
