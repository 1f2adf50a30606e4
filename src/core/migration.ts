// The parts of migrations that code outside the rule needs. The rule is in `merge/migration`.

/** One change of the shape of entries: a rename, a default, or both. */
export interface MigrationStep {
  /** The old field, such as `address`. Omit it for a new field with a default. */
  readonly from?: string
  /** The new field, such as `place.street`. */
  readonly to: string
  /** Rows of `[old, new]` values. In each direction, the first matching row applies. Default: values are copied. */
  readonly values?: readonly (readonly unknown[])[]
  /** The value of the new field in entries that lack it. Any JSON but an object. */
  readonly default?: unknown
  /** True removes the old field. Late writes to it are still translated. */
  readonly retired?: boolean
  /** True confirms that the read filters of all nodes show or hide both fields and their `_pair_` field together. */
  readonly filtered?: boolean
}

/** Removes a field from each entry at its next write, so that old apps may go on sending it. */
export interface DropStep {
  readonly drop: string
}

/**
 * The steps for each path or glob, oldest first.
 * @example { 'stops/*': [{ from: 'address', to: 'place.street' }, { to: 'priority', default: 'normal' }] }
 */
export type Migrations = Readonly<Record<string, readonly (MigrationStep | DropStep)[]>>

export const MAX_MIGRATED_PATTERNS = 100
export const MAX_MIGRATION_STEPS = 64

/** Begins the name of the field that has the checksums of an old and a new field. */
export const CHECKSUM_PREFIX = '_pair_'

/** True for the checksum field of a migration, which forms and tables leave out. `value` is JSON text. */
export function isChecksumField(name: string | undefined, value = ''): boolean {
  return name?.startsWith(CHECKSUM_PREFIX) === true && /^"[\da-f]{16}"$/.test(value)
}
