import { naming } from '../../../core/errors/excerpt.ts'
import { SkerryError, skerryError } from '../../../core/errors.ts'
import { UPDATED_HEADING } from '../../../core/table/headings.ts'
import type { Comparison } from '../../../features/transfer/comparison.ts'
import type { PathRecord } from './placing.ts'

const WHY = 'it would undo changes since the export'

/** Collects the writes since an export that its import would undo. */
export class Conflicts {
  readonly #found: string[] = []
  #first: PathRecord | undefined

  /** Checks a record that has no entry. */
  checkCreation(record: PathRecord): void {
    if (record.exported?.stamp !== undefined) this.#add(record, `'${record.path}' has no entry now`)
  }

  /** Checks a field that the import would write. */
  checkChange(record: PathRecord, { names, assigned }: Comparison['changed'][number]): void {
    const stamp = record.exported?.stamp
    if (stamp === undefined || assigned === undefined || BigInt(assigned) <= stamp) return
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
    // The list is appended, since an error shortens its arguments.
    throw new SkerryError(code, status, `${message}. Conflicts: ${naming(this.#found)}`)
  }

  #add(record: PathRecord, text: string): void {
    this.#first ??= record
    this.#found.push(text)
  }
}
