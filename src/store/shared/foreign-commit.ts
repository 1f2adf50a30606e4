import type { EngineOp } from '../engine.ts'
import type { Change } from '../entry-store.ts'
import { evictionOf } from '../eviction.ts'
import { type StoredVersion, visible } from '../stored-version.ts'
import { RANGE_DELETE_KEY } from '../layout.ts'
import { deletedBy, type RangeDelete, unpackRangeDelete } from '../range-delete.ts'
import { isVersionStep, type StoreStep } from '../store-engine.ts'

/** A commit of another server of this store, read back from its steps. Its properties match those of a group. */
export class ForeignCommit {
  readonly records = new Map<string, StoredVersion>()
  readonly collected = new Map<string, StoredVersion>()
  readonly metadata: EngineOp[]
  readonly changes: Change[] = []
  readonly newRanges: RangeDelete[]
  /** The steps don't show whether a range delete has skipped entries. */
  readonly spares = true
  hasReleased = false
  readonly #replaced = new Map<string, StoredVersion | undefined>()

  /** @param pending the range deletes that were unfinished before this commit */
  constructor(steps: readonly StoreStep[], pending: readonly RangeDelete[]) {
    this.metadata = steps.filter((step): step is EngineOp => !isVersionStep(step))
    this.newRanges = this.metadata.flatMap(({ key, value }) =>
      value && RANGE_DELETE_KEY.test(key) ? unpackRangeDelete(value) : [],
    )
    const ranges = [...pending, ...this.newRanges]
    for (const { path, held, old } of steps.filter(isVersionStep)) {
      this.#replaced.set(path, old)
      if (held) this.#record(held, old, deletedBy(old, ranges))
      else if (old) this.collected.set(path, old)
      if (!held && visible(old)) this.changes.push(evictionOf(old!))
    }
    this.changes.sort((a, b) => a.seq - b.seq)
  }

  replaced(path: string): StoredVersion | undefined {
    return this.#replaced.get(path)
  }

  #record(stored: StoredVersion, old: StoredVersion | undefined, range: RangeDelete | undefined) {
    const { entry, seq, from } = stored
    this.records.set(entry.path, stored)
    const isReleased = old?.visibleEntry !== undefined && stored.visibleEntry === undefined
    this.hasReleased ||= isReleased
    if (seq === old?.seq && !isReleased) return
    const after = visible(stored)
    // A write over an entry that a range delete hides makes a new entry.
    const before = range && after ? undefined : visible(old)
    // Listeners know an unchanged entry by its identity.
    const isSame = before && after && isSameVersion(before, after)
    const change = { seq, entry, from, before, after: isSame ? before : after }
    this.changes.push(range && !after ? { range, ...change } : change)
  }
}

function isSameVersion(a: Change['entry'], b: Change['entry']): boolean {
  return (['created', 'updated', 'origin', 'data'] as const).every((name) => a[name] === b[name])
}
