import { LeaseWatch } from '../../../core/lease.ts'
import type { Head, Lease as LeaseRecord } from './head.ts'
import type { Keyspace } from './keyspace.ts'

const BEATS = 3

export interface LeaseHost {
  readonly server: string
  newRun(): string
  /** Called with the store's metadata after each heartbeat. */
  onBeat(head: Head | undefined): Promise<void>
  /** Called after this server has won the lease, to load the state that a lease holder needs. */
  won(run: string): Promise<void>
  /** Called when this server may start replicating: it has won the lease and loaded the replication state. */
  ready(): void
  lost(): void
  failed(error: unknown): void
}

/**
 * A lease in Redis that elects one server to run replication and tombstone collection.
 *
 * The holder's heartbeats increment a counter. Each heartbeat extends the lease, measured from when it was sent.
 * The election term serves as the fencing token.
 */
export class Lease {
  readonly #keyspace: Keyspace
  readonly #host: LeaseHost
  readonly #leaseMs: number
  readonly #watch: LeaseWatch
  #term: string | undefined
  #holds = false
  #beatTimer: NodeJS.Timeout | undefined
  #expiry: NodeJS.Timeout | undefined
  #beating: Promise<void> | undefined
  #closed = false

  constructor(keyspace: Keyspace, leaseMs: number, host: LeaseHost) {
    this.#keyspace = keyspace
    this.#leaseMs = leaseMs
    this.#watch = new LeaseWatch(leaseMs)
    this.#host = host
  }

  get term(): string | undefined {
    return this.#term
  }

  /** True once this server holds the lease and is ready to use it. */
  get holds(): boolean {
    return this.#holds
  }

  async open(head: Head): Promise<void> {
    if (head.lease.holder === '') await this.#campaign(head.lease)
    this.#schedule()
  }

  beatNow(): Promise<void> {
    this.#beating ??= this.#heartbeat().finally(() => (this.#beating = undefined))
    return this.#beating
  }

  /** Releases the lease, so that another server can take it at once. */
  async close(): Promise<void> {
    this.#closed = true
    clearTimeout(this.#beatTimer)
    // The caller of the heartbeat gets its error. Closing must go on.
    await Promise.allSettled([this.#beating])
    clearTimeout(this.#expiry)
    const term = this.#term
    this.#term = undefined
    this.#holds = false
    if (term === undefined) return
    const given = [this.#host.server, term, this.#keyspace.channel]
    // If this fails, other servers wait for the lease to expire.
    await this.#keyspace.script('skerryResign', given).catch(() => undefined)
  }

  #schedule(): void {
    if (this.#closed) return
    clearTimeout(this.#beatTimer)
    this.#beatTimer = setTimeout(() => {
      this.beatNow()
        .catch((error: unknown) => this.#host.failed(error))
        .finally(() => this.#schedule())
    }, this.#leaseMs / BEATS).unref()
  }

  async #heartbeat(): Promise<void> {
    const { server } = this.#host
    const sentMs = performance.now()
    const head = await this.#keyspace.beat(server, this.#term ?? '')
    if (this.#closed) return
    await this.#host.onBeat(head)
    if (head === undefined) return
    const { lease } = head
    if (this.#term !== undefined) {
      if (lease.holder === server && lease.term === this.#term) this.#extend(sentMs)
      else this.#lose()
      return
    }
    this.#watch.observe(lease, performance.now())
    if (this.#watch.isFree(lease)) await this.#campaign(lease)
  }

  async #campaign({ holder, term, beat }: LeaseRecord): Promise<void> {
    const { server } = this.#host
    const run = this.#host.newRun()
    const sentMs = performance.now()
    const given = [server, holder, term, beat, run]
    const won = String(await this.#keyspace.script('skerryCampaign', given))
    if (won === '0') return
    this.#term = won
    if (this.#closed) return
    this.#extend(sentMs)
    try {
      await this.#host.won(run)
      if (this.#term === won) this.#holds = true
    } catch (error) {
      this.#lose()
      throw error
    }
    if (this.#holds) this.#host.ready()
  }

  #extend(sentMs: number): void {
    clearTimeout(this.#expiry)
    const leftMs = sentMs + this.#leaseMs - performance.now()
    this.#expiry = setTimeout(() => this.#lose(), Math.max(0, leftMs)).unref()
  }

  #lose(): void {
    clearTimeout(this.#expiry)
    if (this.#term === undefined) return
    this.#term = undefined
    this.#holds = false
    this.#watch.forget()
    this.#host.lost()
  }
}
