import { SkerryError } from '../../core/errors.ts'
import { LocalStore } from '../../store/local.ts'
import type { Commit } from '../../store/store.ts'
import type { SyncOptions } from '../../sync/options.ts'
import type { Direction } from '../../sync/protocol/sharing.ts'
import { CALM, Network } from '../network.ts'
import type { NodePlan } from '../node.ts'
import { HOUR_MS } from '../plans.ts'
import { say } from '../say.ts'
import type { Scenario } from '../scenario.ts'
import { HOLDER } from '../scenes/permissions.ts'
import { SeasonMachine } from '../season-machine.ts'
import { Device } from '../tills/device.ts'
import type { World } from '../world.ts'
import { Operator } from './operator.ts'
import { OwedVersions } from './owed.ts'

const STEPS = 120
const PATHS = 5
const COUNTER = 'prices/counter'

/** The time in which the operator must have dealt with all findings. */
const SETTLE_MS = 900_000

/** Lets a test inject a defect. */
export interface RestoresPlan {
  readonly open?: NonNullable<NodePlan['open']>
  readonly sync?: Partial<SyncOptions>
}

/**
 * An office with shops, some of them behind a region. Prices are pulled, sales are pushed, and notes go both ways. Any
 * machine may be restored from a backup, rolled back to a snapshot, or started on an empty disk. One shop has a till,
 * and has once started with a fast clock.
 */
class Restores {
  readonly #world: World
  readonly #office: SeasonMachine
  readonly #shops: readonly SeasonMachine[]
  readonly #machines: readonly SeasonMachine[]
  readonly #owed: OwedVersions
  readonly #operator: Operator
  readonly #till: Device
  #number = 0

  constructor(world: World, { open = (...args) => LocalStore.open(...args), sync }: RestoresPlan) {
    const { random } = world
    const around = { world, network: new Network(world, random.fork(), CALM), open }
    const options = {
      keepTombstones: 100_000,
      collectIntervalMs: 2000,
      repairIntervalMs: random.pick([20_000, 3_600_000]),
      ...sync,
    }
    const follower = (name: string, leader: string, sales: string): SeasonMachine => {
      const directions = new Map<string, Direction>([
        ['prices/*', 'pull'],
        [sales, 'push'],
      ])
      const syncOptions = { keys: [...directions.keys(), 'notes/*'], directions, ...options }
      return Object.assign(new SeasonMachine(around, name, leader), { syncOptions })
    }
    const regions = random.chance(0.3) ? [follower('region', 'office', 'sales/*/*')] : []
    this.#world = world
    this.#office = Object.assign(new SeasonMachine(around, 'office'), { syncOptions: options })
    this.#shops = Array.from({ length: 2 + random.below(2) }, (_, n) =>
      follower(`shop-${n}`, regions[0]?.name ?? 'office', `sales/shop-${n}/*`),
    )
    this.#machines = [this.#office, ...regions, ...this.#shops]
    this.#owed = new OwedVersions(world, this.#machines)
    this.#operator = new Operator(world, this.#machines)
    this.#till = new Device(world, this.#shops[0]!)
    for (const machine of this.#machines) if (random.chance(0.7)) machine.holder = HOLDER
  }

  async play(): Promise<void> {
    const { random } = this.#world
    const fast = this.#shops[0]!
    fast.clock.step(24 * HOUR_MS)
    for (const machine of this.#machines) await this.#start(machine)
    await this.#world.run(3000)
    await this.#restart(fast, () => fast.clock.set())
    await this.#world.run(random.pick([0, 1000]))
    for (const machine of this.#machines) machine.backUp()
    for (let step = 0; step < STEPS; step++) {
      await this.#step()
      await this.#world.run(random.within([0, random.pick([20, 200, 3000])]))
    }
    for (const machine of this.#machines) if (machine.isCutOff) machine.reconnect()
    await this.#till.deliver()
    this.#till.stop()
    await this.#followAllAdvice()
    this.#checkReports()
    // A sale belongs at the office. Its shop needs it only while it is unsent.
    this.#owed.checkShown((path) => (path.startsWith('sales/') ? [this.#office] : this.#machines))
    for (const machine of this.#machines) machine.stop()
  }

  async #step(): Promise<void> {
    const { random } = this.#world
    const machine = random.chance(0.3) ? this.#office : random.pick(this.#machines)
    const draw = random.below(100)
    if (draw < 60) this.#write()
    else if (draw < 68) machine.backUp()
    else if (draw < 76) await this.#replaceDisk(machine)
    else if (draw < 78) await this.#restart(machine, () => undefined)
    else if (draw < 86) this.#cutOrReconnect(random.pick(this.#machines.slice(1)))
    else if (draw < 88) this.#purgeUnrelated(machine)
    else
      for (const finding of this.#operator.findings.slice(0, 1)) void this.#operator.follow(finding)
  }

  #write(): void {
    const { random } = this.#world
    const [shop, n] = [random.pick(this.#shops), random.below(PATHS)]
    const [machine, path] = random.pick([
      [this.#office, `prices/${n}`],
      [this.#office, `prices/${n}`],
      [this.#office, COUNTER],
      [shop, `sales/${shop.name}/${n}`],
      [random.pick(this.#machines), `notes/${n}`],
    ] as const)
    // Few values, so that a newer version often has the data of an older one.
    const data = `{"n":${random.chance(0.5) ? random.below(2) : this.#number++}}`
    if (machine === this.#shops[0] && random.chance(0.6)) {
      if (random.chance(0.2)) this.#till.network.cut(random.within([0, 5000]))
      return void this.#till.client.set(path, JSON.parse(data))
    }
    const { state, disk } = machine
    const writing =
      path === COUNTER && disk.shown(path) && random.chance(0.9)
        ? state.patch(path, '{"n":1}', { form: 'add' })
        : disk.shown(path) && random.chance(0.3)
          ? state.delete(path)
          : state.set(path, data)
    writing.then(
      () => this.#owed.acknowledged(disk.record(path)!.entry),
      (error: unknown) => {
        if (!(error instanceof SkerryError && error.code === 'SKERRY_NOT_FOUND')) throw error
      },
    )
  }

  #replaceDisk(machine: SeasonMachine): Promise<void> {
    const { random } = this.#world
    return this.#restart(machine, () => {
      if (random.chance(0.2)) machine.wipe()
      else machine.restore({ isByHand: random.chance(0.5) })
    })
  }

  async #restart(machine: SeasonMachine, meanwhile: () => void): Promise<void> {
    machine.stop()
    this.#owed.lose(meanwhile)
    await this.#start(machine)
  }

  async #start(machine: SeasonMachine): Promise<void> {
    const facts = { version: '1.0.0', startedMs: this.#world.nowMs }
    machine.syncOptions = { ...machine.syncOptions, about: () => facts }
    await this.#finish(machine.start())
    machine.store.watch((commit) => {
      this.#checkDirection(machine, commit)
      if (machine !== this.#office) this.#checkPricesKept(machine, commit)
      for (const { entry, from } of commit.changes)
        if (from === '' && entry.via === machine.name) this.#owed.acknowledged(entry)
    })
  }

  /** Checks that each leader judges its followers by reports of their current runs. */
  #checkReports(): void {
    for (const { name, sync } of this.#machines.slice(1)) {
      const { peer } = sync.status().links.find(({ leads }) => leads)!
      const leader = this.#machines.find((each) => each.name === peer)!
      if (leader.sync.fleet.gossip.reportOf(name)?.startedMs !== sync.fleet.reports[0]!.startedMs)
        this.#world.fail('reports', `${peer} goes by an old report of ${name}`)
    }
  }

  #cutOrReconnect(machine: SeasonMachine): void {
    if (machine.isCutOff) machine.reconnect()
    else machine.cutOff()
  }

  /** Has the effect of purging the tombstone of some other path, such as an item of a busy queue. */
  #purgeUnrelated({ name, store }: SeasonMachine): void {
    this.#world.note(`${name} purges a tombstone`)
    void store.raiseHorizons([{ key: '**', stamp: store.time() }])
  }

  #checkDirection({ name }: SeasonMachine, { changes }: Commit): void {
    for (const { entry, from } of changes) {
      const isFromBelow = from.startsWith('shop-') || (from === 'region' && name === 'office')
      if (
        isFromBelow &&
        entry.path.startsWith('prices/') &&
        !this.#operator.recoveringFrom.includes(from)
      )
        this.#world.fail('direction', `${name} took ${say(entry)} from ${from} without a command`)
    }
  }

  /** A follower that goes back with its leader writes the old price anew, which the model takes for a later write. */
  #checkPricesKept({ name }: SeasonMachine, { changes }: Commit): void {
    for (const { entry } of changes)
      if (entry.origin === name && entry.data !== null && entry.path.startsWith('prices/'))
        this.#world.fail('recovery', `${name} replaced a price of the office by ${say(entry)}`)
  }

  /** Returns at the first moment at which the office finds all nodes in sync, and none has a finding. */
  async #followAllAdvice(): Promise<void> {
    const world = this.#world
    for (const endMs = world.nowMs + SETTLE_MS; world.nowMs < endMs; await world.run(1000)) {
      const isLinked = () =>
        this.#machines
          .slice(1)
          .every(({ sync }) => sync.status().links.some(({ leads, open }) => leads && open))
      const wasLinked = isLinked()
      const unconfirmed = await this.#finish(this.#office.sync.inquire())
      const { findings } = this.#operator
      if (wasLinked && isLinked() && unconfirmed().length + findings.length === 0) return
      for (const finding of findings) await this.#finish(this.#operator.follow(finding))
    }
    const left = this.#operator.findings.map(([{ name }, { says }]) => `${name} ${says}`)
    world.fail('recovery', `the advice does not end the findings: ${left.join(' ')}`)
    await world.run(0)
  }

  /** Runs the simulation until the promise settles. */
  async #finish<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    const settled = () => (isSettled = true)
    promise.then(settled, settled)
    if (!(await this.#world.runUntil(() => isSettled, SETTLE_MS))) {
      this.#world.fail('recovery', 'a command does not end')
      await this.#world.run(0)
    }
    return promise
  }
}

export function restoresScenario(plan: RestoresPlan = {}): Scenario {
  return {
    name: 'restores',
    summary:
      "after restores, rollbacks and empty disks, the status's advice recovers all that any node has",
    run: (world) => new Restores(world, plan).play(),
  }
}
