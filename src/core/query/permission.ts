import { permissionTestOf } from './operators.ts'
import { Query, type QueryOptions, type Refuse } from './query.ts'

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

/** Makes the query that accepts the entries to which a permission applies. */
export function scopeOf(options: Pick<QueryOptions, 'within' | 'where'>, refuse: Refuse): Query {
  return new Query(options, refuse, permissionTestOf)
}
