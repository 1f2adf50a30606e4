import { type Entry, timestampOf } from '../../../core/entry.ts'
import { type Env, randomId } from '../../../core/env.ts'
import { SkerryError, skerryError } from '../../../core/errors.ts'
import { DEFAULT_MAX_CLOCK_DRIFT_MS, HybridClock } from '../../../core/hlc.ts'
import { DeferredVersions } from '../../../store/clock/deferred.ts'
import type { Group } from '../../../store/commit/group.ts'
import { PeerPositions } from '../../../store/epochs/peer-positions.ts'
import { FailoverWarning } from '../../../cluster/redis/failover.ts'
import { Committer } from './committer.ts'
import { RedisDigests } from './digests.ts'
import { checkDurability } from './durability.ts'
import { Follower, type CommitNotice } from './follower.ts'
import type { Head } from './head.ts'
import { RedisHealth } from './health.ts'
import { Epochs } from './epochs.ts'
import type { Keyspace } from './keyspace.ts'
import { RedisQueue } from './queue.ts'
import { Lease } from './lease.ts'
import { merging } from './merge.ts'
import type { ResolvedRedisOptions } from './options.ts'
import { RedisRelay } from './relay.ts'
import { GcMetadata, type GcUpdate } from './gc-metadata.ts'
import { storedAfter, type Step } from './steps.ts'

export interface Opened {
  readonly keyspace: Keyspace
  readonly options: ResolvedRedisOptions
  readonly env: Env
  readonly maxClockDriftMs: number | undefined
  readonly tombstoneTtlMs: number | undefined
  readonly head: Head
  readonly durable: boolean
  readonly warn?: ((message: string) => void) | undefined
}

/**
 * One of the servers that share a store on Redis. Connects the parts that commit writes, follow the other servers'
 * changes and hold the lease.
 */
export class NodeServer {
  readonly id: string
  readonly keyspace: Keyspace
  readonly clock: HybridClock
  readonly epochs: Epochs
  readonly committer: Committer
  readonly queue: RedisQueue
  readonly follower: Follower
  readonly lease: Lease
  readonly digests: RedisDigests
  readonly health: RedisHealth
  readonly relay: RedisRelay
  readonly env: Env
  readonly #options: ResolvedRedisOptions
  readonly #failover: FailoverWarning
  readonly #leadListeners = new Set<(leads: boolean) => void>()
  readonly gcMetadata: GcMetadata
  #ledger: PeerPositions
  #deferred: DeferredVersions
  #durable: boolean
  #available = true
  /**
   * Redis's sequence number at the last heartbeat. If this server is still behind it at the next, a message was lost.
   */
  #seqAtLastBeat = 0
  #lost: readonly Entry[] = []
  /** True if Redis has lost writes, and listeners have not yet been told to reload. */
  #isRewound = false
  /**
   * True if another server may have stored future-dated versions. The lease holder must then set a timer to reveal
   * them.
   */
  #mayHaveDeferred = false
  #closing: Promise<void> | undefined

  constructor(opened: Opened) {
    const { keyspace, options, env, maxClockDriftMs, tombstoneTtlMs, head, durable } = opened
    this.id = randomId(env)
    this.env = env
    this.#options = options
    this.keyspace = keyspace
    this.#durable = durable
    this.#failover = new FailoverWarning('store', opened.warn)
    this.health = new RedisHealth(env, options.leaseMs)
    this.relay = new RedisRelay(keyspace, env, options.timeoutMs)
    const drift = maxClockDriftMs ?? DEFAULT_MAX_CLOCK_DRIFT_MS
    this.clock = new HybridClock(() => env.now(), head.mark, drift)
    this.#ledger = new PeerPositions(head.identity.acknowledgedTo)
    this.gcMetadata = new GcMetadata(keyspace)
    this.digests = new RedisDigests(keyspace, env)
    this.follower = new Follower(keyspace, options, this.#followerHost())
    this.epochs = new Epochs(keyspace, env, this.#epochHost(), head.identity)
    this.committer = new Committer(keyspace, this.#commitHost(tombstoneTtlMs))
    this.queue = new RedisQueue(keyspace, this.committer)
    this.lease = new Lease(keyspace, options.leaseMs, this.#leaseHost())
    this.#deferred = this.#newDeferred()
  }

  get durable(): boolean {
    return this.#durable
  }

  get available(): boolean {
    return this.#available
  }

  get closed(): boolean {
    return this.#closing !== undefined
  }

  /** The replication progress of each peer. It is up to date only on the server that holds the lease. */
  get ledger(): PeerPositions {
    return this.#ledger
  }

  get deferred(): DeferredVersions {
    return this.#deferred
  }

  /** Reports whether this server holds the lease, at once and on each change. Returns a function that unsubscribes. */
  lead(listener: (leads: boolean) => void): () => void {
    this.#leadListeners.add(listener)
    listener(this.lease.holds)
    return () => this.#leadListeners.delete(listener)
  }

  async begin(head: Head): Promise<void> {
    this.#failover.note(head.isFailoverUnsafe)
    await this.follower.open({ seq: head.seq, released: head.released })
    this.keyspace.follow({
      back: () => this.#beatNow(),
      failed: () => (this.#available = false),
    })
    if (!this.epochs.fits(head)) await this.epochs.syncEpoch()
    await this.gcMetadata.load()
    await this.lease.open(head)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    await this.queue.close()
    await this.lease.close()
    this.#deferred.close()
    this.follower.close()
    this.keyspace.close()
  }

  submitFenced<T>(run: (group: Group) => T, paths: readonly string[]): Promise<T> {
    return this.queue.submit({ paths, fenced: true, run })
  }

  /**
   * Gives the change feed a new id (epoch), forcing peers to resynchronise. This server must hold the leader lease.
   * @param mark a lower value for the store's highest timestamp; pass it after the clock has run ahead
   */
  async renewEpoch(mark?: bigint): Promise<void> {
    const { term } = this.lease
    if (term === undefined) throw skerryError('LEASE_LOST')
    await this.epochs.renew(term, mark)
  }

  #newDeferred(): DeferredVersions {
    const submit = this.submitFenced.bind(this)
    return new DeferredVersions(this.env, this.keyspace, this.clock, submit)
  }

  /** Runs a heartbeat immediately. After a failure, the next scheduled heartbeat retries. */
  #beatNow(): void {
    if (this.#closing !== undefined) return
    this.lease.beatNow().catch(() => (this.#available = false))
  }

  #commitHost(tombstoneTtlMs: number | undefined): ConstructorParameters<typeof Committer>[1] {
    return {
      env: this.env,
      server: this.id,
      clock: this.clock,
      health: this.health,
      seq: () => this.follower.seq,
      epoch: () => this.epochs.epoch,
      term: () => this.lease.term,
      context: () => ({
        nodeId: this.epochs.nodeId,
        epoch: this.epochs.epoch,
        hash: this.env.hash,
        tombstoneTtlMs,
        horizon: (path) => this.gcMetadata.horizons.at(path),
        horizons: (group) => this.gcMetadata.horizons.staged(group),
        withheld: (path) => this.gcMetadata.withheld(path),
        acknowledged: (path, seq) => this.ledger.wasAcknowledged(path, seq),
      }),
      gcRevision: () => this.gcMetadata.revision,
      reloadGcMetadata: () => this.gcMetadata.load(),
      committed: (group, reached, gc) => this.#committed(group, reached, gc),
      syncEpoch: () => this.epochs.syncEpoch(),
    }
  }

  #committed(group: Group, reached: CommitNotice, gc: GcUpdate): void {
    const afterwards = (): void => {
      this.gcMetadata.apply(gc)
      group.finish()
      if (this.lease.holds) this.#deferred.follow(group)
    }
    this.follower.take({ ...reached, afterwards })
  }

  #followerHost(): ConstructorParameters<typeof Follower>[2] {
    return {
      env: this.env,
      server: this.id,
      epoch: () => this.epochs.epoch,
      known: (path) => this.committer.known(path),
      seen: (steps, point) => {
        for (const step of steps) this.#applyStep(step)
        this.digests.follow(steps, point)
      },
      missed: () => {
        this.digests.reset()
        this.#mayHaveDeferred = true
      },
      relayed: (text) => this.relay.receive(text),
      ownCommitNotice: (commit, reached) => {
        if (!this.committer.notified(commit, reached)) {
          this.follower.take({ ...reached, steps: undefined })
        }
      },
      headChanged: () => this.#beatNow(),
      // The next heartbeat retries the read.
      failed: () => undefined,
    }
  }

  #applyStep(step: Step): void {
    if (step.collected) {
      this.committer.collected(step.change.entry.path, step.change.seq)
    } else {
      const stored = storedAfter(step)
      this.committer.cache(stored)
      this.#mayHaveDeferred ||= stored.visibleEntry !== undefined
    }
    this.clock.observe(timestampOf(step.change.entry))
  }

  #epochHost(): ConstructorParameters<typeof Epochs>[2] {
    return {
      server: this.id,
      follower: this.follower,
      checkDurability: () => this.#checkDurability(),
      rewound: (to) => this.#rewound(to),
      renewed: (head, lost, own) => this.#renewed(head, lost, own),
    }
  }

  async #checkDurability(): Promise<void> {
    try {
      this.#durable = await checkDurability(this.keyspace.client, this.#options.durability)
    } catch (error) {
      if (error instanceof SkerryError && error.code === 'SKERRY_REDIS_NOT_DURABLE') {
        this.#durable = false
        this.health.noteUnsafe(error.message)
      }
      throw error
    }
  }

  #rewound(to: number): void {
    const { seq, oldest } = this.follower
    // Reports no damage if this server can write all lost changes again.
    if (to > 0 && oldest <= to + 1) return
    this.#isRewound = true
    const loss = to === 0 ? 'was emptied' : `went back to change ${to}`
    this.health.damage.note(
      `Redis ${loss} after change ${seq}; this server writes the last ${seq - oldest + 1} again`,
    )
  }

  #renewed(head: Head, lost: readonly Entry[], own: boolean): void {
    this.#ledger.clearCheckpoints()
    this.#ledger.raiseFloor(head.identity.acknowledgedTo)
    this.committer.forget()
    this.gcMetadata.forget()
    // Another server may have lowered the high-water mark after a clock ran ahead.
    if (this.clock.isAhead(this.clock.mark)) this.clock.lower(head.mark)
    const { seq, released } = this.follower.at
    const at = { seq: Math.min(seq, head.seq), released: Math.min(released, head.released) }
    this.follower.restartAt(at)
    this.follower.catchUpSoon()
    this.#lost = [...this.#lost, ...lost]
    if (own || !this.lease.holds) return
    // Restarts the links, since their handshakes named the old epoch.
    this.#announceLead(false)
    this.#announceLead(true)
  }

  /** Writes back the entries that Redis has lost, from this server's memory. Newer versions in Redis win. */
  async #restore(): Promise<void> {
    const lost = this.#lost
    if (lost.length === 0) return
    await this.queue.submit(merging(lost, { peer: '' }, this.#ledger, 'in parts'))
    this.#lost = this.#lost.slice(lost.length)
  }

  #leaseHost(): ConstructorParameters<typeof Lease>[2] {
    return {
      server: this.id,
      newRun: () => randomId(this.env),
      onBeat: (head) => this.#onBeat(head),
      won: (run) => this.#onLeaseWon(run),
      ready: () => this.#announceLead(true),
      lost: () => {
        this.#deferred.close()
        this.#announceLead(false)
      },
      failed: () => (this.#available = false),
    }
  }

  async #onBeat(head: Head | undefined): Promise<void> {
    if (!this.epochs.fits(head)) await this.epochs.syncEpoch()
    else if (this.follower.seq < this.#seqAtLastBeat) await this.follower.catchUp()
    if (head !== undefined) this.#seqAtLastBeat = head.seq
    if (head !== undefined && head.gcRevision !== this.gcMetadata.revision)
      await this.gcMetadata.load()
    if (head !== undefined) this.#failover.note(head.isFailoverUnsafe)
    if (head?.memory) this.health.noteMemory(head.memory)
    await this.#restore()
    if (this.#isRewound) this.follower.publishRewind()
    this.#isRewound = false
    if (this.#mayHaveDeferred && this.lease.holds) {
      this.#mayHaveDeferred = false
      await this.#deferred.review().catch((error: unknown) => {
        this.#mayHaveDeferred = true
        throw error
      })
    }
    this.#available = true
  }

  async #onLeaseWon(run: string): Promise<void> {
    const head = await this.keyspace.head()
    if (head === undefined || !this.epochs.fits(head)) await this.epochs.syncEpoch()
    else this.epochs.began(run, head)
    await this.follower.catchUp()
    await this.gcMetadata.load()
    const floor = this.epochs.acknowledgedTo
    this.#ledger = await PeerPositions.load(this.keyspace, floor)
    this.#deferred = this.#newDeferred()
    await this.#deferred.review()
    await this.#deferred.trim()
  }

  #announceLead(leads: boolean): void {
    for (const listener of [...this.#leadListeners]) listener(leads)
  }
}
