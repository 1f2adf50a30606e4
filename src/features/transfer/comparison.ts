import type { JsonKind } from '../../core/json.ts'

/** The names that lead to a field, as `['sizes', 'm']`; none for the whole value. */
export type Names = readonly string[]

/** How a record differs from the entry at its path, as `POST /_skerry/compare` reports it. */
export interface Comparison {
  /** The checksum fields of migrations that the record lacks, as keys and JSON text. They are not in `removed`. */
  readonly pairs?: readonly (readonly [key: string, value: string])[] | undefined
  /** The fields that the record adds or gives another value. `was` is the type of the present one. */
  readonly changed: readonly {
    readonly names: Names
    readonly was?: JsonKind | undefined
    /** The beginning of the present value, as JSON. */
    readonly before?: string | undefined
    /** The timestamp of the last write that set or removed the field, in nanoseconds. */
    readonly assigned?: string | undefined
    /** The checksum of the stored value, if there is one and the entry's checksum is returned. */
    readonly checksum?: string | undefined
  }[]
  /** The fields that the entry has and the record lacks. */
  readonly removed: readonly Names[]
  /** The fields of the entry that are counters. */
  readonly counts: readonly Names[]
  /** The timestamp of the last write of the whole entry, in nanoseconds. */
  readonly written?: string | undefined
  /** The checksum of the stored data, if the caller may see all of it. */
  readonly checksum?: string | undefined
  /** The entry's version id, for `ifMatch`. */
  readonly version?: string | undefined
  /** True if the record may lack stored fields that a read filter hides. */
  readonly removesHidden?: true | undefined
}

/** The unique values that a write claims and releases, as `POST /_skerry/validate` reports them. */
export type Validation = Record<
  'takes' | 'frees',
  readonly (readonly [pattern: string, field: string, value: string])[]
>
