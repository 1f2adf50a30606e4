import type { Draft } from '../../client/writes.ts'
import { MAX_GROWN_DELIVERY_BYTES } from '../../core/protocol/delivery.ts'
import { Cluster, type ClusterPlan } from '../cluster.ts'
import type { Scenario } from '../scenario.ts'
import { converge, stopAll } from '../settle.ts'
import type { World } from '../world.ts'
import { Shop } from './shop.ts'
import { type Tab, Till } from './till.ts'
import { DEVICE } from './users.ts'

const STOCK = 'stock/*'
const ARTICLES = 12

/** The article that is in every sale, and the one whose stock is counted at the office meanwhile. */
const POPULAR = 0
const COUNTED = 1
const COUNTED_STOCK = 5000

/** The sales are made in bursts, each in one of the tabs. */
const BURSTS = 6
const SALES_IN_BURST = [60, 140] as const

const FAULTS = 6
const TIMEOUT_MS = 600_000

interface Sale {
  readonly articles: readonly number[]
  readonly isRefused: boolean
  readonly followsStocktake: boolean
}

/** Simulates a till that delivers thousands of writes from two tabs, through cuts, kills and crashes of its shop. */
class Backlog {
  readonly #world: World
  readonly #cluster: Cluster
  readonly #shop: Shop
  readonly #till: Till
  readonly #sales: Sale[] = []
  #hasTakenStock = false
  /** The number of writes that have reached the shop, with repeats. */
  #arrived = 0

  constructor(world: World, base: Partial<ClusterPlan>) {
    this.#world = world
    const write = (_path: string, { number }: { number: number }): void => {
      if (this.#sales[number]!.isRefused) throw new Error('this sale is not allowed')
    }
    const ofStock = world.random.pick([{}, {}, { write: () => undefined }, { onChange() {} }])
    const state: ClusterPlan['state'] = (options) => ({
      ...options,
      filters: { 'sales/*': { write }, [STOCK]: { open: true, ...ofStock } },
    })
    this.#cluster = new Cluster(world, { topology: 'star', size: 2, state, ...base })
    this.#shop = new Shop(this.#cluster.nodes[1]!)
    this.#shop.deliveryBytes = MAX_GROWN_DELIVERY_BYTES
    this.#shop.onDelivery = () => void this.#arrived++
    this.#till = new Till(world, 'till', this.#shop, false)
    this.#till.kept = [STOCK]
    this.#till.databases.quotaCharacters = Infinity
  }

  /** The most writes that one message has had. */
  get largestMessage(): number {
    return this.#shop.largestDelivery
  }

  async play(): Promise<void> {
    await this.#open()
    await this.#sellOffline()
    await this.#deliverThroughFaults()
    await this.#heal()
    for (const tab of this.#till.tabs) await this.#checkTab(tab)
    this.#checkNodes()
    for (const tab of this.#till.tabs) tab.kill()
    await stopAll(this.#cluster)
  }

  async #open(): Promise<void> {
    const { nodes } = this.#cluster
    this.#cluster.start()
    await this.#world.runUntil(() => nodes.every((node) => node.serving), TIMEOUT_MS)
    for (let article = 0; article < ARTICLES; article++)
      await this.#finish(nodes[0]!.state!.set(`stock/${article}`, '{"left":0}'))
    await converge(this.#cluster)
    for (const place of [0, 1])
      await this.#finish(this.#till.open(place, DEVICE).client.sync.caughtUp())
    await this.#world.run(1000)
  }

  async #sellOffline(): Promise<void> {
    const { random } = this.#world
    const { tabs } = this.#till
    for (const { network } of tabs) network.cut(Infinity)
    // The shop then learns of the stocktake only after some of the sales that it overrules.
    if (random.chance(0.5)) this.#cluster.isolate(this.#shop.node, true)
    const stocktakeAt = random.below(BURSTS)
    for (let burst = 0; burst < BURSTS; burst++) {
      await this.#world.run(1000)
      if (burst === stocktakeAt) await this.#takeStock()
      const tab = random.pick(tabs)
      const length = Math.round(random.within(SALES_IN_BURST))
      await this.#finish(Promise.all(Array.from({ length }, () => this.#sell(tab))))
    }
    await this.#world.run(1000)
  }

  async #takeStock(): Promise<void> {
    const office = this.#cluster.nodes[0]!.state!
    await this.#finish(office.patch(`stock/${COUNTED}`, `{"left":${COUNTED_STOCK}}`))
    this.#hasTakenStock = true
    await this.#world.run(1000)
  }

  #sell({ client }: Tab): Promise<unknown> {
    const { random } = this.#world
    // The counted article is rare, so that some long messages have no overruled write.
    const other = random.chance(0.01) ? COUNTED : 2 + random.below(ARTICLES - 2)
    const articles = [POPULAR, other]
    const number = this.#sales.length
    const isRefused = random.chance(0.002)
    this.#sales.push({ articles, isRefused, followsStocktake: this.#hasTakenStock })
    const moves = articles.map((at): Draft => ({
      op: 'add',
      path: `stock/${at}`,
      data: { left: -1 },
    }))
    return client.batch([{ op: 'set', path: `sales/${number}`, data: { number } }, ...moves])
  }

  async #deliverThroughFaults(): Promise<void> {
    const { random } = this.#world
    const { tabs } = this.#till
    for (const { network } of tabs) network.heal()
    for (let faults = random.below(FAULTS); faults > 0; faults--) {
      const arrived = this.#arrived + random.pick([1, 100, 1000])
      await this.#world.runUntil(() => this.#arrived >= arrived, 40_000)
      await this.#world.run(random.within([0, 150]))
      for (const tab of tabs) await this.#checkNoneCountsTwice(tab)
      this.#injectFault(random.pick(tabs))
    }
  }

  #injectFault(tab: Tab): void {
    const { random } = this.#world
    const { node } = this.#shop
    const dice = random.next()
    if (dice < 0.4) this.#till.open(this.#till.tabs.indexOf(tab), DEVICE)
    else if (dice < 0.8) tab.network.cut(random.pick([10, 1000, 8000]))
    else if (node.serving) {
      this.#shop.crash()
      this.#world.at(random.within([0, 3000]), '', () => node.start())
    }
  }

  async #heal(): Promise<void> {
    await this.#world.run(10_000)
    this.#cluster.network.heal()
    const isDelivered = ({ client: { sync } }: Tab) => sync.state.online && sync.state.pending === 0
    if (!(await this.#world.runUntil(() => this.#till.tabs.every(isDelivered), TIMEOUT_MS)))
      this.#world.fail('sales', 'the till does not deliver, though all faults have ended')
    await converge(this.#cluster)
    await this.#world.run(1000)
  }

  async #checkNoneCountsTwice({ client, process }: Tab): Promise<void> {
    const entry = await this.#finish(client.get<{ left: number }>(`stock/${POPULAR}`))
    if (entry!.data.left < -this.#sales.length)
      this.#world.fail('sales', `${process.name} counts ${-entry!.data.left} sales`)
  }

  async #checkTab({ client, process }: Tab): Promise<void> {
    const { sync } = client
    await this.#finish(sync.caughtUp())
    // A refused sale is pending, and so counts, during each of its retries.
    const refused = this.#sales.filter(({ isRefused }) => isRefused).length
    const isAtRest = () => sync.state.pending === 0 && sync.state.refused.length === refused
    if (!(await this.#world.runUntil(isAtRest, TIMEOUT_MS)))
      this.#world.fail('sales', `${process.name} does not list its ${refused} refused sales`)
    for (const { index, data } of await this.#finish(client.list<{ left: number }>(STOCK)))
      if (isAtRest()) this.#checkStock(process.name, Number(index), data.left)
  }

  #checkNodes(): void {
    for (const { name, disk } of this.#cluster.nodes) {
      for (const [number, { isRefused }] of this.#sales.entries()) {
        const entry = disk.shown(`sales/${number}`)
        if (isRefused ? entry !== undefined : entry?.updated !== 0n)
          this.#world.fail('sales', `${name} has sale ${number} twice, in error or not at all`)
      }
      for (let article = 0; article < ARTICLES; article++) {
        const { left } = JSON.parse(disk.shown(`stock/${article}`)!.data!) as { left: number }
        this.#checkStock(name, article, left)
      }
    }
  }

  #checkStock(holder: string, article: number, left: number): void {
    const sold = this.#sales.filter(
      ({ articles, isRefused, followsStocktake }) =>
        articles.includes(article) && !isRefused && (article !== COUNTED || followsStocktake),
    ).length
    const right = (article === COUNTED ? COUNTED_STOCK : 0) - sold
    if (left !== right)
      this.#world.fail('sales', `${holder} has ${left} of article ${article}, not ${right}`)
  }

  async #finish<T>(work: Promise<T>): Promise<T> {
    let isDone = false
    void Promise.allSettled([work]).then(() => (isDone = true))
    if (!(await this.#world.runUntil(() => isDone, TIMEOUT_MS)))
      this.#world.fail('sales', 'a call hangs')
    // This throws any violation.
    await this.#world.run(0)
    return work
  }
}

/**
 * @param base lets a test inject a defect
 * @param onLargest gets the most writes that one message has had
 */
export function backlogsScenario(
  base: Partial<ClusterPlan> = {},
  onLargest?: (writes: number) => void,
): Scenario {
  return {
    name: 'backlogs',
    summary:
      'a till delivers thousands of writes from two tabs: each sale and addition counts once',
    async run(world) {
      const backlog = new Backlog(world, base)
      await backlog.play()
      onLargest?.(backlog.largestMessage)
    },
  }
}
