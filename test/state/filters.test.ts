import { expect, test } from 'vitest'
import { code, scene } from './scene.ts'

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

test.each([1, -1])('filters apply the most specific pattern, in any order (%d)', async (order) => {
  const patterns = ['a/b/c', 'a/b/*', 'a/*/c', 'a/**', '**']
  const rules = patterns.map((pattern) => [pattern, { write: () => pattern }] as const)
  const { values } = await scene({
    filters: Object.fromEntries(order > 0 ? rules : rules.reverse()),
  })
  const written = ['a/b/c', 'a/b/x', 'a/x/c', 'a/x', 'x'].map(
    async (path) => (await values.set(path, '')).data,
  )
  expect(await Promise.all(written)).toEqual(patterns)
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

test('filters with a schema judge what the write filter returns, in a batch too', async () => {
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
