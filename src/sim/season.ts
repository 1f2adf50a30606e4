import { type Entry, fingerprint } from '../core/entry.ts'
import { flatCopy } from '../core/merge/merge.ts'
import { LocalStore } from '../store/local.ts'
import { sha256 } from './env.ts'
import { CALM, Network } from './network.ts'
import type { NodePlan } from './node.ts'
import type { Scenario } from './scenario.ts'
import { type Code, SeasonMachine } from './season-machine.ts'
import type { World } from './world.ts'

// Shops sell one article for 13 weeks, while their office books deliveries and changes the price. Half of the shops
// are disconnected at any time. All machines are suspended between two days of trade, so a week costs no pings.

const PATH = 'stock/lamp'

/** The counters that stocktakes set. `left` is never reset, since that would hide an earlier miscount. */
const COLOURS = ['red', 'green', 'blue'] as const

const WEEKS = 13
const HOUR_MS = 3_600_000
const WEEK_MS = 7 * 24 * HOUR_MS
const CLOCK_ERRORS_MS = [0, 30_000, HOUR_MS, 2 * WEEK_MS, 52 * WEEK_MS]

/** The simulated time into which one day's writes and outages are packed. */
const TRADE_MS = 25

/** A pause long enough for nodes to measure each other's clocks and save their acknowledgements. */
const LULL_MS = 12_000

/** The number of sales in a burst at one shop. They fill more than a page of the ledger. */
const RUSH = 20

/** Time limit for linked nodes to converge. */
const SETTLE_LIMIT_MS = 120_000

export interface SeasonPlan {
  readonly shops: number
  /**
   * True adds stocktakes, tills, retries, back rooms and imports. Clocks are right then, since they decide what a
   * stocktake replaces.
   */
  readonly takesStock?: boolean
  /** An earlier release, which half of the shops run until each is upgraded. */
  readonly release?: Code
  /** Opens each node's store. A test can supply a deliberately broken one. */
  readonly open?: NodePlan['open']
}

export function seasonScenario(name: string, plan: SeasonPlan): Scenario {
  return {
    name,
    summary: `${plan.shops} shops count one stock, cut off, with restored disks and ${plan.takesStock ? 'stocktakes' : 'wrong clocks'}`,
    run: (world) => new Season(world, plan).play(),
  }
}

class Season {
  readonly #world: World
  readonly #office: SeasonMachine
  readonly #shops: readonly SeasonMachine[]
  /** The expected final entry: the last price, and the stock after all deliveries and sales. */
  readonly #expected = { price: 0, left: 0, red: 0, green: 0, blue: 0 }
  readonly #takesStock: boolean
  /** The second nodes of some shops, which follow the first. */
  readonly #backRooms: readonly SeasonMachine[]
  /** Delivers an earlier sale of a till, to any node. */
  readonly #deliveries: ((machine: SeasonMachine) => Promise<unknown>)[] = []
  #unansweredWrites = 0

  constructor(world: World, { shops, open, release, takesStock = false }: SeasonPlan) {
    this.#takesStock = takesStock
    this.#world = world
    const network = new Network(world, world.random.fork(), CALM)
    const around = { world, network, open: open ?? ((...args) => LocalStore.open(...args)) }
    this.#office = new SeasonMachine(around, 'office')
    this.#shops = Array.from({ length: shops }, (_, i) => {
      return new SeasonMachine(around, `shop-${i}`, 'office')
    })
    for (const shop of this.#shops.filter((_, i) => i % 2 === 0)) shop.release = release
    this.#backRooms = this.#shops
      .filter((_, i) => takesStock && i % 2 === 1)
      .map(({ name }) => new SeasonMachine(around, `${name}-back`, name))
  }

  get #machines(): SeasonMachine[] {
    return [this.#office, ...this.#shops, ...this.#backRooms]
  }

  get #linked(): SeasonMachine[] {
    return this.#shops.filter(({ isCutOff }) => !isCutOff)
  }

  get #cutOff(): SeasonMachine[] {
    return this.#shops.filter(({ isCutOff }) => isCutOff)
  }

  async play(): Promise<void> {
    await this.#open()
    const officeRestoreWeek = this.#world.random.below(2 * WEEKS)
    const lullWeek = this.#world.random.below(WEEKS)
    for (let week = 0; week < WEEKS; week++) {
      for (const machine of this.#machines) machine.suspend(WEEK_MS)
      if (!this.#takesStock) this.#misadjustClocks()
      await this.#restart(week === officeRestoreWeek)
      await this.#upgrade(1 / (WEEKS - week))
      if (this.#takesStock) await this.#takeStock(week !== officeRestoreWeek)
      // A wrong clock dates prices in the future, and a restored office could not overrule those.
      if (this.#takesStock || week < officeRestoreWeek) this.#changePrice()
      this.#trade()
      if (week === lullWeek) await this.#world.run(LULL_MS)
      await this.#converge()
    }
    for (const shop of this.#cutOff) shop.reconnect()
    await this.#converge()
    await this.#until('convergence', () =>
      this.#machines.every((each) => printOf(each) === printOf(this.#office)),
    )
    const { data } = this.#office.disk.shown(PATH)!
    const expected = JSON.stringify(this.#expected)
    if (data !== expected) this.#world.fail('count', `all nodes show ${data}, not ${expected}`)
  }

  /** Starts the simulated office and shops, and gives every node the initial stock entry. */
  async #open(): Promise<void> {
    for (const shop of this.#shops.slice(this.#shops.length / 2)) shop.cutOff()
    await this.#start([this.#office])
    await this.#start(this.#shops)
    await this.#start(this.#backRooms)
    let article: Entry | undefined
    this.#write(this.#office, async ({ state }) => {
      article = await state.set(PATH, JSON.stringify(this.#expected))
    })
    // Until its acknowledgements are saved, a clock correction could move this write past the first sales.
    await this.#world.run(LULL_MS)
    await this.#converge()
    for (const shop of this.#cutOff) {
      this.#write(shop, ({ store }) => store.merge([article!], { peer: '' }))
    }
    await this.#converge()
  }

  /** Sells at tills and in back rooms, before and after a stocktake on any node. */
  async #takeStock(mayImport: boolean): Promise<void> {
    const { random } = this.#world
    if (mayImport && random.chance(0.3)) await this.#import(random.pick(this.#linked))
    const sales = [this.#sellOffline(), this.#sellWithKey()]
    await this.#until('writes', () => this.#unansweredWrites === 0)
    await this.#world.run(TRADE_MS)
    if (random.chance(0.4)) {
      const colour = random.pick(COLOURS)
      const found = `{"${colour}":${(this.#expected[colour] = random.below(1000))}}`
      this.#write(random.pick(this.#machines), ({ state }) => state.patch(PATH, found))
      await this.#until('writes', () => this.#unansweredWrites === 0)
      await this.#world.run(TRADE_MS)
    }
    sales.push(this.#sellOffline())
    for (const deliver of [...sales, this.#deliveries.at(-1)!, random.pick(this.#deliveries)])
      this.#write(random.pick(this.#machines), deliver)
    for (const room of this.#backRooms)
      for (let sale = random.below(RUSH / 2); sale > 0; sale--) this.#add(room, -1)
  }

  #sellOffline(): (machine: SeasonMachine) => Promise<unknown> {
    const till = `${this.#deliveries.length}`.padStart(32, '0')
    const sale = {
      kind: 'add',
      path: PATH,
      data: this.#book(-1),
      stamp: this.#office.store.time(),
    } as const
    this.#deliveries.push(({ state }) => state.deliver(till, [sale]))
    return this.#deliveries.at(-1)!
  }

  /** Sells at the office under an idempotency key, and returns the retry. */
  #sellWithKey(): (machine: SeasonMachine) => Promise<unknown> {
    const [data, idempotencyKey] = [this.#book(-1), `${this.#deliveries.length}`]
    const sell = ({ state }: SeasonMachine) =>
      state.perform({ op: 'patch', form: 'add', path: PATH, data, idempotencyKey })
    this.#write(this.#office, sell)
    return sell
  }

  async #upgrade(chance: number): Promise<void> {
    for (const shop of this.#shops) {
      if (shop.release === undefined || !this.#world.random.chance(chance)) continue
      this.#world.note(`${shop.name} is upgraded`)
      shop.stop()
      shop.release = undefined
      await this.#start([shop])
    }
  }

  /** Starts a shop from a flat copy, as an import does. */
  async #import(shop: SeasonMachine): Promise<void> {
    const flat = flatCopy(this.#office.disk.shown(PATH)!)
    shop.stop()
    shop.wipe()
    shop.release = undefined
    await this.#start([shop], [flat])
    this.#add(shop, -1)
    await this.#until('writes', () => this.#unansweredWrites === 0)
  }

  #changePrice(): void {
    const price = (this.#expected.price = this.#world.random.below(100))
    this.#write(this.#office, ({ state }) => state.patch(PATH, `{"price":${price}}`))
  }

  #misadjustClocks(): void {
    const { random } = this.#world
    for (const { name, clock } of this.#some(this.#shops, 2)) {
      clock.set()
      clock.step(this.#office.clock.offsetMs)
      clock.step(random.pick(CLOCK_ERRORS_MS) * random.pick([-1, 1]))
      this.#world.note(`${name} is off by ${clock.offsetMs - this.#office.clock.offsetMs} ms`)
    }
  }

  /**
   * Crashes and restarts some machines, and restores a few from a backup. Only connected machines are restored, so
   * their peers still have their writes.
   */
  async #restart(isOfficeRestored: boolean): Promise<void> {
    const { random } = this.#world
    const shop = random.pick(this.#linked)
    const restored = random.chance(0.4) ? [shop] : []
    if (isOfficeRestored) restored.unshift(this.#office)
    const stopped = [...restored, ...this.#some(this.#cutOff, 1)]
    for (const machine of stopped) machine.stop()
    for (const machine of restored) machine.restore({ isByHand: random.chance(0.6) })
    for (const machine of stopped) await this.#start([machine])
  }

  /**
   * Simulates one day: sales and a delivery, while one shop goes offline and
   * another returns.
   */
  #trade(): void {
    const { random } = this.#world
    for (const shop of this.#some(this.#shops, this.#shops.length / 4 + 1)) {
      const sales = random.chance(0.03) ? RUSH : 1
      for (let sale = 0; sale < sales; sale++) this.#add(shop, -1 - random.below(3))
    }
    // A shop that has just started is the most likely to count wrong.
    for (const shop of this.#shops) if (shop.isJustStarted) this.#add(shop, -1)
    this.#add(this.#office, random.below(this.#shops.length + 10))
    const [leaving, returning] = [random.pick(this.#linked), random.pick(this.#cutOff)]
    this.#world.at(random.within([0, TRADE_MS]), `${returning.name} gets its line back`, () => {
      leaving.cutOff()
      returning.reconnect()
    })
  }

  #add(machine: SeasonMachine, amount: number): void {
    const data = this.#book(amount)
    this.#write(machine, ({ state }) => state.patch(PATH, data, { form: 'add' }))
  }

  /** Adds an amount to some of the expected counts, and returns that addition. */
  #book(amount: number): string {
    const { random } = this.#world
    const colours = this.#takesStock ? [random.pick(COLOURS)] : []
    const names = this.#takesStock && random.chance(0.5) ? colours : ['left' as const, ...colours]
    for (const name of names) this.#expected[name] += amount
    return JSON.stringify(Object.fromEntries(names.map((name) => [name, amount])))
  }

  #write(machine: SeasonMachine, write: (machine: SeasonMachine) => Promise<unknown>): void {
    this.#unansweredWrites++
    this.#world.at(this.#world.random.within([0, TRADE_MS]), `${machine.name} writes`, () => {
      void write(machine).then(() => this.#unansweredWrites--)
    })
  }

  /** Chooses machines at random, `mean` of them on average. */
  #some(machines: readonly SeasonMachine[], mean: number): SeasonMachine[] {
    return machines.filter(() => this.#world.random.chance(mean / machines.length))
  }

  async #start(machines: readonly SeasonMachine[], imported?: readonly Entry[]): Promise<void> {
    let starting = machines.length
    for (const machine of machines) void machine.start(imported).then(() => starting--)
    await this.#until('start', () => starting === 0)
  }

  /** Waits until all online shop nodes have the office node's data, then backs up the office and those shops. */
  async #converge(): Promise<void> {
    await this.#world.run(TRADE_MS)
    await this.#until('writes', () => this.#unansweredWrites === 0)
    await this.#until('convergence', () => {
      const wanted = printOf(this.#office)
      const isInStep = (room: SeasonMachine) =>
        printOf(room) === printOf(this.#shops.find(({ name }) => room.name === `${name}-back`)!)
      return (
        this.#backRooms.every(isInStep) &&
        this.#linked.every((shop) => printOf(shop) === wanted && shop.hasLinked)
      )
    })
    for (const machine of [this.#office, ...this.#linked]) machine.backUp()
  }

  async #until(rule: string, condition: () => boolean): Promise<void> {
    for (let waitedMs = 0; !condition(); waitedMs += 5 + waitedMs / 4) {
      if (waitedMs > SETTLE_LIMIT_MS) this.#world.fail(rule, `not within ${SETTLE_LIMIT_MS} ms`)
      await this.#world.run(5 + waitedMs / 4)
    }
  }
}

function printOf({ disk }: SeasonMachine): string | undefined {
  const entry = disk.record(PATH)?.entry
  return entry && fingerprint(entry, sha256)
}
