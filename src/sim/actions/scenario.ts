import type { Action } from '../../client/action.ts'
import { isFinal } from '../../client/offline/outbox/guesses.ts'
import type { Env } from '../../core/env.ts'
import { SkerryError } from '../../core/errors.ts'
import type { StateOptions } from '../../state/options.ts'
import { Quota } from '../../state/quota.ts'
import { ValueState } from '../../state/values.ts'
import { Cluster, type ClusterPlan, FAST_DISK } from '../cluster.ts'
import type { Node } from '../node.ts'
import { HOUR_MS } from '../plans.ts'
import type { Scenario } from '../scenario.ts'
import { converge, stopAll } from '../settle.ts'
import { retryHeld } from '../tills/till.ts'
import { USERS } from '../tills/users.ts'
import type { World } from '../world.ts'
import {
  ACTIONS,
  actionsOf,
  type Args,
  FUEL,
  FULL_TANK,
  job,
  type JobName,
  RECEIPTS,
  type Release,
  SECRET,
} from './app.ts'
import { CAN_ACTIONS, CANS, Cans, FULL_CAN } from './cans.ts'
import { Clerk } from './clerk.ts'
import { isOpenCall, Ledger } from './ledger.ts'
import { RATE_PER_DAY } from './model.ts'
import { checkOutcomes, checkShown } from './outcomes.ts'
import { PRIZE_ACTIONS, Prizes } from './prizes.ts'
import { RentalShop } from './rental-shop.ts'
import { SerialOrder } from './serial-order.ts'

/** Each round has a few operations and one fault. */
const ROUNDS = 40

const FIRST: Release = { bookingsPerItem: 3, fuelPerBooking: 1 }
const SECOND: Release = { bookingsPerItem: 4, fuelPerBooking: 2 }

/** The longest time that a function takes on the node after its reads. */
const FUNCTION_MS = 40

/** Time limit for a device to deliver after all faults have ended. It covers the backoff of a failed call. */
const DELIVERY_MS = HOUR_MS / 2

/** The time for which several calls of a hanging action may hold up an outbox. Each alone has 10 s. */
const HANG_MS = 40_000

/** An error of a clock that nodes tolerate. */
const DRIFT_MS = 3000

/** Simulates a rental whose clerks call actions through outages, kills, wrong clocks and deployments. */
class Rental {
  readonly #world: World
  readonly #cluster: Cluster
  readonly #shop: RentalShop
  readonly #ledger = new Ledger()
  readonly #order: SerialOrder
  readonly #prizes: Prizes
  readonly #cans: Cans
  readonly #clerks: readonly Clerk[]
  readonly #writesPerMinute: number | undefined
  /** A run that purges the entries of calls keeps the node's clock about right, as the manual demands. */
  readonly #removesCalls: boolean
  /** The release with which the node starts next. */
  #release = FIRST
  #env: Env | undefined
  #isStocked = false
  /** True once the node of the devices has had a clock that was wrong by minutes. */
  #wasMisdated = false
  /** The users who lose the answer to their next delivery. */
  readonly #unlucky = new Set<string>()

  constructor(world: World, base: Partial<ClusterPlan>) {
    const { random } = world
    this.#world = world
    this.#prizes = new Prizes(world)
    this.#cans = new Cans(world)
    this.#writesPerMinute = random.pick([undefined, undefined, undefined, 20])
    this.#removesCalls = random.chance(0.6)
    this.#cluster = new Cluster(world, {
      topology: 'star',
      size: random.pick([1, 2]),
      // A slow disk puts several transactions into one commit.
      disk: { ...FAST_DISK, writeMs: [0.1, random.pick([2, 60])] },
      // Once the tombstone of a call has gone, only the record of its delivery tells a repeat.
      collectIntervalMs: 2000,
      ...base,
      state: (given) => {
        const options = base.state?.(given) ?? given
        return given.store.nodeId === this.#shop.node.id ? this.#started(options) : options
      },
    })
    const shop = new RentalShop(this.#cluster.nodes[0]!)
    shop.onSent = (user, text) => {
      if (text.includes(SECRET)) world.fail('gain', `${user} is sent ${text}`)
    }
    shop.onDelivery = (user, path, data, { step, setBack }) => {
      if ((step || setBack) && path.startsWith('take/')) this.#cans.noteClockStep(data)
      if (this.#unlucky.delete(user)) this.#cut(this.#clerks[USERS.indexOf(user)]!, 10)
      // A call may be refused without any commit since it was made.
      this.#order.noteReasons()
      if (path.startsWith('cancel/'))
        this.#cluster.history.deleting(shop.node, `bookings/${(JSON.parse(data) as Args).id}`)
    }
    this.#shop = shop
    this.#order = new SerialOrder(world, this.#ledger, shop.node.disk, FIRST)
    this.#clerks = USERS.map((user) => new Clerk(world, user, shop, this.#ledger))
  }

  async play(): Promise<void> {
    const world = this.#world
    const { random } = world
    this.#cluster.start()
    await this.#stockUp()
    for (const clerk of this.#clerks) for (const place of [0, 1]) clerk.open(place, FIRST)
    await world.run(1000)
    for (let round = 0; round < ROUNDS; round++) {
      for (let left = random.below(5); left > 0; left--) {
        random.pick(this.#clerks).work()
        if (random.chance(0.2)) this.#runJob(random.pick(['invoices', 'invoices', 'stocktakes']))
        await world.run(random.pick([0, 30, 100]))
      }
      const tabs = this.#clerks.map(({ till }) => random.pick(till.tabs))
      if (random.chance(0.1)) this.#prizes.claim(tabs)
      if (random.chance(0.25)) this.#cans.begin(random.pick(tabs), this.#cluster.nodes)
      if (random.chance(0.2)) this.#unlucky.add(random.pick(USERS))
      await world.run(random.within([0, 100]))
      this.#injectFault(random.pick(this.#clerks))
      await world.run(random.pick([20, 500, 3000]))
      if (this.#removesCalls && random.chance(0.3)) this.#removeCalls()
    }
    await this.#hang(random.pick(this.#clerks))
    await this.#heal()
    for (const clerk of this.#clerks) await this.#check(clerk)
    // What a device has stored must be as clean as what it showed.
    for (const clerk of this.#clerks) {
      clerk.open(0, SECOND)
      await this.#check(clerk)
      for (const tab of clerk.till.tabs) tab.kill()
    }
    await converge(this.#cluster)
    await stopAll(this.#cluster)
  }

  /** Gives a starting node the actions of the current release, and follows its commits. */
  #started(options: StateOptions): StateOptions {
    const { store, env } = options
    const release = this.#release
    const writesPerMinute = this.#writesPerMinute
    this.#env = env
    if (this.#isStocked) this.#order.restarted(release)
    store.watch(({ changes }) => {
      if (!this.#isStocked) return
      this.#order.committed(changes.map(({ entry }) => entry.path))
      this.#cans.committed(
        changes.map(({ entry }) => entry),
        store.time(),
      )
    })
    const actions = Object.entries(actionsOf(release))
      .filter(([name]) => name !== release.missing)
      .map(([name, { run }]): [string, Action<Args>] => [
        `${name}/*`,
        { run: (...given) => this.#slowly(run(...given)) },
      ])
    return {
      ...options,
      actions: { ...Object.fromEntries(actions), ...PRIZE_ACTIONS, ...CAN_ACTIONS },
      ...(writesPerMinute && { quota: new Quota({ writesPerMinute }, env, () => false) }),
    }
  }

  /** Lets time pass between the reads of a function and its end. */
  async #slowly<T>(result: T | Promise<T>): Promise<T> {
    const env = this.#env!
    try {
      return await result
    } finally {
      await new Promise<void>((resolve) => env.setTimer(env.random() * FUNCTION_MS, resolve))
    }
  }

  async #stockUp(): Promise<void> {
    const { node } = this.#shop
    await this.#until('the node does not start', () => node.serving)
    const rates = { perDay: RATE_PER_DAY, margin: SECRET }
    await this.#resultOf(node.state!.set('rates/all', JSON.stringify(rates)))
    for (const can of CANS) await this.#resultOf(node.state!.set(can, JSON.stringify(FULL_CAN)))
    await this.#resultOf(node.state!.set(RECEIPTS, JSON.stringify({ last: 0 })))
    await this.#resultOf(node.state!.set(FUEL, JSON.stringify({ left: FULL_TANK })))
    this.#order.begin(node.disk.record(FUEL)!.seq)
    this.#isStocked = true
  }

  /** Runs a job twice at once, so that the two conflict. */
  #runJob(name: JobName): void {
    const { state } = this.#shop.node
    if (state === undefined) return
    const values = new ValueState(state, () => undefined)
    const run = () => values.transaction((read) => this.#slowly(job(name, read)))
    this.#unlessKilled(Promise.all([run(), run()]))
  }

  /** Removes the entries of calls, as a `ttlMs` would. */
  #removeCalls(): void {
    const { state, disk } = this.#shop.node
    const calls = [...disk.visiblePaths].filter((path) =>
      ACTIONS.some((name) => path.startsWith(`${name}/`)),
    )
    if (state === undefined || calls.length === 0) return
    for (const path of calls) this.#cluster.history.deleting(this.#shop.node, path)
    this.#unlessKilled(state.batch(calls.map((path) => ({ op: 'delete', path }))))
  }

  #unlessKilled(work: Promise<unknown>): void {
    const { node } = this.#shop
    const { state } = node
    work.catch((error: unknown) => {
      if (node.state === state || !(error instanceof SkerryError))
        this.#world.fail('progress', `a job fails: ${String(error)}`)
    })
  }

  #injectFault(clerk: Clerk): void {
    const { random } = this.#world
    const { tabs, browser } = clerk.till
    const dice = random.next()
    const outageMs = random.pick([10, 1000, 8000, 20_000])
    if (dice < 0.2) clerk.open(random.below(2), this.#release === FIRST ? FIRST : SECOND)
    else if (dice < 0.5) this.#cut(clerk, outageMs)
    else if (dice < 0.6) random.pick(tabs).network.cut(outageMs)
    else if (dice < 0.67) browser.clock.step(random.pick([-24, -1, 1, 24]) * HOUR_MS)
    else if (dice < 0.72) this.#cluster.isolate(this.#shop.node, random.chance(0.5))
    else if (dice < 0.77) void random.pick(tabs).client.sync.retry()
    else if (dice < 0.8) this.#restart(this.#release)
    else if (dice < 0.84) this.#restart({ ...SECOND, throwing: random.pick(ACTIONS) })
    else if (dice < 0.86) this.#restart({ ...SECOND, missing: random.pick(ACTIONS) })
    else if (dice < 0.9) this.#restart(SECOND)
    else if (dice < 0.92) this.#restart({ ...SECOND, hanging: random.pick(ACTIONS) })
    else if (dice < 0.96) this.#misdate(random.pick(this.#cluster.nodes))
  }

  #cut({ till }: Clerk, outageMs: number): void {
    for (const { network } of till.tabs) network.cut(outageMs)
  }

  /** Gives a node a wrong clock for a while. That of a follower's leader stays about right, as the manual demands. */
  #misdate(node: Node): void {
    const world = this.#world
    const { clock } = node.plan
    const isShop = node === this.#shop.node
    const isAboutRight = isShop && (this.#cluster.nodes.length > 1 || this.#removesCalls)
    const errorMs = isAboutRight ? DRIFT_MS : world.random.pick([DRIFT_MS, 600_000])
    const byMs = world.random.pick([-errorMs, errorMs])
    this.#wasMisdated ||= isShop && errorMs > DRIFT_MS
    world.note(`the clock of ${node.name} steps by ${byMs} ms`)
    clock.step(byMs)
    world.at(world.random.within([500, 10_000]), '', () => clock.step(-byMs))
  }

  /** Checks that calls of an action that hangs on the node don't hold up the call after them for long. */
  async #hang(clerk: Clerk): Promise<void> {
    const world = this.#world
    const tab = clerk.till.tabs[0]!
    const { sync } = tab.client
    // A quota holds up an outbox for longer.
    if (this.#writesPerMinute) return
    await world.run(2000)
    this.#unlucky.clear()
    this.#restart({ ...SECOND, hanging: 'price' })
    await world.run(2000)
    await this.#until(
      'a hanging action stops a device',
      () => sync.state.online && sync.state.pending === 0,
    )
    for (let left = 6; left > 0; left--) clerk.callHanging(tab, 'price')
    const last = clerk.callHanging(tab, 'undo')
    if (!(await world.runUntil(() => last.hasHadError, HANG_MS)))
      world.fail('progress', `a hanging action holds up undo ${last.args.ticket}`)
  }

  #restart(release: Release): void {
    const world = this.#world
    world.note(`the release is ${JSON.stringify(release)}`)
    this.#release = release
    this.#shop.crash()
    world.at(world.random.within([0, 2000]), '', () => this.#shop.node.start())
  }

  /** Deploys the fix, and waits until no device has anything left that could succeed. */
  async #heal(): Promise<void> {
    const tabs = this.#clerks.flatMap(({ till }) => till.tabs)
    await this.#world.run(2000)
    this.#restart(SECOND)
    this.#cluster.network.heal()
    for (const { network } of tabs) network.heal()
    await this.#world.runUntil(() => !this.#ledger.all.some(isOpenCall), DELIVERY_MS)
    await this.#until('a device does not deliver', () =>
      tabs.every(({ client: { sync } }) => sync.state.online && sync.state.pending === 0),
    )
    await this.#world.run(5000)
  }

  async #check(clerk: Clerk): Promise<void> {
    const world = this.#world
    const { model } = this.#order
    for (const tab of clerk.till.tabs) {
      const { client, process } = tab
      await this.#resultOf(client.sync.caughtUp())
      // A call that has failed waits for its user.
      for (const refused of client.sync.state.refused)
        if (refused.held && !isFinal(refused))
          this.#ledger.noteRetry(clerk.user, refused.write.path)
      await this.#resultOf(retryHeld(client, '**'))
      await this.#resultOf(client.sync.caughtUp())
      const fuel = (await this.#resultOf(client.get(FUEL)))?.data
      // Writes that still fail are pending during each try.
      await this.#until(`${process.name} does not deliver`, () => client.sync.state.pending === 0)
      const lists = { ...client.sync.state, user: clerk.user, wasMisdated: this.#wasMisdated }
      checkOutcomes(world, lists, this.#ledger.all, model)
      checkShown(world, process.name, { bookings: clerk.screenOf(tab), fuel }, model)
      this.#prizes.check(clerk.user, client.sync.state.refused, this.#shop.node.disk)
      this.#cans.check(clerk.user, client.sync.state.overruled, this.#shop.node.disk)
    }
  }

  async #resultOf<T>(call: Promise<T>): Promise<T> {
    let isSettled = false
    void Promise.allSettled([call]).then(() => (isSettled = true))
    await this.#until('a call hangs', () => isSettled)
    return call
  }

  async #until(failure: string, condition: () => boolean): Promise<void> {
    if (await this.#world.runUntil(condition, DELIVERY_MS)) return
    this.#world.fail('progress', failure)
    // This throws the violation.
    await this.#world.run(0)
  }
}

/** Creates the scenario of actions and transactions. A test can inject a defect through `base`. */
export function actionsScenario(base: Partial<ClusterPlan> = {}): Scenario {
  return {
    name: 'actions',
    summary:
      'devices call actions offline: the commits equal a serial order, and each call counts once or stays listed',
    run: (world) => new Rental(world, base).play(),
  }
}
