import type { CancelTimer, Env } from '../../core/env.ts'
import { sleep } from '../../core/sleep.ts'
import { restAfter } from '../../core/time-slice.ts'
import type { PrefixDigest } from '../peers/storage.ts'
import type { Records } from './records.ts'

export interface DigestParts {
  readonly env: Env
  readonly records: Records
  /** The prefix of the storage keys of all events. */
  readonly prefix: string
  readonly scrubIntervalMs: number
  readonly failed: (error: unknown) => void
}

/** The length of a key up to its hour, such as `20260131T09`. */
export const HOUR_LENGTH = 11

/** The lengths of a key up to its month, day and hour. They don't depend on a node's `interval`. */
export const PREFIX_LENGTHS = [6, 8, HOUR_LENGTH] as const

/** Sorts after all keys with the prefix that it follows. */
export const PREFIX_END = '~'

/** A count of events, and two 48-bit sums of their hashes. The order of the events makes no difference. */
type Sum = readonly [events: number, high: number, low: number]

const EMPTY: Sum = [0, 0, 0]
const MODULUS = 2 ** 48

/**
 * Keeps a digest of each hour of an event log, in memory.
 *
 * A write only marks its hour as unknown, so puts pay for no hashing. Unknown hours are read in the background when
 * digests are asked for. A slow scrub rereads all hours, so that a damaged or lost record changes its digest.
 */
export class LogDigests {
  readonly #parts: DigestParts
  /** The sum of each hour that may have events; undefined while unknown. */
  readonly #hours = new Map<string, Sum | undefined>()
  readonly #closing = new AbortController()
  /** False until all hours have been read once. */
  #isReady = false
  #isRefreshDue = false
  #isWorking = false
  /** The hours that the running scrub has yet to read. */
  #unscrubbed: string[] = []
  /** The hour that is being read. Cleared if it changes meanwhile. */
  #reading: string | undefined
  #cancelScrub: CancelTimer | undefined
  /** The last write that was recorded, since many events share one. */
  #lastWrite: { readonly hour: string; readonly done: Promise<void> } | undefined

  constructor(parts: DigestParts) {
    this.#parts = parts
  }

  /** Returns the digests of the months, days or hours within `prefix`; undefined until the log has been read once. */
  within(prefix: string): PrefixDigest[] | undefined {
    const length = PREFIX_LENGTHS.find((one) => one > prefix.length) ?? HOUR_LENGTH
    const sums = new Map<string, Sum | undefined>()
    for (const [hour, sum] of this.#hours) {
      if (!hour.startsWith(prefix)) continue
      const part = hour.slice(0, length)
      const before = sums.has(part) ? sums.get(part) : EMPTY
      sums.set(part, before && sum && add(before, sum))
    }
    const digests = [...sums].map(([part, sum]) => digestOf(part, sum))
    const isReady = this.#isReady
    if (!isReady || digests.some(([, , digest]) => digest === '')) {
      this.#isRefreshDue = true
      void this.#work()
    }
    return isReady ? digests : undefined
  }

  /** Returns the digest of an hour if it is known, and starts no work otherwise. */
  known(hour: string): PrefixDigest | undefined {
    const sum = this.#hours.get(hour)
    return sum && digestOf(hour, sum)
  }

  /** Records the write of an event. Call it before anybody else waits for `done`. */
  written(key: string, done: Promise<void>): void {
    if (this.#lastWrite?.done === done && key.startsWith(this.#lastWrite.hour)) return
    const hour = key.slice(0, HOUR_LENGTH)
    this.#lastWrite = { hour, done }
    const changed = () => this.#changed(hour)
    done.then(changed, changed)
  }

  /** Has the hours reread for which `isSuspect` returns true. */
  invalidate(isSuspect: (hour: string) => boolean): void {
    for (const hour of this.#hours.keys()) if (isSuspect(hour)) this.#changed(hour)
  }

  close(): void {
    this.#closing.abort()
    this.#cancelScrub?.()
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted
  }

  #changed(hour: string): void {
    this.#hours.set(hour, undefined)
    if (this.#reading === hour) this.#reading = undefined
  }

  /** Reads one hour at a time: first the hours without a known digest, then the hours due for scrubbing. */
  async #work(): Promise<void> {
    if (this.#isWorking) return
    this.#isWorking = true
    while (!this.#isClosed && (this.#isRefreshDue || this.#unscrubbed.length > 0)) {
      try {
        await (this.#isRefreshDue ? this.#refresh() : this.#read(this.#unscrubbed.pop()!, true))
      } catch (error) {
        if (this.#reading !== undefined) this.#changed(this.#reading)
        if (!this.#isClosed) this.#parts.failed(error)
      }
    }
    this.#isWorking = false
    this.#scheduleScrub()
  }

  #scheduleScrub(): void {
    const { env, scrubIntervalMs } = this.#parts
    if (this.#isClosed) return
    this.#cancelScrub ??= env.setTimer(scrubIntervalMs, () => {
      this.#cancelScrub = undefined
      this.#unscrubbed = [...this.#hours.keys()]
      void this.#work()
    })
  }

  async #refresh(): Promise<void> {
    this.#isRefreshDue = false
    if (!this.#isReady) await this.#findHours()
    for (const [hour, sum] of [...this.#hours]) {
      if (sum === undefined && !this.#isClosed) await this.#read(hour, false)
    }
    this.#isReady = true
  }

  async #findHours(): Promise<void> {
    const { env, records, prefix } = this.#parts
    for (let from = prefix; !this.#isClosed; await env.nextSlice?.(false)) {
      const [first] = await records.range({ from, below: prefix + PREFIX_END, limit: 1 })
      if (first === undefined) return
      const hour = first[0].slice(prefix.length, prefix.length + HOUR_LENGTH)
      this.#changed(hour)
      from = prefix + hour + PREFIX_END
    }
  }

  /** Computes the sum of an hour, and gives up if the hour changes meanwhile. */
  async #read(hour: string, isSlow: boolean): Promise<void> {
    const { env, records, prefix } = this.#parts
    this.#reading = hour
    let sum = EMPTY
    let sinceMs = env.monotonicMs()
    const keys = { from: prefix + hour, below: prefix + hour + PREFIX_END }
    for await (const page of records.pages(keys)) {
      for (const [key, text] of page) sum = add(sum, sumOf(env.hash(key + text)))
      if (isSlow) await sleep(env, restAfter(env.monotonicMs() - sinceMs), this.#closing.signal)
      else await env.nextSlice?.(false)
      if (this.#reading !== hour || this.#isClosed) return
      sinceMs = env.monotonicMs()
    }
    if (this.#reading !== hour) return
    this.#reading = undefined
    if (sum[0] === 0) this.#hours.delete(hour)
    else this.#hours.set(hour, sum)
  }
}

function digestOf(prefix: string, sum: Sum | undefined): PrefixDigest {
  return sum ? [prefix, sum[0], `${sum[1].toString(36)}-${sum[2].toString(36)}`] : [prefix, 0, '']
}

function sumOf(hash: string): Sum {
  return [1, Number.parseInt(hash.slice(0, 12), 16), Number.parseInt(hash.slice(12, 24), 16)]
}

function add(a: Sum, b: Sum): Sum {
  return [a[0] + b[0], (a[1] + b[1]) % MODULUS, (a[2] + b[2]) % MODULUS]
}
