import { messageOf, skerryError } from '../../core/errors.ts'
import { counted, listed } from '../../core/fleet/format.ts'
import type { ResolvedOptions } from '../options.ts'
import { isConflict, isExpired } from '../peers/attempt.ts'
import type { PeerBook, PlacedPeer } from '../peers/peers.ts'
import type { ReplicaStore } from '../peers/storage.ts'
import type { RepairReport } from '../placement/census.ts'
import type { ReplicaPlaces } from '../placement/replica-places.ts'
import type { Nodes } from '../reading/nodes.ts'
import type { AntiEntropy } from './anti-entropy.ts'
import type { Hint } from './hints.ts'

export interface DecommissionProgress {
  /** The first pass over the log copies, and later ones verify. */
  readonly phase: 'copying' | 'verifying'
  /** The number of events that this pass has checked. */
  readonly events: number
  /** The key that this pass has reached; empty at its start. */
  readonly key: string
}

export interface DecommissionOptions {
  /** Awaited after the first checks, while the node still takes puts. Move the work that puts events here. */
  readonly beforeLeaving?: (() => Promise<void>) | undefined
  /** Called once the node has stopped taking replicas, and then after each batch of events. */
  readonly onProgress?: ((progress: DecommissionProgress) => void) | undefined
}

export interface DecommissionReport {
  /** The number of this node's events. Each was seen on enough other nodes. */
  readonly events: number
  /** The number of replicas that this run has made, including those from hints. */
  readonly copied: number
}

export interface DecommissionHost {
  readonly options: ResolvedOptions
  readonly store: ReplicaStore
  readonly nodes: Nodes
  readonly peers: PeerBook
  readonly places: ReplicaPlaces
  readonly antiEntropy: AntiEntropy
  /** Resolves once no put is in flight. */
  putsSettled(): Promise<void>
  isClosed(): boolean
}

/** The most passes over the log. One copies and one verifies; the others make up for timeouts. */
const MAX_PASSES = 5

const HINTS_AT_ONCE = 64

/**
 * Hands this node's events and hints to the nodes that stay.
 *
 * The node first refuses new replicas, durably, and only then looks at the others. So its log can't grow during the
 * handover, and of two nodes that begin at once, at least one sees that the other is leaving.
 */
export class Decommission {
  readonly #host: DecommissionHost
  #running: Promise<DecommissionReport> | undefined
  #isCancelled = false

  constructor(host: DecommissionHost) {
    this.#host = host
  }

  /** Starts the handover. While one runs, returns the result of that. */
  run(options: DecommissionOptions): Promise<DecommissionReport> {
    if (this.#running) return this.#running
    this.#isCancelled = false
    return (this.#running = this.#run(options).finally(() => (this.#running = undefined)))
  }

  /** Ends a running handover, and accepts replicas again. */
  async cancel(): Promise<void> {
    while (this.#running) {
      this.#isCancelled = true
      await this.settled()
    }
    await this.#setLeaving(false)
  }

  /** Resolves once the running handover has ended. Its caller gets the error, if any. */
  async settled(): Promise<void> {
    await Promise.allSettled([this.#running ?? Promise.resolve()])
  }

  async #run({ beforeLeaving, onProgress }: DecommissionOptions): Promise<DecommissionReport> {
    const { antiEntropy } = this.#host
    await this.#begin(beforeLeaving)
    let copied = 0
    for (let pass = 1; ; pass++) {
      const phase = pass === 1 ? 'copying' : 'verifying'
      const report = (events: number, key: string) => onProgress?.({ phase, events, key })
      report(0, '')
      await this.#host.putsSettled()
      const hints = await this.#handOverHints()
      const { list } = this.#host.peers
      const found = await antiEntropy.repair({ onProgress: report }, 'own', () => this.#isStopped)
      this.#assertNotStopped()
      copied += hints.delivered + found.copied
      const why = hints.failure ?? shortfallOf(found) ?? this.#removedOf(list)
      if (why === undefined) return { events: found.events, copied }
      if (pass === MAX_PASSES || found.conflicts > 0) throw this.#incomplete(why)
    }
  }

  /** Names the peers that were removed during a pass, in which they have counted as holders. */
  #removedOf(before: readonly PlacedPeer[]): string | undefined {
    const removed = before.flatMap(({ id }) => (this.#host.peers.get(id) ? [] : id))
    return removed.length === 0 ? undefined : `${listed(removed)} left meanwhile; run it again`
  }

  async #begin(beforeLeaving: DecommissionOptions['beforeLeaving']): Promise<void> {
    const wasLeaving = this.#host.store.isLeaving === true
    await this.#assertOthersSuffice()
    if (beforeLeaving) {
      this.#assertNotStopped()
      await beforeLeaving().finally(() => this.#assertNotStopped())
    }
    await this.#setLeaving(true)
    try {
      await this.#assertOthersSuffice()
    } catch (error) {
      if (!wasLeaving) await this.#setLeaving(false)
      throw error
    }
  }

  async #assertOthersSuffice(): Promise<void> {
    const { options, peers, nodes } = this.#host
    const refuse = (why: string) => skerryError('EVENTS_DECOMMISSION_REFUSED', options.id, why)
    if (!peers.isComplete) throw refuse('it does not know the other members yet; start them')
    const { list } = peers
    const asked = await Promise.allSettled(
      list.map(async (peer) => peer.available && nodes.first(peer)),
    )
    const staying = peers.staying.length
    if (staying < options.replicationFactor) {
      throw refuse(
        `${counted(staying, 'member')} would stay for ${counted(options.replicationFactor, 'replica')} of each event; ` +
          'add a node first, or replace this machine under the same id',
      )
    }
    const silent = list.filter((_, at) => asked[at]!.status === 'rejected' || !asked[at]!.value)
    if (silent.length === 0) return
    throw refuse(
      `no answer from ${listed(silent.map(({ id }) => id))}; start all members, ` +
        "or remove one that is gone for good by 'skerry cluster leave'",
    )
  }

  async #setLeaving(isLeaving: boolean): Promise<void> {
    const { store, peers, options } = this.#host
    try {
      await store.setLeaving!(isLeaving)
    } finally {
      peers.setLeaving(options.id, store.isLeaving === true)
    }
  }

  /** Delivers all hints, however old. A hint may be the only copy of its event that is left. */
  async #handOverHints(): Promise<{ delivered: number; failure: string | undefined }> {
    const { hints } = this.#host.antiEntropy
    let delivered = 0
    for (const target of hints.targets) {
      while (!this.#isStopped) {
        const page = await hints.page(target, undefined, HINTS_AT_ONCE)
        if (page.length === 0) break
        const sent = await Promise.allSettled(page.map((hint) => this.#deliver(target, hint)))
        const keys = page.flatMap(({ key }, at) => (sent[at]!.status === 'fulfilled' ? key : []))
        await hints.remove(target, keys)
        delivered += keys.length
        const failed = sent.find((result) => result.status === 'rejected')
        if (!failed) continue
        return { delivered, failure: `a hint for ${target} failed: ${messageOf(failed.reason)}` }
      }
    }
    return { delivered, failure: undefined }
  }

  /** Delivers a hint to its target, or to the best other node if the target no longer accepts replicas. */
  async #deliver(target: string, { key, text }: Hint): Promise<void> {
    const { places, nodes } = this.#host
    const { ids } = places
    const to = ids.includes(target) ? target : places.ruleFor(key, []).next([], ids)
    try {
      await nodes.put(to ?? target, { key, text })
    } catch (error) {
      if (!isExpired(error) && !isConflict(error)) throw error
    }
  }

  get #isStopped(): boolean {
    return this.#isCancelled || this.#host.isClosed()
  }

  #assertNotStopped(): void {
    if (this.#isCancelled) throw this.#incomplete('the decommission was cancelled')
    if (this.#isStopped) throw this.#incomplete('it was stopped; start it, and run this again')
  }

  #incomplete(why: string): Error {
    return skerryError('EVENTS_DECOMMISSION_INCOMPLETE', this.#host.options.id, why)
  }
}

/** Says why a pass does not prove that the other nodes have all events; undefined if it does. */
function shortfallOf({
  copied,
  missing,
  conflicts,
  unreachable,
}: RepairReport): string | undefined {
  if (conflicts > 0) {
    return (
      `nodes have different events under ${counted(conflicts, 'key')}, which its log names; ` +
      "save its versions from /_skerry/events/replicas/KEY, and remove it by 'skerry cluster leave'"
    )
  }
  if (unreachable.length > 0) return `no answer from ${listed(unreachable)}; run it again`
  if (missing > 0) {
    return `${counted(missing, 'event')} could not be copied; 'skerry events under-replicated' there says why`
  }
  return copied > 0 ? 'other nodes lose replicas as they get them; check their disks' : undefined
}
