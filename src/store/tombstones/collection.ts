import { isWaiting } from '../../core/merge/merge.ts'
import { timestampOf } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import type { Group } from '../commit/group.ts'
import type { Submit } from '../commit/queue.ts'
import { allOf } from '../engine.ts'
import type { Horizons } from './horizons.ts'
import type { StoredVersion } from '../stored-version.ts'
import type { PeerPositions } from '../epochs/peer-positions.ts'
import type { AdoptedHorizon, CollectionRule } from '../replication.ts'
import type { Horizon } from '../store.ts'
import type { StoreEngine } from '../store-engine.ts'

/** The most tombstones to purge in one commit, so that other writes are barely delayed. */
const BATCH = 500

interface Due {
  readonly path: string
  readonly seq: number
  readonly stamp: bigint
}

export interface CollectionParts {
  readonly engine: Pick<StoreEngine, 'walk'>
  readonly ledger: PeerPositions
  readonly horizons: Horizons
  /** Bounds the timestamps of the tombstones that were purged before the purge log began to date them. */
  readonly undated: bigint
  /** Queues `run` for the next group commit. */
  submit<T>(run: (group: Group) => T): Promise<T>
}

/**
 * Purges tombstones, and records in the same commit how far it got. That record later reveals which peers may have
 * missed a delete.
 *
 * The rule is causal stability, as in reconcile-rs: drop a tombstone once every peer has acknowledged it. The
 * newest ones stay longer, since a peer that is restored from a backup needs them again.
 */
export class Collection {
  readonly #parts: CollectionParts

  constructor(parts: CollectionParts) {
    this.#parts = parts
  }

  /** Garbage-collects a batch of tombstones, and returns the number removed. */
  async run(rule: CollectionRule): Promise<number> {
    const retainedFrom = await this.#oldestOfNewest(rule.keepNewest ?? 0)
    for (let after = 0; ;) {
      const due = await this.#due(after, rule, retainedFrom)
      const last = due.at(-1)
      if (last === undefined) return 0
      const gone = await this.#parts.submit((group) => this.#collect(group, due, rule))
      if (gone > 0) return gone
      // Later tombstones may be purged even though this whole batch is kept.
      after = last.seq
    }
  }

  /** Returns the sequence number from which on tombstones are among the newest `newest`. */
  async #oldestOfNewest(newest: number): Promise<number> {
    if (newest === 0) return Infinity
    const walk = { by: 'deletion', after: 0, newest, limit: 1 } as const
    return (await allOf(this.#parts.engine.walk(walk)))[0]?.seq ?? 0
  }

  async #due(after: number, rule: CollectionRule, retainedFrom: number): Promise<Due[]> {
    const due: Due[] = []
    for await (const chunk of this.#parts.engine.walk({ by: 'deletion', after, expected: 0 })) {
      for (const { entry, seq } of chunk) {
        if (seq > (rule.keptAfter ?? Infinity)) return due
        const { path } = entry
        const stamp = timestampOf(entry)
        // Stop here, or each round would read all retained tombstones. Later ones that have expired wait a little
        // longer.
        if (stamp > rule.expired && seq >= retainedFrom) return due
        if (stamp > rule.expired && !this.#isAcknowledged(path, seq, rule)) continue
        if (isWaiting(entry) && isWaiting(entry, rule.expired)) continue
        if (rule.isOwed?.(path, seq) || (await rule.stays?.(path))) continue
        due.push({ path, seq, stamp })
        if (due.length === BATCH) return due
      }
    }
    return due
  }

  /** True if a tombstone is acknowledged by all peers in `waitFor` that replicate its path. */
  #isAcknowledged(path: string, seq: number, { waitFor }: CollectionRule): boolean {
    return waitFor.every(({ peer, epoch, keys, takes }) => {
      const sharing = keys.filter((key) => matches(key, path))
      if (sharing.length > 0 && takes?.(path) === false) return false
      return sharing.every((key) => {
        const ack = this.#parts.ledger.acknowledged(peer, key)
        return ack?.epoch === epoch && ack.seq >= seq
      })
    })
  }

  /** True if the tombstone `stored` was written on this node, and must be kept until some peer acknowledges it. */
  #isOnlyHere(stored: StoredVersion | undefined, { isAwaited }: CollectionRule): boolean {
    if (stored?.from !== '') return false
    const { path } = stored.entry
    return isAwaited?.(path) === true && !this.#parts.ledger.wasAcknowledged(path, stored.seq)
  }

  #collect(group: Group, due: readonly Due[], rule: CollectionRule): number {
    const { keys, linked, isOwed } = rule
    // Check again, since a peer may have connected after the scan.
    const free = due.filter(({ path, seq }) => {
      return isOwed?.(path, seq) !== true && !this.#isOnlyHere(group.held(path), rule)
    })
    const gone = free.filter(({ path, seq }) => group.collect(path, seq))
    const { horizons } = this.#parts
    // Include globs that are no longer replicated: they may be again, with peers that missed these deletes.
    const shared = new Set([...keys, ...horizons.list().map(({ key }) => key)])
    const raised = new Map<string, Horizon>()
    const logged = new Set<Due>()
    for (const purged of gone) {
      const { path, seq, stamp } = purged
      for (const key of shared) {
        if (!matches(key, path)) continue
        logged.add(purged)
        const before = raised.get(key) ?? { key, stamp: 0n, seq: 0 }
        const noted = linked && stamp > before.stamp ? stamp : before.stamp
        raised.set(key, { key, stamp: noted, seq: Math.max(seq, before.seq) })
      }
    }
    if (gone.length > 0) group.purgeLog.beginDating(this.#parts.undated)
    group.purgeLog.add([...logged], () => horizons.raise(group, [...raised.values()]))
    group.purgeLog.addUnshared(gone.filter((purged) => !logged.has(purged)))
    return gone.length
  }
}

/**
 * Adopts the timestamps up to which a peer has purged tombstones. This node may never have received those deletes, so
 * its other peers may lack them too. They count as behind until they acknowledge this node's next change.
 */
export function takeHorizonsOver(
  group: Group,
  horizons: Horizons,
  to: readonly AdoptedHorizon[],
): void {
  const taken = to.map(({ key, stamp }) => {
    const isHigher = stamp > 0n && horizons.isRaisedBy({ key, stamp, seq: 0 })
    return { key, stamp, seq: isHigher ? group.seq + 1 : 0 }
  })
  group.purgeLog.adopt(to, () => horizons.raise(group, taken))
}

/** Applies an operator's decision on withheld versions in as many commits as they need. Resolves to their number. */
export function resolveInParts(submit: Submit, paths: readonly string[], how: 'release' | 'drop') {
  let [next, resolved] = [0, 0]
  function run(group: Group): number {
    while (next < paths.length && !group.isFull) {
      resolved += Number(group.resolve(paths[next++]!, how))
    }
    return resolved
  }
  return submit(run, { isDone: () => next === paths.length })
}
