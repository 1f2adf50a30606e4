import { randomUUID } from 'node:crypto'
import { LeaseWatch } from '../../../core/lease.ts'
import type { Head } from './tables.ts'

/** The fewest beats in the period of a lease. */
const BEATS = 6

/** The longest pause between beats, since a server that starts or recovers waits for the next one. */
const MAX_PAUSE_MS = 500

/** A server's part in the lease on a store's links. A holder learns of its loss from the row that each commit locks. */
export class Lease {
  readonly server = randomUUID()
  /** The fencing number, while this server holds the lease. */
  term: number | undefined
  /** True if any server has renewed or taken the lease since the last {@link Lease.forget}. */
  isAlive = false
  readonly #periodMs: number
  readonly #listeners = new Set<(leads: boolean) => void>()
  readonly #watch: LeaseWatch
  #lastBeat: number | undefined

  constructor(periodMs: number) {
    this.#periodMs = periodMs
    // A long gap between two polls counts as one beat: the database may have delayed the lease holder too.
    this.#watch = new LeaseWatch(periodMs, periodMs / BEATS)
  }

  watch(listener: (leads: boolean) => void): () => void {
    this.#listeners.add(listener)
    listener(this.term !== undefined)
    return () => this.#listeners.delete(listener)
  }

  observe(head: Head): void {
    if (this.#lastBeat !== undefined && head.beat > this.#lastBeat) this.isAlive = true
    this.#lastBeat = head.beat
    this.#watch.observe(head, performance.now())
  }

  isLost({ holder, term }: Head): boolean {
    return this.term !== undefined && (holder !== this.server || term !== this.term)
  }

  /** True if this server should renew the lease now, or take it. */
  isDue(head: Head): boolean {
    if (this.term === undefined) return head.holder === this.server || this.#watch.isFree(head)
    return this.#watch.silentMs(head) >= Math.min(this.#periodMs / BEATS, MAX_PAUSE_MS)
  }

  hold(term: number | undefined): void {
    if (term === this.term) return
    this.term = term
    for (const listener of this.#listeners) listener(term !== undefined)
  }

  forget(): void {
    this.isAlive = false
    this.#lastBeat = undefined
    this.#watch.forget()
    this.hold(undefined)
  }
}
