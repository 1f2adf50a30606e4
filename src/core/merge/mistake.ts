import { isWrittenBy } from '../author.ts'
import { tombstone } from '../entry.ts'
import type { Version } from './encoding/paged.ts'
import { versionIn } from './entries.ts'
import {
  type HistoryBreak,
  idOf,
  isCreation,
  isExactlyBy,
  isInPeriod,
  isLostDelivery,
  type Mistake,
  type PastVersion,
  type PathHistory,
  type PathWrites,
} from './path-history.ts'
import { assignmentsIn } from './reading.ts'
import type { Restoration } from './restoration.ts'
import { dotted, isObject, wayTo } from './rule/tree.ts'
import {
  isRevert,
  isRevertOf,
  isWrite,
  lastAssignment,
  type Timestamped,
  type Whole,
} from './rule/writes.ts'
import { Timeline } from './timeline.ts'

// Plans the replacements for the mistaken writes that are still in effect at one path.

/** The reasons why a path may differ from what it would be without the mistake. */
export type Caveat =
  | 'no-earlier-version'
  | 'history-gap'
  | 'author-unknown'
  | 'similar-author'
  | 'created-elsewhere'
  | 'created-and-edited'
  | 'created-and-deleted'
  | 'written-again'
  | 'made-elsewhere'
  | 'offline-edit-lost'
  | 'other-revert'
  | 'several-nodes'

export interface RevertPlan {
  /** Undefined if there is nothing to write. */
  readonly restoration: Restoration | undefined
  readonly caveats: readonly Caveat[]
  /** The counters whose additions crossed the mistake, so that some may be missing or counted twice. */
  readonly uncertain: readonly string[]
  /** True if the history has a write of the mistake, even one that is reverted. */
  readonly isAffected: boolean
}

/** The writes that a plan reverts in addition to its own mistake. */
export interface Extension {
  /** The ids of further writes: those of other periods, and reverts to work out again. */
  readonly ids: ReadonlySet<string>
  /** The periods of earlier reverts in which the path was written. */
  readonly periods: readonly Mistake[]
}

export function planMistake(
  history: PathHistory,
  writes: PathWrites,
  mistake: Mistake,
  extension: Extension = { ids: new Set(), periods: [] },
): RevertPlan {
  return new Planning(history, writes, mistake, extension).plan()
}

class Planning {
  readonly #mistake: Mistake
  readonly #extension: Extension
  readonly #writes: PathWrites
  readonly #breaks: PathHistory['breaks']
  readonly #versions: readonly Version[]
  readonly #overruled: readonly PastVersion[]
  readonly #current: Version
  readonly #timeline: Timeline
  readonly #caveats = new Set<Caveat>()
  readonly #hasLostEdit: boolean
  readonly #timestampsInGaps: ReadonlySet<bigint>
  #isAffected = false
  /** True if the mistake seems to have created the entry, but the entry is kept anyway. */
  #isSpared = false

  constructor(
    { versions: history, isTrimmed, breaks }: PathHistory,
    writes: PathWrites,
    mistake: Mistake,
    extension: Extension,
  ) {
    this.#mistake = mistake
    this.#extension = extension
    this.#writes = writes
    this.#breaks = breaks
    this.#hasLostEdit = history.some((each) => {
      if (!isLostDelivery(each) || each.keptAt! < mistake.since) return false
      const { whole } = versionIn(each.entry)
      const isSelected =
        isInPeriod(this.#mistake, whole) &&
        (mistake.by === undefined || isExactlyBy(whole.author, mistake.by))
      return whole.stamp <= mistake.until && !isSelected
    })
    this.#timestampsInGaps = timestampsInGaps(history)
    const seen = history.filter((each) => !isLostDelivery(each))
    const { entry: oldest } = seen[0]!
    if (!isTrimmed && isCreation(versionIn(oldest).whole))
      seen.unshift({ entry: tombstone(oldest.path, 0n, ''), isOverruled: false })
    this.#versions = seen.map(({ entry }) => versionIn(entry))
    this.#overruled = seen.filter(({ isOverruled }) => isOverruled)
    this.#current = this.#versions.at(-1)!
    this.#timeline = new Timeline(seen, isTrimmed, this.#isMistake)
  }

  plan(): RevertPlan {
    const { whole: standing } = this.#current
    const whole = this.#isMistake(standing) ? this.#wholeOver(standing) : undefined
    const isObjectThen = whole ? isObject(whole.data) : standing.instead === undefined
    const fields = isObjectThen && !this.#isSpared ? this.#fields() : []
    let replaced = [...(whole ? [whole] : []), ...fields].map(({ over }) => over)
    // The versions from before a pause of the history are not those that the mistake has replaced.
    if (
      replaced.length > 0 &&
      this.#breaks.some((each) => each.kind === 'off' && this.#hasMistakeIn(each))
    )
      replaced = this.#leave('no-earlier-version') ?? []
    this.#recordOthers(replaced)
    const crossed = replaced.length > 0 ? this.#timeline.uncertain : []
    return {
      restoration: replaced.length > 0 ? { whole, fields } : undefined,
      caveats: [...this.#caveats],
      isAffected: this.#isAffected,
      uncertain: [...new Set([...crossed, ...this.#lateCounters()])].map(dotted),
    }
  }

  /** Lists the counters with an addition from before the mistake that arrived only after its revert. */
  #lateCounters(): string[] {
    const { all } = this.#writes
    return this.#overruled.flatMap(({ entry, keptAt }) =>
      [...versionIn(entry).fields].flatMap(([key, { added }]) => {
        const standing = lastAssignment(this.#current, key)
        if (added === undefined || added.stamp > standing.stamp || !isRevert(standing)) return []
        const isLate =
          all.some(({ write, storedAt }) => isWrite(write, standing) && storedAt < keptAt!) &&
          all.some(({ write }) => isRevertOf(standing, write) && this.#isMistake(write))
        const copies = this.#versions.filter(({ fields }) => isWrite(fields.get(key)?.added, added))
        return isLate && copies.length === 1 ? key : []
      }),
    )
  }

  readonly #isMistake = (write: Timestamped): boolean =>
    this.#writes.isOf(this.#mistake, write) || this.#extension.ids.has(idOf(write))

  #hasSimilarAuthor(write: Timestamped): boolean {
    const { by } = this.#mistake
    if (by === undefined || !isInPeriod(this.#mistake, write)) return false
    return isWrittenBy(this.#writes.authorOf(write), by) && !this.#isMistake(write)
  }

  /** True if the history may have missed an entry that was at the path when the mistake began. */
  #mayHaveExisted(): boolean {
    const periods = [this.#mistake, ...this.#extension.periods]
    return this.#breaks.some((each) => {
      if (each.kind === 'new-store') return this.#hasMistakeIn(each)
      return periods.some(
        ({ since }) => since < each.until && (each.kind === 'off' || since >= each.from),
      )
    })
  }

  #hasMistakeIn({ from, until }: HistoryBreak): boolean {
    return this.#writes.all.some(
      ({ write }) => write.stamp >= from && write.stamp < until && this.#isMistake(write),
    )
  }

  #wholeOver(over: Whole): Restoration['whole'] {
    const before = this.#timeline.wholeBefore(over.stamp)
    if (before === undefined) return this.#leave('no-earlier-version')
    const { created, instead } = before
    if (instead === undefined) {
      const data = this.#timeline.valueBefore(over.stamp)?.value
      return data === undefined ? this.#leave('no-earlier-version') : { over, created, data }
    }
    if (instead === null && this.#mayHaveExisted()) return this.#spare('no-earlier-version')
    if (instead === null && over.instead === null)
      return isRevert(over) ? undefined : this.#leave('created-and-deleted')
    const isEdit = (write?: Timestamped) => write && write.stamp > before.stamp && !isRevert(write)
    const isEdited = this.#versions.some(({ fields }) =>
      [...fields.values()].some(
        ({ assignment, added }) =>
          isEdit(added) || (isEdit(assignment) && !this.#isMistake(assignment!)),
      ),
    )
    return isEdited ? this.#spare('created-and-edited') : { over, created, data: instead }
  }

  #fields(): Restoration['fields'] {
    return [...this.#current.fields].flatMap(([field, { assignment: over }]) => {
      if (over === undefined || !this.#isMistake(over)) return []
      // If the mistake created an object around the field, that object is removed too.
      for (const key of wayTo(field)) {
        const found = this.#timeline.valueBefore(over.stamp, key)
        if (found && (key === field || !isObject(found.value))) return { over, key, ...found }
      }
      return this.#leave('no-earlier-version') ?? []
    })
  }

  /** Records caveats for missing history, and for the writes of that period that are kept. */
  #recordOthers(replaced: readonly Timestamped[]): void {
    const current = this.#current
    const isRight = (write: Timestamped) => !this.#isMistake(write) && !isRevert(write)
    // A revert copies an earlier whole write, which may be one of the period.
    const wholes =
      replaced.length > 0 || isRevert(current.whole)
        ? this.#versions.map(({ whole }) => whole)
        : [current.whole]
    for (const period of [this.#mistake, ...(replaced.length > 0 ? this.#extension.periods : [])]) {
      for (const whole of wholes.filter((each) => isInPeriod(period, each))) {
        if (period.by !== undefined && !this.#writes.authorOf(whole)) this.#leave('author-unknown')
        if (period.by === undefined && !this.#writes.isOf(period, whole))
          this.#leave('created-elsewhere')
      }
    }
    for (const { whole, fields } of this.#versions) {
      const writes = [...fields].flatMap(([key, { assignment }]) =>
        assignment ? [[assignment, lastAssignment(current, key)] as const] : [],
      )
      for (const [write, standing] of [[whole, current.whole] as const, ...writes]) {
        if (this.#hasSimilarAuthor(write)) this.#leave('similar-author')
        if (!this.#isMistake(write)) continue
        if (this.#writes.isOf(this.#mistake, write)) {
          this.#isAffected = true
          if (isRight(standing) && standing.stamp > write.stamp) {
            this.#leave('written-again')
            // Nothing is written here, so the node of the later write would revert that to this mistake.
            if (!this.#writes.isMadeHere(standing)) this.#leave('several-nodes')
          }
        } else if (isRevert(write) || this.#hasValidRevert(write)) continue
        if (replaced.length > 0 && this.#timestampsInGaps.has(write.stamp))
          this.#leave('history-gap')
        // A peer sends only its latest version, so this history may lack the one just before the mistake.
        if (replaced.length > 0 && !this.#writes.isMadeHere(write)) this.#leave('made-elsewhere')
      }
    }
    if (replaced.length > 0 && this.#hasLostEdit) this.#leave('offline-edit-lost')
  }

  #hasValidRevert(write: Timestamped): boolean {
    return this.#writes.all.some(
      (other) => isRevertOf(other.write, write) && !this.#isMistake(other.write),
    )
  }

  #spare(caveat: Caveat): undefined {
    this.#isSpared = true
    return this.#leave(caveat)
  }

  #leave(caveat: Caveat): undefined {
    this.#caveats.add(caveat)
    return undefined
  }
}

/**
 * Finds the writes that came back after a restore, perhaps without those before them. The order of arrival decides,
 * since the version before a gap may have newer edits, made after the restore.
 */
function timestampsInGaps(history: readonly PastVersion[]): Set<bigint> {
  const [seen, returned] = [new Set<bigint>(), new Set<bigint>()]
  let until = 0n
  for (const { entry, gapUntil = 0n } of history) {
    for (const { stamp } of assignmentsIn(entry)) {
      if (stamp <= until && !seen.has(stamp)) returned.add(stamp)
      seen.add(stamp)
    }
    if (gapUntil > until) until = gapUntil
  }
  return returned
}
