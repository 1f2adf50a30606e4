import { isWrittenBy } from '../author.ts'
import { tombstone } from '../entry.ts'
import type { Version } from './encoding/paged.ts'
import { versionIn } from './entries.ts'
import { assignmentsIn } from './reading.ts'
import type { Restoration } from './restoration.ts'
import type { Signature } from './rule/tally.ts'
import { dotted, isObject, wayTo } from './rule/tree.ts'
import { isRevert, lastAssignment, lastWrite, type Stamped, type Whole } from './rule/writes.ts'
import { type SeenVersion, Timeline } from './timeline.ts'

// Selects the writes of a mistake in the history of one path, and decides what replaces those that still stand.

/** The writes to take back: those between two stamps, both included. Additions and reverts are never among them. */
export interface Mistake {
  readonly since: bigint
  readonly until: bigint
  /** Only the writes of this person. Default: of anybody. */
  readonly by?: string | undefined
}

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

export interface PastVersion extends SeenVersion {
  /** When it entered the history; undefined for the current version. */
  readonly keptAt?: bigint | undefined
  /** Set if the history may lack versions between this one and that timestamp. */
  readonly gapUntil?: bigint | undefined
}

export interface PathHistory {
  /** Oldest first; the last is the current one. */
  readonly versions: readonly PastVersion[]
  /** True if there were older ones. */
  readonly isTrimmed: boolean
}

export interface RevertPlan {
  /** Undefined if there is nothing to write. */
  readonly restoration: Restoration | undefined
  readonly caveats: readonly Caveat[]
  /** The counters whose additions crossed the mistake, so that some may be missing or counted twice. */
  readonly uncertain: readonly string[]
  /** True if the history has a write of the mistake, even one that is reverted. */
  readonly isAffected: boolean
}

export function planRevert(history: PathHistory, mistake: Mistake, nodeId: string): RevertPlan {
  return new Planning(history, mistake, nodeId).plan()
}

class Planning {
  readonly #mistake: Mistake
  readonly #nodeId: string
  readonly #versions: readonly Version[]
  readonly #current: Version
  readonly #timeline: Timeline
  /** The authors of whole writes. A version with later changes has only their origins. */
  readonly #authors = new Map<string, Signature>()
  readonly #caveats = new Set<Caveat>()
  readonly #hasLostEdit: boolean
  readonly #stampsInGaps: ReadonlySet<bigint>
  #isAffected = false

  constructor({ versions: history, isTrimmed }: PathHistory, mistake: Mistake, nodeId: string) {
    this.#mistake = mistake
    this.#nodeId = nodeId
    for (const { entry } of history) {
      const version = versionIn(entry)
      const { whole } = version
      if (whole.instead === null) this.#authors.set(idOf(whole), whole.author)
      else if (lastWrite(version) === whole)
        this.#authors.set(idOf(whole), { ...whole.author, by: entry.by, via: entry.via })
    }
    this.#hasLostEdit = history.some((each) => {
      if (!isLostDelivery(each) || each.keptAt! < mistake.since) return false
      const { whole } = versionIn(each.entry)
      const isSelected =
        this.#isInPeriod(whole) &&
        (mistake.by === undefined || isExactlyBy(whole.author, mistake.by))
      return whole.stamp <= mistake.until && !isSelected
    })
    this.#stampsInGaps = stampsInGaps(history)
    const seen = history.filter((each) => !isLostDelivery(each))
    const { entry: oldest } = seen[0]!
    if (isCreation(versionIn(oldest).whole))
      seen.unshift({ entry: tombstone(oldest.path, 0n, ''), isOverruled: false })
    this.#versions = seen.map(({ entry }) => versionIn(entry))
    this.#current = this.#versions.at(-1)!
    this.#timeline = new Timeline(seen, isTrimmed, this.#isMistake)
  }

  plan(): RevertPlan {
    const { whole: standing } = this.#current
    const whole = this.#isMistake(standing) ? this.#wholeOver(standing) : undefined
    const isLeft = this.#caveats.has('created-and-edited')
    const isObjectThen = whole ? isObject(whole.data) : standing.instead === undefined
    const fields = isObjectThen && !isLeft ? this.#fields() : []
    const replaced = [...(whole ? [whole] : []), ...fields].map(({ over }) => over)
    this.#noteOthers(replaced)
    return {
      restoration: replaced.length > 0 ? { whole, fields } : undefined,
      caveats: [...this.#caveats],
      isAffected: this.#isAffected,
      uncertain: replaced.length > 0 ? [...this.#timeline.uncertain].map(dotted) : [],
    }
  }

  readonly #isMistake = (write: Stamped): boolean => {
    const { by } = this.#mistake
    if (!this.#isInPeriod(write)) return false
    return by === undefined
      ? !this.#isForeignCreation(write)
      : isExactlyBy(this.#authorOf(write), by)
  }

  #hasSimilarAuthor(write: Stamped): boolean {
    const { by } = this.#mistake
    if (by === undefined || !this.#isInPeriod(write)) return false
    return isWrittenBy(this.#authorOf(write), by) && !this.#isMistake(write)
  }

  #isInPeriod(write: Stamped): boolean {
    const { since, until } = this.#mistake
    return write.stamp > 0n && write.stamp >= since && write.stamp <= until && !isRevert(write)
  }

  /** An entry that another node or a device has created in that time may well be a real sale. */
  #isForeignCreation(write: Stamped): boolean {
    return isWhole(write) && isCreation(write) && write.author.origin !== this.#nodeId
  }

  #authorOf(write: Stamped): Signature | undefined {
    return isWhole(write) ? this.#authors.get(idOf(write)) : write.author
  }

  #wholeOver(over: Whole): Restoration['whole'] {
    const before = this.#timeline.wholeBefore(over.stamp)
    if (before === undefined) return this.#leave('no-earlier-version')
    const { created, instead } = before
    if (instead === undefined) {
      const data = this.#timeline.valueBefore(over.stamp)?.value
      return data === undefined ? this.#leave('no-earlier-version') : { over, created, data }
    }
    if (instead === null && over.instead === null) return this.#leave('created-and-deleted')
    const isEdit = (write?: Stamped) => write && write.stamp > before.stamp && !isRevert(write)
    const isEdited = this.#versions.some(({ members }) =>
      [...members.values()].some(
        ({ assignment, added }) =>
          isEdit(added) || (isEdit(assignment) && !this.#isMistake(assignment!)),
      ),
    )
    return isEdited ? this.#leave('created-and-edited') : { over, created, data: instead }
  }

  #fields(): Restoration['fields'] {
    return [...this.#current.members].flatMap(([field, { assignment: over }]) => {
      if (over === undefined || !this.#isMistake(over)) return []
      // If the mistake has made an object around the field, that object goes too.
      for (const key of wayTo(field)) {
        const found = this.#timeline.valueBefore(over.stamp, key)
        if (found && (key === field || !isObject(found.value))) return { over, key, ...found }
      }
      return this.#leave('no-earlier-version') ?? []
    })
  }

  /** Notes what the history can't vouch for, and the writes of that time that stay. */
  #noteOthers(replaced: readonly Stamped[]): void {
    const current = this.#current
    const isRight = (write: Stamped) => !this.#isMistake(write) && !isRevert(write)
    const wholes = replaced.length > 0 ? this.#versions.map(({ whole }) => whole) : [current.whole]
    for (const whole of wholes.filter((each) => this.#isInPeriod(each))) {
      if (this.#mistake.by !== undefined && !this.#authorOf(whole)) this.#leave('author-unknown')
      if (this.#mistake.by === undefined && !this.#isMistake(whole))
        this.#leave('created-elsewhere')
    }
    for (const { whole, members } of this.#versions) {
      const writes = [...members].flatMap(([key, { assignment }]) =>
        assignment ? [[assignment, lastAssignment(current, key)] as const] : [],
      )
      for (const [write, standing] of [[whole, current.whole] as const, ...writes]) {
        if (this.#hasSimilarAuthor(write)) this.#leave('similar-author')
        if (!this.#isMistake(write)) continue
        this.#isAffected = true
        if (isRight(standing) && standing.stamp > write.stamp) this.#leave('written-again')
        if (replaced.length > 0 && this.#stampsInGaps.has(write.stamp)) this.#leave('history-gap')
        // A peer sends only its latest version, so this history may lack the one just before the mistake.
        const { origin, via = origin } = this.#authorOf(write) ?? write.author
        if (replaced.length > 0 && via !== this.#nodeId) this.#leave('made-elsewhere')
      }
    }
    if (replaced.length > 0 && this.#hasLostEdit) this.#leave('offline-edit-lost')
  }

  #leave(caveat: Caveat): undefined {
    this.#caveats.add(caveat)
    return undefined
  }
}

/** Case counts, since tokens and subjects of JWTs that differ only in case are different authors. */
function isExactlyBy(author: Signature | undefined, name: string): boolean {
  return author?.by?.normalize() === name.normalize()
}

/** True for a device's write that lost. Its kept version looks like a whole write, even if it was a patch. */
function isLostDelivery({ entry, isOverruled }: SeenVersion): boolean {
  return isOverruled && entry.members === undefined && entry.via !== undefined
}

function isWhole(write: Stamped): write is Whole {
  return 'created' in write
}

function isCreation({ created, stamp, instead }: Whole): boolean {
  return instead !== null && created === stamp
}

function idOf({ stamp, author }: Stamped): string {
  return `${stamp} ${author.origin}`
}

/**
 * Finds the writes that came back after a restore, perhaps without those before them. The order of arrival decides,
 * since the version before a gap may have newer edits, made after the restore.
 */
function stampsInGaps(history: readonly PastVersion[]): Set<bigint> {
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
