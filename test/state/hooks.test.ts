import { expect, test, vi } from 'vitest'
import type { Filter } from '../../src/state/rules/filters.ts'
import type { ValueState } from '../../src/state/values.ts'
import { HurriedEnv } from '../budget/hurried.ts'
import { outcomeOf, scene } from './scene.ts'

test('write and delete filters learn the name of an authenticated caller only', async () => {
  const seen: unknown[] = []
  const { state } = await scene({
    filters: {
      'a/*': {
        write: (_path, _data, { principal }) => void seen.push(principal),
        delete: (_path, { principal }) => seen.push(principal),
      },
    },
  })
  for (const authenticated of [true, false]) {
    const [path, data, by] = ['a/1', '{}', { name: 'ada', authenticated, may: () => true }]
    for (const op of ['set', 'patch'] as const) await state.perform({ op, path, data, by })
    await state.perform({ op: 'delete', path, by })
    await state.perform({ op: 'push', path: 'a/*', data, by })
    await state.perform({ op: 'delete', path: 'a/*', by })
    await state.batch([{ op: 'set', path: 'a/2', data: data.padEnd(40_000), by }])
    await state.batch([{ op: 'delete', path: 'a/*', by }])
    state.admitted(path, data, by)
    state.assertDeletable(path, by)
    expect(seen.splice(0)).toEqual(Array<unknown>(9).fill(authenticated ? 'ada' : undefined))
  }
})

test.each<[keyof Filter, (values: ValueState) => unknown, string]>([
  ['write', (values) => values.set('a/0', 1), 'a/0'],
  ['delete', (values) => values.delete('a/0'), 'a/0'],
  ['read', (values) => values.get('a/0'), 'a/0'],
  ['readList', (values) => values.list('a/*'), 'a/*'],
  ['beforeRead', (values) => values.get('a/0'), 'a/0'],
  ['beforeRead', (values) => values.count('a/*'), 'a/*'],
])('a %s filter that rejects refuses its request, and is reported', async (hook, use, path) => {
  const { values, fill, hookFailed } = await scene({
    filters: { 'a/*': { [hook]: () => Promise.reject(new Error('mine')) } },
  })
  await fill(1)
  const why = hook === 'beforeRead' ? 'mine' : 'it returned a promise, but must be synchronous'
  await expect(use(values)).rejects.toMatchObject({
    message: `the ${hook} filter refused '${path}': ${why}`,
    cause: { message: why },
  })
  expect(hookFailed.mock.calls).toMatchObject([[{ hook, path, error: { message: why } }]])
})

test.each(['afterWrite', 'onChange', 'onSubscribe', 'onUnsubscribe'])(
  'an error of %s is only reported, whether thrown or rejected',
  async (hook) => {
    const error = new Error('mine')
    const fail = vi.fn(() => Promise.reject(error))
    fail.mockImplementationOnce(() => {
      throw error
    })
    const { values, pass, hookFailed } = await scene({ filters: { a: { [hook]: fail } } })
    for (const n of [1, 2]) {
      values.watch('a').close()
      await values.set('a', n).then(() => pass())
    }
    expect(hookFailed.mock.calls).toEqual(Array<unknown>(2).fill([{ hook, path: 'a', error }]))
  },
)

test('onSubscribe is that of the first filter that covers all of the watched glob', async () => {
  const [narrow, wide] = [vi.fn(), vi.fn()]
  const filters = { 'a/1': { onSubscribe: narrow }, '**': { onSubscribe: wide } }
  ;(await scene({ filters })).values.watch('a/*')
  expect([narrow.mock.calls, wide.mock.calls]).toEqual([[], [['a/*']]])
})

test('onChange gets each visible change with the entry before it, until the state closes', async () => {
  const seen: unknown[] = []
  const { env, state, values, take, hookFailed } = await scene({
    filters: { a: { onChange: ({ before, after }) => seen.push([before?.data, after?.data]) } },
  })
  for (const path of ['a', 'other']) await values.set(path, 1)
  await values.set('a', 2)
  await values.delete('a')
  await take('a', env.now() + 100n, '{')
  await take('a', env.now() + 3_600_000_000_000n)
  state.close()
  await values.set('a', 3)
  expect(seen).toEqual([
    [undefined, 1],
    [1, 2],
    [2, undefined],
  ])
  expect(hookFailed.mock.calls).toMatchObject([[{ hook: 'onChange', path: 'a' }]])
})

test('large entries pass a read filter one at a time, each as it is when its turn comes', async () => {
  const long = (n: number) => JSON.stringify(Array<number>(20_000).fill(n))
  const read: Filter['read'] = (_, { data }) => ({ data: (data as number[])[0] })
  const { state } = await scene({ env: new HurriedEnv(), filters: { '*': { read } } })
  for (const path of 'abc') await state.set(path, long(1))
  const reads = [...'abc'].map(async (path) => (await state.get(path))?.data)
  await Promise.all([state.set('b', '[2]'), state.delete('c')])
  expect(await Promise.all(reads)).toEqual(['1', '2', undefined])
  expect(await state.keys()).toEqual(['a', 'b'])
})

test('each list filter gets its own entries, as the read filter shows them, newest first', async () => {
  const lists: unknown[] = []
  const readList: Filter['readList'] = (path, entries) => {
    lists.push([path, ...entries.map(({ data }) => data as unknown)])
    return entries.slice(0, 1).map((entry) => ({ ...entry, data: 'listed' }))
  }
  const read: Filter['read'] = (path) => (path === 'a/3' ? undefined : { data: path })
  const { state, values } = await scene({
    filters: { '**': { read }, 'a/*': { readList }, 'b/*': { readList } },
  })
  for (const path of ['a/1', 'b/1', 'c/1', 'a/2', 'a/3']) await values.set(path, 0)
  const shown = await values.list('*/*')
  expect(lists).toEqual([
    ['*/*', 'a/2', 'a/1'],
    ['*/*', 'b/1'],
  ])
  expect(shown.map(({ data }) => data)).toEqual(['listed', 'c/1', 'listed'])
  expect(await outcomeOf(() => state.assertUnfiltered('c/1'))).toBe('NODE_UNPROVEN')
})

test.each(['read', 'readList'])('invalid JSON from a peer fails a %s filter', async (hook) => {
  const { state, take } = await scene({ filters: { a: { [hook]: () => [] } } })
  await take('a', 1n, '{')
  expect(await outcomeOf(() => state.get('a'))).toBe('FILTER_REFUSED')
})

test('onChange runs before its write is answered, and yields between changes', async () => {
  const [env, seen] = [new HurriedEnv(), [] as string[]]
  const { state } = await scene({
    env,
    filters: { '*': { onChange: ({ path }) => seen.push(path) } },
  })
  env.meanwhile = () => void seen.push(' ')
  await state.batch([...'abc'].map((path) => ({ op: 'set', path, data: '1' })))
  expect(seen.join('').trim()).toBe('a b c')
})
