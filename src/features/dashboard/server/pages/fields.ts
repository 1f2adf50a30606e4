import type { Entry } from '../../../../core/entry.ts'
import {
  counterKeys,
  dotted,
  doubtfulCounts,
  FieldTree,
  lastAssignment,
  namesOf,
  versionIn,
} from '../../../../core/merge/merge.ts'
import { assertPattern, isGlob } from '../../../../core/path.ts'
import { assertMay, type Principal } from '../../../../server/access/access.ts'
import type { Count } from '../../count.ts'
import type { Inspector } from '../inspector.ts'
import type { PagesSource } from './source.ts'

/**
 * Describes the fields at a path for a form: which are counters, and for a writer the schema that they must fit.
 * A glob such as `users/*` stands for an entry that is yet to be pushed.
 */
export async function fieldsPage(
  { state, inspector }: PagesSource,
  query: URLSearchParams,
  principal: Principal,
) {
  const path = query.get('path') ?? ''
  assertPattern(path)
  const mayWrite = principal.may('write', path)
  if (!mayWrite) assertMay(principal, 'read', path)
  const entry = !isGlob(path) && principal.may('read', path) ? await state.peek(path) : undefined
  return {
    counts: entry ? countsIn(entry, inspector) : [],
    schema: mayWrite ? inspector.schemaOf(path) : undefined,
  }
}

/** Lists the counters of an entry. Under a read filter it lists none, since the filter may hide them. */
export function countsIn(entry: Entry, inspector: Inspector): Count[] {
  if (entry.members === undefined || entry.data === null) return []
  if (inspector.isFiltered(entry.path)) return []
  const version = versionIn(entry)
  const keys = counterKeys(version)
  if (keys.length === 0) return []
  const [values, doubtful] = [new FieldTree(entry.data), new Set(doubtfulCounts(entry))]
  return keys.map((key) => ({
    names: namesOf(key),
    assigned: String(lastAssignment(version, key).stamp),
    isBelowZero: Number(values.get(key)) < 0,
    isInDoubt: doubtful.has(dotted(key)),
  }))
}
