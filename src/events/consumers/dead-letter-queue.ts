import { Deferred } from '../../core/deferred.ts'
import { messageOf, skerryError } from '../../core/errors.ts'
import { PeriodicTask } from '../../core/periodic-task.ts'
import { serial } from '../../core/serial.ts'
import { MAX_OPEN_DEAD_LETTERS } from '../peers/consumer-status.ts'
import type { StoredText } from '../reading/reader.ts'
import type { TextHandler } from './dispatcher.ts'
import type { ConsumerHost } from './host.ts'
import type { NotedLetter, Notes } from './notes.ts'
import { Progress } from './progress.ts'
import { FIRST_RUN, type RunId, runName } from './runs.ts'

export interface DeadLetter {
  readonly key: string
  readonly why: string
}

export interface Settlement {
  /** The number of dead letters that were delivered or discarded. */
  readonly settled: number
  /** Those that stay open, each with the reason. */
  readonly left: readonly DeadLetter[]
}

export interface QueueHost extends Pick<
  ConsumerHost,
  'env' | 'records' | 'getText' | 'start' | 'failed' | 'runInBackground'
> {
  readonly notes: Notes
  /** Delivers a dead letter again. Without it, the queue is that of a stopped consumer, and starts no timer. */
  readonly redeliver?: (event: StoredText) => unknown
  /** True for an error of `redeliver` that the event has not caused. */
  readonly isOutage?: (error: unknown) => boolean
}

const COUNT_MS = 10_000
/** Pause between two reads of all notes, which also bring those whose saves this member has missed. */
const PRUNE_MS = 60_000

/** The dead letters that the nodes keep for a consumer. Each is a key and a reason; its event stays in the log. */
export class DeadLetterQueue {
  /** The run that the consumer is in on this member. */
  run: RunId = FIRST_RUN
  readonly #host: QueueHost
  readonly #name: string
  readonly #task: PeriodicTask
  readonly #counting = serial()
  readonly #commands = serial()
  /** The open dead letters by key, as last counted. An event has one for each run that has set it aside. */
  #open = new Map<string, NotedLetter[]>()
  #lastCall: Promise<void> | undefined
  #pruneAt: number
  #isClosed = false

  constructor(host: QueueHost, name: string) {
    this.#host = host
    this.#name = name
    this.#pruneAt = host.env.monotonicMs() + COUNT_MS
    this.#task = new PeriodicTask(host.env, COUNT_MS, () =>
      this.#maintain().catch((error: unknown) => {
        if (!this.#isClosed) host.failed(error)
      }),
    )
    if (host.redeliver) this.countSoon()
    else this.#isClosed = true
  }

  get size(): number {
    return this.#open.size
  }

  countSoon(): void {
    void this.#task.wake()
  }

  close(): void {
    this.#isClosed = true
    void this.#task.stop()
  }

  /** Wraps the consumer's handler, so that it never overlaps a replay, and settles the dead letters that it takes. */
  guard(handler: TextHandler): TextHandler {
    return async (events) => {
      await this.#inTurn(() => handler(events))
      const taken = events.flatMap(({ key }) => this.#open.get(key) ?? [])
      if (taken.length > 0) this.#host.runInBackground(() => this.#settle(taken))
    }
  }

  /** @throws SKERRY_EVENTS_DEAD_LETTERS_FULL */
  async add(key: string, error: unknown): Promise<void> {
    if (this.size >= MAX_OPEN_DEAD_LETTERS && !this.#open.has(key))
      throw skerryError('EVENTS_DEAD_LETTERS_FULL', this.#name, MAX_OPEN_DEAD_LETTERS)
    const { run } = this
    const isHandled = () => key < this.#positionOf(run)
    await this.#host.notes.setAside({ key, run, why: messageOf(error) }, isHandled)
    await this.#count()
  }

  async list(): Promise<DeadLetter[]> {
    const open = await this.#select(undefined)
    return open.map(([key, letters]) => ({ key, why: letters.at(-1)!.why }))
  }

  /** Delivers one dead letter again, or all. It stops at an outage, and never touches the progress. */
  replay(only?: string): Promise<Settlement> {
    return this.#commands(async () => {
      const open = await this.#select(only)
      const left: DeadLetter[] = []
      let outage: string | undefined
      for (const [key, letters] of open) {
        let why = outage
        try {
          why ??= await this.#deliver(key)
        } catch (error) {
          why = messageOf(error)
          if (this.#isClosed || this.#host.isOutage?.(error)) outage = `not tried, since ${why}`
        }
        if (why === undefined) await this.#host.notes.settle(letters)
        else left.push({ key, why })
      }
      await this.#count()
      return { settled: open.length - left.length, left }
    })
  }

  /** Gives up one dead letter, or all. */
  async discard(only?: string): Promise<Settlement> {
    const open = await this.#select(only)
    await this.#settle(open.flatMap(([, letters]) => letters))
    return { settled: open.length, left: [] }
  }

  /** Resolves to the reason if the event can't be read. */
  async #deliver(key: string): Promise<string | undefined> {
    let text: string | undefined
    try {
      text = await this.#host.getText(key)
    } catch (error) {
      return messageOf(error)
    }
    if (text === undefined)
      return key < this.#host.start() ? 'the event has expired' : 'no member has the event'
    await this.#inTurn(() => {
      const { redeliver } = this.#host
      if (this.#isClosed || !redeliver) throw new Error('the consumer does not run on this node')
      return redeliver({ key, text })
    })
    return undefined
  }

  /** @throws SKERRY_EVENTS_DEAD_LETTER_UNKNOWN */
  async #select(only: string | undefined): Promise<[key: string, letters: NotedLetter[]][]> {
    await this.#host.notes.pull()
    await this.#count()
    if (only === undefined) return [...this.#open].sort(([a], [b]) => (a < b ? -1 : 1))
    const letters = this.#open.get(only)
    if (!letters) throw skerryError('EVENTS_DEAD_LETTER_UNKNOWN', this.#name, only)
    return [[only, letters]]
  }

  async #settle(letters: readonly NotedLetter[]): Promise<void> {
    await this.#host.notes.settle(letters)
    await this.#count()
  }

  #count(): Promise<void> {
    return this.#counting(async () => {
      const open = new Map<string, NotedLetter[]>()
      for (const letter of await this.#host.notes.openLetters())
        open.set(letter.key, [...(open.get(letter.key) ?? []), letter])
      this.#open = open
    })
  }

  async #maintain(): Promise<void> {
    const { env, notes } = this.#host
    await this.#count()
    if (env.monotonicMs() < this.#pruneAt || this.#isClosed) return
    this.#pruneAt = env.monotonicMs() + PRUNE_MS
    await notes.prune(this.run, this.#positionOf(this.run), () => this.#isClosed)
    await this.#count()
  }

  /** Returns the key below which a run has handled all events. A start says nothing, since it can move back. */
  #positionOf(run: RunId): string {
    const { saved } = new Progress(this.#host.records, runName(this.#name, run))
    return saved && !saved.isStart ? saved.key : ''
  }

  /** Unlike `serial`, this awaits `call` directly, so that a stop can tell whether the handler waits for it. */
  async #inTurn(call: () => unknown): Promise<void> {
    const before = this.#lastCall
    const done = new Deferred<void>()
    this.#lastCall = done.promise
    try {
      await before
      await call()
    } finally {
      done.resolve()
    }
  }
}
