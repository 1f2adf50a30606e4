import { type CancelTimer, type Env, wallMs } from '../../core/env.ts'
import { serial } from '../../core/serial.ts'
import { keyAt, keyTimeMs } from '../log/key.ts'
import type { Records } from '../log/records.ts'
import type { ConsumerStatus } from '../peers/consumer-status.ts'
import { lastDeadLetterOf } from './dead-letters.ts'
import { hasNotes, localNoteStore, Notes } from './notes.ts'
import { Progress } from './progress.ts'
import { latestRuns, notesName, parseName } from './runs.ts'
import { readWaiting } from './sole-runner.ts'
import type { ScanOptions, StoredText } from '../reading/reader.ts'
import { namesWithProgress } from './unread.ts'

export interface StoppedHost {
  readonly env: Env
  readonly records: Records
  scan(options: ScanOptions): AsyncIterable<readonly StoredText[]>
  /** Returns the retention cutoff. */
  start(): string
  isShared(name: string): boolean
  /** Learns which of these keys the other members of a shared consumer have handled. */
  merge(name: string, keys: readonly string[]): Promise<void>
  runInBackground(work: () => Promise<unknown>): void
}

interface Measured {
  /** The key of the consumer's next event, if one waits. */
  next?: string | undefined
  lastDeadLetter?: ConsumerStatus['lastDeadLetter']
  openDeadLetters?: number
}

const MEASURE_MS = 10_000

const areNotes = (stored: string): boolean => parseName(stored).run === undefined

/** Measures the lag of the consumers that have saved progress on this node, but don't run. */
export class StoppedConsumers {
  readonly #host: StoppedHost
  readonly #isInUse: (name: string) => boolean
  readonly #waiting = new Map<string, Measured>()
  readonly #inTurn = serial()
  #cancelTimer: CancelTimer | undefined
  #isClosed = false

  /** @param isInUse true for a consumer that runs, or whose progress is being deleted */
  constructor(host: StoppedHost, isInUse: (name: string) => boolean) {
    this.#host = host
    this.#isInUse = isInUse
  }

  get status(): ConsumerStatus[] {
    const nowMs = wallMs(this.#host.env)
    const stored = [...this.#waiting].map(([name, measured]) => {
      const { next = '', lastDeadLetter, openDeadLetters = 0 } = measured
      const lagMs = Math.max(0, nowMs - (keyTimeMs(next) ?? nowMs))
      return {
        name,
        lagMs,
        ...readWaiting(this.#host.records, parseName(name).name),
        ...(lastDeadLetter && { lastDeadLetter }),
        ...(openDeadLetters > 0 && { openDeadLetters }),
      }
    })
    return latestRuns(stored).filter(({ name }) => !this.#isInUse(name))
  }

  /** Finds the consumers of earlier runs of this node. */
  async open(): Promise<void> {
    for (const name of await namesWithProgress(this.#host.records))
      if (!this.#isInUse(name) && !areNotes(name)) this.#waiting.set(name, {})
    this.#measureSoon()
  }

  add(name: string): void {
    if (this.#isClosed || areNotes(name)) return
    this.#waiting.set(name, {})
    this.#measureSoon()
  }

  delete(name: string): void {
    this.#waiting.delete(name)
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTimer?.()
  }

  #measureSoon(delayMs = 0): void {
    this.#cancelTimer?.()
    if (this.#isClosed || this.#waiting.size === 0) return
    this.#cancelTimer = this.#host.env.setTimer(delayMs, () => {
      this.#host.runInBackground(() =>
        this.#inTurn(() => this.#measure()).finally(() => this.#measureSoon(MEASURE_MS)),
      )
    })
  }

  async #measure(): Promise<void> {
    for (const [name, waiting] of this.#waiting) {
      if (this.#isClosed) return
      waiting.lastDeadLetter = lastDeadLetterOf(this.#host.records, name)
      waiting.openDeadLetters = await this.#countDeadLetters(parseName(name).name)
      const { next } = waiting
      // Other members may have handled the next event of a shared consumer since.
      const isValid = next !== undefined && next >= this.#host.start() && !this.#host.isShared(name)
      const known = isValid ? next : undefined
      waiting.next = (await this.#findNext(name, known)) ?? known
    }
  }

  async #countDeadLetters(name: string): Promise<number> {
    const { records } = this.#host
    if (!hasNotes(records, name)) return 0
    const notes = new Notes(name, localNoteStore(records, notesName(name)))
    await notes.removeSettled(() => this.#isClosed)
    const letters = await notes.openLetters()
    return new Set(letters.map(({ key }) => key)).size
  }

  /** Finds the first unhandled event after the newest handled one. Any earlier one would take a scan of all keys. */
  async #findNext(name: string, to: string | undefined): Promise<string | undefined> {
    const { env, records } = this.#host
    const progress = new Progress(records, name)
    await progress.load()
    const newest = (await progress.newestBelow(to ?? keyAt(wallMs(env)))) ?? ''
    const from = newest > progress.position ? newest : progress.position
    for await (const page of this.#host.scan({ from, to, maxUnreachable: Infinity })) {
      const unhandled = page.map(({ key }) => key).filter((key) => !progress.has(key))
      if (unhandled.length > 0 && this.#host.isShared(name)) {
        await this.#host.merge(name, unhandled)
        await progress.load()
      }
      if (this.#isClosed) break
      const next = unhandled.find((key) => !progress.has(key))
      if (next !== undefined) return next
    }
    return undefined
  }
}
