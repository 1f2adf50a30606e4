import { expect, test, vi } from 'vitest'
import { Watcher } from '../../src/sim/watcher.ts'
import { printLike } from '../../src/state/rules/exact.ts'
import type { Filters } from '../../src/state/rules/filters.ts'
import { HistoryRetention } from '../../src/state/rules/history-retention.ts'
import { Rules, type StateVerb } from '../../src/state/rules/rules.ts'
import { Schema } from '../../src/state/rules/schema.ts'
import type { State } from '../../src/state/state.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { findFault, code, outcomeOf, scene, type SceneOptions } from './scene.ts'

test.each<unknown>([
  null,
  [],
  { open: 1 },
  { schema: [] },
  { ttlMs: 0 },
  { limit: null },
  { limit: { count: 1, keep: 'all' } },
])('filters refuse %j', async (filter) => {
  await expect(scene({ filters: { a: filter as object } })).rejects.toMatchObject(
    code('OPTION_INVALID'),
  )
})

test.each([1, -1])('write filters apply narrowest first, in any order (%d)', async (order) => {
  const patterns = ['a/b/c', 'a/b/*', 'a/*/c', 'a/**', '**']
  const rules = patterns.map(
    (pattern) => [pattern, { write: (_: string, seen: string[]) => [...seen, pattern] }] as const,
  )
  const { values } = await scene({
    filters: Object.fromEntries(order > 0 ? rules : rules.reverse()),
  })
  const written = ['a/b/c', 'a/b/x', 'a/x/c', 'a/x', 'x'].map(
    async (path) => (await values.set(path, [])).data,
  )
  expect(await Promise.all(written)).toEqual([
    patterns,
    ['a/b/*', 'a/**', '**'],
    ['a/*/c', 'a/**', '**'],
    ['a/**', '**'],
    ['**'],
  ])
})

test('each path gets its own filters, whichever path came before it', async () => {
  const globs = ['a/*', '*/x', 'a/*/x', 'a/**', 'b/*', '*']
  const mark = (glob: string) => ({ write: (_path: string, data: string[]) => [...data, glob] })
  const { values } = await scene({
    filters: Object.fromEntries(globs.map((glob) => [glob, mark(glob)])),
  })
  const expected = {
    'a/1': ['a/*', 'a/**'],
    'a/x': ['a/*', 'a/**', '*/x'],
    'a/1/y': ['a/**'],
    'a/1/x': ['a/*/x', 'a/**'],
    'b/1': ['b/*'],
    a: ['*'],
  }
  for (const earlier of Object.keys(expected))
    for (const [path, applied] of Object.entries(expected)) {
      await values.set(earlier, [])
      expect((await values.set(path, [])).data).toEqual(applied)
    }
})

test('the check of an invalid path does not exempt its folder from a filter', async () => {
  const { state, values } = await scene({
    filters: { 'a/**': { write: () => 'filtered' }, 'b/*': { write: () => 'other' } },
  })
  state.admitted('a/', '1')
  expect((await values.set('a/1', 1)).data).toBe('filtered')
})

test('readList filters apply narrowest first, and a wide one gets its entries in one list', async () => {
  const { values } = await scene({
    filters: {
      '*/*': { readList: (_, all) => all.map((one) => ({ ...one, data: [one.data, all.length] })) },
      'a/*': { readList: (_, all) => all.filter(({ data }) => data !== 2) },
    },
  })
  for (const [path, data] of Object.entries({ 'a/1': 1, 'a/2': 2, 'b/1': 3 }))
    await values.set(path, data)
  expect((await values.list('*/*')).map(({ data }) => data)).toEqual([
    [3, 2],
    [1, 2],
  ])
})

test('filters keep the digits of numbers that they pass on, in lists too', async () => {
  const write = (_: string, data: { list: unknown[] }) => ({ list: data.list.with(1, 2) })
  const { state } = await scene({ filters: { a: { write } } })
  expect((await state.set('a', '{"list":[9007199254740993,1]}')).data).toBe(
    '{"list":[9007199254740993,2]}',
  )
})

test.each<[string, object, unknown]>([
  ['null hides an entry', { read: () => null }, []],
  ['an invented entry is left out', { readList: () => [{ path: 'a/x', data: 1 }] }, []],
  ['no list is a refusal', { readList: () => undefined }, code('FILTER_REFUSED')],
  ['no data is a refusal', { read: () => ({}) }, code('FILTER_REFUSED')],
])('filters of reads: %s', async (_, filter, outcome) => {
  const { values, fill } = await scene({ filters: { 'a/*': filter } })
  await fill(1)
  expect([await values.list('a/*').catch((error: unknown) => error)]).toMatchObject([outcome])
})

test('filters before a list run for each pattern in it, up to the first that covers it', async () => {
  const called: string[] = []
  const rules = ['a/1', 'a/*', 'b/*', '**'].map(
    (key) => [key, { beforeRead: () => called.push(key) }] as const,
  )
  await (await scene({ filters: Object.fromEntries(rules) })).values.list('a/*')
  expect(called).toEqual(['a/1', 'a/*'])
})

test('filters with a schema validate what the write filter returns, in a batch too', async () => {
  const { values } = await scene({
    filters: { a: { write: () => 'text', schema: { type: 'number' } } },
  })
  await expect(values.batch([{ op: 'set', path: 'a', data: 1 }])).rejects.toMatchObject(
    code('SCHEMA_VIOLATED'),
  )
})

test.each([2, 9000])(
  'filters with a schema find a duplicate among %d items in a batch',
  async (length) => {
    const filters = {
      a: { schema: { uniqueItems: true } },
      b: { schema: { uniqueItems: false } },
    }
    const { values } = await scene({ filters })
    const items = Array.from({ length }, (_, n) => n)
    const set = (path: string, data: unknown) => values.batch([{ op: 'set', path, data }])
    await Promise.all([set('a', items), set('b', [...items, 0])])
    await expect(set('a', [...items, 0])).rejects.toMatchObject(code('SCHEMA_VIOLATED'))
  },
)

test('the most specific pattern applies, whatever unrelated patterns stand between', async () => {
  const patterns = ['a/*/*', 'b', 'c/d/e', 'a/x/*']
  const filters = Object.fromEntries(patterns.map((one) => [one, { schema: { const: one } }]))
  const { values } = await scene({ filters })
  expect((await values.set('a/x/1', 'a/x/*')).data).toBe('a/x/*')
  const counts = Object.fromEntries(patterns.map((pattern, at) => [pattern, at]))
  expect(new HistoryRetention(counts, {}).versions('a/x/1')).toBe(3)
})

const HOOKS = [
  ...['write', 'afterWrite', 'read', 'readList', 'delete'],
  ...['beforeRead', 'onChange', 'onSubscribe', 'onUnsubscribe'],
]
const CENTURY_MS = 100 * 366 * 86_400_000
const many = (length: number) => Object.fromEntries(Array.from({ length }, (_, n) => [n, {}]))

test.each<[string, object]>([
  ...HOOKS.map((hook): [string, object] => ['OPTION_INVALID', { a: { [hook]: true } }]),
  ['ok', { a: { write: undefined, open: false, ttlMs: CENTURY_MS } }],
  ['OPTION_INVALID', { a: { ttlMs: CENTURY_MS + 1 } }],
  ['OPTION_INVALID', { a: { limit: { count: 1, cleanupIntervalMs: 0 } } }],
  ['OPTION_INVALID', { a: { schema: { type: 'nothing' } } }],
  ['OPTION_INVALID', { a: { schema: { typo: 1 } } }],
  ['OPTION_UNKNOWN', { a: { toString: 1 } }],
  ['PATH_INVALID', { 'a//b': {} }],
  ['PATH_RESERVED', { 'metrics/*': {} }],
  ['ok', many(1024)],
  ['OPTION_INVALID', many(1025)],
])('the filters of a node are checked at its start: %s (%#)', async (outcome, filters) => {
  expect(await outcomeOf(() => rulesWith(filters as Filters))).toBe(outcome)
})

function rulesWith(filters: Filters): Rules {
  return new Rules(filters, {
    env: new VirtualEnv(),
    isStatic: true,
    readOnly: [],
    report: vi.fn(),
  })
}

test('filters are described with what they open, their hooks and their limits', () => {
  const [hook, schema] = [() => undefined, { type: 'object' }]
  const rules = rulesWith({
    '**': { open: false, onChange: hook, ttlMs: 5 },
    a: { open: true },
    b: { read: hook, limit: { count: 1 } },
    c: { readList: () => [], limit: { countOf: () => 1, maxAgeMs: 2 } },
    d: { write: hook, delete: hook },
    e: { schema },
  })
  expect(rules.describe()).toStrictEqual([
    { pattern: 'a', verbs: ['read', 'write', 'delete'], hooks: [] },
    { pattern: 'b', verbs: ['read'], hooks: ['read'], limit: { count: 1 } },
    { pattern: 'c', verbs: ['read'], hooks: ['readList'], limit: { countOf: true, maxAgeMs: 2 } },
    { pattern: 'd', verbs: ['write', 'delete'], hooks: ['write', 'delete'] },
    { pattern: 'e', verbs: ['write'], hooks: [], schema },
    { pattern: '**', verbs: [], hooks: ['onChange'], ttlMs: 5 },
  ])
})

/** Each way to use `a/1`, by what it needs. */
const USES: Record<StateVerb, ((state: State) => unknown)[]> = {
  read: [
    (state) => state.get('a/1'),
    (state) => state.list('a/*'),
    (state) => state.count('a/*'),
    (state) => state.keys('a/*'),
    (state) => state.history('a/1'),
    (state) => state.watch('a/1', new Watcher()),
    (state) => state.assertOpen('a/1', 'read'),
    (state) => state.assertUnfiltered('a/1'),
  ],
  write: [
    (state) => state.set('a/1', '{}'),
    (state) => state.push('a/*', '1'),
    (state) => state.batch([{ op: 'patch', path: 'a/1', data: '{}' }]),
    (state) => state.admitted('a/1', '1'),
  ],
  delete: [
    (state) => state.delete('a/1'),
    (state) => state.delete('a/*'),
    (state) => state.batch([{ op: 'delete', path: 'a/*' }]),
    (state) => state.assertDeletable('a/1'),
  ],
}
const CLOSED = 'ROUTE_CLOSED'

test.each<[SceneOptions, ...string[]]>([
  [{ static: true, filters: { 'b/*': { open: true } } }, CLOSED, CLOSED, CLOSED],
  [{ static: true, filters: { 'a/*': { open: true } } }, 'ok', 'ok', 'ok'],
  [{ static: true, filters: { 'a/*': { schema: {} } } }, CLOSED, 'ok', CLOSED],
  [{ static: true, filters: { 'a/*': { delete: () => 1 } } }, CLOSED, CLOSED, 'ok'],
  [{ readOnly: ['b', '*/1'] }, 'ok', 'READ_ONLY', 'READ_ONLY'],
  [{ readOnly: ['b/*'] }, 'ok', 'ok', 'ok'],
])('with %j, reads, writes and deletes end as %s, %s and %s', async (options, ...expected) => {
  const { state } = await scene(options)
  for (const [at, uses] of Object.values(USES).entries()) {
    for (const use of uses)
      expect(await outcomeOf(() => use(state)), String(use)).toBe(expected[at])
  }
})

test('open exempts its paths from no part of a wider filter', async () => {
  const afterWrite = vi.fn()
  const wide = {
    read: () => undefined,
    delete: () => false,
    afterWrite,
    schema: { type: 'number' },
  }
  const { values } = await scene({ filters: { 'a/*': wide, 'a/1': { open: true } } })
  await values.set('a/1', 1)
  expect(await outcomeOf(() => values.set('a/1', 'text'))).toBe('SCHEMA_VIOLATED')
  expect(await values.get('a/1')).toBeNull()
  expect(await outcomeOf(() => values.delete('a/1'))).toBe('FILTER_REFUSED')
  expect(afterWrite).toHaveBeenCalledExactlyOnceWith('a/1')
})

test('an entry has the version of its stored data, whatever the filters show', async () => {
  const { store, state } = await scene({
    filters: { a: { read: () => ({ data: 2 }), readList: (path) => [{ path, data: 3 }] } },
  })
  // The version of an entry without an origin depends on its data.
  const stored = { path: 'a', created: 1n, updated: 0n, origin: '', data: '1' }
  await store.merge([stored], { peer: 'go' })
  const [shown, version] = [(await state.get('a'))!, state.versionOf(stored)]
  expect([state.versionOf(shown), state.isVersion(shown, ['0', version])]).toEqual([version, true])
  expect(state.versionOf({ ...shown })).not.toBe(version)
})

const BIG = '9007199254740993'
const nested = (levels: number, n: number) =>
  `${'{"a":'.repeat(levels)}{"big":${BIG},"n":${n}}${'}'.repeat(levels)}`

test.each<[string, unknown, string]>([
  ['{ "a": 1.0 }', { a: 1 }, '{ "a": 1.0 }'],
  ['{"a":1.0,"b":2.0}', { c: 3, a: 1 }, '{"c":3,"a":1.0}'],
  ['{"a":1.0}', [1], '[1]'],
  ['[1.0,2]', [1], '[1]'],
  ['1.0', 2, '2'],
  [nested(7, 1), JSON.parse(nested(7, 2)), nested(7, 2)],
  [nested(8, 1), JSON.parse(nested(8, 2)), nested(8, 2).replace('993', '992')],
])('a filter that turns %s into %j stores %s', (text, value, stored) => {
  expect(printLike(text, value)).toBe(stored)
})

test.each<[object, string, string | undefined]>([
  [{ properties: { a: { type: 'number' } } }, '{"a":"x"}', "'/a' must be number"],
  [{ format: 'email' }, '"x"', 'the data must match format "email"'],
  [{ prefixItems: [{ type: 'number' }] }, '["x"]', "'/0' must be number"],
  [{ $schema: 'http://json-schema.org/draft-07/schema#', items: [{ const: 1 }] }, '[1]', undefined],
  [{ uniqueItems: true }, '[{"a":1,"b":2},{"a:1,b":2},[1,2],["1,2"]]', undefined],
])('the schema %j says of %s: %s', (schema, data, fault) => {
  const checker = new Schema('it', schema as Record<string, unknown>)
  expect([findFault(checker, data), findFault(checker, data.padEnd(40_000))]).toEqual([
    fault,
    fault,
  ])
})
