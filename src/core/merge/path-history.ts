import { timestampOf } from '../entry.ts'
import { versionIn } from './entries.ts'
import { assignmentsIn } from './reading.ts'
import type { Signature } from './rule/tally.ts'
import { isRevert, lastWrite, type Timestamped, type Whole } from './rule/writes.ts'
import type { SeenVersion } from './timeline.ts'
import { isDerived, lastWriteBeforeMigration } from './migration/derived.ts'

// Lists the writes in the history of one path, and selects those of a mistake.

/** The writes to revert: those between two timestamps, both included. Additions and reverts are never among them. */
export interface Mistake {
  readonly since: bigint
  readonly until: bigint
  /** Only the writes of this user. Default: of anybody. */
  readonly by?: string | undefined
}

export interface PastVersion extends SeenVersion {
  /** When it entered the history; undefined for the current version. */
  readonly keptAt?: bigint | undefined
  /** Set if the history may lack versions between this one and that timestamp. */
  readonly gapUntil?: bigint | undefined
}

/** A period of which a history may lack versions. */
export interface HistoryBreak {
  /**
   * - `off`: the path kept no history.
   * - `unknown`: the versions were cleared, lost in a restore, or are older than the record of breaks.
   * - `new-store`: the store did not exist yet.
   */
  readonly kind: 'off' | 'unknown' | 'new-store'
  readonly from: bigint
  readonly until: bigint
}

export interface PathHistory {
  /** Oldest first; the last is the current one. */
  readonly versions: readonly PastVersion[]
  /** True if there were older ones. */
  readonly isTrimmed: boolean
  readonly breaks: readonly HistoryBreak[]
}

export interface SeenWrite {
  readonly write: Timestamped
  /** When this node got the write, by the time at which it archived the previous version; 0 for the oldest. */
  readonly arrivedAt: bigint
  /** The timestamp of the first version that has the write. For a revert, that is when it ran. */
  readonly storedAt: bigint
}

export class PathWrites {
  readonly nodeId: string
  readonly all: SeenWrite[] = []
  /** The authors of whole writes. A version with later changes has only their origins. */
  readonly #authors = new Map<string, Signature>()

  constructor({ versions }: PathHistory, nodeId: string) {
    this.nodeId = nodeId
    const seen = new Set<string>()
    let replacedAt = 0n
    for (const past of versions) {
      const { entry, keptAt = 0n } = past
      const version = versionIn(entry)
      const { whole } = version
      if (whole.instead === null) this.#authors.set(idOf(whole), whole.author)
      else if (lastWrite(version) === whole)
        this.#authors.set(idOf(whole), { ...whole.author, by: entry.by, via: entry.via })
      else if (lastWriteBeforeMigration(version) === whole && !this.#authors.has(idOf(whole)))
        this.#authors.set(idOf(whole), { ...whole.author, by: whole.author.by ?? entry.by })
      if (isLostDelivery(past)) continue
      for (const write of assignmentsIn(entry)) {
        if (!seen.has(idOf(write)))
          this.all.push({ write, arrivedAt: replacedAt, storedAt: timestampOf(entry) })
        seen.add(idOf(write))
      }
      replacedAt = keptAt
    }
  }

  authorOf(write: Timestamped): Signature | undefined {
    return isWhole(write) ? this.#authors.get(idOf(write)) : write.author
  }

  isMadeHere(write: Timestamped): boolean {
    const { origin, via = origin } = this.authorOf(write) ?? write.author
    return via === this.nodeId || isDerived(write)
  }

  isOf(mistake: Mistake, write: Timestamped): boolean {
    const source = this.#sourceOf(write)
    if (source) return this.isOf(mistake, source)
    if (!isInPeriod(mistake, write)) return false
    if (mistake.by !== undefined) return isExactlyBy(this.authorOf(write), mistake.by)
    // An entry that another node or a device has created in that time may well be legitimate.
    return !(isWhole(write) && isCreation(write) && write.author.origin !== this.nodeId)
  }

  /** Finds the write from which a migration has derived this one. They are reverted together. */
  #sourceOf(derived: Timestamped): Timestamped | undefined {
    if (!isDerived(derived) || isRevert(derived)) return undefined
    const seen = this.all.find(({ write }) => idOf(write) === idOf(derived))
    return this.all.findLast(
      ({ write, storedAt }) =>
        write.stamp === derived.stamp - 1n && storedAt <= (seen?.storedAt ?? storedAt),
    )?.write
  }
}

export function isInPeriod({ since, until }: Mistake, write: Timestamped): boolean {
  return write.stamp > 0n && write.stamp >= since && write.stamp <= until && !isRevert(write)
}

/** Case counts, since tokens and subjects of JWTs that differ only in case are different authors. */
export function isExactlyBy(author: Signature | undefined, name: string): boolean {
  return author?.by?.normalize() === name.normalize()
}

/** True for a device's write that lost. Its kept version looks like a whole write, even if it was a patch. */
export function isLostDelivery({ entry, isOverruled }: SeenVersion): boolean {
  return isOverruled && entry.members === undefined && entry.via !== undefined
}

function isWhole(write: Timestamped): write is Whole {
  return 'created' in write
}

export function isCreation({ created, stamp, instead }: Whole): boolean {
  return instead !== null && created === stamp
}

export function idOf({ stamp, author }: Timestamped): string {
  return `${stamp} ${author.origin}`
}
