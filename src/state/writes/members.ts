import type { Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { joinMembers, membersIn } from '../../core/json.ts'
import { AMOUNT_DIGITS, boundedAmountOf, plus } from '../../core/members/amount.ts'
import type { Edit } from '../../core/members/edit.ts'
import { MAX_CHANGED_MEMBERS, versionIn } from '../../core/members/entries.ts'
import { isObject } from '../../core/members/version.ts'

// Tells which members a patch is about, and applies the form `add`.

const A_NUMBER = `a number of at most ${AMOUNT_DIGITS} digits before and after its point`

/**
 * The amounts of an addition, by member.
 * @param patch valid JSON
 * @throws SKERRY_PATCH_INVALID
 */
export function amountsIn(patch: string): Map<string, bigint> {
  if (!isObject(patch)) invalid('add takes an object of numbers, such as {"left":-1}')
  const amounts = new Map<string, bigint>()
  for (const [name, text] of membersIn(patch)) {
    if (amounts.size === MAX_CHANGED_MEMBERS)
      invalid(`add takes at most ${MAX_CHANGED_MEMBERS} members`)
    amounts.set(
      name,
      boundedAmountOf(text) ?? invalid(`the amount for '${name}' is not ${A_NUMBER}`),
    )
  }
  return amounts
}

/**
 * Adds the numbers of a patch to members of the data. A missing member counts as 0.
 * @throws SKERRY_PATCH_INVALID
 */
export function applyAddition(data: string, patch: string): string {
  if (!isObject(data)) invalid('add needs an entry whose data is an object')
  const values = membersIn(data)
  for (const [name, amount] of amountsIn(patch)) {
    const value = values.get(name) ?? '0'
    if (boundedAmountOf(value) === undefined) invalid(`the member '${name}' is not ${A_NUMBER}`)
    values.set(name, plus(value, amount))
  }
  return joinMembers(values)
}

/** The edit of a merge patch; undefined if it replaces the data. */
export function mergeEdit(patch: string): Edit | undefined {
  return isObject(patch) ? editSetting([...membersIn(patch).keys()]) : undefined
}

/** The edit of a JSON Patch that is known to be valid; undefined if it replaces the data. */
export function operationsEdit(patch: string): Edit | undefined {
  const operations = JSON.parse(patch) as readonly { op: string; path: string }[]
  const pointers = operations.filter(({ op }) => op !== 'test').map(({ path }) => path)
  if (pointers.includes('')) return undefined
  const tokens = pointers.map((pointer) => pointer.split('/', 2)[1]!)
  return editSetting(tokens.map((token) => token.replaceAll('~1', '/').replaceAll('~0', '~')))
}

function editSetting(names: readonly string[]): Edit | undefined {
  const edit = new Map(names.map((name) => [name, undefined]))
  return edit.size > MAX_CHANGED_MEMBERS ? undefined : edit
}

/** True if something was added to a number of the entry since that was set. */
export function isCounted(entry: Entry): boolean {
  if (entry.members === undefined) return false
  return [...versionIn(entry).members.values()].some(({ tallies }) => tallies.size > 0)
}

/** The work of rewriting an entry's members, in characters of data: each byte is unpacked, and not only copied. */
export function membersWeight(entry: Entry | undefined): number {
  return 8 * (entry?.members?.length ?? 0)
}

function invalid(why: string): never {
  throw skerryError('PATCH_INVALID', why)
}
