import type { Env } from '../../core/env.ts'
import { Quota } from '../../state/quota.ts'
import { Cluster, type ClusterPlan } from '../cluster.ts'
import { HOUR_MS } from '../plans.ts'
import type { Scenario } from '../scenario.ts'
import { converge, stopAll } from '../settle.ts'
import type { World } from '../world.ts'
import { Prices } from './prices.ts'
import { Sales, STOCK } from './sales.ts'
import { Shop } from './shop.ts'
import { KEPT, retryHeld, type Tab, Till, unlessRefused } from './till.ts'
import { CASHIERS, USERS } from './users.ts'

/** The number of simulated days. Each has a few sales and one fault. */
const DAYS = 90

const ARTICLES = 8

/** Time limit for a till to deliver its queued writes after all faults have ended. */
const DELIVERY_MS = 600_000

/** More writes than one user makes in a run. */
const MOST_WRITES = 300

/** Simulates two tills that sell despite refused writes, full storage, killed tabs and changes of user. */
class Season {
  readonly #world: World
  readonly #cluster: Cluster
  readonly #shop: Shop
  readonly #sales: Sales
  readonly #prices: Prices
  readonly #tills: readonly Till[]
  /** The quotas of each start of a node. */
  readonly #quotas: Quota[] = []
  readonly #deliveryMs: number
  #isFilterBroken = false

  /** @param writesPerMinute the quota of each user; default none */
  constructor(world: World, base: Partial<ClusterPlan>, writesPerMinute?: number) {
    this.#world = world
    this.#deliveryMs = DELIVERY_MS + (60_000 * MOST_WRITES) / (writesPerMinute ?? Infinity)
    const write = (_path: string, { number }: { number: number }): void => {
      if (this.#isFilterBroken && number % 3 === 0) throw new Error('a typo in a filter')
    }
    const quotaOf = (env: Env): Quota => {
      this.#quotas.push(new Quota({ writesPerMinute: writesPerMinute! }, env, () => false))
      return this.#quotas.at(-1)!
    }
    const state: ClusterPlan['state'] = (options) => ({
      ...options,
      ...(writesPerMinute && { quota: quotaOf(options.env) }),
      filters: { 'sales/*': { write } },
      onDeviceConflict: ({ loser }) =>
        world.fail('conflicts', `${loser.path} is reported, though no till replaces an edit`),
    })
    this.#cluster = new Cluster(world, { topology: 'star', size: 2, state, ...base })
    const shop = (this.#shop = new Shop(this.#cluster.nodes[1]!))
    this.#sales = new Sales(world, shop)
    this.#prices = new Prices(world)
    this.#tills = [new Till(world, 'shared', shop, true), new Till(world, 'personal', shop, false)]
  }

  /** The number of deliveries that a quota has delayed. */
  get delays(): number {
    return this.#quotas.reduce((sum, { delays }) => sum + delays, 0)
  }

  /** @param encryptionDay the day on which the app turns on encryption; default never */
  async play(encryptionDay?: number): Promise<void> {
    const { random } = this.#world
    this.#cluster.start()
    await this.#stockUp()
    for (const till of this.#tills) for (const place of [0, 1]) till.open(place, random.pick(USERS))
    for (let day = 0; day < DAYS; day++) {
      if (day === encryptionDay) for (const till of this.#tills) await this.#encrypt(till)
      const till = random.pick(this.#tills)
      for (let sales = random.below(3); sales > 0; sales--)
        void this.#sales.sell(random.pick(till.tabs))
      if (random.chance(0.5)) void this.#prices.tryToChange(random.pick(till.tabs))
      await this.#world.run(random.within([0, 150]))
      this.#injectFault(random.pick(till.tabs))
      if (random.chance(0.3)) void random.pick(till.tabs).snoop()
      if (random.chance(0.2)) this.#changeArticle(random.below(ARTICLES), day)
      if (random.chance(0.3)) this.#isFilterBroken = !this.#isFilterBroken
      if (random.chance(0.3))
        this.#shop.forbidden = random.pick(['sales/', 'moves/', undefined, undefined])
      await this.#world.run(random.pick([20, 500, 3000]))
    }
    await this.#heal()
    this.#sales.check(this.#cluster.nodes[0]!)
    this.#prices.check(this.#cluster.nodes[0]!)
    await stopAll(this.#cluster)
  }

  /** Kills a tab several times while it converts the storage. The other tab goes on selling without encryption. */
  async #encrypt(till: Till): Promise<void> {
    const { random } = this.#world
    till.key = Uint8Array.from({ length: 32 }, () => random.below(256))
    // Sealed rows are larger.
    till.databases.quotaCharacters *= 2
    for (let starts = 0; starts < 6; starts++) {
      till.open(0, random.pick(USERS))
      for (let sales = 0; sales < 3; sales++) {
        await this.#world.run(random.within([0, 250]))
        void this.#sales.sell(random.pick(till.tabs))
      }
    }
    till.open(1, random.pick(USERS))
  }

  async #stockUp(): Promise<void> {
    const { node } = this.#shop
    await this.#world.runUntil(() => node.serving, DELIVERY_MS)
    // The counter gets a very old timestamp, since an increment that is dated before it is ignored.
    void node.state!.deliver('0'.repeat(32), [
      { kind: 'set', path: STOCK, data: '{"left":0}', stamp: 1n },
    ])
    for (const user of USERS) void node.state!.set(`notes/${user}/pay`, `"secret of ${user}"`)
    for (let article = 0; article < ARTICLES; article++) this.#changeArticle(article, 0)
    await this.#world.run(100)
  }

  #changeArticle(article: number, day: number): void {
    const { node, files } = this.#shop
    const picture = files.add(`picture ${article} of day ${day}`.padEnd(1000))
    const data = JSON.stringify({ day, picture, text: ''.padEnd(200) })
    // The node may crash first, and the tills must then not show the change either.
    node.state?.set(`articles/${article}`, data).catch(() => undefined)
  }

  #injectFault(tab: Tab): void {
    const { random } = this.#world
    const { node } = this.#shop
    const { till } = tab
    const dice = random.next()
    if (dice < 0.25) till.open(till.tabs.indexOf(tab), random.pick(USERS))
    else if (dice < 0.4) void tab.signIn(random.pick(CASHIERS))
    else if (dice < 0.7) tab.network.cut(random.pick([10, 1000, 8000]))
    else if (dice < 0.75) till.browser.clock.step(random.pick([-24, -1, 1, 24]) * HOUR_MS)
    else if (dice < 0.8) this.#cluster.isolate(node, random.chance(0.5))
    else if (dice < 0.83) {
      this.#shop.crash()
      this.#world.at(random.within([0, 5000]), '', () => node.start())
    }
  }

  /** Ends all faults, and lets each user deliver their pending writes at each till. */
  async #heal(): Promise<void> {
    this.#isFilterBroken = false
    this.#shop.forbidden = undefined
    this.#cluster.network.heal()
    for (const { tabs } of this.#tills) for (const tab of tabs) tab.kill()
    await this.#world.run(10_000)
    for (const till of this.#tills) {
      till.databases.quotaCharacters = Infinity
      for (const user of USERS) await this.#deliverAll(till.open(0, user))
    }
    await converge(this.#cluster)
  }

  async #deliverAll(tab: Tab): Promise<void> {
    const { client, process, user } = tab
    const { sync } = client
    const settle = async (): Promise<void> => {
      await sync.caughtUp()
      this.#prices.noteListed(sync.state.refused)
      await sync.dismiss('prices/*', 'refused')
      await retryHeld(client, 'sales/*')
    }
    await this.#resultOf(`${process.name} does not catch up`, settle())
    // A takeover that has met a clash of timestamps is repeated at the next connection, which a retry may bring about.
    if (sync.state.pending > 0)
      await this.#resultOf(`${process.name} does not catch up again`, settle())
    await this.#until(`${process.name} holds writes or lacks files of ${user}`, () => {
      const { pending, refused, files } = sync.state
      return pending + refused.length + files.unsent + files.missing === 0
    })
    await this.#checkKept(tab)
    const { key, databases } = tab.till
    const plain =
      key && databases.rows.find((row) => /secret of|articles\/|"sales\/|\$file/.test(row))
    if (plain) this.#world.fail('privacy', `an encrypted till stores ${plain.slice(0, 100)}`)
    await this.#checkErase(tab)
  }

  async #checkKept({ client, process }: Tab): Promise<void> {
    const { disk } = this.#shop.node
    const kept = await this.#resultOf(`${process.name} lists nothing`, client.list(KEPT))
    const current = kept.filter(({ path, data }) => JSON.stringify(data) === disk.shown(path)?.data)
    if (current.length !== ARTICLES)
      this.#world.fail('kept', `${process.name} has ${current.length} current articles`)
  }

  async #checkErase(tab: Tab): Promise<void> {
    const { client, process, till, user } = tab
    const erased = unlessRefused(client.erase().then(() => true))
    if (!(await this.#resultOf(`${process.name} does not sign out`, erased)))
      this.#world.fail('sales', `${process.name} keeps writes of ${user} that it does not list`)
    tab.kill()
    const isLast = user === USERS.at(-1)
    // The last sign-out also leaves no bytes of files, which all users keep in the same databases.
    const left = till.databases.rows.find(
      (row) => row.includes(`secret of ${user}`) || (isLast && row.includes('"text":')),
    )
    if (left) this.#world.fail('privacy', `${user} has signed out, and left ${left.slice(0, 100)}`)
  }

  async #resultOf<T>(failure: string, call: Promise<T>): Promise<T> {
    let isSettled = false
    void Promise.allSettled([call]).then(() => (isSettled = true))
    await this.#until(failure, () => isSettled)
    return call
  }

  async #until(failure: string, condition: () => boolean): Promise<void> {
    if (await this.#world.runUntil(condition, this.#deliveryMs)) return
    this.#world.fail('sales', `${failure}, though all faults have ended`)
    // This throws the violation.
    await this.#world.run(0)
  }
}

export function encryptedTillsScenario(): Scenario {
  return {
    name: 'encrypted-tills',
    summary: 'the same tills turn on encryption, and are killed while they convert their storage',
    run: (world) => new Season(world, {}).play(world.random.below(DAYS / 2)),
  }
}

/** @param onDelays gets the number of deliveries that had to wait */
export function quotasScenario(onDelays?: (count: number) => void): Scenario {
  return {
    name: 'quotas',
    summary: 'the same tills sell faster than their quotas allow, and lose no sale',
    async run(world) {
      const season = new Season(world, {}, world.random.pick([2, 4]))
      await season.play()
      onDelays?.(season.delays)
    },
  }
}

/** Creates the scenario of offline tills. A test can inject a defect through `base`. */
export function tillsScenario(base: Partial<ClusterPlan> = {}): Scenario {
  return {
    name: 'tills',
    summary:
      'a season of offline tills: each accepted sale is at the office once, and users are kept apart',
    run: (world) => new Season(world, base).play(),
  }
}
