import { type Env, nsToMs } from '../../core/env.ts'
import { SkerryError } from '../../core/errors.ts'
import { doubtfulCounts } from '../../core/merge/merge.ts'
import { Indexes } from '../../features/indexes/indexes.ts'
import { type AnyTask, type DeclaredTask, INDEXED_FIELDS } from '../../features/tasks/definition.ts'
import { Scheduler } from '../../features/tasks/scheduler.ts'
import { ActionPause, pauseAfterRestore } from '../../state/losses/action-pause.ts'
import type { StateOptions } from '../../state/options.ts'
import type { State } from '../../state/state.ts'
import type { Write } from '../../store/entry-store.ts'
import { Cluster, FAST_DISK } from '../cluster.ts'
import type { Node } from '../node.ts'
import { override } from '../override.ts'
import type { Scenario } from '../scenario.ts'
import { converge } from '../settle.ts'
import type { World } from '../world.ts'
import { isTaskPath, type TaskData, Tickets } from './tickets.ts'

const ROUNDS = 50
const MINUTE_MS = 60_000
const ATTEMPTS = 6
const TIMEOUT_MS = 5000
const TICK = 'jobs/tick'
const TOTAL = 'books/total'
const INDEX = { 'charges/*': INDEXED_FIELDS, 'notes/*': INDEXED_FIELDS }

/** The longest time for which a clock stays wrong. */
const MAX_CLOCK_ERROR_MS = 20_000

/** The time within which a node without faults begins a due task. */
const PUNCTUAL_MS = 11_000

/** What a test breaks on purpose. */
export interface TaskDefects {
  readonly state?: (options: StateOptions) => StateOptions
  readonly task?: (task: AnyTask) => AnyTask
}

/**
 * Simulates an office that runs scheduled tasks, and perhaps a shop that sets some. The office has two servers, which
 * share its store and take turns to lead.
 */
class Office {
  readonly #world: World
  readonly #defects: TaskDefects
  readonly #cluster: Cluster
  readonly #node: Node
  readonly #tickets: Tickets
  #servers: readonly Scheduler[] = []
  #leader = 0
  /** The state to which the servers belong. */
  #state: State | undefined
  #isCalm = false
  #isPaused = false
  /** True once a backup is restored whose timestamps were ahead, or have been corrected since. */
  #hasRestoredWrongTimes = false
  #paths = 0

  constructor(world: World, defects: TaskDefects) {
    this.#world = world
    this.#defects = defects
    this.#tickets = new Tickets(world)
    this.#cluster = new Cluster(world, {
      topology: 'star',
      size: world.random.pick([1, 2]),
      keys: () => ['**'],
      // As by default, so that a second restore of one backup finds the tombstones at the shop.
      retention: { keepTombstones: 10_000 },
      disk: { ...FAST_DISK, writeMs: [0.1, world.random.pick([2, 60])] },
      state: (given) => this.#createOptions(given),
    })
    this.#node = this.#cluster.nodes[0]!
  }

  async play(): Promise<void> {
    const world = this.#world
    const { random } = world
    this.#cluster.start()
    await this.#start()
    await this.#resultOf(this.#node.state!.set(TOTAL, '{"runs":0}'))
    let restore: (() => void) | undefined
    for (let round = 0; round < ROUNDS; round++) {
      for (let left = random.below(4); left > 0; left--) this.#work()
      await world.run(random.pick([0, 5, 100, 1500]))
      await this.#injectFault()
      await world.run(random.pick([0, 50, 3000, 15_000]))
      if (random.chance(0.05)) restore = this.#backUp()
      else if (restore && random.chance(0.08)) await this.#restore(restore)
    }
    await this.#heal()
    await this.#check()
    for (const node of this.#cluster.nodes) node.crash(false)
  }

  #createOptions(given: StateOptions): StateOptions {
    const { env } = given
    const node = this.#cluster.nodes.find(({ id }) => id === given.store.nodeId)!
    const store = override(given.store, {
      // The checker of deletes must expect the end of each task.
      write: (target, writes: readonly Write[]) => {
        for (const { path } of writes)
          if (typeof path === 'string' && isTaskPath(path))
            this.#cluster.history.deleting(node, path)
        return target.write(writes)
      },
    })
    if (node === this.#node)
      store.watch(({ changes }) => changes.forEach((change) => this.#tickets.noteChange(change)))
    const options = {
      store,
      env,
      indexes: new Indexes({ store, env, index: INDEX }),
      tasks: [...Object.keys(INDEX), TICK],
      pause: new ActionPause(store, env, undefined),
    }
    return this.#defects.state?.(options) ?? options
  }

  #declareTasks(env: Env): DeclaredTask[] {
    const limits = { attempts: ATTEMPTS, timeoutMs: TIMEOUT_MS, concurrency: 3 }
    const book = async ({ ticket }: TaskData) => {
      await this.#waitOrFail(env, 40)
      return [
        { op: 'push', path: 'receipts/*', data: ticket },
        { op: 'add', path: TOTAL, data: { runs: 1 } },
      ]
    }
    const begin: NonNullable<AnyTask['effect']> = (_read, data: TaskData, task) => {
      if (this.#isPaused) this.#world.fail('pause', `${data.ticket} runs before the resume`)
      this.#tickets.checkTry(data, task)
      if (data.isHopeless) throw new Error('the address does not exist')
    }
    const charge: AnyTask = {
      ...limits,
      effect: async (...given) => {
        begin(...given)
        await this.#waitOrFail(env, this.#world.random.pick([50, 500, 2000, 2 * TIMEOUT_MS]))
      },
      run: (_read, data: TaskData) => book(data),
    }
    const note: AnyTask = {
      ...limits,
      run: (read, data: TaskData, task) => {
        begin(read, data, task)
        return book(data)
      },
    }
    const tick: AnyTask = {
      run: (_read, _data, { dueAt }) => [{ op: 'push', path: 'ticks/*', data: dueAt }],
    }
    const findNext = (ms: number) => (Math.floor(ms / MINUTE_MS) + 1) * MINUTE_MS
    const alter = this.#defects.task ?? ((task) => task)
    return [
      { pattern: 'charges/*', task: alter(charge) },
      { pattern: 'notes/*', task: alter(note) },
      { pattern: TICK, task: alter(tick), schedule: { text: 'each minute', findNext } },
    ]
  }

  async #waitOrFail(env: Env, maxMs: number): Promise<void> {
    const waitMs = this.#isCalm ? 10 : env.random() * maxMs
    await new Promise<void>((resolve) => env.setTimer(waitMs, resolve))
    if (!this.#isCalm && env.random() < 0.2) throw new Error('the provider is down')
  }

  async #start(): Promise<void> {
    const node = this.#node
    node.start()
    await this.#until('the office does not start', () => node.serving)
    const state = node.state!
    if (state === this.#state) return
    this.#state = state
    const tasks = this.#declareTasks(state.parts.env)
    const log = (message: string, error: unknown) =>
      this.#world.note(`${message}: ${String(error)}`)
    this.#servers = [0, 1].map(() => new Scheduler(state.parts, tasks, log))
    for (const [at, server] of this.#servers.entries()) server.start(at === this.#leader)
  }

  /** Sets, moves or cancels a task. The shop moves none, since a move at another node can lose against a try. */
  #work(): void {
    const { random } = this.#world
    const node = random.pick(this.#cluster.nodes)
    if (!node.serving) return
    const state = node.state!
    const known = [...node.disk.visiblePaths].filter(isTaskPath)
    const dice = known.length > 0 ? random.next() : 1
    let path = `${random.pick(['charges', 'charges', 'notes'])}/${++this.#paths}`
    if (dice < 0.1 && node === this.#node)
      return this.#unlessKilled(state.patch(random.pick(known), '{"note":"urgent"}'))
    if (dice < 0.2 || (dice < 0.35 && node === this.#node)) {
      path = random.pick(known)
      this.#tickets.noteCancelRequest(path)
      this.#world.note(`${node.name} cancels ${path}`)
      if (dice < 0.2) return this.#unlessKilled(state.delete(path))
    }
    const dueAt = random.chance(0.4) ? 0 : readTime(node) + random.pick([-500, 300, 4000, 40_000])
    const data = this.#tickets.issue(path, dueAt, random.chance(0.04))
    this.#world.note(`${node.name} sets ${path} to ${JSON.stringify(data)}`)
    this.#unlessKilled(state.set(path, JSON.stringify(data)))
  }

  #unlessKilled(work: Promise<unknown>): void {
    work.catch((error: unknown) => {
      if (!(error instanceof SkerryError)) throw error
    })
  }

  async #injectFault(): Promise<void> {
    const world = this.#world
    const { random } = world
    const dice = random.next()
    if (dice < 0.15) {
      this.#node.crash(random.chance(0.5))
      await world.run(random.pick([0, 500, 90_000]))
      await this.#start()
    } else if (dice < 0.3) this.#changeLeader()
    else if (dice < 0.45) this.#cluster.isolate(this.#node, random.chance(0.5))
    else if (dice < 0.55) {
      const { clock, name } = random.pick(this.#cluster.nodes).plan
      const byMs = random.pick([-10 * MINUTE_MS, -3000, 3000, 10 * MINUTE_MS])
      world.note(`the clock of ${name} steps by ${byMs} ms`)
      clock.step(byMs)
      world.at(random.within([500, MAX_CLOCK_ERROR_MS]), '', () => clock.step(-byMs))
    }
  }

  /** The former leader may learn of the change late, as a frozen server does. */
  #changeLeader(): void {
    const world = this.#world
    const servers = this.#servers
    const former = this.#leader
    this.#leader = 1 - former
    world.note(`server ${this.#leader} takes the lead`)
    servers[this.#leader]!.setLeading(true)
    world.at(world.random.pick([0, 3000, 20_000]), '', () => {
      if (servers === this.#servers) servers[former]!.setLeading(this.#leader === former)
    })
  }

  /** Returns the function that puts the copy of the disk back. */
  #backUp(): () => void {
    const node = this.#node
    const copy = node.disk.copy()
    const goBack = this.#tickets.mark()
    const hasWrongTimes = node.serving && node.store.stampsAheadMs > 0
    const { created } = node.disk.shown(TOTAL)!
    this.#world.note('the office is backed up')
    return () => {
      this.#hasRestoredWrongTimes ||= hasWrongTimes || node.disk.shown(TOTAL)!.created !== created
      node.lose(() => node.disk.restore(copy))
      goBack()
    }
  }

  async #restore(putBack: () => void): Promise<void> {
    const node = this.#node
    // Under a clock that is minutes off, a restored leader can erase the additions of its follower, as the manual says.
    await this.#world.run(MAX_CLOCK_ERROR_MS)
    this.#world.note('the office is restored')
    node.crash(false)
    putBack()
    node.start()
    await this.#until('the office does not start', () => node.serving)
    await this.#resultOf(pauseAfterRestore(node.store, node.state!.parts.env))
    node.crash(false)
    this.#isPaused = true
    await this.#start()
    this.#cluster.network.heal()
    await this.#world.run(this.#world.random.pick([1000, MINUTE_MS]))
    const pause = node.state!.parts.pause!
    pause.refresh()
    this.#isPaused = false
    await this.#resultOf(pause.resume())
  }

  async #heal(): Promise<void> {
    this.#isCalm = true
    this.#cluster.network.heal()
    // Clocks that ran ahead have dated tasks and retries by several steps.
    await this.#world.run(45 * MINUTE_MS)
    await converge(this.#cluster)
  }

  async #check(): Promise<void> {
    const world = this.#world
    const node = this.#node
    const last = this.#tickets.issue('charges/last', readTime(node) + 30_000, false)
    await this.#resultOf(node.state!.set('charges/last', JSON.stringify(last)))
    await world.run(30_000 + PUNCTUAL_MS)
    const readAll = async <T>(glob: string) =>
      (await this.#resultOf(node.state!.list(glob))).map(({ data }) => JSON.parse(data!) as T)

    const server = this.#servers[this.#leader]!
    const surveys = await this.#resultOf(server.survey())
    const reported = new Set<string>()
    for (const path of [...node.disk.visiblePaths].filter(isTaskPath)) {
      const { pattern, givenUp } = surveys.find((each) => each.pattern[0] === path[0])!
      const isReported = server.findings.some(({ paths }) => paths?.includes(pattern))
      if (givenUp > 0 && isReported) reported.add(path)
      else world.fail('progress', `${path} is still there, and is not reported`)
    }
    const [total] = await readAll<{ runs: number }>(TOTAL)
    // A wrong clock and a restore can leave the counter uncertain, which the status reports.
    const isUncertain = doubtfulCounts(node.disk.shown(TOTAL)!).length > 0
    const receipts = await readAll<string>('receipts/*')
    // The restore of timestamps that were corrected since can cost additions, as the manual says.
    const hasLostAddition = this.#hasRestoredWrongTimes && total!.runs < receipts.length
    const runs = isUncertain || hasLostAddition ? undefined : total!.runs
    this.#tickets.checkOutcomes(receipts, runs, reported)

    const ticks = await readAll<number>('ticks/*')
    if (new Set(ticks).size < ticks.length) world.fail('once', 'a time of the cron has run twice')
    if (readTime(node) - Math.max(...ticks) > MINUTE_MS + PUNCTUAL_MS)
      world.fail('progress', 'the cron has stopped')
    await world.run(0)
  }

  async #resultOf<T>(call: Promise<T>): Promise<T> {
    let isSettled = false
    void Promise.allSettled([call]).then(() => (isSettled = true))
    await this.#until('a call hangs', () => isSettled)
    return call
  }

  async #until(failure: string, condition: () => boolean): Promise<void> {
    if (await this.#world.runUntil(condition, MINUTE_MS)) return
    this.#world.fail('progress', failure)
    // This throws the violation.
    await this.#world.run(0)
  }
}

function readTime({ store }: Node): number {
  return nsToMs(store.time())
}

export function tasksScenario(defects: TaskDefects = {}): Scenario {
  return {
    name: 'tasks',
    summary:
      'scheduled tasks run under one key and commit once, through kills, failovers, wrong clocks and restores',
    run: (world) => new Office(world, defects).play(),
  }
}
