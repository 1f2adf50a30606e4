import { joinFields, fieldsIn } from '../../../core/json.ts'
import { isObject, valuesOf } from '../../../core/merge/merge.ts'
import type { Comparison } from '../../../features/transfer/comparison.ts'
import type { EntryPages } from './listing.ts'
import type { PathRecord } from './placing.ts'
import { plainName } from './plain-name.ts'
import { lineFault } from './row.ts'

/**
 * Finds the headings that no entry has, but that differ from a stored field only in case or spacing.
 * @param pages the glob's entries, which are read only while a heading has no field
 * @returns the field for each such heading, and whether any entry has a field
 * @throws SKERRY_FILE_INVALID if a heading has no single match
 */
export async function matchedHeadings(
  records: readonly PathRecord[],
  compared: ReadonlyMap<PathRecord, Comparison>,
  pages: EntryPages,
  file: string,
): Promise<{ matched: Map<string, string>; hasFields: boolean }> {
  const stored = new Set<string>()
  const headings = new Map<string, number>()
  for (const record of records) {
    const comparison = compared.get(record)
    const added = comparison?.changed.filter(({ names, was }) => names.length === 1 && !was)
    const isNew = new Set(added?.map(({ names }) => names[0]))
    for (const name of isObject(record.data) ? fieldsIn(record.data).keys() : []) {
      headings.getOrInsert(name, record.line)
      if (comparison && !isNew.has(name)) stored.add(name)
    }
    for (const [name] of comparison?.removed ?? []) if (name !== undefined) stored.add(name)
  }
  for await (const entries of pages) {
    for (const entry of entries)
      for (const name of valuesOf(entry.get('data')).keys()) stored.add(name)
    const known = new Set(Array.from(stored, plainName))
    if ([...headings.keys()].every((heading) => known.has(plainName(heading)))) break
  }
  const byPlainName = new Map<string, string[]>()
  for (const name of stored) byPlainName.getOrInsert(plainName(name), []).push(name)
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
  return { matched, hasFields: stored.size > 0 }
}

export function withFields(record: PathRecord, matched: ReadonlyMap<string, string>): PathRecord {
  if (!isObject(record.data)) return record
  const fieldOf = (name: string) => matched.get(name) ?? name
  const fields = Array.from(fieldsIn(record.data), ([name, text]) => [fieldOf(name), text] as const)
  return { ...record, data: joinFields(new Map(fields)), silent: record.silent?.map(fieldOf) }
}
