import { skerryError } from '../../errors.ts'
import { joinFields, jsonKind, fieldsIn } from '../../json.ts'
import { AMOUNT_DIGITS, boundedAmountOf, isEmpty, plus } from './amount.ts'

/** The fields that a write names. A leaf is the amount to add, or undefined if the field is set or removed. */
export type Edit = ReadonlyMap<string, Edit | bigint | undefined>

/** The deepest field that merges by itself. */
export const MAX_FIELD_DEPTH = 16

const MAX_AMOUNTS = 1024

const A_NUMBER = `a number of at most ${AMOUNT_DIGITS} digits before and after its point`

/**
 * Parses an addition such as `{"left":-1}`.
 * @param amounts valid JSON
 * @throws SKERRY_PATCH_INVALID
 */
export function amountsIn(amounts: string): Edit {
  if (jsonKind(amounts) !== 'object') invalid('add takes an object of numbers, such as {"left":-1}')
  let room = MAX_AMOUNTS
  const read = (object: string, depth: number): Edit => {
    if (depth > MAX_FIELD_DEPTH) invalid(`add reaches at most ${MAX_FIELD_DEPTH} levels deep`)
    const edit = new Map<string, Edit | bigint>()
    for (const [name, text] of fieldsIn(object, room + 1)) {
      if (room-- === 0) invalid(`add takes at most ${MAX_AMOUNTS} fields`)
      const inner = jsonKind(text) === 'object' ? read(text, depth + 1) : undefined
      const amount = inner?.size ? inner : boundedAmountOf(text)
      edit.set(name, amount ?? invalid(`the amount for '${name}' is not ${A_NUMBER}`))
    }
    return edit
  }
  return read(amounts, 1)
}

/**
 * Adds amounts to fields of the data. A field that is missing or null counts as 0.
 * @param amounts valid JSON, as is `data`
 * @throws SKERRY_PATCH_INVALID
 */
export function applyAddition(data: string, amounts: string): string {
  if (jsonKind(data) !== 'object') invalid('add needs an entry whose data is an object')
  return added(data, amountsIn(amounts))
}

function added(object: string, amounts: Edit): string {
  const values = fieldsIn(object)
  for (const [name, amount] of amounts) {
    if (!values.has(name)) assertNotDotted(name, values)
    const value = isEmpty(values.get(name)) ? undefined : values.get(name)
    if (typeof amount === 'bigint') {
      if (boundedAmountOf(value ?? '0') === undefined)
        invalid(`the field '${name}' is not ${A_NUMBER}`)
      values.set(name, plus(value, amount))
    } else {
      if (jsonKind(value ?? '{}') !== 'object') invalid(`the field '${name}' is not an object`)
      values.set(name, added(value ?? '{}', amount!))
    }
  }
  return joinFields(values)
}

/** Refuses a new field `sizes.m` beside `sizes`. Other names may have dots, as `example.org` has. */
function assertNotDotted(name: string, values: ReadonlyMap<string, string>): void {
  const outer = values.get(name.split('.', 1)[0]!)
  if (outer !== undefined && jsonKind(outer) !== 'number')
    invalid(`'${name}' would be a new field; nest the amount, as in {"sizes":{"m":-1}}`)
}

function invalid(why: string): never {
  throw skerryError('PATCH_INVALID', why)
}
