import type { Query } from './query.ts'

/** The verbs that a permission with `where` or `fields` can have. */
export type DataVerb = 'read' | 'write' | 'delete'

/** A permission with `where` or `fields`, with its holder's name in place of `{sub}`. */
export interface ConditionalPermission {
  /** The paths and globs to which it applies. */
  readonly paths: readonly string[]
  /** Accepts the stored entries to which it applies. */
  readonly scope: Query
  /** The fields that a write may name, each as the names that lead to it; undefined for any write. */
  readonly fields: readonly (readonly string[])[] | undefined
}
