import { runAction } from '../../../src/client/action.ts'
import { wallMs } from '../../../src/core/env.ts'
import { SkerryError } from '../../../src/core/errors.ts'
import { bearerOf } from '../../../src/features/files/server/access.ts'
import { EVERYONE } from '../../../src/server/access/access.ts'
import type { Node } from '../../../src/sim/node.ts'
import type { Scenario } from '../../../src/sim/scenario.ts'
import type { Peer } from '../../../src/sim/tills/shop.ts'
import { type Tab, Till, unlessRefused } from '../../../src/sim/tills/till.ts'
import { USERS } from '../../../src/sim/tills/users.ts'
import type { World } from '../../../src/sim/world.ts'
import type { State } from '../../../src/state/state.ts'
import { GateQueue } from '../../../src/store/gate-queue.ts'
import { RemoteBucket } from '../../features/backup/sim/bucket.ts'
import { BoxOffice } from './box-office.ts'
import { type Order, SEATS, TALLY } from './fire-app.ts'
import { FireMachine, type Site } from './fire-machine.ts'
import { countIn, findAmount, FireRecords, type Held, MAX_ADDITIONS } from './fire-records.ts'

const KEPT = ['invoices/*', 'memos/*', 'addresses/*', 'stock/*']

/** The time after a restored node's start, or the return of its bucket, within which calls must run. */
const REOPEN_MS = 60_000

/** Covers a device's longest backoff. */
const RETURN_MS = 300_000

/** The time in which a connected device delivers, compares and saves. */
const SETTLE_MS = 5000

/** What a test breaks on purpose. */
export interface FireDefects extends Pick<Site, 'alter'> {
  readonly skipsCopies?: boolean
}

interface Clerk extends Held {
  readonly user: string
  readonly tab: Tab
  seats: number
}

/** Its sockets wait for the bucket, as those of a server do. */
class GatedOffice extends BoxOffice {
  onOutput: (text: string) => void = () => undefined

  override readableBy(user: string): string[] {
    return [...super.readableBy(user), ...KEPT]
  }

  override mayWrite(_user: string, path: string): boolean {
    return /^(sell|memos|addresses|stock)\//.test(path)
  }

  override accept(token: string | undefined, peer: Peer, world: World) {
    const { store, process } = this.node as unknown as FireMachine
    const send = (text: string) => {
      if (!process.alive) return
      peer.send(text)
      this.onOutput(text)
    }
    const queue = store.gate && new GateQueue(store.gate)
    const gated = (text: string) =>
      queue?.isHolding ? queue.hold(0, () => send(text)) : send(text)
    return super.accept(token, { ...peer, send: gated }, world)
  }
}

/** Simulates a shop with a continuous backup that loses its machine. Its operator only restores, and reads the status. */
class Fires {
  readonly #world: World
  readonly #wait: Site['wait']
  readonly #bucket: RemoteBucket
  readonly #records: FireRecords
  readonly #node: FireMachine
  readonly #shop: GatedOffice
  readonly #clerks: Clerk[]
  #names = 0
  #additions = 0
  /** The time at which the last restored node has first sold. */
  #pausedUntilMs = 0
  /** The number of outputs after which the machine is lost. */
  #outputsLeft = Infinity
  /** Why the last loss may have taken what somebody had seen. */
  #hazard: 'outage' | 'just started' | undefined

  constructor(world: World, wait: Site['wait'], { alter, skipsCopies = false }: FireDefects) {
    this.#world = world
    this.#wait = wait
    const bucket = (this.#bucket = new RemoteBucket(world))
    const records = (this.#records = new FireRecords(world))
    const receive = (body: string) => records.see(body)
    this.#node = new FireMachine({ world, bucket, wait, outside: records, receive, alter })
    this.#shop = new GatedOffice(this.#node as unknown as Node)
    this.#shop.onOutput = receive
    this.#shop.skipsCopies = skipsCopies
    records.onOutput = () => --this.#outputsLeft === 0 && this.#burn()
    this.#clerks = USERS.map((user) => {
      const till = new Till(world, user, this.#shop, false)
      till.kept = KEPT
      till.databases.quotaCharacters = Infinity
      const held = { memos: new Set(), additions: new Set(), addresses: new Map() } as Held
      return { ...held, user, tab: till.open(0, user), seats: 0 }
    })
  }

  async play(): Promise<void> {
    await this.#open()
    let isWhole = true
    for (let left = this.#world.random.pick([1, 2]); left > 0 && isWhole; left--) {
      await this.#workUntilFire()
      isWhole = await this.#replaceMachine(left > 1)
    }
    if (isWhole) await this.#finish()
    for (const { tab } of this.#clerks) tab.kill()
    this.#node.kill()
  }

  async #open(): Promise<void> {
    await this.#resultOf(this.#node.start(this.#shop))
    const state = this.#node.state!
    await this.#resultOf(state.set('numbers/invoice', '{"last":0}'))
    for (const path of [TALLY, SEATS, 'numbers/paid'])
      await this.#resultOf(state.set(path, '{"sum":0}'))
    await this.#until('the backup is behind', () => this.#node.sender.behindMs === 0)
    for (const clerk of this.#clerks) await this.#connect(clerk)
  }

  async #workUntilFire(): Promise<void> {
    const { random } = this.#world
    await this.#work(random.below(12))
    this.#outputsLeft = 1 + random.below(60)
    await this.#work(25)
    if (this.#node.serving) this.#burn()
  }

  async #work(steps: number): Promise<void> {
    const world = this.#world
    const { random } = world
    for (let left = steps; left > 0 && this.#node.serving; left--) {
      const clerk = random.pick(this.#clerks)
      if (random.chance(0.7)) this.#useDevice(clerk)
      else this.#useRest()
      await world.runUntil(() => !this.#node.serving, random.pick([0, 20, 100, 300, 1500]))
      const dice = random.next()
      if (dice < 0.08) this.#leave(clerk)
      else if (dice < 0.16) this.#return(clerk)
      else if (dice < 0.19) this.#cutBucket(random.pick([500, 3000, 12_000]))
      else if (dice < 0.21 && this.#node.serving) await this.#restart()
    }
  }

  #useDevice(clerk: Clerk): void {
    const { client } = clerk.tab
    const address = `addresses/${clerk.user}`
    const version = clerk.addresses.get(address) ?? 0
    const name = ++this.#names
    const dice = this.#world.random.next()
    if (dice < 0.35) {
      const order = { ticket: `t${name}`, address: { path: address, version } }
      this.#records.orders.set(order.ticket, order)
      void unlessRefused(runAction(client, 'sell/*', { run: () => [] }, order))
    } else if (dice < 0.55) {
      clerk.addresses.set(address, version + 1)
      void unlessRefused(client.set(address, { version: version + 1 }))
    } else if (dice < 0.72 && this.#additions < MAX_ADDITIONS) {
      const addition = this.#additions++
      clerk.additions.add(addition)
      void unlessRefused(client.add(TALLY, { sum: findAmount(addition) })).then((written) => {
        if (written?.outcome === 'written') this.#records.shownAdditions.add(addition)
      })
    } else if (dice < 0.8 && client.sync.state.online) {
      clerk.seats++
      void unlessRefused(client.add(SEATS, { sum: 1 }))
    } else {
      clerk.memos.add(`memos/m${name}`)
      void unlessRefused(client.set(`memos/m${name}`, { text: `text-of-m${name}` }))
    }
  }

  #useRest(): void {
    const { random } = this.#world
    const { reminders, shownAdditions } = this.#records
    const name = ++this.#names
    const dice = random.next()
    const [reminder] = reminders.set.difference(reminders.mayBeCancelled)
    if (dice < 0.35) void this.#sellByRest(`t${name}`, random.chance(0.5))
    else if (dice < 0.45) void this.#request((state) => state.list('invoices/*'))
    else if (dice < 0.6 && reminder) {
      reminders.mayBeCancelled.add(reminder)
      // A cancel that comes after the try has begun does not stop its effect.
      const cancel = async (state: State) => {
        const { tries } = this.#node.read<{ tries?: number }>(`reminders/${reminder}`) ?? {}
        const isInTime = !tries && this.#findDueInMs(reminder) > 200
        await state.delete(`reminders/${reminder}`)
        return isInTime
      }
      void this.#request(cancel).then((isInTime) => isInTime && reminders.cancelled.add(reminder))
    } else if (dice < 0.75) {
      const dueAt = wallMs(this.#node.state!.parts.env) + random.pick([0, 2000, 20_000])
      const data = JSON.stringify({ dueAt, name: `r${name}` })
      void this.#request((state) => state.set(`reminders/r${name}`, data)).then(
        (answer) => answer && reminders.set.add(`r${name}`),
      )
    } else if (dice < 0.85 && this.#additions < MAX_ADDITIONS) {
      const addition = this.#additions++
      const amounts = `{"sum":${findAmount(addition)}}`
      void this.#request((state) => state.patch(TALLY, amounts, { form: 'add' })).then(
        (answer) => answer && shownAdditions.add(addition),
      )
    } else void this.#request((state) => state.set(`memos/m${name}`, `{"text":"text-of-m${name}"}`))
  }

  #findDueInMs(reminder: string): number {
    const { dueAt = 0 } = this.#node.read<{ dueAt: number }>(`reminders/${reminder}`) ?? {}
    return dueAt - wallMs(this.#node.state!.parts.env)
  }

  /** Resolves to true once the sale is answered. It may be a repeat. */
  async #sellByRest(ticket: string, hasFile: boolean): Promise<boolean> {
    const { orders, answered } = this.#records
    const { uploads } = this.#node.files.parts
    const answer = await this.#request(async (state) => {
      const bytes = (async function* () {
        yield Buffer.from(`the photo of ${ticket}`)
      })()
      const file = hasFile && { ...(await uploads.takeWhole(bearerOf(), [], bytes)), type: 'a/b' }
      const order: Order = { ticket, ...(file && { file }) }
      orders.set(ticket, order)
      const request = { op: 'push', path: 'sell/*', data: JSON.stringify(order) } as const
      const { result } = await state.call(request, { idempotencyKey: ticket })
      return 'returned' in result ? result.returned : undefined
    })
    if (answer) answered.add(ticket)
    if (answer) this.#pausedUntilMs = Math.min(this.#pausedUntilMs, this.#world.nowMs)
    return answer !== undefined
  }

  /** Resolves to the answer, or to undefined after a refusal. Never resolves if the node is killed first. */
  async #request<T>(serve: (state: State) => Promise<T>): Promise<T | undefined> {
    const { state, store, process } = this.#node
    const answer = await serve(state!).catch((error: unknown) => {
      if (!(error instanceof SkerryError) || error.code !== 'SKERRY_ACTIONS_PAUSED') throw error
      return undefined
    })
    await store.gate?.wait()
    if (!process.alive) return new Promise(() => undefined)
    const text = JSON.stringify(answer, (_, value: unknown) =>
      typeof value === 'bigint' ? 0 : value,
    )
    this.#world.note(`REST gets ${text}`)
    this.#records.see(text ?? '')
    return answer
  }

  #cutBucket(forMs: number): void {
    if (this.#bucket.isDown) return
    this.#world.note(`the bucket is down for ${forMs} ms`)
    this.#bucket.isDown = true
    this.#world.at(forMs, 'the bucket is back', () => void (this.#bucket.isDown = false))
  }

  #burn(): void {
    const { store, sender } = this.#node
    this.#world.note('the machine is lost')
    this.#outputsLeft = Infinity
    // A node is covered once its base is stored, and the bucket has the end of its last pause.
    const isCovered = sender.run?.hasBase && this.#world.nowMs > this.#pausedUntilMs
    this.#hazard = store.gate?.hasOutage ? 'outage' : isCovered ? undefined : 'just started'
    this.#node.kill()
    // The requests that are on their way get lost too.
    if (this.#world.random.chance(0.5)) this.#cutBucket(250)
  }

  async #restart(): Promise<void> {
    this.#hazard = undefined
    const outputsLeft = this.#outputsLeft
    this.#outputsLeft = Infinity
    this.#node.kill()
    await this.#closeSockets()
    await this.#resultOf(this.#node.start(this.#shop))
    this.#outputsLeft = outputsLeft
  }

  async #closeSockets(): Promise<void> {
    // The last messages arrive, or get lost.
    await this.#world.run(this.#world.random.pick([0, 100]))
    for (const session of this.#shop.sessions) session.close()
    await this.#world.run(300)
  }

  /** Resolves to false if a hazard has struck, after which nothing more is promised. */
  async #replaceMachine(isFollowedByFire: boolean): Promise<boolean> {
    const world = this.#world
    const { random } = world
    const node = this.#node
    await this.#closeSockets()
    for (const clerk of this.#clerks) {
      this.#leave(clerk)
      await this.#noteHeld(clerk)
    }
    for (let left = random.below(5); left > 0; left--) {
      this.#useDevice(random.pick(this.#clerks))
      await world.run(500)
    }
    await this.#until('the bucket stays down', () => !this.#bucket.isDown)
    const isToReopen = await this.#resultOf(node.restore())
    const lost = await this.#records.listLostDecisions(node)
    const lostWrites = this.#wait === 'all' ? this.#records.listLostWrites(node) : []
    if (!isToReopen && this.#hazard === 'just started') return this.#checkPaused()
    if (this.#hazard === 'outage') return this.#checkAfterOutage(lost)
    if (lost.length > 0) world.fail('stands', `the restore lacks ${lost.join()}`)
    if (lostWrites.length > 0) world.fail('all', `the restore lacks ${lostWrites.join()}`)

    if (random.chance(0.2)) this.#cutBucket(random.pick([3000, 40_000]))
    this.#pausedUntilMs = Infinity
    await this.#resultOf(node.start(this.#shop))
    for (const clerk of this.#clerks) if (random.chance(0.5)) this.#return(clerk)
    if (random.chance(0.1)) await world.run(random.within([0, 1500])).then(() => this.#restart())
    // The next loss may come before the node has reopened.
    if (isFollowedByFire && random.chance(0.15)) return true
    await this.#checkReopening()
    if (random.chance(0.5)) await this.#followStatus()
    return true
  }

  /** Decisions may be lost. A device that has seen one must stop the node before it sells. */
  async #checkAfterOutage(lost: readonly string[]): Promise<false> {
    this.#world.note('the story ends: outage')
    for (const clerk of this.#clerks) {
      const shown = JSON.stringify(await this.#resultOf(clerk.tab.client.list('invoices/*')))
      if (!lost.some((mark) => shown.includes(`"${mark}"`))) continue
      this.#return(clerk)
      await this.#resultOf(this.#node.start(this.#shop))
      await this.#until('the witness does not connect', () => clerk.tab.client.sync.state.online)
      await this.#world.run(REOPEN_MS)
      if (await this.#resultOf(this.#sellByRest(`t${++this.#names}`, false)))
        this.#world.fail('witness', `the node sells, though ${clerk.user} has seen a lost sale`)
      break
    }
    return false
  }

  /** A restore that has skipped a run, or of a node that was still paused, must not reopen. */
  async #checkPaused(): Promise<false> {
    this.#world.note('the story ends: paused')
    await this.#resultOf(this.#node.start(this.#shop))
    await this.#world.run(REOPEN_MS)
    if (await this.#resultOf(this.#sellByRest(`t${++this.#names}`, false)))
      this.#world.fail('stands', 'a node sells although its restore has said otherwise')
    return false
  }

  /** The callers by REST repeat the orders that had no answer, and one more. */
  async #checkReopening(): Promise<void> {
    const world = this.#world
    const { orders, answered } = this.#records
    await this.#until('the bucket stays down', () => !this.#bucket.isDown)
    const untilMs = world.nowMs + REOPEN_MS
    const ticket = `t${++this.#names}`
    while (!(await this.#resultOf(this.#sellByRest(ticket, false)))) {
      if (world.nowMs > untilMs) world.fail('reopens', 'calls are still paused after a minute')
      await world.run(2000)
    }
    for (const order of [...orders.values()])
      if (!order.address && !answered.has(order.ticket))
        await this.#resultOf(this.#sellByRest(order.ticket, order.file !== undefined))
  }

  async #noteHeld(clerk: Clerk): Promise<void> {
    const { client } = clerk.tab
    for (const { path } of await this.#resultOf(client.list('memos/*'))) clerk.memos.add(path)
    const { sum } = (await this.#resultOf(client.get(TALLY)))!.data as { sum: number }
    for (let at = 0; at < MAX_ADDITIONS; at++) if (countIn(sum, at)) clerk.additions.add(at)
  }

  async #finish(): Promise<void> {
    const world = this.#world
    const { listed, orders, answered } = this.#records
    await this.#work(world.random.below(10))
    await this.#checkReopening()
    const absent = world.random.chance(0.3) ? world.random.pick(this.#clerks) : undefined
    if (absent) this.#leave(absent)
    const present = this.#clerks.filter((clerk) => clerk !== absent)
    for (const clerk of present) {
      await this.#connect(clerk)
      if (world.random.chance(0.3)) await this.#followStatus()
    }
    await this.#followStatus()
    await world.run(REOPEN_MS)
    await this.#followStatus()
    for (const { user, tab } of this.#clerks) {
      const { refused, overruled } = tab.client.sync.state
      for (const { write } of overruled) listed.add(write.path)
      for (const { write, error } of refused)
        world.fail('reopens', `${write.path} of ${user} is refused by ${error.code}`)
    }
    for (const { ticket, address } of orders.values())
      if (present.some(({ user }) => address?.path === `addresses/${user}`)) answered.add(ticket)
    const sales = this.#records.checkSales(this.#node)
    const held = {
      memos: new Set(present.flatMap(({ memos }) => [...memos])),
      additions: new Set(present.flatMap(({ additions }) => [...additions])),
      addresses: new Map(present.flatMap(({ addresses }) => [...addresses])),
    }
    const countSeats = (clerks: Clerk[]) => clerks.reduce((sum, { seats }) => sum + seats, 0)
    const seats = [countSeats(present), countSeats(this.#clerks)] as const
    this.#records.checkWrites(this.#node, held, sales, seats)
  }

  async #followStatus(): Promise<void> {
    const { findings = [] } = this.#shop.devices!.diagnose()
    const others = findings.filter(({ kind }) => kind !== 'devices-ahead')
    if (others.length > 0) this.#world.fail('reopens', `the node ${others[0]!.says}`)
    if (findings.length === 0) return
    if (this.#wait === 'all') this.#world.fail('all', `the node ${findings[0]!.says}`)
    const flags = { dryRun: false, drop: false, dismiss: false, overwrite: false, foreign: false }
    const request = { ...flags, by: EVERYONE, trust: [], except: [] }
    const report = await this.#resultOf(this.#shop.devices!.recovery.recover(request))
    this.#world.note(`the operator recovers: ${JSON.stringify(report)}`)
    for (const { outcome, path } of report.changes)
      if (outcome === 'conflict' || outcome === 'skipped') this.#records.listed.add(path)
  }

  #leave(clerk: Clerk): void {
    this.#world.note(`${clerk.user} leaves`)
    clerk.tab.network.cut(Infinity)
  }

  #return(clerk: Clerk): void {
    this.#world.note(`${clerk.user} is back`)
    clerk.tab.network.heal()
  }

  async #connect(clerk: Clerk): Promise<void> {
    const { sync } = clerk.tab.client
    this.#return(clerk)
    await this.#until(`${clerk.user} does not connect`, () => sync.state.online)
    await this.#until(`${clerk.user} does not deliver`, () => sync.state.pending === 0)
    await this.#world.run(SETTLE_MS)
  }

  async #resultOf<T>(call: Promise<T>): Promise<T> {
    let isSettled = false
    void Promise.allSettled([call]).then(() => (isSettled = true))
    await this.#until('a call hangs', () => isSettled)
    return call
  }

  async #until(failure: string, condition: () => boolean): Promise<void> {
    if (await this.#world.runUntil(condition, RETURN_MS)) return
    this.#world.fail('progress', failure)
    // This throws the violation.
    await this.#world.run(0)
  }
}

export function firesScenario(wait: Site['wait'], defects: FireDefects = {}): Scenario {
  return {
    name: 'fires',
    summary: 'a restore alone reopens a node, and keeps all decisions that anybody has seen',
    run: (world) => new Fires(world, wait, defects).play(),
  }
}
