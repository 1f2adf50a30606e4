import { naming } from '../../../core/errors/excerpt.ts'
import { SkerryError, skerryError } from '../../../core/errors.ts'
import { fieldChecksum, isTruncated } from '../../../core/csv/checksums.ts'
import { UPDATED_HEADING } from '../../../core/csv/headings.ts'
import type { Comparison, Names } from '../../../features/transfer/comparison.ts'
import type { PathRecord } from './placing.ts'

const WHY = 'it would undo changes since the export'

/**
 * True if a field has changed since the record's export. Checksums decide where there are any, since a write that
 * arrives late has an old timestamp, and so has a revert.
 * @param value the record's value of the field
 */
export function isChangedSinceExport(
  { exported: { stamp, checksums } = {} }: PathRecord,
  entry: Comparison,
  { names, assigned, checksum }: Comparison['changed'][number],
  value: string,
): boolean {
  if (checksums !== undefined && entry.checksum !== undefined) {
    if (checksums.startsWith(entry.checksum)) return false
    if (checksum !== undefined) return !checksums.includes(checksum)
    // The entry lacks the field, so it was removed if the export had it.
    if (isTruncated(checksums) || checksums.includes(fieldChecksum(names, value))) return true
  }
  return stamp !== undefined && assigned !== undefined && BigInt(assigned) > stamp
}

/** Collects the writes since an export that its import would undo. */
export class Conflicts {
  readonly #found: string[] = []
  #first: PathRecord | undefined

  /** Checks a record that has no entry. */
  checkCreation(record: PathRecord): void {
    if (record.exported?.stamp !== undefined) this.#add(record, `'${record.path}' has no entry now`)
  }

  addField(record: PathRecord, names: Names): void {
    const field = names.length === 0 ? '' : `${JSON.stringify(names.join('.'))} of `
    this.#add(record, `${field}'${record.path}' was written`)
  }

  get warnings(): string[] {
    return this.#first ? [`${WHY}: ${naming(this.#found)}`] : []
  }

  /**
   * JSON passes, since it always has times and is also used to restore old values.
   * @throws SKERRY_FILE_INVALID if a row of a table has a conflict
   */
  refuseTable(file: string): void {
    if (!this.#first?.isTableRow) return
    const advice = `export again, or clear ${UPDATED_HEADING} in new rows and those to write anyway`
    const { code, status, message } = skerryError(
      'FILE_INVALID',
      file,
      this.#first.line,
      `${WHY}; ${advice}`,
    )
    // Append the conflicts to the finished message, since `skerryError` truncates long arguments.
    throw new SkerryError(code, status, `${message}. Conflicts: ${naming(this.#found)}`)
  }

  #add(record: PathRecord, text: string): void {
    this.#first ??= record
    this.#found.push(text)
  }
}
