import { naming } from '../../../core/errors/excerpt.ts'
import { SkerryError, skerryError } from '../../../core/errors.ts'
import { UPDATED_HEADING } from '../../../core/table/headings.ts'
import type { Comparison } from '../../../features/transfer/comparison.ts'
import type { PathRecord } from './placing.ts'

/** Collects the writes since an export that an update from it would undo. */
export class Conflicts {
  readonly #found: string[] = []
  #first: PathRecord | undefined

  /** Checks a record that has no entry. */
  checkCreation(record: PathRecord): void {
    if (stampOf(record) !== undefined) this.#add(record, `'${record.path}' has no entry now`)
  }

  /** Checks a field that the update would write. */
  checkChange(record: PathRecord, { names, assigned }: Comparison['changed'][number]): void {
    const stamp = stampOf(record)
    if (stamp === undefined || assigned === undefined || BigInt(assigned) <= stamp) return
    const field = names.length === 0 ? '' : `${JSON.stringify(names.join('.'))} of `
    this.#add(record, `${field}'${record.path}' was written`)
  }

  /**
   * Returns a warning for JSON, which always has times and is also used to restore old values.
   * @throws SKERRY_FILE_INVALID for a table
   */
  report(file: string): string[] {
    if (this.#first === undefined) return []
    const why = 'it would undo changes since the export'
    const list = naming(this.#found)
    if (!this.#first.isTableRow) return [`${why}: ${list}`]
    const advice = `export again, or clear ${UPDATED_HEADING} in the rows to write anyway`
    const { code, status, message } = skerryError(
      'FILE_INVALID',
      file,
      this.#first.line,
      `${why}; ${advice}`,
    )
    // The list is appended, since an error shortens its arguments.
    throw new SkerryError(code, status, `${message}. Conflicts: ${list}`)
  }

  #add(record: PathRecord, text: string): void {
    this.#first ??= record
    this.#found.push(text)
  }
}

function stampOf({ exported }: PathRecord): bigint | undefined {
  return exported?.isSamePath ? exported.stamp : undefined
}
