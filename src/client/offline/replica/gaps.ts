import type { Coverage } from '../storage/schema.ts'
import { Selector } from './selector.ts'
import { areCovered, type EntryTable } from './table.ts'
import { isUnread, type Version } from './version.ts'

/** The list that a node has answered, and its last entry if a limit has cut it short. */
export interface AnsweredList {
  readonly selector: Selector
  readonly last?: Version | undefined
}

/**
 * True if new entries would join a list that was read earlier, while others that came before them may be missing.
 * @param table as it is before the answer is stored
 * @param answered undefined for the read of one entry
 */
export function leavesGap(
  table: EntryTable,
  coverage: Coverage,
  added: readonly Version[],
  answered: AnsweredList | undefined,
): boolean {
  const { target, globs, conditions } = coverage
  const isWider =
    answered !== undefined &&
    areCovered(globs, answered.selector.globs) &&
    answered.selector.conditions.every((one) => conditions.includes(one))
  if ((isWider && !answered.last) || !added.some(({ path }) => areCovered([path], globs)))
    return false
  const list = new Selector(target, table)
  if (!added.some((version) => list.accepts(version, coverage.last))) return false
  if (!isWider || answered.selector.query.isRanked) return true

  const { selector, last } = answered
  const isSameOrder = orderOf(selector) === orderOf(list)
  if (isSameOrder && coverage.last && selector.accepts(coverage.last, last)) return false
  // A window of the newest entries continues the list if it reaches back to one of its entries. An own write proves nothing.
  const isNewestFirst =
    selector.query.isDescending && (isSameOrder || selector.options.orderBy === undefined)
  const joint = table.get(last!.path)
  return !(isNewestFirst && joint && !isUnread(joint) && list.accepts(joint, coverage.last))
}

function orderOf({ options, query }: Selector): string {
  return JSON.stringify([options.orderBy, options.collate, query.isDescending, query.isRanked])
}
