import { joinMembers, membersIn } from '../../../core/json.ts'
import { isObject } from '../../../core/members/members.ts'
import type { Comparison } from '../../../features/transfer/comparison.ts'
import type { PathRecord } from './placing.ts'
import { lineFault } from './row.ts'

/** Reduces a name to what is left without case and spacing. */
export function plainName(name: string): string {
  return name.toLowerCase().replace(/[\s\p{Cf}]/gu, '')
}

/**
 * Finds the headings that no entry has, but that differ from a stored field only in case or spacing.
 * @param sampled the fields of some entries of the glob, since no record may have an entry yet
 * @returns the field for each such heading
 * @throws SKERRY_FILE_INVALID if a heading has no single match
 */
export function matchedHeadings(
  records: readonly PathRecord[],
  compared: ReadonlyMap<PathRecord, Comparison>,
  sampled: readonly string[],
  file: string,
): Map<string, string> {
  const stored = new Set(sampled)
  const headings = new Map<string, number>()
  for (const record of records) {
    const comparison = compared.get(record)
    const added = comparison?.changed.filter(({ names, was }) => names.length === 1 && !was)
    const isNew = new Set(added?.map(({ names }) => names[0]))
    for (const name of isObject(record.data) ? membersIn(record.data).keys() : []) {
      if (!headings.has(name)) headings.set(name, record.line)
      if (comparison && !isNew.has(name)) stored.add(name)
    }
    for (const [name] of comparison?.removed ?? []) if (name !== undefined) stored.add(name)
  }
  const byPlainName = new Map<string, string[]>()
  for (const name of stored)
    byPlainName.set(plainName(name), [...(byPlainName.get(plainName(name)) ?? []), name])
  const matched = new Map<string, string>()
  for (const [heading, line] of headings) {
    const fields = stored.has(heading) ? [] : (byPlainName.get(plainName(heading)) ?? [])
    const [field] = fields
    if (field === undefined) continue
    if (fields.length > 1 || headings.has(field) || [...matched.values()].includes(field)) {
      const names = fields.map((name) => JSON.stringify(name)).join(' and ')
      const why = `${JSON.stringify(heading)} would be a new field beside ${names}; rename it, or leave it out`
      throw lineFault(file, line, why)
    }
    matched.set(heading, field)
  }
  return matched
}

export function withFields(record: PathRecord, matched: ReadonlyMap<string, string>): PathRecord {
  if (!isObject(record.data)) return record
  const fieldOf = (name: string) => matched.get(name) ?? name
  const members = Array.from(
    membersIn(record.data),
    ([name, text]) => [fieldOf(name), text] as const,
  )
  return { ...record, data: joinMembers(new Map(members)), silent: record.silent?.map(fieldOf) }
}
