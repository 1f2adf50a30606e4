import { compare, type Entry } from '../entry.ts'
import type { Version } from './encoding/paged.ts'
import { ledgerIn } from './encoding/pages.ts'
import { versionIn } from './entries.ts'
import { amountOf } from './rule/amount.ts'
import { amountsOf } from './rule/ledger.ts'
import { FieldTree, wayTo } from './rule/tree.ts'
import { isRevert, isRevertOf, isWrite, type Timestamped, type Whole } from './rule/writes.ts'

// Computes the value that a part of an entry would have if some writes had never been made. A version in the history
// has no ledger, so the additions that such a write has erased are inferred from the differences between versions.

/** A version of a path, as this node has seen it. */
export interface SeenVersion {
  readonly entry: Entry
  /** True if it lost to a concurrent write, so that the next version need not include it. */
  readonly isOverruled: boolean
}

interface View extends Version {
  readonly isOverruled: boolean
  readonly values: FieldTree
}

/** The versions in which one write is the last that has set a field. There are none if it came with a later one. */
interface Period {
  readonly write: Timestamped
  readonly views: View[]
}

/** The value of a field; undefined if it is missing. */
interface Found {
  readonly value: string | undefined
}

export class Timeline {
  /** The keys of the counters that may lack an addition in an answer so far, or have one twice. */
  readonly uncertain = new Set<string>()
  readonly #views: readonly View[]
  readonly #isTrimmed: boolean
  readonly #isMistake: (write: Timestamped) => boolean
  /** For each field key, the nested keys that any version has changed. The whole entry has the key undefined. */
  readonly #within = new Map<string | undefined, Set<string>>()
  readonly #found = new Map<string, Found | undefined>()

  /**
   * @param versions oldest first; the last is the current one
   * @param isTrimmed true if the history has dropped older versions
   */
  constructor(
    versions: readonly SeenVersion[],
    isTrimmed: boolean,
    isMistake: (write: Timestamped) => boolean,
  ) {
    this.#isTrimmed = isTrimmed
    this.#views = versions.map(({ entry, isOverruled }) => {
      const version = versionIn(entry)
      return { isOverruled, values: new FieldTree(version.object), ...version }
    })
    const reverts = this.#views
      .flatMap(({ whole, fields }) => [
        whole,
        ...[...fields.values()].flatMap((each) => each.assignment ?? []),
      ])
      .filter(isRevert)
    const distinct = [
      ...new Map(
        reverts.map((revert) => [`${revert.stamp} ${revert.author.origin}`, revert]),
      ).values(),
    ]
    this.#isMistake = (write) =>
      isMistake(write) || distinct.some((each) => isRevertOf(each, write))
    for (const key of [...new Set(this.#views.flatMap(({ fields }) => [...fields.keys()]))].sort())
      for (const outer of [undefined, ...wayTo(key).slice(0, -1)])
        this.#within.set(outer, (this.#within.get(outer) ?? new Set<string>()).add(key))
  }

  /** Finds the last full overwrite before a time, skipping mistaken writes. */
  wholeBefore(time: bigint): Whole | undefined {
    const earlier = this.#periodsOf(undefined).filter(({ write }) => write.stamp < time)
    return this.#lastRight(earlier)?.views[0]!.whole
  }

  /**
   * Finds the value that a field, or else the whole object, would have had just before a time. Returns undefined if the
   * history doesn't show it.
   */
  valueBefore(time: bigint, key?: string): Found | undefined {
    const name = `${time} ${JSON.stringify(key)}`
    if (!this.#found.has(name)) this.#found.set(name, this.#find(time, key))
    return this.#found.get(name)
  }

  #find(time: bigint, key: string | undefined): Found | undefined {
    const all = this.#periodsOf(key).filter(({ write }) => write.stamp < time)
    const start = this.#lastRight(all)
    if (start === undefined) return undefined
    const within = [...(this.#within.get(key) ?? [])]
    const sound = start.views.filter(({ fields }) =>
      within.every((inner) => {
        const write = fields.get(inner)?.assignment
        return write === undefined || !this.#isMistake(write)
      }),
    )
    const base = sound.findLast(({ isOverruled }) => !isOverruled) ?? sound.at(-1)
    if (base === undefined) return undefined
    const tree = new FieldTree(base.object)
    if (key !== undefined && all.some(({ views }) => views.some((view) => addedAt(view, key) > 0n)))
      this.#count(tree, key, { all, start, base, time })
    for (const inner of within) {
      if (!this.#isChanged(inner, start.write.stamp, time)) continue
      const found = this.valueBefore(time, inner)
      if (found === undefined) return undefined
      if (found.value !== undefined || tree.has(inner)) tree.set(inner, found.value)
    }
    return { value: key === undefined ? tree.text : tree.get(key) }
  }

  #lastRight(periods: readonly Period[]): Period | undefined {
    const right = periods.filter(({ write }) => !this.#isMistake(write))
    // A version that arrived late and lost may be older than one that the history has dropped for it.
    const wasHeld = right.some(({ views }) => views.some(({ isOverruled }) => !isOverruled))
    return wasHeld || !this.#isTrimmed ? right.at(-1) : undefined
  }

  /** True if a field was added to after `from`, or rightly set between `from` and `to`. */
  #isChanged(key: string, from: bigint, to: bigint): boolean {
    return this.#views.some((view) => {
      const write = view.fields.get(key)?.assignment
      const isSet = write && write.stamp > from && write.stamp < to && !this.#isMistake(write)
      return isSet === true || addedAt(view, key) > from
    })
  }

  /** Brings a counter from its value in `base` to the one with all additions between `start` and `time`. */
  #count(
    tree: FieldTree,
    key: string,
    { all, start, base, time }: { all: Period[]; start: Period; base: View; time: bigint },
  ): void {
    const periods = [
      start,
      ...all.filter(({ write, views }) => write.stamp > start.write.stamp && views.length > 0),
    ]
    for (const [at, period] of periods.entries()) {
      const [last, first] = [this.#fullest(period, key), period.views[0]!]
      const added = addedAt(last, key)
      const end = periods[at + 1]?.write.stamp ?? time
      // The current version has those after `time` as well.
      const twice = added > time ? this.#addedBetween(key, time, added) : 0n
      const sum = numberIn(last, key) - numberIn(at === 0 ? base : first, key) - twice
      if (added > 0n) tree.add(key, sum)
      if (added > end || (at > 0 && addedAt(first, key) > 0n)) this.uncertain.add(key)
    }
    const known = addedAt(this.#fullest(start, key), key)
    const earlier = all.filter((period) => !periods.includes(period)).flatMap(({ views }) => views)
    if (
      earlier.some((view) => addedAt(view, key) > start.write.stamp && addedAt(view, key) > known)
    )
      this.uncertain.add(key)
  }

  /**
   * Picks the version of a period that has the most additions. Concurrent ones can't be merged without their ledgers.
   */
  #fullest({ views }: Period, key: string): View {
    const counted = views.filter((view) => addedAt(view, key) > 0n)
    const last = counted.findLast(({ isOverruled }) => !isOverruled)
    const rivals = [...(last ? [last] : []), ...counted.filter(({ isOverruled }) => isOverruled)]
    if (rivals.length > 1) this.uncertain.add(key)
    const distance = (view: View) => (numberIn(view, key) - numberIn(views[0]!, key)) ** 2n
    return rivals.sort((a, b) => compare(distance(a), distance(b))).at(-1) ?? views.at(-1)!
  }

  #addedBetween(key: string, after: bigint, upTo: bigint): bigint {
    return ledgerIn(this.#views.at(-1)!.pages)
      .rows.filter(({ stamp }) => stamp > after && stamp <= upTo)
      .flatMap(amountsOf)
      .reduce((sum, [field, amount]) => (field === key ? sum + amount : sum), 0n)
  }

  /** Groups the versions by the write that has last set a field, in the order of those writes. */
  #periodsOf(key: string | undefined): Period[] {
    const periods: Period[] = []
    for (const view of this.#views) {
      const way = key === undefined ? [] : wayTo(key)
      const writes = [view.whole, ...way.flatMap((each) => view.fields.get(each)?.assignment ?? [])]
      for (const write of writes) {
        let period = periods.findLast((each) => isWrite(each.write, write))
        if (period === undefined) periods.push((period = { write, views: [] }))
        if (write === writes.at(-1)) period.views.push(view)
      }
    }
    // The writes of an earlier revert can be recomputed.
    const isRedundant = ({ write, views }: Period) =>
      views.length === 0 && periods.some((other) => isRevertOf(write, other.write))
    return periods
      .filter((period) => !isRedundant(period))
      .sort(
        ({ write: a }, { write: b }) =>
          compare(a.stamp, b.stamp) || compare(a.author.origin, b.author.origin),
      )
  }
}

/** Returns the timestamp of the last addition to a field; 0 if there is none. */
function addedAt({ fields }: View, key: string): bigint {
  return fields.get(key)?.added?.stamp ?? 0n
}

function numberIn({ values }: View, key: string): bigint {
  return amountOf(values.get(key) ?? '0') ?? 0n
}
