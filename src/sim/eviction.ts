import { timestampOf } from '../core/entry.ts'
import type { FindingKind } from '../core/fleet/findings.ts'
import { LocalStore } from '../store/local.ts'
import type { Commit } from '../store/store.ts'
import { diagnoseSync } from '../sync/findings.ts'
import type { Direction } from '../sync/protocol/sharing.ts'
import { CALM, Network } from './network.ts'
import type { NodePlan } from './node.ts'
import type { Scenario } from './scenario.ts'
import { SeasonMachine } from './season-machine.ts'
import type { World } from './world.ts'

const DAY_MS = 86_400_000
const SALES_PER_DAY = 3

/**
 * The part of each day that is simulated, long enough for a round of eviction. The machines are suspended for the rest.
 */
const AWAKE_MS = 660_000

/** The longest transit time of the office's confirmation. The office may lose the entry in that time. */
const IN_FLIGHT_MS = 2000

const LONGEST_OUTAGE_DAYS = 10

export interface EvictionPlan {
  readonly days?: number
  readonly ageDays?: number
  /** False leaves only outages and restarts, so that the shops' data must not keep growing. Default true. */
  readonly hasMishaps?: boolean
  /** Lets a test inject a defect. */
  readonly open?: NonNullable<NodePlan['open']>
}

/** Two shops sell each day and evict old sales, while the office deletes some, corrects some, and is restored. */
class Eviction {
  readonly #world: World
  readonly #plan: Required<EvictionPlan>
  readonly #office: SeasonMachine
  readonly #shops: readonly SeasonMachine[]
  readonly #sales: string[] = []
  /** The sales that their shop has evicted. */
  readonly #evicted = new Set<string>()
  /** The day on which each sale last reached the office. */
  readonly #arrivals = new Map<string, number>()
  readonly #backOn = new Map<SeasonMachine, number>()
  #lastLossMs = -Infinity
  #day = 0

  constructor(world: World, plan: EvictionPlan) {
    const { days = 40, ageDays = 8, hasMishaps = true } = plan
    const { open = (...args) => LocalStore.open(...args) } = plan
    const around = { world, network: new Network(world, world.random.fork(), CALM), open }
    this.#world = world
    this.#plan = { days, ageDays, hasMishaps, open }
    this.#office = new SeasonMachine(around, 'office')
    this.#shops = ['shop-0', 'shop-1'].map((name) => {
      const sales = `sales/${name}/*`
      const syncOptions = {
        keys: [sales],
        directions: new Map<string, Direction>([[sales, 'push']]),
        evict: new Map([[sales, ageDays * DAY_MS]]),
        metered: true,
      }
      return Object.assign(new SeasonMachine(around, name, 'office'), { syncOptions })
    })
  }

  async play(): Promise<void> {
    const { days, ageDays, hasMishaps } = this.#plan
    for (const machine of [this.#office, ...this.#shops]) await this.#start(machine)
    this.#office.backUp()
    while (this.#day < days) {
      for (const shop of this.#shops) await this.#runShop(shop)
      if (hasMishaps) await this.#runOffice()
      await this.#passDay()
      if (!hasMishaps) for (const shop of this.#shops) this.#checkFlat(shop)
    }
    for (const shop of this.#shops) if (shop.isCutOff) shop.reconnect()
    await this.#passDay()
    this.#checkOffice()
    await this.#finish(this.#office.sync.acceptLosses())
    await this.#finish(this.#office.store.resolveWithheld(this.#sales, 'drop'))
    while (this.#day < days + ageDays + 4) await this.#passDay()
    for (const shop of this.#shops) this.#checkEmptied(shop)
    for (const machine of [this.#office, ...this.#shops]) machine.stop()
  }

  async #runShop(shop: SeasonMachine): Promise<void> {
    const { random } = this.#world
    if (shop.isCutOff && this.#backOn.get(shop)! <= this.#day) shop.reconnect()
    else if (!shop.isCutOff && random.chance(0.05)) {
      shop.cutOff()
      this.#backOn.set(shop, this.#day + 1 + random.below(LONGEST_OUTAGE_DAYS))
    }
    if (random.chance(0.05)) {
      shop.stop()
      await this.#start(shop)
    }
    for (let n = 0; n < SALES_PER_DAY; n++) {
      const path = `sales/${shop.name}/${this.#sales.length}`
      await this.#finish(shop.state.set(path, `{"day":${this.#day}}`))
      this.#sales.push(path)
    }
    if (this.#plan.hasMishaps && random.chance(0.4)) await this.#reusePath(shop)
  }

  /** Creates an entry at the path of an evicted sale, and sometimes voids it. */
  async #reusePath(shop: SeasonMachine): Promise<void> {
    const { random } = this.#world
    const path = random.pick(this.#sales)
    if (!this.#evicted.has(path) || path.split('/')[1] !== shop.name) return
    if (this.#office.disk.shown(path) === undefined || shop.disk.record(path)) return
    await this.#finish(shop.state.set(path, '{"isReused":true}'))
    if (random.chance(0.3)) await this.#finish(shop.state.delete(path))
  }

  async #runOffice(): Promise<void> {
    const [{ random }, office] = [this.#world, this.#office]
    const path = random.pick(this.#sales)
    const draw = random.below(100)
    if (draw < 30) office.backUp()
    else if (draw < 38) {
      office.stop()
      if (random.chance(0.1)) office.wipe()
      else office.restore({ isByHand: random.chance(0.5) })
      this.#lastLossMs = this.#world.nowMs
      await this.#start(office)
    } else if (office.disk.shown(path) === undefined) return
    else if (draw < 55) await this.#finish(office.state.patch(path, '{"isCorrected":true}'))
    else if (draw < 70) {
      await this.#finish(office.state.delete(path))
      this.#lastLossMs = this.#world.nowMs
    }
  }

  async #passDay(): Promise<void> {
    await this.#world.run(AWAKE_MS)
    for (const machine of [this.#office, ...this.#shops]) machine.suspend(DAY_MS - AWAKE_MS)
    this.#day++
  }

  async #start(machine: SeasonMachine): Promise<void> {
    await this.#finish(machine.start())
    machine.store.watch((commit) => {
      if (machine === this.#office) this.#noteArrivals(commit)
      else this.#checkEvictions(machine, commit)
    })
  }

  #noteArrivals({ changes }: Commit): void {
    for (const { entry, before, from } of changes) {
      if (!before) this.#arrivals.set(entry.path, this.#day)
      else if (from !== '' && before.data!.includes('"day"') && !entry.data?.includes('"day"'))
        this.#world.fail('eviction', `${from} has overwritten ${entry.path} after evicting it`)
    }
  }

  #checkEvictions({ name }: SeasonMachine, { changes }: Commit): void {
    const world = this.#world
    for (const { entry, evicted } of changes) {
      if (!evicted) continue
      const { path } = entry
      const stored = this.#office.disk.shown(path)
      const isThere = stored !== undefined && timestampOf(stored) >= timestampOf(entry)
      if (!isThere && world.nowMs - this.#lastLossMs > IN_FLIGHT_MS)
        world.fail('eviction', `${name} has evicted ${path}, which the office does not have`)
      if (this.#day - this.#arrivals.get(path)! < this.#plan.ageDays)
        world.fail('eviction', `${name} has evicted ${path} too soon after it reached the office`)
      this.#evicted.add(path)
    }
  }

  /** Checks that a shop's storage is bounded: a sale is kept for the eviction age, plus outages before and after. */
  #checkFlat({ name, disk }: SeasonMachine): void {
    const contents = disk.copy()
    const notes = contents.items('', '\x7f').reduce((sum, [, { length }]) => sum + length, 0)
    const mostDays = this.#plan.ageDays + 4 * LONGEST_OUTAGE_DAYS
    const { length } = contents.all
    if (length > SALES_PER_DAY * mostDays || notes > 16_384)
      this.#world.fail('eviction', `${name} stores ${length} records and ${notes} bytes of notes`)
  }

  /** Checks that the office has each sale or its tombstone, or else reports the loss. It must report no false loss. */
  #checkOffice(): void {
    const office = this.#office
    const lost = this.#sales.filter((path) => office.disk.record(path) === undefined)
    const reporting = office.sync.status().lacksEvicted?.map(({ peer }) => peer) ?? []
    for (const path of lost) {
      if (!this.#evicted.has(path) || !reporting.includes(path.split('/')[1]!))
        this.#world.fail('eviction', `the office lacks ${path}, and does not say so`)
    }
    if (!this.#plan.hasMishaps && reporting.length > 0)
      this.#world.fail('eviction', 'the office reports a loss, but has had none')
  }

  /** Checks that a shop finally keeps only the sales that the office has deleted, and reports them. */
  #checkEmptied(shop: SeasonMachine): void {
    const kept = shop.disk.copy().all.flatMap(({ entry }) => (entry.data ? entry.path : []))
    const evictable = kept.find((path) => this.#office.disk.shown(path) !== undefined)
    if (evictable) this.#world.fail('eviction', `${shop.name} never evicts ${evictable}`)
    const kinds: FindingKind[] = diagnoseSync(shop.sync.status()).findings!.map(({ kind }) => kind)
    if (kinds.includes('evict') !== kept.length > 0)
      this.#world.fail(
        'eviction',
        `${shop.name} keeps ${kept.length} sales, and reports ${kinds.join()}`,
      )
  }

  /** Runs the simulation until the promise settles. */
  async #finish<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    const settled = () => (isSettled = true)
    promise.then(settled, settled)
    await this.#world.runUntil(() => isSettled, AWAKE_MS)
    return promise
  }
}

export function evictionScenario(plan: EvictionPlan = {}): Scenario {
  return {
    name: 'eviction',
    summary:
      'shops evict only old sales that the office has, and a restore to before them is reported',
    run: (world) => new Eviction(world, plan).play(),
  }
}
