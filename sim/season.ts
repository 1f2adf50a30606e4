import { fingerprint } from '../src/core/entry.ts'
import { State } from '../src/state/state.ts'
import { LocalStore } from '../src/store/local.ts'
import type { MemoryEngine } from '../src/store/memory.ts'
import { Sync } from '../src/sync/sync.ts'
import { FAST_DISK } from './cluster.ts'
import { Disk } from './disk.ts'
import { sha256, simulatedEnv, WallClock } from './env.ts'
import { CALM, Network } from './network.ts'
import type { NodePlan } from './node.ts'
import { Process } from './process.ts'
import type { Scenario } from './scenario.ts'
import type { World } from './world.ts'

// Shops sell one article, and their office books deliveries and changes the price. Each week the machines run for one
// spell of trade, with half of the shops cut off. `Node` is not used here: its checkers expect that every version was
// written by one node.

const PATH = 'stock/lamp'
const WEEKS = 13
const HOUR_MS = 3_600_000
const WEEK_MS = 7 * 24 * HOUR_MS
const OPENING_MS = 12_000
const CLOCK_ERRORS_MS = [0, 30_000, HOUR_MS, 2 * WEEK_MS, 52 * WEEK_MS]

/** The longest that linked nodes may take to come into step. */
const SETTLE_LIMIT_MS = 120_000

export interface SeasonPlan {
  readonly shops: number
  /** Opens the stores; a canary puts broken ones here. */
  readonly open?: NodePlan['open']
}

export function seasonScenario(name: string, plan: SeasonPlan): Scenario {
  return {
    name,
    summary: `${plan.shops} shops count one stock, cut off, with restored disks and wrong clocks`,
    run: (world) => new Season(world, plan).play(),
  }
}

interface Machine {
  readonly name: string
  readonly disk: Disk
  readonly clock: WallClock
  readonly backups: MemoryEngine[]
  isNewEpochDue?: boolean
  process?: Process
  state?: State | undefined
}

class Season {
  readonly #world: World
  readonly #network: Network
  readonly #open: NonNullable<NodePlan['open']>
  readonly #office: Machine
  readonly #shops: readonly Machine[]
  /** Deliveries less sales. */
  #stock = 0
  /** Either the office or the shops are put back by hand. The others begin an epoch, as after `skerry restore`. */
  readonly #isOfficeByHand: boolean
  #writing = 0

  constructor(world: World, { shops, open }: SeasonPlan) {
    this.#world = world
    this.#isOfficeByHand = world.random.chance(0.3)
    this.#network = new Network(world, world.random.fork(), CALM)
    this.#open = open ?? ((...args) => LocalStore.open(...args))
    const machine = (name: string): Machine => {
      const disk = new Disk(FAST_DISK, world.random.fork())
      return { name, disk, clock: new WallClock(world), backups: [] }
    }
    this.#office = machine('office')
    this.#shops = Array.from({ length: shops }, (_, i) => machine(`shop-${i}`))
  }

  async play(): Promise<void> {
    await this.#start(this.#shops)
    this.#write(this.#office, (state) => state.set(PATH, '{"price":0,"left":0}'))
    // Until acknowledgements are on the disk, a correction of the clock could move this write past the first sales.
    await this.#world.run(OPENING_MS)
    await this.#finish(this.#shops)
    for (let week = 0; week < WEEKS; week++) {
      const linked = this.#half()
      await this.#start(linked)
      this.#trade()
      await this.#finish(linked)
      this.#mishaps(linked)
    }
    await this.#start(this.#shops)
    await this.#finish(this.#shops)
    const { left } = JSON.parse(this.#office.disk.shown(PATH)!.data!) as { left: number }
    if (left !== this.#stock)
      this.#world.fail('count', `all nodes show ${left}, not ${this.#stock}`)
  }

  #half(): Machine[] {
    const shops = [...this.#shops]
    while (2 * shops.length > this.#shops.length)
      shops.splice(this.#world.random.below(shops.length), 1)
    return shops
  }

  /** Writes while the links come up, so that some writes are ahead of the correction of a clock or a disk. */
  #trade(): void {
    const { random } = this.#world
    const add = (machine: Machine, left: number): void => {
      this.#stock += left
      this.#write(machine, (state) => state.patch(PATH, `{"left":${left}}`, { form: 'add' }))
    }
    for (const shop of this.#shops) {
      const sales = random.chance(0.05) ? 12 : random.below(2)
      for (let sale = 0; sale < sales; sale++) add(shop, -1 - random.below(3))
    }
    add(this.#office, random.below(4 * this.#shops.length))
    const price = random.below(100)
    this.#write(this.#office, (state) => state.patch(PATH, `{"price":${price}}`))
  }

  #write({ name, state }: Machine, write: (state: State) => Promise<unknown>): void {
    this.#writing++
    this.#world.at(this.#world.random.within([0, 25]), `${name} writes`, () => {
      void write(state!).then(() => this.#writing--)
    })
  }

  /** Sets clocks, and puts an old copy in the place of a disk. Others have all that it had. */
  #mishaps(linked: readonly Machine[]): void {
    const { random } = this.#world
    for (const { clock } of this.#shops.filter(() => random.chance(0.1))) {
      clock.set()
      clock.step(random.pick(CLOCK_ERRORS_MS) * random.pick([-1, 1]))
    }
    const restored = random.chance(0.1) ? [this.#office] : linked.filter(() => random.chance(0.15))
    for (const machine of restored) {
      const { name, disk, backups } = machine
      machine.isNewEpochDue = (machine === this.#office) !== this.#isOfficeByHand
      this.#world.note(`${name} is restored`)
      disk.restore(backups.splice(random.below(backups.length), 1)[0]!)
    }
  }

  async #start(linked: readonly Machine[]): Promise<void> {
    this.#network.heal()
    for (const shop of this.#shops)
      if (!linked.includes(shop)) this.#network.block(shop.name, 'office')
    for (const machines of [[this.#office], this.#shops]) {
      for (const machine of machines) void this.#boot(machine)
      await this.#until('start', () => machines.every(({ state }) => state !== undefined))
    }
  }

  async #boot(machine: Machine): Promise<void> {
    const { name, disk, clock } = machine
    const process = (machine.process = new Process(this.#world, name))
    const env = simulatedEnv(this.#world, process, clock, this.#world.random.fork())
    const store = await this.#open(disk.open(process), env, { nodeId: name })
    if (machine.isNewEpochDue) await store.renewEpoch()
    machine.isNewEpochDue = false
    const transport = this.#network.transport(process)
    const leader = machine === this.#office ? {} : { leader: 'sim://office' }
    const sync = new Sync({ store, env, transport, ...leader })
    this.#network.listen(`sim://${name}`, { process, accept: (channel) => sync.accept(channel) })
    sync.start()
    machine.state = new State({ store, env, merge: ['stock/*'] })
  }

  /** Waits until the linked shops hold what the office holds. Then the power goes off until the next week. */
  async #finish(linked: readonly Machine[]): Promise<void> {
    const print = ({ disk }: Machine): string | undefined => {
      const entry = disk.record(PATH)?.entry
      return entry && fingerprint(entry, sha256)
    }
    await this.#until('writes', () => this.#writing === 0)
    await this.#until('convergence', () =>
      linked.every((shop) => print(shop) === print(this.#office)),
    )
    for (const machine of [this.#office, ...this.#shops]) {
      machine.process!.kill()
      machine.disk.crash()
      machine.state = undefined
      machine.backups.push(machine.disk.copy())
      this.#network.abandon(machine.process!, false)
    }
    await this.#world.run(WEEK_MS)
  }

  async #until(rule: string, condition: () => boolean): Promise<void> {
    for (let waitedMs = 0; !condition(); waitedMs += 1 + waitedMs / 4) {
      if (waitedMs > SETTLE_LIMIT_MS) this.#world.fail(rule, `not within ${SETTLE_LIMIT_MS} ms`)
      await this.#world.run(1 + waitedMs / 4)
    }
  }
}
