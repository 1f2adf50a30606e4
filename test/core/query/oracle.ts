import * as fc from 'fast-check'
import type { Entry } from '../../../src/core/entry.ts'
import type { Operators } from '../../../src/core/query/options.ts'
import type { Range } from '../../../src/state/reads/range.ts'

// Queries in plain JavaScript, without code of the product. Values come from a table in the documented order.

const OBJECT = {}
const LONG = 'z'.repeat(1024)

/** Times whose texts sort otherwise than their moments, with the hours since the year began. */
const MOMENTS = new Map<unknown, number>([
  ['2025-12-31T23:00-12:00', 11],
  ['2026-01-01 10:00:00.0+00', 10],
  ['2026-01-01T11:00:00Z', 11],
  ['2026-01-02T00:00+1500', 9],
])

/** Each value, and its spellings in JSON. */
const VALUES: readonly (readonly [unknown, ...string[]])[] = [
  [undefined],
  [null, 'null'],
  [false, 'false'],
  [true, 'true'],
  [-1.5, '-1.5', '-15e-1'],
  [0, '0', '-0', '0.0'],
  [1, '1', '1.0', '10e-1'],
  [10, '10', '1E1'],
  [9007199254740992n, '9007199254740992'],
  [9007199254740993n, '9007199254740993'],
  [10n ** 20n, '1e20', '100000000000000000000'],
  ['', '""'],
  ['1', '"1"'],
  ...[...MOMENTS.keys()].map((time) => [time, JSON.stringify(time)] as const),
  ['Z', '"Z"'],
  ['a', '"a"', '"\\u0061"'],
  ['a"}', '"a\\"}"'],
  [LONG, `"${LONG}a"`, `"${LONG}b"`],
  ['Ä', '"Ä"'],
  ['😀', '"😀"', '"\\ud83d\\ude00"'],
  ['\uffff', '"\\uffff"'],
  [
    OBJECT,
    '{"a":1}',
    '{"a":false, "k":0}',
    '{"k":1,"\\u0061":true,"k":null}',
    '[1]',
    '[]',
    '[ "a",1.0,null, [10]]',
    `[${'0,'.repeat(2100)}10]`,
  ],
]
const ORDER = VALUES.map(([value]) => value)
const FIELDS = ['a', 'b', 'c.d']

/** The fields of each text that was made. */
const made = new Map<string, Record<string, unknown>>()

const spelled = fc.tuple(fc.constantFrom(...VALUES), fc.nat()).map(([[value, ...texts], n]) => {
  return { value, json: texts[n % texts.length] }
})

export const anyData = fc.oneof(
  {
    weight: 1,
    arbitrary: fc.constantFrom('1', 'null', '"a"', '[{"a":1}]', '{"c":[1]}', '{"c.d":1}'),
  },
  {
    weight: 9,
    arbitrary: fc.tuple(spelled, spelled, spelled, fc.boolean()).map(([a, b, d, isTwice]) => {
      const parts = [
        isTwice && a.json && '"a":"the first of two"',
        b.json && `"\\u0062" : ${b.json}`,
        d.json && `"c":{"a":2,"d":${d.json}}`,
        a.json && `"a":${a.json}`,
      ]
      const text = ` { ${parts.filter(Boolean).join(',\n')} }`
      made.set(text, { a: a.value, b: b.value, 'c.d': d.value })
      return text
    }),
  },
)

const operands = ORDER.slice(1, -1).filter((value) => value !== LONG)
const operand = fc.constantFrom(...operands)
const bound = fc.constantFrom(...operands.slice(3))
const operators = fc.oneof(
  fc.record({ eq: operand }),
  fc.record({ in: fc.array(operand, { maxLength: 9 }) }),
  fc.dictionary(fc.constantFrom('lt', 'lte', 'gt', 'gte'), bound, { minKeys: 1, maxKeys: 2 }),
  fc.record({ startsWith: fc.constantFrom('', 'a', 'z', 'x/1', '\ud83d') }),
  fc.dictionary(fc.constantFrom('ne', 'has'), fc.constantFrom(1, 10, 'a', null), {
    minKeys: 1,
    maxKeys: 1,
  }),
  fc.dictionary(fc.constantFrom('notIn', 'hasAny'), fc.subarray([0, 1, 10, 'a', null]), {
    minKeys: 1,
    maxKeys: 1,
  }),
  fc.dictionary(fc.constantFrom('since', 'before'), fc.constantFrom(...MOMENTS.keys()), {
    minKeys: 1,
    maxKeys: 1,
  }),
  fc.record({ contains: fc.constantFrom('', 'A', 'ä', 'zb', '/1') }),
  fc.record({ exists: fc.boolean() }),
)

const onSet = fc.tuple(
  fc.constantFrom(...FIELDS.map((field) => `${field}:keys`)),
  fc.constantFrom<object>({ has: 'a' }, { has: 'k' }, { hasAny: ['a', 'k', 1] }),
)

const SORTABLE = [...FIELDS, '$path', '$created', '$updated']

/** An order with directions, by some of these fields. */
export const anyTerms = (fields: readonly string[]) =>
  fc
    .uniqueArray(fc.tuple(fc.constantFrom(...fields), fc.constantFrom('asc', 'desc')), {
      minLength: 1,
      maxLength: 3,
      selector: ([field]) => field,
    })
    .map((terms) => terms.map((term) => term.join(':')).join())

const conditions = (minKeys: number) =>
  fc
    .array(
      fc.oneof(
        { weight: 4, arbitrary: fc.tuple(fc.constantFrom(...FIELDS, '$path'), operators) },
        onSet,
      ),
      { minLength: minKeys, maxLength: 2 },
    )
    .map((all) => Object.fromEntries<object>(all))

const withBranches = fc
  .tuple(fc.oneof(fc.constant({}), conditions(0)), fc.array(conditions(1), { maxLength: 3 }))
  .map(([where, $or]) => ({ ...where, $or }))

export const anyRange = fc
  .record({
    where: fc.oneof(conditions(0), conditions(0), withBranches),
    orderBy: fc.oneof(fc.constantFrom(undefined, ...SORTABLE), anyTerms([...FIELDS, ...SORTABLE])),
    collate: fc.constantFrom(undefined, undefined, 'de'),
    order: fc.constantFrom(undefined, 'asc', 'desc'),
    limit: fc.constantFrom(undefined, 1, 3, 20),
  })
  .map((range) => ({
    ...range,
    order: range.orderBy?.includes(':') ? undefined : range.order,
    collate: range.orderBy && range.collate,
  })) as fc.Arbitrary<Range>

export function fieldIn({ path, data, created, updated }: Entry, field: string): unknown {
  if (field === '$created') return created
  if (field === '$updated') return updated || created
  return field === '$path' ? path : made.get(data!)?.[field]
}

function wholeIn({ path, data }: Entry, field: string): unknown {
  const { a, b, c } = (JSON.parse(data!) ?? {}) as { a?: unknown; b?: unknown; c?: { d: unknown } }
  const [name, suffix] = field.split(':')
  const value = { a, b, 'c.d': c?.d, $path: path }[name!]
  if (!suffix || typeof value !== 'object' || !value || Array.isArray(value)) return value
  return Object.entries(value).flatMap(([key, each]) =>
    each === false || each === null ? [] : key,
  )
}

function holds(entry: Entry, field: string, operator: string, given: unknown): boolean {
  const [value, whole] = [fieldIn(entry, field), wholeIn(entry, field)]
  const plain = (text: unknown) => String(text).toLowerCase().replace('ä', 'a')
  if (operator === 'contains')
    return typeof whole === 'string' && plain(whole).includes(plain(given))
  if (operator.startsWith('has'))
    return Array.isArray(whole) && [given].flat().some((each) => whole.includes(each))
  if (operator === 'eq' || operator === 'in') return [given].flat().includes(value ?? null)
  if (operator === 'ne' || operator === 'notIn') return ![given].flat().includes(value ?? null)
  if (operator === 'since') return MOMENTS.get(value)! >= MOMENTS.get(given)!
  if (operator === 'before') return MOMENTS.get(value)! < MOMENTS.get(given)!
  if (operator === 'exists') return (value !== undefined) === given
  const [a, b] = [value as string, given as string]
  if ((typeof a).replace('bigint', 'number') !== (typeof b).replace('bigint', 'number'))
    return false
  if (operator === 'startsWith') return a.startsWith(b)
  return { lt: a < b, lte: a <= b, gt: a > b, gte: a >= b }[operator]!
}

type Conditions = NonNullable<Range['where']>

function meets(entry: Entry, where: Conditions): boolean {
  return Object.entries(where).every(([field, each]) =>
    field === '$or'
      ? (each as Conditions[]).some((branch) => meets(entry, branch))
      : Object.entries(each as Operators).every(([op, given]) => holds(entry, field, op, given)),
  )
}

/** The groups that an entry counts in. */
export function groupsOf(entry: Entry, field: string): unknown[] {
  const whole = wholeIn(entry, field)
  if (!Array.isArray(whole)) return [fieldIn(entry, field.split(':')[0]!)]
  return whole.length === 0
    ? [undefined]
    : whole.map((each: unknown) => (Array.isArray(each) ? OBJECT : each))
}

/** True if `ne` or `notIn` matches the entry only because its value has another type. */
export function isMisfit(entry: Entry, { $or = [], ...where }: Conditions): boolean {
  const met = ($or as Conditions[]).filter((branch) => meets(entry, branch))
  if (met.length > 0 && met.every((branch) => isMisfit(entry, branch))) return true
  const typeOf = (value: unknown) => (typeof value).replace('bigint', 'number')
  return Object.entries(where).some(([field, each]) => {
    const { ne = null, notIn = [ne] } = each as Operators
    const [types, value] = [notIn.filter((one) => one !== null).map(typeOf), fieldIn(entry, field)]
    return (
      types.length > 0 && value !== undefined && value !== null && !types.includes(typeOf(value))
    )
  })
}

export function answer(
  all: readonly Entry[],
  { where = {}, orderBy, order, limit, collate }: Range,
): Entry[] {
  const found = all
    .filter((entry) => meets(entry, where))
    .sort((a, b) => (a.path < b.path ? -1 : 1))
  if (orderBy === undefined) {
    return found
      .sort((a, b) => Number(a.created - b.created) * (order === 'asc' ? 1 : -1))
      .slice(0, limit)
  }
  const compare = (a: unknown, b: unknown, field: string) => {
    if (field === '$path' && !collate) return (a as string) < (b as string) ? -1 : 1
    if (typeof a === 'bigint' && typeof b === 'bigint') return Number(a - b)
    if (collate && typeof a === 'string' && typeof b === 'string')
      return a.localeCompare(b, collate)
    return ORDER.indexOf(a) - ORDER.indexOf(b)
  }
  // A sort is stable, so sort by the last term first.
  for (const [at, term] of orderBy.split(',').reverse().entries()) {
    const [field = '', direction = order] = term.split(':')
    const sign = direction === 'desc' ? -1 : 1
    if (at === 0 && sign < 0) found.reverse()
    found.sort((a, b) => sign * compare(fieldIn(a, field), fieldIn(b, field), field))
  }
  return found.slice(0, limit)
}
