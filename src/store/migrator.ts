import type { Entry } from '../core/entry.ts'
import type { Edit, Step } from '../core/merge/merge.ts'

/** The hooks by which the option `migrations` takes part in writes. A store without that option has none. */
export interface Migrator {
  /** Returns undefined if this node does not migrate the path. */
  stepsAt(path: string): readonly Step[] | undefined
  /** Returns `entry` itself if there is nothing to change. */
  migrated(entry: Entry): Entry
  /** Migrates a stored entry for a write that builds on it. */
  preview(stored: Entry): Entry
  /** Returns the stored entry behind a preview, whose version a conditional write names. */
  storedOf(entry: Entry): Entry
  /**
   * Translates the data of a write, and passes it through the write filters.
   * @param write the stored entry, the fields that a patch names, and what merges a late write with newer changes
   * @throws SKERRY_PATCH_INVALID for an addition to a field of a rename; SKERRY_FIELD_RETIRED
   */
  admit(
    path: string,
    data: string,
    write: { before: Entry | undefined; edit: Edit | undefined; merged: (data: string) => string },
    filter: (data: string) => string,
  ): string
  /**
   * Checks a delete by conditions on `fields`. Returns the check for each entry that it would delete.
   * @throws SKERRY_CONDITION_INVALID if a migration leaves one of these fields missing or outdated
   */
  guardDelete(glob: string, fields: readonly string[]): ((entry: Entry) => void) | undefined
}
