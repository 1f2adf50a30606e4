import {
  COMPOSITE,
  compareKeys,
  type Fields,
  type Key,
  keyOf,
  LAST_TEXT,
  MAX_KEY_CHARACTERS,
  rankOf,
  type Span,
  type WholeValue,
} from './key.ts'
import { isNested, isOwnTime } from './field-name.ts'
import type { Operators } from './options.ts'
import { includes, type SearchTerms } from './search.ts'
import { daysAround, folded, momentOf } from './texts.ts'

/** Tests a field's value. An index has only keys: if the key alone is inconclusive, the test passes. */
export type Test = (key: Key, fields: Fields) => boolean

/** All that scans, indexes and views know of an operator. */
interface Operator {
  /** The types of its operands. */
  readonly takes: readonly string[]
  readonly takesList?: true
  /** Set if the operands list all that can match: the values of the field, or the elements of its array. */
  readonly lists?: 'values' | 'elements'
  /** True if the test may need more of a value than its key. */
  readonly readsWhole?: true
  /** True if the operator treats the values inside an array of objects as one array, instead of testing each. */
  readonly takesArrays?: true
  /** True if the operator negates another one. Inside an array, every value must then pass. */
  readonly isNegative?: true
  /** True if the operand `null` also stands for a missing field. */
  readonly nullIsMissing?: true
  /** Picks the values inside arrays that decide the test, so that it need not see each. Default: all. */
  readonly deciding?: (
    whole: WholeValue,
    operands: readonly Key[],
    terms: SearchTerms,
  ) => Iterable<Key>
  /** Returns a range with every key that passes the test. */
  readonly span: (operand: Key, field: string) => Span
  readonly test: (operands: readonly Key[], field: string, terms: SearchTerms) => Test
}

/** The type of operand that is a text with a time and its offset. */
export const MOMENT = 'time with a zone, such as 2026-01-31T09:00Z'

const ORDERED = ['string', 'number', 'bigint']
const SCALAR = [...ORDERED, 'boolean', 'null']

function equality(isEqual: boolean): Operator {
  return {
    takes: SCALAR,
    nullIsMissing: true,
    ...(isEqual ? { lists: 'values' } : { isNegative: true }),
    deciding: ({ elements }, operands) =>
      elements!.size < operands.length ? elements! : operands.filter((key) => elements!.has(key)),
    span: () => [undefined, COMPOSITE],
    test(operands) {
      const all = new Set(operands)
      return (key) => all.has(key) === isEqual
    },
  }
}

function comparison(holds: (sign: number) => boolean): Operator {
  return {
    takes: ORDERED,
    deciding: ({ extremes }) => extremes,
    span(bound) {
      const [lowest, highest] = typeof bound === 'string' ? ['', LAST_TEXT] : [-Infinity, Infinity]
      return [holds(-1) ? lowest : bound, holds(1) ? highest : bound]
    },
    test([bound]) {
      return (key) => rankOf(key) === rankOf(bound) && holds(compareKeys(key, bound))
    },
  }
}

function period(isBefore: boolean): Operator {
  return {
    takes: [MOMENT],
    deciding: ({ period }) => period,
    span(operand, field) {
      const moment = momentOf(operand)!
      const [first, last]: Span = isOwnTime(field)
        ? [keyOf(moment), keyOf(moment)]
        : daysAround(moment)
      return isBefore ? [-Infinity, last] : [first, LAST_TEXT]
    },
    test([operand], field) {
      const bound = momentOf(operand)!
      return (key) => {
        const moment = isOwnTime(field) ? (key as bigint | undefined) : momentOf(key)
        return moment !== undefined && (isBefore ? moment < bound : moment >= bound)
      }
    },
  }
}

const has: Operator = {
  takes: SCALAR,
  lists: 'elements',
  readsWhole: true,
  takesArrays: true,
  span: () => [COMPOSITE, COMPOSITE],
  test(operands, field) {
    const all = new Set(operands)
    return (key, { whole }) => {
      if (key !== COMPOSITE) return false
      return whole ? whole(field).hasAny(all) : all.size > 0
    }
  },
}

const contains: Operator = {
  takes: ['string'],
  readsWhole: true,
  // One test searches all texts of the array.
  deciding: () => [COMPOSITE],
  span: () => ['', LAST_TEXT],
  test([operand], field, terms) {
    const term = folded(operand as string)
    terms.add(term)
    return (key, { whole }) => {
      if (!whole)
        return (
          typeof key === 'string' &&
          (key.length >= MAX_KEY_CHARACTERS || includes(folded(key), term))
        )
      const value = whole(field)
      return (typeof key === 'string' || value.isInArray) && terms.isIn(value, term)
    }
  },
}

export const OPERATORS: Readonly<Record<keyof Operators, Operator>> = {
  eq: equality(true),
  ne: equality(false),
  lt: comparison((sign) => sign < 0),
  lte: comparison((sign) => sign <= 0),
  gt: comparison((sign) => sign > 0),
  gte: comparison((sign) => sign >= 0),
  in: { ...equality(true), takesList: true },
  notIn: { ...equality(false), takesList: true },
  has,
  hasAny: { ...has, takesList: true },
  startsWith: {
    takes: ['string'],
    span: (start) => [start, (start as string) + LAST_TEXT],
    deciding: (whole, [start], terms) => terms.startsIn(whole, start as string),
    test([start], _field, terms) {
      terms.add(start as string)
      return (key) => typeof key === 'string' && key.startsWith(start as string)
    },
  },
  contains,
  since: period(false),
  before: period(true),
  exists: {
    takes: ['boolean'],
    takesArrays: true,
    span: (exists) => (exists === true ? [null, COMPOSITE] : [undefined, undefined]),
    test([exists]) {
      return (key) => (key !== undefined) === exists
    },
  },
}

/**
 * Adds the key of a missing field to operands where `null` stands for it. Scans, indexes and views all look up a
 * condition's operands, so none of them needs a rule for `null`.
 */
export function withMissing(operator: keyof Operators, operands: readonly Key[]): readonly Key[] {
  return OPERATORS[operator].nullIsMissing && operands.includes(null)
    ? [...operands, undefined]
    : operands
}

/** True if the operator is applied to each value of a field inside an array. The others take them as one array. */
export function looksIntoArrays(operator: keyof Operators, field: string): boolean {
  return isNested(field) && !OPERATORS[operator].takesArrays
}

/** Makes the test of a condition. Inside an array of objects, one value must pass, or with `ne` and `notIn` all. */
export function testOf(
  operator: keyof Operators,
  operands: readonly Key[],
  field: string,
  terms: SearchTerms,
): Test {
  const { test, deciding, isNegative = false } = OPERATORS[operator]
  const holds = test(operands, field, terms)
  if (!looksIntoArrays(operator, field)) return holds
  return (key, fields) => {
    if (key !== COMPOSITE) return holds(key, fields)
    const whole = fields.whole?.(field)
    if (whole === undefined) return true
    if (!whole.isInArray) return holds(key, fields)
    for (const value of deciding?.(whole, operands, terms) ?? whole.elements!)
      if (holds(value, fields) !== isNegative) return !isNegative
    return isNegative
  }
}

/**
 * Makes the test of a permission's condition. There, `ne` and `notIn` also fail for an array with an excluded element.
 */
export const permissionTestOf: typeof testOf = (operator, operands, field, terms) => {
  const holds = testOf(operator, operands, field, terms)
  if (!OPERATORS[operator].isNegative) return holds
  const hasExcluded = has.test(operands, field, terms)
  return (key, fields) => holds(key, fields) && !(fields.whole && hasExcluded(key, fields))
}
