import type { Entry } from '../entry.ts'
import { retiredFieldIn } from '../merge/merge.ts'
import type { Fields } from './key.ts'
import { permissionTestOf } from './operators.ts'
import { type Position, Query, type QueryOptions, type Refuse } from './query.ts'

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

/** Accepts no entry from which a migration has retired a field of the conditions, since `ne` would match them all. */
class Scope extends Query {
  override accepts(entry: Position | Entry, fields: Fields): boolean {
    if (!super.accepts(entry, fields)) return false
    if (!('members' in entry)) return true
    const missing = this.members.filter((field) => fields(field) === undefined)
    return retiredFieldIn(entry, missing) === undefined
  }
}

/** Makes the query that accepts the entries to which a permission applies. */
export function scopeOf(options: Pick<QueryOptions, 'within' | 'where'>, refuse: Refuse): Query {
  return new Scope(options, refuse, permissionTestOf)
}
