import type { CommitAsked, CommitPlace } from '../../core/commitment.ts'
import { skerryError } from '../../core/errors.ts'
import type { NodeReport } from '../../core/fleet/report.ts'
import type { Store } from '../../store/store.ts'
import type { Leadership } from '../../sync/leader/leadership.ts'
import type { ReplicationPosition } from '../../sync/peers/lag.ts'
import type { PeerStatus, RepairStatus, SyncStatus } from '../../sync/status.ts'
import type { Rollouts } from '../../sync/rollout/rollouts.ts'
import type { Sync } from '../../sync/sync.ts'

/** The most deferred versions that are counted. */
const MAX_DEFERRED = 1000

/**
 * The links of the node, while this server is the one to run them. Where several servers share a store, one of
 * them does; whenever that changes, links begin anew or end.
 */
export class Links {
  readonly #store: Store
  readonly #make: () => Sync
  readonly #failed: (error: unknown) => void
  #sync: Sync
  #running = false
  #stopped = false
  /** The end of what ran before. */
  #ending: Promise<void> = Promise.resolve()
  #unwatch: () => void = () => undefined
  #deferred = 0

  /** @param failed what could not be ended in order */
  constructor(store: Store, make: () => Sync, failed: (error: unknown) => void) {
    this.#store = store
    this.#make = make
    this.#failed = failed
    this.#sync = make()
  }

  /** True if this server runs them. */
  get running(): boolean {
    return this.#running
  }

  status(): SyncStatus {
    return this.#sync.status()
  }

  /** The nodes that this one has been linked with. */
  get peers(): readonly PeerStatus[] {
    return this.#sync.peers
  }

  /** The place in this node's feed that each peer has reached, by shared key. */
  get positions(): readonly ReplicationPosition[] {
    return this.#sync.positions.all
  }

  /** The progress of each link's repair. */
  get repairs(): readonly RepairStatus[] {
    return this.#sync.repairs
  }

  /** How all nodes are, as far as this one knows. */
  get fleet(): readonly NodeReport[] {
    return this.#sync.fleet.reports
  }

  /** True once the node has had all that its leader shares, see `FirstSync`. */
  hasSynced(): Promise<boolean> {
    return this.#sync.firstSync.isOver()
  }

  /** There is news of this node that its links don't show. */
  tell(): void {
    if (this.#running) this.#sync.fleet.changed()
  }

  /** Somebody wants to know how the nodes are, see `Fleet.look`. */
  look(): void {
    if (this.#running) this.#sync.fleet.look()
  }

  /** How many versions readers don't see yet, as they are stamped ahead; counted with the lag, up to 1,000. */
  get deferred(): number {
    return this.#deferred
  }

  /** Has it counted what peers lack, see `Sync.measureLag`; only the server that runs the links can tell. */
  async measureLag(): Promise<void> {
    this.#deferred = (await this.#store.aside(MAX_DEFERRED)).length
    if (this.#running) await this.#sync.measureLag()
  }

  /** Runs the links from now on, whenever this server is the one to do so. */
  start(): void {
    if (this.#store.lead === undefined) this.#run()
    else this.#unwatch = this.#store.lead((leads) => (leads ? this.#run() : this.#end()))
  }

  /** Takes a channel that another node has opened. */
  accept(...[channel, holder]: Parameters<Sync['accept']>): void {
    if (this.#running) this.#sync.accept(channel, holder)
    else channel.close('another server of this node runs its links')
  }

  /**
   * Has the cluster go on without a node, see `Sync.forget`.
   * @throws SKERRY_LEASE_LOST if no server runs the links at the moment
   */
  async forget(nodeId: string): Promise<void> {
    if (this.#running) return this.#sync.forget(nodeId)
    if (this.#store.relay === undefined) throw skerryError('LEASE_LOST')
    await this.#store.relay.ask({ forget: nodeId })
  }

  /**
   * Where leaders are and move, see `Leadership`.
   * @throws SKERRY_LEASE_LOST if another server runs the links
   */
  get leadership(): Leadership {
    if (!this.#running) throw skerryError('LEASE_LOST')
    return this.#sync.leadership
  }

  /** @throws SKERRY_LEASE_LOST if another server runs the links */
  get rollouts(): Rollouts {
    if (!this.#running && this.#store.lead !== undefined) throw skerryError('LEASE_LOST')
    return this.#sync.rollouts
  }

  /**
   * Takes a place for a write that is to wait for other nodes, see `Sync.reserve`.
   * @throws SKERRY_LEASE_LOST if another server runs the links, and so is the one to hear of it
   */
  async reserve(asked: CommitAsked): Promise<CommitPlace> {
    if (!this.#running && this.#store.lead !== undefined) throw skerryError('LEASE_LOST')
    return this.#sync.reserve(asked)
  }

  /** Ends all links, in order. */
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
    // Links of before must have ended: what they still merge belongs to their time.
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
    this.#sync = this.#make()
    this.#ending = Promise.all([this.#ending, sync.stop()]).then(
      () => undefined,
      (error: unknown) => this.#failed(error),
    )
  }
}
