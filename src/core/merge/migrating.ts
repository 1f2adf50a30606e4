import { type Entry, timestampOf } from '../entry.ts'
import { joinPaged, plain, type Version, withNullsCounted } from './encoding/paged.ts'
import { NO_PAGES } from './encoding/pages.ts'
import { mergedEntry, versionIn } from './entries.ts'
import { Conversion } from './migration/conversion.ts'
import { isDerived } from './migration/derived.ts'
import type { Step } from './migration/steps.ts'
import { translate } from './migration/translation.ts'
import type { Edit } from './rule/addition.ts'
import { type Changes, leavesOf } from './rule/changes.ts'
import { FieldTree, wayTo } from './rule/tree.ts'
import { withoutAdditions } from './rule/version.ts'
import { type Assignment, type Field, isCounter, lastAssignment } from './rule/writes.ts'

// Merges the writes of a migration into a stored version.

export function conversionOf(version: Version, steps: readonly Step[]): Conversion {
  const applicable = version.whole.instead === undefined ? steps : []
  return new Conversion(version, applicable).retire(applicable)
}

/** Makes a patch write both fields of a pair whose values form a row, as a `set` does. */
export function withKeptFields(changes: Changes, edit: Edit, steps?: readonly Step[]): Changes {
  if (!steps?.some(({ rows }) => rows)) return changes
  const { kept } = translate(
    changes.object,
    steps,
    leavesOf(edit).map(([key]) => key),
  )
  const unwritten = kept.filter((key) => !wayTo(key).some((each) => changes.set.includes(each)))
  return { ...changes, set: [...changes.set, ...unwritten] }
}

/** Leaves out the dropped fields that an entry has lost already, or a late write of one would count as overruled. */
export function withoutDropped(
  changes: Changes,
  version: Version,
  steps?: readonly Step[],
): Changes {
  const dropped = steps?.filter(({ isDropped }) => isDropped)
  if (!dropped?.length) return changes
  const stored = new FieldTree(version.object)
  const isKept = (key: string) =>
    stored.has(key) || !dropped.some(({ to }) => wayTo(key).includes(to))
  return {
    ...changes,
    set: changes.set.filter(isKept),
    added: changes.added.filter(([key]) => isKept(key)),
  }
}

/**
 * True if a default, here or on another node, may have this timestamp and so erase one of the additions. A default is
 * dated 1 ns after the write that lacks its field, and so is the next write of a slow clock.
 */
export function tiesWithDefault(version: Version, added: Changes['added'], stamp: bigint): boolean {
  return added.some(([key]) => {
    const last = lastAssignment(version, key)
    if (isDerived(last)) return stamp === last.stamp
    const field = version.fields.get(key)
    if (stamp !== last.stamp + 1n || field?.assignment) return false
    // Other additions may have created the field.
    return isCounter(field) || !new FieldTree(version.object).has(key)
  })
}

export function migratedVersion(stored: Version, conversion: Conversion): Version {
  if (conversion.assigned.size === 0) return stored
  const version = withNullsCounted(stored)
  const { whole } = version
  const values = withoutAdditions(plain(version))
  const fields = new Map<string, Field>()
  for (const [key, write] of conversion.assigned) {
    const { stamp, author, knew = stamp - 1n } = write as typeof write & Partial<Assignment>
    values.set(key, conversion.values.get(key))
    // A writer who has seen a write is in no conflict with the one derived from it, 1 ns later.
    const seen = (knew > whole.stamp ? knew : whole.stamp) + 1n
    fields.set(key, { assignment: { stamp, author, knew: seen } })
  }
  return joinPaged(version, { whole, fields, pages: NO_PAGES, object: values.text })
}

/** The entry's timestamp grows by 1 ns, as in a join, so every node makes the same entry. */
export function migratedEntry(entry: Entry, conversion: Conversion): Entry {
  const stored = versionIn(entry)
  const version = migratedVersion(stored, conversion)
  if (version === stored) return entry
  const next = mergedEntry(entry.path, version, timestampOf(entry) + 1n)
  return entry.overrules ? { overrules: true, ...next } : next
}
