import { operationOn } from '../../../core/differences.ts'
import { naming } from '../../../core/errors/excerpt.ts'
import { skerryError } from '../../../core/errors.ts'
import { counted, countOf } from '../../../core/fleet/format.ts'
import { jsonKind, fieldsIn } from '../../../core/json.ts'
import { isObject, keyOf, FieldTree } from '../../../core/merge/merge.ts'
import { fieldChecksum } from '../../../core/csv/checksums.ts'
import { isChecksumField } from '../../../core/migration.ts'
import type { Comparison, Names } from '../../../features/transfer/comparison.ts'
import { Conflicts, isChangedSinceExport } from './conflicts.ts'
import { isDamaged, isNewFormat } from './damage.ts'
import { FieldChanges } from './field-changes.ts'
import { plainName } from './plain-name.ts'
import type { PathRecord } from './placing.ts'
import { lineFault } from './row.ts'
import type { EntryPages } from './listing.ts'

/** The write of one record. */
export interface RecordWrite {
  readonly line: number
  readonly path: string
  /** The record, or with `patched` a JSON Patch. */
  readonly data: string
  /** The fields that the patch writes. */
  readonly patched?: readonly Names[]
  /** The record as it was compared with its entry, if it was. */
  readonly record?: PathRecord
  readonly ifMatch?: string | undefined
  /** True if an entry that somebody makes meanwhile must not be replaced. */
  readonly onlyCreates?: true
}

/** The effects of an import on existing entries. */
export interface Effects {
  readonly writes: readonly RecordWrite[]
  /** Absent if the node could not compare. */
  readonly compared?: Compared
  readonly sentences: readonly string[]
  /** The lines of a table that summarises the changes to each field. */
  readonly fields: readonly string[]
  /** True if the import removes a field, passes over a cell, or may undo a write or damage a value. */
  readonly takesAway: boolean
}

/** The comparison of each record with its entry; none for a new one. */
export type Compared = ReadonlyMap<PathRecord, Comparison>

type Change = Comparison['changed'][number]

/** The flag that makes a cell fit a field of this type. */
const TYPE_FLAGS: Readonly<Record<string, string>> = { number: '--number', boolean: '--boolean' }

/** Computes the effects of an import that replaces each entry by its record. */
export function replacing(records: readonly PathRecord[], compared: Compared): Effects {
  const [removed, setBack, formats] = [new Fields(), new Fields(), new Fields()]
  // Only tables are checked: JSON replaces entries to restore their old values.
  const conflicts = new Conflicts()
  const [damaged, fields] = [new Fields(), new FieldChanges()]
  const writes: RecordWrite[] = []
  let changes = 0
  for (const record of records) {
    const { line, path, data } = record
    const comparison = compared.get(record)
    if (comparison === undefined) {
      noteNew(fields, record)
      if (record.isTableRow) conflicts.checkCreation(record)
      writes.push({ line, path, data, record })
      continue
    }
    const { removed: lacking, counts } = comparison
    const tree = new FieldTree(data)
    const changed: Change[] = []
    for (const change of comparison.changed) {
      const { names, before, was } = change
      const after = names.length === 0 ? data : tree.get(keyAt(names)!)!
      if (isDamagedCell(record, change, after)) {
        damaged.add(names)
        tree.set(keyAt(names)!, before)
        continue
      }
      if (record.isTableRow && isChangedSinceExport(record, comparison, change, after))
        conflicts.addField(record, names)
      if (record.isTableRow && before && isNewFormat(before, after)) formats.add(names)
      changed.push(change)
      fields.add(was ? 'changed' : 'added', path, names, { before, after })
    }
    // With its checksums, a migration can tell whether the old or the new column was edited.
    const pairs = comparison.pairs ?? []
    for (const [key, value] of pairs) tree.set(key, value)
    const isRepaired = changed.length < comparison.changed.length || pairs.length > 0
    writes.push({ line, path, data: isRepaired ? tree.text : data, record })
    for (const names of lacking) fields.add('removed', path, names)
    const touched = [...changed.map(({ names }) => names), ...lacking]
    if (touched.length > 0) changes++
    for (const names of lacking) removed.add(names)
    for (const names of counts)
      if (touched.some((outer) => isWithin(names, outer))) setBack.add(names)
  }
  const losses = [...removed.told('removes the field'), ...setBack.told('sets back the counter')]
  if ([...compared.values()].some(({ removesHidden }) => removesHidden))
    losses.push('it may overwrite fields that a read filter hides')
  const advice =
    losses.length > 0
      ? ['with --update, other fields and all additions to counters would stay']
      : []
  losses.push(...conflicts.warnings, ...formatsIn(formats))
  return {
    writes,
    fields: fields.lines,
    sentences: [
      totals(records, compared, changes),
      ...damageIn(damaged),
      ...(records.some(hasChecksums) ? missingChecksumsIn(records, compared) : []),
      ...losses,
      ...advice,
    ],
    takesAway: losses.length > 0 || !damaged.isEmpty,
  }
}

/**
 * Finds the patches of the fields that differ. A column is a counter if it is one in any entry, since others may
 * not have had an addition yet.
 * @param stocktake the dotted names of the counters to set
 * @throws SKERRY_FILE_INVALID if a cell would turn a value into text, SKERRY_OPTION_INVALID if no record has a field
 * of `stocktake`, or the export is out of date
 */
export function updating(
  records: readonly PathRecord[],
  compared: Compared,
  stocktake: readonly string[],
  file: string,
): Effects {
  const counts = [
    ...new Map(
      [...compared.values()].flatMap((each) => each.counts.map((names) => [keyAt(names), names])),
    ).values(),
  ]
  const taken = stocktake.map((name) => stocktakeIn(name, records))
  const isTaken = (names: Names) => taken.some((outer) => isWithin(names, outer))
  // These fields are not counters here yet, but a disconnected node may have added to them.
  const unsold = taken.filter((names) => !counts.some((each) => keyAt(each) === keyAt(names)))
  const [spared, removed, set] = [new Fields(), new Fields(), new Fields()]
  const conflicts = new Conflicts()
  const [outdated, undated] = [new Fields(), new Fields()]
  const [staleCounts, formats, hidden] = [new Fields(), new Fields(), new Fields()]
  const [damaged, fields] = [new Fields(), new FieldChanges()]
  const writes: RecordWrite[] = []
  for (const record of records) {
    const { line, path, data, silent = [], isTableRow, exported } = record
    const comparison = compared.get(record)
    if (comparison === undefined) {
      noteNew(fields, record)
      conflicts.checkCreation(record)
      writes.push({ line, path, data, record, onlyCreates: true })
      continue
    }
    const tree = new FieldTree(data)
    const valueAt = (names: Names) => (names.length === 0 ? data : tree.get(keyAt(names)!))
    // Reset a counter even if its value is unchanged, so that earlier additions no longer count.
    const confirmed = [
      ...counts.filter(isTaken),
      ...unsold.filter((names) => jsonKind(valueAt(names) ?? 'null') === 'number'),
    ]
      .filter((names) => !comparison.changed.some((each) => isWithin(names, each.names)))
      .map((names): Change => ({ names }))
    const operations: string[] = []
    const patched: Names[] = []
    for (const change of [...comparison.changed, ...confirmed]) {
      const { names, was, before } = change
      const value = valueAt(names)
      if (value === undefined || silent.includes(names[0]!)) continue
      const isCount = counts.some((inner) => isWithin(inner, names))
      if (isCount && was !== undefined && !isTaken(names)) {
        spared.add(names)
        continue
      }
      if (isDamagedCell(record, change, value)) {
        damaged.add(names)
        continue
      }
      if (isTableRow && jsonKind(value) === 'string' && was && was !== 'string' && was !== 'null') {
        const advice = TYPE_FLAGS[was]
          ? `say ${TYPE_FLAGS[was]} ${names[0]}`
          : 'leave the column out by --columns'
        throw lineFault(file, line, `${quoted(names)} of '${path}' would become a text; ${advice}`)
      }
      if (isTableRow && before && isNewFormat(before, value)) formats.add(names)
      if (isChangedSinceExport(record, comparison, change, value)) {
        if (!isTaken(names)) conflicts.addField(record, names)
        else if (was && isTableRow) staleCounts.add(names)
      }
      if (isTaken(names)) set.add(names)
      else if (exported && was === 'number') {
        // A full overwrite turns a counter into a plain number, so any number that it set may be a counter reset.
        if (exported.stamp === undefined || comparison.written === undefined) undated.add(names)
        else if (BigInt(comparison.written) > exported.stamp) outdated.add(names)
      }
      for (const inner of comparison.removed.filter((each) => isWithin(each, names))) {
        removed.add(inner)
        fields.add('removed', path, inner)
      }
      if (!confirmed.includes(change)) {
        fields.add(was ? 'changed' : 'added', path, names, { before, after: value })
        if (mayOverwriteHidden(comparison, change, value)) hidden.add(names)
      }
      patched.push(names)
      operations.push(operationOn('add', keyAt(names), value))
    }
    if (operations.length > 0)
      writes.push({ line, path, data: `[${operations.join()}]`, record, patched })
  }
  for (const text of outdated.told('would overwrite the number')) {
    const why = `${text} written whole since the export, as by a stocktake`
    const advice = 'export again, leave the column out by --columns, or set it by --stocktake'
    throw skerryError('OPTION_INVALID', '--update', true, `${why}; ${advice}`)
  }
  conflicts.refuseTable(file)
  const recount = 'allow for sales since the count, and empty the cells that were not counted'
  const doubt = 'only the column $updated of an export tells whether that undoes a stocktake'
  const unchecked = writes.length > 0 ? missingChecksumsIn(records, compared) : []
  const mayUndo =
    unchecked.length > 0 && writes.some((one) => one.patched && one.record!.isTableRow)
  const losses = [
    ...conflicts.warnings,
    ...formatsIn(formats),
    ...staleCounts
      .told('overwrites the count')
      .map((text) => `${text} changed since the export; ${recount}`),
    ...removed.told('removes the field'),
    ...hidden
      .told('may overwrite the field')
      .map((text) => `${text}, where a read filter hides values`),
    ...undated.told('overwrites the number').map((text) => `${text}; ${doubt}`),
  ]
  return {
    writes,
    fields: fields.lines,
    sentences: [
      totals(records, compared, writes.filter(({ patched }) => patched).length),
      ...set.told('resets the counter'),
      ...spared.told('leaves alone the count').map((text) => `${text}; --stocktake would set that`),
      ...damageIn(damaged),
      ...unchecked,
      ...losses,
    ],
    takesAway: losses.length > 0 || mayUndo || !damaged.isEmpty,
  }
}

/** True if a field that seems new may have another, hidden value. Only an admin gets the checksums that show this. */
function mayOverwriteHidden(
  entry: Comparison,
  { names, was, checksum }: Change,
  value: string,
): boolean {
  if (was !== undefined) return false
  if (entry.checksum === undefined) return entry.removesHidden === true
  return checksum !== undefined && checksum !== fieldChecksum(names, value)
}

/** Warns if an export, or the node, lacks the checksums that find changes since the export. */
function missingChecksumsIn(records: readonly PathRecord[], compared: Compared): string[] {
  const risk = 'changes since the export may be overwritten'
  if (!records.some(({ exported }) => exported)) return []
  if (!records.some(hasChecksums))
    return [`${risk}; an exported table with its column $updated protects them`]
  return [...compared.values()].some(({ checksum }) => checksum === undefined)
    ? [`${risk}; under a read filter, the check needs the permission 'admin'`]
    : []
}

export function hasChecksums({ exported }: PathRecord): boolean {
  return exported?.checksums !== undefined
}

function noteNew(fields: FieldChanges, { path, data }: PathRecord): void {
  if (!isObject(data)) return fields.add('added', path, [], { after: data })
  for (const [name, after] of fieldsIn(data))
    if (!isChecksumField(name, after)) fields.add('added', path, [name], { after })
}

function isDamagedCell(
  { isTableRow, exported }: PathRecord,
  { names, before }: Change,
  cell: string,
): boolean {
  return (
    isTableRow === true &&
    names.length > 0 &&
    before !== undefined &&
    isDamaged(before, cell, exported !== undefined)
  )
}

function damageIn(damaged: Fields): string[] {
  const why =
    'since a spreadsheet has rounded or reformatted the cells; open such columns as text, or if you mean the change, import JSON or use skerry patch'
  return damaged.told('keeps the stored value').map((text) => `${text}, ${why}`)
}

function formatsIn(formats: Fields): string[] {
  const why = 'with a value in another format; if a spreadsheet did that, open such columns as text'
  return formats.told('overwrites the text').map((text) => `${text} ${why}`)
}

/** Finds the field that `--stocktake` names. Case does not matter in the name of a column, as with other flags. */
function stocktakeIn(name: string, records: readonly PathRecord[]): Names {
  for (const { data } of records) {
    const [tree, columns] = [
      new FieldTree(data),
      Object.keys((JSON.parse(data) as object | null) ?? {}),
    ]
    const column = columns.includes(name)
      ? name
      : columns.find((each) => plainName(each) === plainName(name))
    if (column !== undefined) return [column]
    if (tree.get(keyAt(name.split('.'))!) !== undefined) return name.split('.')
  }
  throw skerryError('OPTION_INVALID', '--stocktake', name, 'no record has this field')
}

/** Refuses `--stocktake` for a dotted heading that would add a field of that name, and not reset the nested field. */
export async function assertNotNested(
  name: string,
  records: readonly PathRecord[],
  compared: Compared,
  pages: EntryPages,
): Promise<void> {
  const [heading, ...inner] = stocktakeIn(name, records)
  if (inner.length > 0 || !heading!.includes('.')) return
  const nested = heading!.split('.')
  const entries = [...compared].flatMap(([{ data }, entry]) =>
    new FieldTree(data).has(keyAt([heading!])!) ? entry : [],
  )
  const lacking = entries.filter(({ changed }) =>
    changed.some(({ names, was }) => names.length === 1 && names[0] === heading && !was),
  )
  const mayBeNested = lacking.some(({ counts, removed }) =>
    [...counts, ...removed].some((names) => isWithin(nested, names)),
  )
  if (lacking.length < entries.length && !mayBeNested) return
  const key = keyAt(nested)!
  const isCounter = lacking.some(({ counts }) => counts.some((names) => keyAt(names) === key))
  if (!isCounter && !(await hasField(pages, key))) return
  const example = nested.reduceRight((value, name) => `{${JSON.stringify(name)}:${value}}`, '9')
  const why = `a heading is taken literally, so this would add a field with a dot in its name; for a nested counter, import JSON records with an id and ${example}`
  throw skerryError('OPTION_INVALID', '--stocktake', heading, why)
}

async function hasField(pages: EntryPages, key: string): Promise<boolean> {
  for await (const entries of pages)
    if (entries.some((entry) => new FieldTree(entry.get('data')).get(key) !== undefined))
      return true
  return false
}

function totals(records: readonly PathRecord[], compared: Compared, changes: number): string {
  const added = counted(records.length - compared.size, 'entry', 'entries')
  return `the import adds ${added}, changes ${countOf(changes)} and leaves ${countOf(compared.size - changes)}`
}

/** Counts for each field the entries in which something happens to it. */
class Fields {
  readonly #entries = new Map<string, number>()

  get isEmpty(): boolean {
    return this.#entries.size === 0
  }

  add(names: Names): void {
    const name = quoted(names)
    this.#entries.set(name, (this.#entries.get(name) ?? 0) + 1)
  }

  /** Returns a sentence that lists the fields, if there are any. `what` ends with the noun in the singular. */
  told(what: string): string[] {
    const each = Array.from(
      this.#entries,
      ([name, entries]) => `${name} in ${counted(entries, 'entry', 'entries')}`,
    )
    return each.length === 0 ? [] : [`it ${what}${each.length > 1 ? 's' : ''} ${naming(each)}`]
  }
}

export function isWithin(names: Names, outer: Names): boolean {
  return outer.every((name, at) => name === names[at])
}

export function keyAt(names: Names): string | undefined {
  return names.reduce<string | undefined>((outer, name) => keyOf(name, outer), undefined)
}

/** Quotes as JSON does, since a stored name may hold control characters. */
function quoted(names: Names): string {
  return JSON.stringify(names.join('.'))
}
