import { wallMs } from '../../../src/core/env.ts'
import type { Worker } from '../../../src/cluster/work/worker.ts'
import { SkerryError } from '../../../src/core/errors.ts'
import { type Message, ResponseError, ResponseTimeout } from '../../../src/core/receiver.ts'
import { sleep } from '../../../src/core/sleep.ts'
import type { Coordinator } from '../../../src/events/coordinator.ts'
import { notesName, type RunId, runName } from '../../../src/events/consumers/runs.ts'
import { keyAt } from '../../../src/events/log/key.ts'
import { ConsumerScenario, type Machine, PACE, type Reading } from './consumer-scenario.ts'
import type { Running } from './node.ts'

interface Request {
  readonly run: number
  readonly replay?: true
  readonly events: readonly { readonly key: string; readonly event: Reading }[]
}

/** What is known of an event that the receiver refuses until it is fixed. */
interface Poison {
  isFixed: boolean
  /** The runs in which the receiver has refused it, a member has set it aside, and a command has settled it. */
  readonly refusedIn: Set<RunId>
  readonly setAsideIn: Set<RunId>
  readonly settledIn: Set<RunId>
  /** True once it was set aside in the latest run. A reset may skip an event that an earlier run still works on. */
  isKept: boolean
  /** When the last command ended that may have discarded it. */
  discardedAt: number | undefined
}

const NAME = 'billing'
const NO_ANSWER = new Error('no response')
/** Longer than a pause and the timeouts of a command. One that takes longer is on a member that has died. */
const COMMAND_MS = 300_000
/** The time limit of a request to a slow receiver. It is short, so that single events still keep up with the puts. */
const LIMIT_MS = 1_000
/** The most time-outs at one event on one member. Halving brings the largest batch, of 7, down to one event in two. */
const MAX_TIMEOUTS = 2

/**
 * Checks a shared consumer with a URL, whose receiver has outages and refuses some events, while an operator resets it,
 * also at two members at once, and lists, replays and discards its dead letters.
 * - Each acknowledged event from the last reset's start on reaches the receiver in the last run, or is a dead letter.
 * - A dead letter is listed until it is delivered or discarded, and never again after that. An outage makes none.
 * - With odd seeds, the receiver's time follows the batch, and it takes nothing of a batch that exceeds the time limit.
 *   No member runs into that limit again and again at one event.
 * - The notes of settled dead letters are pruned, also behind an open one.
 * - No reset is undone, and no member returns to an earlier run.
 * - In the end, all members list the same dead letters, and have forgotten the earlier runs.
 */
export class PostingScenario extends ConsumerScenario {
  protected readonly counts = {
    outages: 0,
    deadLetters: 0,
    replayed: 0,
    discarded: 0,
    resets: 0,
    simultaneous: 0,
    blockedCommands: 0,
    pruned: 0,
    prunedBehindOpen: 0,
    timeouts: 0,
  }
  protected override poisonOneIn = 10
  readonly #poison = new Map<string, Poison>()
  /** For each event, the highest run in which the receiver has taken it, and when it last did. */
  readonly #taken = new Map<string, { run: number; atMs: number }>()
  /** The earliest start among the acknowledged resets of each run. */
  readonly #starts = new Map([[0, '']])
  /** The latest start of all resets that were tried. Events before it may be skipped. */
  #latestStart = ''
  #lastResetAt = -Infinity
  #outageUntil = 0
  #operator: Promise<void> | undefined
  /** The time that the receiver needs for each event of a batch. */
  readonly #eventMs: number

  constructor(seed: number) {
    super(seed)
    this.#eventMs = seed % 2 === 0 ? 0 : LIMIT_MS * (0.3 + 0.6 * this.env.random())
  }

  protected async consume(machine: Machine, running: Running, worker: Worker): Promise<void> {
    const { coordinator } = running
    const { by, batchSize } = this.sharing
    let lowestRun = this.#lastRun
    const timeouts = new Map<string, number>()
    const send = async ({ body }: Message) => {
      const { data } = JSON.parse(body) as { data: Request }
      if (!data.replay && data.run < lowestRun)
        this.fail(`${machine.node.id} sends in run ${data.run}, so a reset is undone`)
      if (!data.replay) lowestRun = data.run
      this.onCall?.(machine)
      await this.#work(running, data, timeouts)
      await this.#receive(running, data)
    }
    coordinator.on('consumerDeadLetter', (_name, key) => this.#noteDeadLetter(coordinator, key))
    coordinator.consumeByUrl(NAME, { ...PACE, by, batchSize, worker, host: 'books', send })
    machine.consumer = { close: () => coordinator.endConsumers(30_000) }
    this.#operator ??= this.#operate().catch((error: unknown) => this.fail(error))
  }

  protected isOwnError(error: unknown): boolean {
    return error === NO_ANSWER || error instanceof ResponseError || error instanceof ResponseTimeout
  }

  protected override putting(key: string, { isPoison }: Reading): void {
    if (!isPoison) return
    const runs = { refusedIn: new Set<RunId>(), setAsideIn: new Set<RunId>() }
    const rest = { isFixed: false, isKept: false, discardedAt: undefined }
    this.#poison.set(key, { ...runs, ...rest, settledIn: new Set() })
  }

  protected async verify(): Promise<void> {
    await this.#operator
    await this.sleep(COMMAND_MS)
    const members = this.#members()
    const run = await this.#runOfNewEvent(members[0]!)
    if (run < this.#lastRun) this.fail(`the last run is ${run}, so a reset is undone`)
    const start = this.#starts.get(run) ?? this.#latestStart
    await this.verifyNoLag()
    const listed = await this.#list(members[0]!)
    for (const key of this.acknowledged) {
      if (listed.includes(key) || this.isLost(key)) continue
      const taken = this.#taken.get(key)
      const discardedAt = this.#poison.get(key)?.discardedAt
      if (key >= this.#latestStart && !taken && discardedAt === undefined)
        this.fail(`${key} was acknowledged, and is neither delivered nor a dead letter`)
      const wasSettled = Math.max(discardedAt ?? -1, taken?.atMs ?? -1) >= this.#lastResetAt
      if (key >= start && taken?.run !== run && !(this.#poison.has(key) && wasSettled))
        this.fail(`${key} has not reached the receiver in run ${run}`)
    }
    for (const member of members)
      if ((await this.#list(member)).join() !== listed.join())
        this.fail('the lists of members differ')
    await this.#verifyPruningBehindOpen(members[0]!, listed, run)
    await this.#verifyCleanUp(members[0]!, run)
  }

  async #verifyPruningBehindOpen(member: Running, listed: string[], run: number): Promise<void> {
    const [open, ...later] = listed
    if (open === undefined) return
    const queue = member.coordinator.deadLetterQueue(NAME)
    for (const key of later) {
      await queue.discard(key)
      this.#poison.get(key)!.discardedAt = this.env.monotonicMs()
    }
    const name = runName(NAME, queue.run)
    const { position } = await member.coordinator.answerProgress({ name })
    const settled = later.filter((key) => position?.isStart === false && key < position.key)
    await this.sleep(COMMAND_MS)
    for (const { node } of this.machines) {
      const call = { name: notesName(NAME), listFrom: '' }
      const { handled } = await node.running!.coordinator.answerProgress(call)
      const kept = settled.find((key) => handled.some((note) => note.split('/')[2] === key))
      if (kept) this.fail(`${node.id} keeps the notes of ${kept} behind an open one in run ${run}`)
    }
    if ((await this.#list(member)).join() !== open) this.fail(`${open} is not the one dead letter`)
    this.counts.prunedBehindOpen += settled.length
  }

  async #verifyCleanUp(member: Running, run: number): Promise<void> {
    await member.coordinator.deadLetterQueue(NAME).discard()
    await this.sleep(COMMAND_MS)
    for (const { node } of this.machines) {
      const { coordinator } = node.running!
      const { copy } = await coordinator.answerProgress({ name: NAME })
      if (run > 0 && copy !== undefined) this.fail(`${node.id} keeps the first run`)
      const notes = await coordinator.answerProgress({ name: notesName(NAME), listFrom: '' })
      if (new Set(notes.handled.map((note) => note.split('/')[0])).size > 1)
        this.fail(`${node.id} keeps the notes of earlier runs`)
      if (notes.position?.isStart === false) this.counts.pruned = 1
    }
  }

  async #runOfNewEvent({ coordinator, generateKey }: Running): Promise<number> {
    const key = generateKey()
    await coordinator.put(key, { device: 'd0', isPoison: false }, 'ONE')
    if (!(await this.until(() => this.#taken.has(key)))) this.fail('a new event is never sent')
    return this.#taken.get(key)?.run ?? 0
  }

  /** @param timeouts the member's time-outs so far, by the run and the first key of the batch */
  async #work({ life }: Running, { run, events }: Request, timeouts: Map<string, number>) {
    const neededMs = this.#eventMs * events.length
    if (neededMs > 0) await sleep(life, Math.min(neededMs, LIMIT_MS))
    if (neededMs <= LIMIT_MS) return
    const place = `${events[0]!.key} in run ${run}`
    timeouts.set(place, (timeouts.get(place) ?? 0) + 1)
    if (timeouts.get(place)! > MAX_TIMEOUTS) this.fail(`the batch from ${place} never passes`)
    this.counts.timeouts++
    throw this.env.pick(2) === 0 ? new ResponseTimeout('no response') : new ResponseError(504)
  }

  async #receive({ life, coordinator }: Running, { run, replay, events }: Request): Promise<void> {
    const { env } = this
    const runId = runOf(coordinator)
    await sleep(life, env.random() * 100)
    if (env.monotonicMs() < this.#outageUntil)
      throw [NO_ANSWER, new ResponseError(500), new ResponseError(429, 5_000)][env.pick(3)]!
    const refused = events.flatMap(({ key }) => this.#poison.get(key) ?? [])
    if (refused.some(({ isFixed }) => !isFixed)) {
      if (!replay && events.length === 1) refused[0]!.refusedIn.add(runId)
      throw new ResponseError(422)
    }
    for (const { key } of events) {
      const highest = Math.max(run, this.#taken.get(key)?.run ?? 0)
      this.#taken.set(key, { run: highest, atMs: env.monotonicMs() })
    }
    await sleep(life, env.random() * (env.pick(30) === 0 ? 15_000 : 150))
    if (env.pick(50) === 0) throw NO_ANSWER
  }

  #noteDeadLetter(coordinator: Coordinator, key: string): void {
    const poison = this.#poison.get(key)
    const run = runOf(coordinator)
    if (!poison?.refusedIn.has(run))
      return this.fail(`${key} is a dead letter, and was not refused`)
    this.counts.deadLetters++
    poison.setAsideIn.add(run)
    poison.isKept ||= this.#members().every((other) => runOf(other.coordinator) <= run)
  }

  async #operate(): Promise<void> {
    const { env } = this
    // A third of the seeds have no reset, so that dead letters and positions grow old.
    const hasResets = env.pick(3) > 0
    for (await this.sleep(60_000); this.isPutting; await this.sleep(env.random() * 40_000)) {
      const choice = env.pick(16)
      if (choice === 0) this.#beginOutage()
      else if (choice === 1 && hasResets) this.#resetAtOnce(1 + env.pick(2))
      else if (choice < 4) this.#command((member) => this.#settle(member, 'replay'))
      else if (choice < 6) this.#command((member) => this.#settle(member, 'discard'))
      else this.#command((member) => this.#list(member))
    }
  }

  #beginOutage(): void {
    this.counts.outages++
    this.#outageUntil = this.env.monotonicMs() + this.env.random() * 120_000
  }

  #command(work: (member: Running) => Promise<unknown>): void {
    const members = this.#members()
    const member = members[this.env.pick(members.length)]
    member?.life.run(() =>
      work(member).catch((error: unknown) => {
        const code = error instanceof SkerryError ? error.code : ''
        if (code === 'SKERRY_EVENTS_CONSUMER_BLOCKED') this.counts.blockedCommands++
        else if (code !== 'SKERRY_EVENTS_DEAD_LETTER_UNKNOWN') this.fail(error)
      }),
    )
  }

  #resetAtOnce(resets: number): void {
    for (let count = 0; count < resets; count++) this.#command((member) => this.#reset(member))
  }

  async #reset({ life, coordinator }: Running): Promise<void> {
    const keys = [...this.acknowledged].filter((key) => key < keyAt(wallMs(life)))
    const choices = ['', keyAt(wallMs(life)), keys[this.env.pick(keys.length)] ?? '']
    const from = choices[this.env.pick(3)]!
    if (from > this.#latestStart) this.#latestStart = from
    const lastRun = this.#lastRun
    const beganAt = this.env.monotonicMs()
    const { run } = await coordinator.resetUrlConsumer(NAME, from || 'start')
    if (run <= lastRun) this.fail(`a reset begins run ${run} again, so a reset is undone`)
    const other = this.#starts.get(run)
    if (other === undefined && run === this.#lastRun + 1) this.#lastResetAt = beganAt
    this.counts.resets++
    if (other !== undefined) this.counts.simultaneous++
    if (other === undefined || from < other) this.#starts.set(run, from)
  }

  async #settle(member: Running, action: 'replay' | 'discard'): Promise<void> {
    const { env } = this
    const listed = await this.#list(member)
    const only =
      action === 'replay' && env.pick(2) === 0 ? undefined : listed[env.pick(listed.length)]
    const keys = only === undefined ? listed : [only]
    if (keys.length === 0) return
    const before = keys.map((key) => {
      const poison = this.#poison.get(key)!
      if (action === 'discard') poison.discardedAt = Infinity
      else poison.isFixed ||= env.pick(3) > 0
      return { key, poison, runs: [...poison.setAsideIn] }
    })
    const { settled, left } = await member.coordinator.deadLetterQueue(NAME)[action](only)
    this.counts[action === 'replay' ? 'replayed' : 'discarded'] += settled
    for (const { key, poison, runs } of before) {
      if (action === 'discard') poison.discardedAt = env.monotonicMs()
      // Another command may have settled it meanwhile, so that this one has not seen it.
      if (only === undefined || left.some((letter) => letter.key === key)) continue
      if (action === 'replay' && !this.#taken.has(key)) this.fail(`${key} was not replayed`)
      for (const run of runs) poison.settledIn.add(run)
    }
  }

  /** Lists the dead letters, and compares them with what was known before. */
  async #list({ coordinator }: Running): Promise<string[]> {
    const before = Array.from(this.#poison, ([key, poison]) => ({
      key,
      poison,
      isKept: poison.isKept,
      settledIn: [...poison.settledIn],
    }))
    const listed = (await coordinator.deadLetterQueue(NAME).list()).map(({ key }) => key)
    for (const key of listed)
      if (!this.#poison.get(key)?.refusedIn.size)
        this.fail(`${key} is a dead letter, and was not refused`)
    for (const { key, poison, isKept, settledIn } of before) {
      const isOpen = isKept && !this.#taken.has(key) && poison.discardedAt === undefined
      const isSettled = [...poison.refusedIn].every((run) => settledIn.includes(run))
      if (isOpen && !listed.includes(key)) this.fail(`the dead letter ${key} is lost`)
      if (isSettled && listed.includes(key)) this.fail(`the dead letter ${key} is open again`)
    }
    return listed
  }

  /** The running members that have started the consumer. */
  #members(): Running[] {
    const running = this.machines.flatMap(({ node }) => node.running ?? [])
    return running.filter(({ coordinator }) => coordinator.consumers.length > 0)
  }

  get #lastRun(): number {
    return Math.max(...this.#starts.keys())
  }
}

function runOf(coordinator: Coordinator): RunId {
  return coordinator.deadLetterQueue(NAME).run
}
