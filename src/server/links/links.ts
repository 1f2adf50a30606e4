import type { CommitAsked, CommitPlace } from '../../core/commitment.ts'
import { skerryError } from '../../core/errors.ts'
import type { NodeReport } from '../../core/fleet/report.ts'
import type { Store } from '../../store/store.ts'
import type { Leadership } from '../../sync/leader/leadership.ts'
import type { ReplicationPosition } from '../../sync/peers/lag.ts'
import type { PeerStatus, RepairStatus, SyncStatus } from '../../sync/status.ts'
import type { Sync, SyncExtension } from '../../sync/sync.ts'

/** Limit on the deferred versions counted. */
const MAX_DEFERRED = 1000

/**
 * Runs the node's links. If several servers share one store, only the lease holder runs them, so links start and stop
 * with the lease.
 */
export class Links {
  readonly #store: Store
  readonly #createSync: () => Sync
  readonly #failed: (error: unknown) => void
  readonly #extenders: ((sync: Sync) => void)[] = []
  #sync: Sync
  #running = false
  #stopped = false
  /** Resolves once the previous links have stopped. */
  #ending: Promise<void> = Promise.resolve()
  #unwatch: () => void = () => undefined
  #deferred = 0

  /** @param failed called if the links fail to stop cleanly */
  constructor(store: Store, make: () => Sync, failed: (error: unknown) => void) {
    this.#store = store
    this.#createSync = make
    this.#failed = failed
    this.#sync = make()
  }

  /** True if this server runs the links. */
  get running(): boolean {
    return this.#running
  }

  status(): SyncStatus {
    return this.#sync.status()
  }

  /** The status of all known peers, linked or not. */
  get peers(): readonly PeerStatus[] {
    return this.#sync.peers
  }

  /** Each peer's acknowledged position in this node's feed, by shared key. */
  get positions(): readonly ReplicationPosition[] {
    return this.#sync.fleet.positions.all
  }

  /** The progress of each link's repair. */
  get repairs(): readonly RepairStatus[] {
    return this.#sync.repairs
  }

  /** The latest known report of each node. */
  get fleet(): readonly NodeReport[] {
    return this.#sync.fleet.reports
  }

  /** True once the first sync with the leader is complete. */
  hasSynced(): Promise<boolean> {
    return this.#sync.addresses.hasSynced()
  }

  /** Signals that this node's fleet report has changed. */
  tell(): void {
    if (this.#running) this.#sync.fleet.gossip.changed()
  }

  /** Signals that somebody is reading the fleet status; see `Fleet.look`. */
  look(): void {
    if (this.#running) this.#sync.fleet.look()
  }

  /** The number of versions hidden for a future stamp, capped at 1,000. Updated with the lag. */
  get deferred(): number {
    return this.#deferred
  }

  /** Counts deferred versions and, if this server runs the links, measures the lag; see `Sync.measureLag`. */
  async measureLag(): Promise<void> {
    this.#deferred = (await this.#store.aside(MAX_DEFERRED)).length
    if (this.#running) await this.#sync.measureLag()
  }

  /** Starts the links: at once, or on a shared store whenever this server holds the lease. */
  start(): void {
    if (this.#store.lead === undefined) this.#run()
    else this.#unwatch = this.#store.lead((leads) => (leads ? this.#run() : this.#end()))
  }

  /** Accepts a channel opened by another node. */
  accept(...[channel, holder]: Parameters<Sync['accept']>): void {
    if (this.#running) this.#sync.accept(channel, holder)
    else channel.close('another server of this node runs its links')
  }

  /**
   * Forgets a node; see `Sync.forget`.
   * @throws SKERRY_LEASE_LOST if no server runs the links at the moment
   */
  async forget(nodeId: string): Promise<void> {
    if (this.#running) return this.#sync.forget(nodeId)
    if (this.#store.relay === undefined) throw skerryError('LEASE_LOST')
    await this.#store.relay.ask({ forget: nodeId })
  }

  /**
   * The addresses and moves of leaders.
   * @throws SKERRY_LEASE_LOST if another server runs the links
   */
  get leadership(): Leadership {
    if (!this.#running) throw skerryError('LEASE_LOST')
    return this.#sync.leadership
  }

  /**
   * Adds an extension to the links, and a new one whenever they restart with the lease.
   * @returns a getter of the current extension, which throws SKERRY_LEASE_LOST if another server runs the links
   */
  extend<T extends SyncExtension>(make: (sync: Sync) => T): () => T {
    let extension: T
    const add = (sync: Sync) => void (extension = sync.use(make(sync)))
    this.#extenders.push(add)
    add(this.#sync)
    return () => {
      this.#assertNoOtherServer()
      return extension
    }
  }

  #assertNoOtherServer(): void {
    if (!this.#running && this.#store.lead !== undefined) throw skerryError('LEASE_LOST')
  }

  /**
   * Reserves a slot for a write with a commit level; see `Sync.reserve`.
   * @throws SKERRY_LEASE_LOST if another server runs the links, and so gets the acknowledgements
   */
  async reserve(asked: CommitAsked): Promise<CommitPlace> {
    this.#assertNoOtherServer()
    return this.#sync.reserve(asked)
  }

  /** Closes all links gracefully. */
  async stop(): Promise<void> {
    this.#stopped = true
    this.#unwatch()
    this.#end()
    await this.#ending
  }

  #run(): void {
    if (this.#running || this.#stopped) return
    this.#running = true
    if (this.#store.relay) this.#store.relay.handler = ({ forget }) => this.#sync.forget(forget)
    // Wait for the previous links: they may still be merging.
    const ended = this.#ending
    void ended.then(() => {
      if (this.#running && this.#ending === ended) this.#sync.start()
    })
  }

  #end(): void {
    if (!this.#running) return
    this.#running = false
    if (this.#store.relay) this.#store.relay.handler = undefined
    const sync = this.#sync
    this.#sync = this.#createSync()
    for (const add of this.#extenders) add(this.#sync)
    this.#ending = Promise.all([this.#ending, sync.stop()]).then(
      () => undefined,
      (error: unknown) => this.#failed(error),
    )
  }
}
