import { messageOf } from '../../core/errors.ts'
import { isExpired } from '../peers/attempt.ts'
import type { ReadReplica } from '../reading/nodes.ts'
import { avalanche } from '../../cluster/ring/hash.ts'
import { hashOf } from '../peers/peers.ts'
import { planRepair, type RepairPlan, type RepairReport } from '../placement/census.ts'
import type { ReplicaPlaces } from '../placement/replica-places.ts'
import type { UnderReplicatedEvents } from './under-replicated.ts'
import { hasOneDigest, type WalkedRow } from '../reading/walk.ts'
import { Comparison, type ComparisonHost, type Inspector, type Tally } from './comparison.ts'

export interface RepairOptions {
  /** First key, inclusive. Default: the oldest event. */
  readonly from?: string | undefined
  /** Upper bound of keys, exclusive. Default: none. */
  readonly to?: string | undefined
  /** True compares every event. By default, months, days and hours whose digests show no need are skipped. */
  readonly full?: boolean | undefined
  /** Called after each batch with the number of events scanned so far and the last key. */
  readonly onProgress?: ((events: number, key: string) => void) | undefined
}

export interface SweepHost extends ComparisonHost {
  readonly underReplicated: UnderReplicatedEvents
  readonly places: ReplicaPlaces
  readonly conflict: (key: string, nodes: readonly string[]) => void
  list(key: string, holders: readonly string[], reason: string): Promise<void>
  isClosed(): boolean
}

/**
 * The events that a sweep repairs:
 * - `all`: every one.
 * - `share`: those that fall to this node, while all nodes sweep at once.
 * - `own`: those that this node holds, or has listed as under-replicated.
 */
export type SweepScope = 'all' | 'share' | 'own'

const PARALLEL_COPIES = 32

/** The caller name under which repairs read long events, so that repairs get their own share of memory. */
const REPAIR = 'repair'

const NOTHING_LEFT: RepairPlan = { copies: [], spares: [], missing: 0, unconfirmed: 0 }

/** One anti-entropy pass: scans the replicas on all nodes, and creates the missing replicas. */
export class Sweep {
  /** True if the sweep has left an under-replicated event to another node. */
  hasDeferred = false
  /** True once the sweep has copied an event to this node. */
  hasCopiedHere = false
  readonly #host: SweepHost
  readonly #scope: SweepScope
  readonly #unreachable = new Set<string>()
  readonly #counts = { events: 0, copied: 0, missing: 0, unconfirmed: 0, conflicts: 0 }

  constructor(host: SweepHost, scope: SweepScope) {
    this.#host = host
    this.#scope = scope
  }

  /** Scans the key range, and creates the missing replicas. */
  async run(options: RepairOptions): Promise<RepairReport> {
    const { places, underReplicated } = this.#host
    const inspector: Inspector = {
      isSettled: (holders) => places.missing(holders) === 0,
      inspect: async (rows) => {
        const tally = await this.#repairAll(rows)
        if (!this.#host.isClosed())
          options.onProgress?.(this.#counts.events, rows.at(-1)?.key ?? '')
        return tally
      },
      skipped: ({ events, unconfirmed }) => {
        this.#counts.events += events
        this.#counts.unconfirmed += unconfirmed
      },
      unreachable: (id) => this.#unreachable.add(id),
      isStopped: () => this.#host.isClosed(),
    }
    // A decommission must not rest on digests, which may be older than damage.
    const full = options.full === true || this.#scope === 'own'
    const range = { from: options.from, to: options.to, full, listed: underReplicated.countsByHour }
    await new Comparison(this.#host, inspector, range).run()
    return { ...this.#counts, unreachable: [...this.#unreachable] }
  }

  /** Resolves to undefined unless the events needed nothing done. */
  async #repairAll(rows: readonly WalkedRow[]): Promise<Tally | undefined> {
    const { unconfirmed } = this.#counts
    let isSettled = true
    for (let at = 0; at < rows.length; at += PARALLEL_COPIES) {
      if (this.#host.isClosed()) return undefined
      const some = rows.slice(at, at + PARALLEL_COPIES)
      const settled = await Promise.all(some.map((row) => this.#repair(row)))
      isSettled &&= settled.every(Boolean)
    }
    const tally = { events: rows.length, unconfirmed: this.#counts.unconfirmed - unconfirmed }
    return isSettled ? tally : undefined
  }

  /** Resolves to true if the event needed nothing done. */
  async #repair({ key, holders: stored }: WalkedRow): Promise<boolean> {
    const { nodes, underReplicated, places, conflict } = this.#host
    const holders = stored.map(({ id }) => id)
    const isOwn = holders.includes(nodes.localId) || underReplicated.has(key)
    if (this.#scope === 'own' && !isOwn) return false
    this.#counts.events++
    if (!hasOneDigest(stored) && !(await nodes.replicasAgree(key, holders, REPAIR))) {
      this.#counts.conflicts++
      conflict(key, holders)
      return false
    }
    if (places.missing(holders) === 0) {
      if (underReplicated.has(key)) await this.#host.list(key, holders, '')
      return true
    }
    if (this.#scope === 'share' && repairerOf(key, holders) !== nodes.localId) {
      this.hasDeferred = true
      return false
    }
    const reasons: string[] = []
    const plan = await nodes.reading(key, REPAIR, (read) => this.#copy(key, read, holders, reasons))
    if (plan.unconfirmed > 0) this.#counts.unconfirmed++
    if (plan.missing > 0) this.#counts.missing++
    if (plan.missing > 0 || underReplicated.has(key))
      await this.#host.list(key, holders, reasons.join('; ') || this.#whyMissing(plan))
    return plan.missing === 0 && holders.length === stored.length && plan.unconfirmed > 0
  }

  /**
   * Creates an event's missing replicas. If a node fails, tries the next best one. The result says how many replicas
   * are still missing.
   */
  async #copy(
    key: string,
    read: ReadReplica,
    holders: string[],
    reasons: string[],
  ): Promise<RepairPlan> {
    const { places } = this.#host
    const { replicationFactor } = this.#host.options
    const rule = places.ruleFor(key, holders)
    const others = places.ids.filter((id) => !holders.includes(id))
    const unknown = others.filter((id) => this.#unreachable.has(id))
    let lacking = others.filter((id) => !this.#unreachable.has(id))
    let text: string | undefined
    for (;;) {
      const plan = planRepair({ replicationFactor, holders, lacking, unknown }, rule)
      const [target] = plan.copies
      if (target === undefined) return plan
      lacking = lacking.filter((id) => id !== target)
      try {
        text ??= await readFromAny(read, holders)
        await this.#host.nodes.put(target, { key, text })
        holders.push(target)
        this.#counts.copied++
        this.hasCopiedHere ||= target === this.#host.nodes.localId
      } catch (error) {
        // The target's retention has dropped the event since the scan began, and this node's will too.
        if (isExpired(error)) return NOTHING_LEFT
        reasons.push(`${target}: ${messageOf(error)}`)
      }
    }
  }

  #whyMissing({ unconfirmed }: RepairPlan): string {
    if (unconfirmed === 0) return 'too few nodes'
    return `no answer from ${[...this.#unreachable].join(', ')}`
  }
}

async function readFromAny(read: ReadReplica, holders: readonly string[]): Promise<string> {
  let failure: unknown = new Error('nobody has it any more')
  for (const id of holders) {
    try {
      const text = await read(id)
      if (text !== undefined) return text
    } catch (error) {
      failure = error
    }
  }
  throw failure
}

/** Picks the node that repairs an event, by rendezvous hashing over the nodes that have the event. */
function repairerOf(key: string, holders: readonly string[]): string | undefined {
  const keyHash = hashOf(key)
  let first: string | undefined
  let best = -1
  for (const id of holders) {
    const score = avalanche(keyHash ^ hashOf(id))
    if (score > best || (score === best && first !== undefined && id < first)) {
      best = score
      first = id
    }
  }
  return first
}
