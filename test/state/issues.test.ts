import * as v from 'valibot'
import { describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import type { Filter, SkerryError } from '../../src/index.ts'
import { scene } from './scene.ts'

async function errorOf(write: Promise<unknown>): Promise<SkerryError> {
  const error = await write.then(
    () => undefined,
    (error: SkerryError) => error,
  )
  expect(error?.code).toBe('SKERRY_SCHEMA_VIOLATED')
  return error!
}

async function issuesOf(schema: NonNullable<Filter['schema']>, data: unknown) {
  const { values } = await scene({ filters: { a: { schema } } })
  return (await errorOf(values.set('a', data))).issues!
}

const pathsOf = ({ issues }: SkerryError) => issues?.map(({ path }) => path)

const JSON_ORDER = {
  required: ['name'],
  properties: {
    name: { type: 'string' },
    lines: { type: 'array', items: { properties: { count: { type: 'number' } } } },
    7: { properties: { 'a/~b': { type: 'number' } } },
  },
}

test.each([
  ['JSON Schema', JSON_ORDER],
  ['draft-07', { ...JSON_ORDER, $schema: 'http://json-schema.org/draft-07/schema#' }],
  [
    'zod',
    z.object({
      name: z.string(),
      lines: z.array(z.object({ count: z.number() })),
      7: z.object({ 'a/~b': z.number() }),
    }),
  ],
  [
    'valibot',
    v.object({
      name: v.string(),
      lines: v.array(v.object({ count: v.number() })),
      7: v.object({ 'a/~b': v.number() }),
    }),
  ],
])('a refusal by %s lists each problem with the path of its field', async (_name, schema) => {
  const issues = await issuesOf(schema, { lines: [{ count: 1 }, { count: '' }], 7: { 'a/~b': '' } })
  const paths = [['name'], ['lines', 1, 'count'], ['7', 'a/~b']]
  expect(issues).toHaveLength(3)
  for (const path of paths)
    expect(issues).toContainEqual({ path, message: expect.any(String) as string })
})

describe('of a union, only the branch that is meant', () => {
  const branch = (kind: string, name: string, field: object) => ({
    type: 'object',
    properties: { kind: { const: kind }, [name]: field },
    required: ['kind', name],
    additionalProperties: false,
  })
  const card = branch('card', 'number', { type: 'string' })
  const bank = branch('bank', 'iban', { type: 'string', minLength: 15 })
  const short = { kind: 'bank', iban: 'NO93' }
  const byReference = {
    $id: 'https://example.com/order',
    $defs: {
      card,
      bank,
      'a/b c': { anyOf: [{ $ref: '#/$defs/card' }, { $ref: '#/$defs/bank' }, false] },
    },
    items: { oneOf: [{ type: 'null' }, { $ref: '#/$defs/a~1b%20c' }] },
  }
  const tags = { items: { type: 'string' }, contains: { const: 'main' }, maxContains: 1 }

  test.each<[string, Record<string, unknown>, unknown, unknown[]]>([
    ['oneOf', { oneOf: [card, bank] }, short, [['iban']]],
    ['anyOf', { anyOf: [bank, card] }, short, [['iban']]],
    ['references', byReference, [null, short], [[1, 'iban']]],
    ['an unknown tag', { oneOf: [card, bank] }, { kind: 'cash' }, [['kind']]],
    ['no tag', { anyOf: [{ required: ['a'] }, { required: ['b'] }] }, {}, [[]]],
    ['two that fit', { oneOf: [card, {}, { type: 'object' }, bank] }, {}, [[]]],
    ['contains', tags, ['a', 7], [[1], []]],
    ['maxContains', tags, [7, 'main', 'main', 'b'], [[0], []]],
  ])('has issues: %s', async (_, schema, data, paths) => {
    expect((await issuesOf(schema, data)).map(({ path }) => path)).toEqual(paths)
  })

  test('is named in the message', async () => {
    const { values } = await scene({ filters: { a: { schema: { oneOf: [card, bank] } } } })
    expect((await errorOf(values.set('a', short))).message).toContain("'/iban' must NOT have fewer")
  })
})

test('a custom check that puts a null of the data into a path refuses the write like any other', async () => {
  const schema = z.array(z.any()).superRefine((articles, context) => {
    for (const article of articles)
      context.addIssue({ code: 'custom', message: 'is unknown', path: [article as string] })
  })
  expect(await issuesOf(schema, ['lamp', null])).toEqual([
    { path: ['lamp'], message: 'is unknown' },
    { path: ['null'], message: 'is unknown' },
  ])
  expect(await issuesOf(schema, [null])).toEqual([{ path: ['null'], message: 'is unknown' }])
})

test('the message names only the first problem, and a batch has the issues of its refused write', async () => {
  const schema = {
    required: ['name'],
    properties: { name: {}, a: { pattern: '^a' }, b: { pattern: '^b', maxLength: 1 } },
    additionalProperties: false,
    propertyNames: { maxLength: 4 },
  }
  const { values } = await scene({ filters: { a: { schema } } })
  const data = { a: 'b', b: 'b', other: 1 }
  const error = await errorOf(values.set('a', data))
  expect(error.message).toBe(
    "the data for 'a' does not fit its schema: the data must have required property 'name'",
  )
  expect(error.issues).toEqual([
    { path: ['name'], message: 'is required' },
    { path: ['other'], message: 'its name must NOT have more than 4 characters' },
    { path: ['other'], message: 'is not allowed' },
    { path: ['a'], message: 'must match pattern "^a"' },
  ])
  const writes = [
    { op: 'set', path: 'b', data },
    { op: 'set', path: 'a', data },
  ] as const
  for (const write of [() => values.batch(writes), () => values.transaction(() => writes)])
    expect(await errorOf(write())).toMatchObject({ item: 1, issues: error.issues })
})

describe('limits', () => {
  test('the list and its texts are bounded', async () => {
    const many = Array(500).fill('')
    for (const schema of [{ items: { type: 'number' } }, z.array(z.number())])
      expect(await issuesOf(schema, many)).toHaveLength(50)
    const long = 'x'.repeat(1000)
    expect(await issuesOf(v.record(v.string(), v.number()), { a: long, [long]: '' })).toEqual([
      { path: ['a'], message: expect.stringMatching(/^.{200}$/) as string },
    ])
  })

  test.each([
    ['a huge array', Array(20_000).fill(true)],
    ['a long text', ['x'.repeat(20_000), true]],
    ['a long name', [{ ['x'.repeat(15_000)]: 1 }, true]],
  ])('a JSON Schema gives only the first issue of %s', async (_name, data) => {
    const schema = { items: { type: 'number', propertyNames: { pattern: 'x' } } }
    expect(await issuesOf(schema, data)).toEqual([{ path: [0], message: 'must be number' }])
  })

  test('a large union leaves room for fewer values', async () => {
    const items = { oneOf: Array.from({ length: 100 }, (_, n) => ({ const: n })) }
    const schema = { properties: { name: { type: 'string' }, list: { items } } }
    expect(await issuesOf(schema, { name: 1, list: [''] })).toHaveLength(2)
    expect(await issuesOf(schema, { name: 1, list: Array(900).fill('') })).toHaveLength(1)
  })

  test('a recursive union does not take exponential time', async () => {
    const branch = (kind: string) => ({
      properties: { kind: { const: kind }, next: { $ref: '#' } },
    })
    let data = {}
    for (let depth = 0; depth < 60; depth++) data = { kind: 'c', next: data }
    const issues = await issuesOf({ anyOf: [branch('a'), branch('b')] }, data)
    expect(issues.map(({ path }) => path)).toEqual([[]])
  })

  test('maxLength still keeps a text from a pattern that takes exponential time', async () => {
    const schema = { items: { maxLength: 10, pattern: '^(a+)+$' } }
    expect(await issuesOf(schema, [`${'a'.repeat(80)}!`, '😀'.repeat(10)])).toEqual([
      { path: [0], message: 'must NOT have more than 10 characters' },
      { path: [1], message: 'must match pattern "^(a+)+$"' },
    ])
  })
})

describe('hidden fields', () => {
  // The messages of valibot quote the value.
  const User = v.object({ name: v.string(), age: v.number(), pin: v.number(), card: v.number() })
  const read: Filter['read'] = (_path, { data }) => ({
    data: { ...data, pin: undefined, card: '***' },
  })

  /** Stores an entry that the schema will refuse, as one from before the schema or from another node. */
  async function withStored(data: object, filter: Filter) {
    const validate = vi.fn(User['~standard'].validate).mockReturnValueOnce({ value: data } as never)
    const schema = { '~standard': { vendor: 'valibot', validate } }
    const { values } = await scene({ filters: { a: { schema, ...filter } }, versions: 5 })
    return { values, validate, version: (await values.set('a', data)).version }
  }

  const stored = { name: 'Ada', age: 'old', pin: 'secret', card: 'secret' }

  test('a patch lists stored fields only as far as read filters show them', async () => {
    const open = await withStored(stored, {})
    expect(pathsOf(await errorOf(open.values.patch('a', { name: 1 })))).toHaveLength(4)
    const { values } = await withStored(stored, { read })
    expect(pathsOf(await errorOf(values.patch('a', { name: null })))).toEqual([['name'], ['age']])
    expect(pathsOf(await errorOf(values.patch('a', { pin: 'mine' })))).toEqual([['age'], ['pin']])
    const replace = [{ op: 'replace', path: '/pin', value: 1 }]
    expect(pathsOf(await errorOf(values.patch('a', replace, { form: 'json-patch' })))).toEqual([])
  })

  test('the message quotes only a value that the caller has sent or may read', async () => {
    const messageOf = async (data: object, patch: object) =>
      (await errorOf((await withStored(data, { read })).values.patch('a', patch))).message
    expect(await messageOf(stored, { age: 1 })).toMatch(/schema: '\/pin' is not valid$/)
    expect(await messageOf(stored, { age: 1, pin: 1 })).toMatch(/schema: '\/card' is not valid$/)
    expect(await messageOf(stored, { name: 'Bob' })).toMatch(/'\/age' is refused: .*"old"/)
    expect(await messageOf(stored, { age: 1, pin: 'mine' })).toMatch(/'\/pin' is refused: .*"mine"/)
    expect(await messageOf({ name: 'Ada' }, { age: 1 })).toMatch(/'\/pin' is refused: Invalid key/)
  })

  test('the message names nothing within a hidden field, and keeps that of a whole object', async () => {
    const write = (_path: string, data: object) => ({ ...data, pin: { secret: {} } })
    const messageOf = async (schema: NonNullable<Filter['schema']>) => {
      const { values } = await scene({ filters: { a: { schema, read, write } } })
      return (await errorOf(values.set('a', {}))).message
    }
    for (const pin of [
      { additionalProperties: false },
      { additionalProperties: { required: ['a'] } },
    ])
      expect(await messageOf({ properties: { pin } })).toMatch(/schema: '\/pin' is not valid$/)
    expect(await messageOf(z.object({}).refine(() => false, 'too late'))).toMatch(/too late$/)
  })

  test('a patch does not tell that a hidden field is missing', async () => {
    const { values } = await withStored({ name: 'Ada', age: 1, card: 1 }, { read })
    expect(pathsOf(await errorOf(values.patch('a', { name: 1 })))).toEqual([['name']])
  })

  test.each<Filter>([{ read: () => undefined }, { readList: () => [] }])(
    'the patch of a hidden entry lists only what it has sent',
    async (filter) => {
      const { values } = await withStored(stored, filter)
      expect(pathsOf(await errorOf(values.patch('a', { name: 1 })))).toEqual([['name']])
    },
  )

  test('what a write filter has put in is neither named nor quoted', async () => {
    const write = (_path: string, data: object) => ({ ...data, pin: 'secret', card: 'secret' })
    const { values } = await scene({ filters: { a: { schema: User, read, write } } })
    expect((await errorOf(values.set('a', { age: 'old', card: 1 }))).issues).toEqual([
      { path: ['name'], message: expect.any(String) as string },
      { path: ['age'], message: expect.stringContaining('old') as string },
      { path: ['card'], message: 'is not valid' },
    ])
  })

  test('the data of a restore does not count as sent', async () => {
    const { values, version } = await withStored(stored, { read })
    await values.set('a', { name: 'Ada', age: 1, pin: 1, card: 1 })
    const { issues, message } = await errorOf(values.restore('a', version))
    expect(issues).toEqual([])
    expect(message).toMatch(/'\/age' is refused: .*"old"/)
  })

  test('nor does that of an undo', async () => {
    const { values, validate } = await withStored(stored, { read })
    const accept = (value: unknown) => ({ value }) as never
    // A patch with null asks the schema first whether it requires the field.
    validate.mockImplementationOnce(accept).mockImplementationOnce(accept)
    const { version } = await values.patch('a', { pin: null })
    const { issues, message } = await errorOf(values.undo('a', version))
    expect(issues).toEqual([])
    expect(message).toMatch(/'\/age' is refused/)
  })
})
