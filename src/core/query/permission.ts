import type { Query } from './query.ts'

/** The verbs that a permission with `where`, `fields` or `hide` can have. */
export type DataVerb = 'read' | 'write' | 'delete'

/** A permission with `where`, `fields` or `hide`, with its holder's name in place of `{sub}`. */
export interface ConditionalPermission {
  /** The paths and globs to which it applies. */
  readonly paths: readonly string[]
  /** Accepts the stored entries to which it applies. Its option `hide` has the hidden fields. */
  readonly scope: Query
  /** The fields that a write may name, each as the names that lead to it; undefined for any write. */
  readonly fields: readonly (readonly string[])[] | undefined
}

/** Returns the glob of all paths that the path of a permission may stand for, with any user, team or node. */
export function widenPlaceholders(path: string): string {
  return path.replace(/\{\w+\}/g, '*')
}
