import type { Draft } from '../../client/writes.ts'
import type { Entry } from '../../core/entry.ts'
import { Cluster, type ClusterPlan } from '../cluster.ts'
import type { Node } from '../node.ts'
import { HOUR_MS } from '../plans.ts'
import type { Scenario } from '../scenario.ts'
import { converge, stopAll } from '../settle.ts'
import type { World } from '../world.ts'
import { Shop } from './shop.ts'
import { DEVICE, Till } from './till.ts'

/** The number of simulated days. Each has a few sales and one fault. */
const DAYS = 90

/** Time limit for a till to deliver its queued writes after all faults have ended. */
const DELIVERY_MS = 600_000

/** The path of the stock counter, which some sales lower by one. */
const STOCK = 'stock/lamp'

const PEOPLE = [DEVICE, 'early shift', 'late shift']

/**
 * Simulates two offline-capable tills that make sales despite refused writes, crashes and changes
 * of user.
 */
class Season {
  readonly #world: World
  readonly #cluster: Cluster
  readonly #shop: Shop
  readonly #tills: readonly Till[]
  /** The sales so far, each with the number of entries written and whether the till confirmed the sale to the user. */
  readonly #sales: { entries: number; isKept: boolean }[] = []
  #isFilterBroken = false

  constructor(world: World, base: Partial<ClusterPlan>) {
    this.#world = world
    const write = (_path: string, sale: number): void => {
      if (this.#isFilterBroken && sale % 3 === 0) throw new Error('a typo in a filter')
    }
    const state: ClusterPlan['state'] = (options) => ({
      ...options,
      filters: { 'sales/*': { write } },
    })
    this.#cluster = new Cluster(world, { topology: 'star', size: 2, state, ...base })
    this.#shop = new Shop(this.#cluster.nodes[1]!)
    this.#tills = ['till-1', 'till-2'].map((name) => new Till(world, name, this.#shop))
  }

  async play(): Promise<void> {
    const { random } = this.#world
    this.#cluster.start()
    await this.#stockUp()
    for (const till of this.#tills) till.signIn(random.pick(PEOPLE))
    for (let day = 0; day < DAYS; day++) {
      const till = random.pick(this.#tills)
      for (let sales = random.below(3); sales > 0; sales--) this.#sell(till)
      await this.#world.run(random.within([0, 150]))
      this.#injectFault(till)
      if (random.chance(0.3)) this.#isFilterBroken = !this.#isFilterBroken
      if (random.chance(0.3))
        this.#shop.forbidden = random.pick(['sales/', 'moves/', undefined, undefined])
      await this.#world.run(random.pick([20, 500, 3000]))
    }
    await this.#heal()
    this.#check(this.#cluster.nodes[0]!)
    await stopAll(this.#cluster)
  }

  /**
   * Creates the stock counter. It gets a very old timestamp, since a till's increment is ignored if it is dated before
   * the counter.
   */
  async #stockUp(): Promise<void> {
    const { node } = this.#shop
    await this.#world.runUntil(() => node.serving, DELIVERY_MS)
    void node.state!.deliver('0'.repeat(32), [
      { kind: 'set', path: STOCK, data: '{"left":0}', stamp: 1n },
    ])
    await this.#world.run(100)
  }

  #sell(till: Till): void {
    const data = this.#sales.length
    const paths = this.#world.random.pick([['sales/*'], ['moves/*', 'sales/*']])
    const drafts = paths.map((path): Draft => ({ op: 'push', path, data }))
    if (paths.length > 1) drafts.unshift({ op: 'add', path: STOCK, data: { left: -1 } })
    const sale = { entries: paths.length, isKept: false }
    this.#sales.push(sale)
    this.#world.note(`${till.name} makes sale ${data}`)
    void till.page!.sell(drafts).then(() => (sale.isKept = true))
  }

  #injectFault(till: Till): void {
    const { random } = this.#world
    const { node } = this.#shop
    const dice = random.next()
    if (dice < 0.35) till.signIn(random.pick(PEOPLE))
    else if (dice < 0.7) void till.page!.cut(random.pick([10, 1000, 8000]))
    else if (dice < 0.75) till.clock.step(random.pick([-24, -1, 1, 24]) * HOUR_MS)
    else if (dice < 0.8) this.#cluster.isolate(node, random.chance(0.5))
    else if (dice < 0.83) {
      node.crash(false)
      for (const { page } of this.#tills) void page!.cut()
      this.#world.at(random.within([0, 5000]), '', () => node.start())
    }
  }

  /** Ends all faults, and waits until the tills have delivered all queued writes. */
  async #heal(): Promise<void> {
    this.#isFilterBroken = false
    this.#shop.forbidden = undefined
    this.#cluster.network.heal()
    for (const till of this.#tills) till.signIn(DEVICE)
    await this.#world.run(10_000)
    const isDone = ({ page }: Till): boolean => {
      const { pending, refused } = page!.status.state
      return pending + refused.length === 0
    }
    if (!(await this.#world.runUntil(() => this.#tills.every(isDone), DELIVERY_MS))) {
      this.#world.fail('sales', 'a till holds writes though all is mended')
    }
    await converge(this.#cluster)
    for (const { page } of this.#tills) page!.process.kill()
  }

  #check({ disk }: Node): void {
    const held = [...disk.visiblePaths].map((path): Entry => disk.shown(path)!)
    const moves = held.filter(({ path }) => path.startsWith('moves/')).length
    const { left } = JSON.parse(disk.shown(STOCK)!.data!) as { left: number }
    if (left !== -moves) this.#world.fail('sales', `the stock is ${left} after ${moves} moves`)
    for (const [number, { entries, isKept }] of this.#sales.entries()) {
      const found = held.filter(({ data }) => data === String(number))
      if (found.length !== entries && (isKept || found.length > 0)) {
        this.#world.fail(
          'sales',
          `the office has ${found.length} of ${entries} entries of sale ${number}`,
        )
      }
      if (found.some(({ updated }) => updated !== 0n))
        this.#world.fail('sales', `sale ${number} was written twice`)
    }
  }
}

/** Creates the scenario of offline tills. A test can inject a defect through `base`. */
export function tillsScenario(base: Partial<ClusterPlan> = {}): Scenario {
  return {
    name: 'tills',
    summary:
      'a season of offline tills: each sale that a page showed as kept is at the office once',
    run: (world) => new Season(world, base).play(),
  }
}
