import { type Action, runAction } from '../../../src/client/action.ts'
import { type Env, NS_PER_MS } from '../../../src/core/env.ts'
import { SkerryError } from '../../../src/core/errors.ts'
import { EVERYONE } from '../../../src/server/access/access.ts'
import { prepareRecovery } from '../../../src/assembly/after-restore.ts'
import { Cluster, FAST_DISK } from '../../../src/sim/cluster.ts'
import type { Scenario } from '../../../src/sim/scenario.ts'
import type { SocketRecovery } from '../../../src/sim/tills/shop.ts'
import { type Tab, Till, unlessRefused } from '../../../src/sim/tills/till.ts'
import { USERS } from '../../../src/sim/tills/users.ts'
import type { World } from '../../../src/sim/world.ts'
import { ActionPause } from '../../../src/state/losses/action-pause.ts'
import type { StateOptions } from '../../../src/state/options.ts'
import type { Engine } from '../../../src/store/engine.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { RECORD } from '../../../src/store/records.ts'
import { Books, type Lineage, type Sale, type Witness } from './books.ts'
import { BoxOffice } from './box-office.ts'

/** Covers a device's longest backoff. */
const RETURN_MS = 300_000

/** The time in which a connected device delivers, compares and saves. */
const SETTLE_MS = 5000

type Args = Pick<Sale, 'ticket' | 'seat'>

/** A copy of the disk, to which the node can go back. */
interface Copy {
  readonly way: 'restore' | 'rollback' | 'empty start'
  readonly contents: MemoryEngine
  readonly lineage: Lineage
  /** True if it has data from before the first device. Two restores of it share no start, and so are foreign to each other. */
  readonly predatesDevices?: boolean
}

interface Clerk extends Witness {
  readonly till: Till
  tab: Tab
  isAway: boolean
}

/** What a test breaks on purpose. */
export interface Defects {
  readonly state?: (options: StateOptions) => StateOptions
  readonly socket?: (recovery: SocketRecovery) => SocketRecovery
}

function makeAction(note: (draft: Omit<Sale, 'serial'>, user?: string) => Sale): Action<Args> {
  return {
    async run(read, { ticket, seat }, { principal, refuse }) {
      if (await read.get(`seats/${seat}`)) refuse(`${seat} is taken`)
      const counter = (await read.get('numbers/bill'))?.data as { last: number } | undefined
      const sale = note({ ticket, seat, number: (counter?.last ?? 0) + 1 }, principal)
      return [
        { op: 'set', path: `seats/${seat}`, data: sale },
        { op: 'set', path: `bills/${sale.number}`, data: sale },
        counter
          ? { op: 'add', path: 'numbers/bill', data: { last: 1 } }
          : { op: 'set', path: 'numbers/bill', data: { last: 1 } },
      ]
    },
  }
}

const guess = makeAction((draft) => ({ ...draft, serial: 0 }))

/** Simulates a box office that loses its data up to three times. Its operator does only what the status advises. */
class Losses {
  readonly #world: World
  readonly #shop: BoxOffice
  readonly #books: Books
  readonly #clerks: Clerk[]
  /** True for the usual case: devices make all calls and get all answers, and return after the loss. */
  readonly #isCalm: boolean
  #started!: { engine: Engine; env: Env }
  #tickets = 0
  #keys = 0

  constructor(world: World, defects: Defects) {
    const { random } = world
    this.#world = world
    this.#isCalm = random.chance(0.3)
    const cluster = new Cluster(world, {
      topology: 'star',
      size: 1,
      // A slow disk puts several decisions into one commit.
      disk: { ...FAST_DISK, writeMs: [0.1, random.pick([2, 60])] },
      open: (engine, env, options) => {
        this.#started = { engine, env }
        return LocalStore.open(engine, env, options)
      },
      state: (given) => {
        const { store, env } = given
        store.watch(() => this.#books.noteCommits())
        const sell = makeAction((draft, user) => this.#books.attempt(draft, user, store.run))
        const pause = new ActionPause(store, env, undefined)
        const options = { ...given, pause, actions: { 'sell/*': sell } }
        return defects.state?.(options) ?? options
      },
    })
    this.#shop = new BoxOffice(cluster.nodes[0]!)
    if (defects.socket) this.#shop.alter = defects.socket
    this.#books = new Books(world, this.#shop.node.disk)
    this.#clerks = USERS.map((user) => {
      const till = new Till(world, user, this.#shop, false)
      till.kept = ['seats/*']
      till.databases.quotaCharacters = Infinity
      return { user, till, tab: till.open(0, user), isAway: false, seen: new Set(), key: undefined }
    })
    this.#shop.onChecked = (user) => this.#books.noteWitness(this.#clerks[USERS.indexOf(user)]!)
  }

  async play(): Promise<void> {
    const { random } = this.#world
    await this.#start()
    let copy: Copy | undefined
    for (let left = random.pick([1, 2, 2, 3]); left > 0; left--) {
      await this.#work(random.below(4))
      const isSameAgain = copy !== undefined && random.chance(0.3)
      if (!isSameAgain) copy = this.#copyDisk()
      await this.#work(random.below(8))
      await this.#lose(copy!)
      const isUsual = this.#isCalm && !isSameAgain && copy!.way !== 'empty start'
      await this.#letDevicesReturn()
      // The next loss may come before the recovery.
      if (this.#isCalm || random.chance(0.8)) await this.#followStatus(isUsual)
    }
    await this.#work(3)
    for (const clerk of this.#clerks) if (random.chance(0.8)) await this.#connect(clerk)
    await this.#followStatus(false)
    await this.#until('a device does not deliver', () =>
      this.#present.every(({ tab }) => tab.client.sync.state.pending === 0),
    )
    this.#books.checkRules()
    for (const { tab } of this.#clerks) tab.kill()
  }

  get #present(): Clerk[] {
    return this.#clerks.filter(({ isAway }) => !isAway)
  }

  async #work(calls: number): Promise<void> {
    const world = this.#world
    const { random } = world
    for (let left = calls; left > 0; left--) {
      const clerk = random.pick(this.#clerks)
      this.#sell(this.#isCalm || random.chance(0.85) ? clerk : undefined)
      await world.run(this.#isCalm ? SETTLE_MS : random.pick([0, 30, 60, 100, 2000]))
      const dice = random.next()
      if (dice < 0.15) await this.#restart()
      else if (this.#isCalm) continue
      else if (dice < 0.35) this.#leave(clerk)
      else if (dice < 0.45) this.#reload(clerk)
      else if (dice < 0.6) await this.#connect(random.pick(this.#clerks))
      if (dice > 0.5 && !this.#isCalm) await this.#followStatus(false)
      this.#checkPause()
    }
    if (this.#isCalm) for (const clerk of this.#clerks) await this.#connect(clerk)
  }

  /** Asks for a seat that may be taken. Without a clerk, the call comes by REST. */
  #sell(clerk: Clerk | undefined): void {
    const ticket = `t${++this.#tickets}`
    const { random } = this.#world
    const args = { ticket, seat: random.chance(0.3) ? `t${random.below(this.#tickets)}` : ticket }
    this.#world.note(`${clerk?.user ?? 'REST'} asks for ${JSON.stringify(args)}`)
    if (clerk) return void unlessRefused(runAction(clerk.tab.client, 'sell/*', guess, args))
    this.#shop.node.state!.set(`sell/${ticket}`, JSON.stringify(args)).catch((error: unknown) => {
      if (!(error instanceof SkerryError)) throw error
    })
  }

  #leave(clerk: Clerk): void {
    this.#world.note(`${clerk.user} leaves`)
    clerk.isAway = true
    clerk.tab.network.cut(Infinity)
  }

  #reload(clerk: Clerk): void {
    clerk.tab = clerk.till.open(0, clerk.user)
    if (clerk.isAway) clerk.tab.network.cut(Infinity)
  }

  /** Connects a device, and notes the sales that it shows once it has had time to save them. */
  async #connect(clerk: Clerk): Promise<void> {
    const { network, client } = clerk.tab
    this.#world.note(`${clerk.user} is back`)
    clerk.isAway = false
    network.heal()
    await this.#until(`${clerk.user} does not connect`, () => client.sync.state.online)
    await this.#world.run(SETTLE_MS)
    const seats = await this.#resultOf(client.list('seats/*'))
    await this.#world.run(SETTLE_MS)
    for (const { data } of seats) clerk.seen.add((data as Sale).serial)
  }

  #copyDisk(): Copy {
    const way = this.#world.random.pick([
      'restore',
      'restore',
      'rollback',
      'rollback',
      'empty start',
    ] as const)
    this.#world.note(`the disk is copied for a ${way}`)
    const { disk, store } = this.#shop.node
    const { lineage } = this.#books
    if (way === 'empty start')
      return { way, contents: new MemoryEngine(), lineage: { ...lineage, keys: [], cutRuns: [] } }
    const cutRuns = way === 'rollback' ? [...lineage.cutRuns, store.run] : []
    const predatesDevices = store.seq > 0 && store.noteNow(RECORD.starts) === undefined
    return { way, contents: disk.copy(), lineage: { ...lineage, cutRuns }, predatesDevices }
  }

  async #lose({ way, contents, lineage, predatesDevices }: Copy): Promise<void> {
    const { node } = this.#shop
    this.#shop.crash()
    for (const clerk of this.#clerks) this.#leave(clerk)
    this.#books.noteCommits()
    this.#world.note(`the node loses its data by a ${way}`)
    node.lose(() => node.disk.restore(contents))
    const renewed = { keys: [++this.#keys, ...lineage.keys], believes: !predatesDevices }
    this.#books.noteLoss(
      way === 'rollback' ? { ...lineage, believes: false } : { ...lineage, ...renewed },
    )
    if (way === 'restore') {
      node.start()
      await this.#until('the node does not start', () => node.serving)
      const { engine, env } = this.#started
      const backup = { takenMs: Number(env.now() / NS_PER_MS), isWhole: true }
      await this.#resultOf(prepareRecovery(node.store, engine, env, backup))
      this.#shop.crash()
    }
    await this.#start()
  }

  /** Some devices bring calls that they have queued meanwhile. The others return later, or never. */
  async #letDevicesReturn(): Promise<void> {
    const { random } = this.#world
    const first = random.below(this.#clerks.length)
    for (const clerk of [...this.#clerks.slice(first), ...this.#clerks.slice(0, first)]) {
      if (random.chance(0.3)) this.#sell(clerk)
      if (this.#isCalm || random.chance(0.7)) await this.#connect(clerk)
      if (!this.#isCalm && random.chance(0.1)) this.#sell(undefined)
      if (random.chance(0.1)) await this.#restart()
    }
    this.#checkPause()
  }

  #checkPause(): void {
    const pause = this.#shop.node.state!.parts.pause!
    pause.refresh()
    if (pause.lostRuns.length > 0 && !this.#books.hasLost)
      this.#world.fail('false pause', 'the node has lost no decision')
  }

  /** @param isUsual true if the two commands must succeed without any flag */
  async #followStatus(isUsual: boolean): Promise<void> {
    const { findings = [] } = this.#shop.devices!.diagnose()
    const owed = this.#books.listOwed()
    if (findings.length === 0) return
    for (const clerk of this.#present) await this.#connect(clerk)
    await this.#recover(false)
    if (await this.#resume(false, owed)) return
    if (isUsual && !this.#books.isTainted) this.#world.fail('usual', 'the resume needs --force')
    await this.#recover(true)
    if (!(await this.#resume(false, owed))) await this.#resume(true, owed)
  }

  async #recover(dismiss: boolean): Promise<void> {
    const flags = { dryRun: false, drop: false, dismiss, overwrite: false, foreign: false }
    const request = { ...flags, by: EVERYONE, trust: [], except: [] }
    const report = await this.#resultOf(this.#shop.devices!.recovery.recover(request))
    this.#world.note(`the operator recovers: ${JSON.stringify(report)}`)
  }

  /** Resolves to false if the node refuses. */
  #resume(force: boolean, owed: readonly Sale[]): Promise<boolean> {
    const resuming = this.#shop.devices!.resumeActions(force, async () => [])
    const noted = (wasPaused: boolean) => {
      this.#world.note(`the operator resumes${force ? ' by force' : ''}: ${wasPaused}`)
      if (wasPaused) this.#books.noteResume(force, owed)
      return true
    }
    const refused = (error: SkerryError) => {
      if (error.code !== 'SKERRY_RECOVERY_UNAVAILABLE') throw error
      this.#world.note(error.message)
      return false
    }
    return this.#resultOf(resuming.then(noted, refused))
  }

  async #restart(): Promise<void> {
    this.#shop.crash()
    this.#books.noteCommits()
    await this.#start()
    await this.#world.run(this.#isCalm ? SETTLE_MS : 0)
  }

  async #start(): Promise<void> {
    const { node } = this.#shop
    node.start()
    await this.#until('the node does not start', () => node.serving)
    await this.#resultOf(this.#shop.listen(this.#world, this.#started.env))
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

export function lossesScenario(defects: Defects = {}): Scenario {
  return {
    name: 'losses',
    summary: 'after a loss, a call returns whole or is reported, and never runs twice',
    run: (world) => new Losses(world, defects).play(),
  }
}
