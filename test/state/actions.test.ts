import { expect, test, vi } from 'vitest'
import type { ActionCall } from '../../src/core/action.ts'
import { skerryError } from '../../src/core/errors.ts'
import type { Reads } from '../../src/core/reads.ts'
import { Quota } from '../../src/state/quota.ts'
import type { AnyAction } from '../../src/state/rules/actions.ts'
import {
  type DeliveryItem,
  readDelivery,
  resultsJson,
} from '../../src/state/writes/client-write.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { meanwhile } from '../support/meanwhile.ts'
import { code, outcomeOf, scene, type SceneOptions } from './scene.ts'

const CLIENT = 'c'.repeat(32)
const ada = { name: 'ada', authenticated: true, may: () => false }

function reject(): never {
  throw new Error('not this one')
}

async function cinema(options: SceneOptions = {}) {
  const run = vi.fn(
    async (read: Reads, { seat }: { seat: string }, call: ActionCall): Promise<object[]> => {
      if (await read.get(`seats/${seat}`)) call.refuse(`${seat} is taken`)
      return [
        { op: 'set', path: `seats/${seat}`, data: { by: call.principal } },
        { op: 'add', path: 'stock/tickets', data: { left: -1 } },
      ]
    },
  )
  const book: AnyAction = { schema: { type: 'object', required: ['seat'] }, run }
  const actionFailed = vi.fn()
  const made = await scene({ actions: { 'book/*': book }, actionFailed, ...options })
  const { state, store } = made
  await store.write([{ path: 'stock/tickets', decide: () => '{"left":10}' }])
  await made.pass(1000)
  let stamp = store.time()
  await made.pass(1000)
  /** Makes a write as a device sends it. */
  const queued = (kind: string, path: string, data: unknown): DeliveryItem => {
    const place = `"outbox":"${CLIENT}","after":${stamp},"stamp":${++stamp}`
    const json = `[{"kind":"${kind}","path":"${path}","data":${JSON.stringify(data)},${place}}]`
    return readDelivery(json, ada)[0]!
  }
  const dataAt = async (path: string): Promise<unknown> =>
    JSON.parse((await store.read(path))?.data ?? 'null')
  return {
    ...made,
    run,
    actionFailed,
    queued,
    dataAt,
    call: (seat: string) => queued('set', `_skerry/call/book/${seat}`, { seat }),
    deliver: (...items: DeliveryItem[]) => state.deliver(CLIENT, items),
  }
}

test('a call is stored with its effects, which bear the name of the caller', async () => {
  const afterWrite = vi.fn()
  const { state, store, run, dataAt } = await cinema({ filters: { 'book/*': { afterWrite } } })
  await state.perform({ op: 'set', path: 'book/1', data: '{"seat":"a"}', by: ada })
  expect([await dataAt('book/1'), await dataAt('stock/tickets')]).toEqual([
    { seat: 'a' },
    { left: 9 },
  ])
  expect(await store.read('seats/a')).toMatchObject({ data: '{"by":"ada"}', by: 'ada' })
  expect(run.mock.calls[0]![2]).toMatchObject({ parent: 'book', principal: 'ada' })
  expect(afterWrite.mock.calls).toEqual([['book/1']])
})

test('of fifty calls that race for a seat, one gets it, and the others leave nothing', async () => {
  const { values, paths, actionFailed, dataAt } = await cinema()
  const calls = Array.from({ length: 50 }, () =>
    outcomeOf(() => values.push('book/*', { seat: 'a' })),
  )
  expect((await Promise.all(calls)).sort()).toEqual([
    ...Array<string>(49).fill('ACTION_REFUSED'),
    'ok',
  ])
  expect([(await paths()).length, await dataAt('stock/tickets')]).toEqual([3, { left: 9 }])
  expect(actionFailed).not.toHaveBeenCalled()
})

test('a refusal gives its message whole', async () => {
  const { values, run, paths } = await cinema()
  const why = 'No. '.repeat(200)
  run.mockImplementation(async (_read, _args, { refuse }) => [refuse(why)])
  await expect(values.push('book/*', { seat: 'a' })).rejects.toMatchObject({
    status: 409,
    message: why,
  })
  expect(await paths()).toEqual(['stock/tickets'])
})

test.each([
  ['filter', { write: reject }, 'not this one'],
  ['schema', { schema: { type: 'string' } }, 'must be string'],
])('a %s that rejects an effect refuses the call', async (_, filter, why) => {
  const { values, paths } = await cinema({ filters: { 'seats/*': filter } })
  await expect(values.push('book/*', { seat: 'a' })).rejects.toMatchObject({
    ...code('ACTION_REFUSED'),
    message: expect.stringContaining(why) as string,
  })
  expect(await paths()).toEqual(['stock/tickets'])
})

test("the arguments pass the action's schema and the filters of its glob, before it runs", async () => {
  const write = (_: string, args: { seat?: string }) => ({ seat: args.seat?.concat('!') })
  const { values, run, dataAt } = await cinema({ filters: { 'book/*': { write, schema: {} } } })
  expect(await outcomeOf(() => values.push('book/*', {}))).toBe('SCHEMA_VIOLATED')
  expect(run).not.toHaveBeenCalled()
  expect((await values.set('book/1', { seat: 'a' })).data).toEqual({ seat: 'a!' })
  expect(await dataAt('seats/a!')).toEqual({})
})

const BUGS: [string, () => Promise<unknown>][] = [
  ['throws', () => Promise.reject(new Error('the secret'))],
  ['meets an outage', () => Promise.reject(skerryError('WRITE_FAILED', 'the secret'))],
  ['returns nothing', async () => undefined],
  ['patches a missing entry', async () => [{ op: 'patch', path: 'secret', data: {} }]],
  ['deletes a glob', async () => [{ op: 'delete', path: 'stock/*' }]],
  ['calls an action', async () => [{ op: 'push', path: 'book/*', data: { seat: 'secret' } }]],
  ['writes a reserved path', async () => [{ op: 'set', path: '_skerry/secret', data: 1 }]],
  ['writes a pulled path', async () => [{ op: 'set', path: 'pulled/secret', data: 1 }]],
  ['hangs', () => new Promise(() => undefined)],
]

test.each(BUGS)(
  'an action that %s fails, tells only the log why, and holds up no later write',
  async (_, bug) => {
    const { run, call, queued, deliver, paths, actionFailed, state, pass } = await cinema({
      readOnly: ['pulled/*'],
    })
    run.mockImplementationOnce(bug as never)
    const first = call('a')
    const next = queued('set', 'later', 1)
    const delivering = deliver(first, next)
    await pass(10_000)
    const [failure, ...unanswered] = await delivering
    expect(unanswered).toEqual([])
    const [later] = await deliver(next)
    expect([failure, later]).toMatchObject([{ ...code('ACTION_FAILED'), status: 424 }, 'written'])
    expect(resultsJson([failure!])).not.toContain('secret')
    expect((await paths()).sort()).toEqual(['later', 'stock/tickets'])
    expect(actionFailed.mock.calls).toMatchObject([
      [{ path: 'book/a', error: expect.any(Error) as Error }],
    ])
    expect(state.parts.actionFailures.current).toEqual([{ pattern: 'book/*', count: 1 }])
    expect(await state.deliver('d'.repeat(32), [first])).toEqual(['written'])
    await pass(2 * 3_600_000)
    expect(state.parts.actionFailures.current).toEqual([])
  },
)

test('a node that lacks the action stores neither the call nor its guess', async () => {
  const { call, deliver, paths, state } = await cinema({ actions: {} })
  expect(await deliver(call('a'))).toMatchObject([code('ACTION_FAILED')])
  expect(await paths()).toEqual(['stock/tickets'])
  expect(state.parts.actionFailures.current).toEqual([{ pattern: undefined, count: 1 }])
})

test('a marked call of a reserved path is refused for its path, and is no failure', async () => {
  const { queued, deliver, actionFailed } = await cinema()
  expect(await deliver(queued('set', '_skerry/call/_skerry/a', 1))).toMatchObject([
    code('PATH_RESERVED'),
  ])
  expect(actionFailed).not.toHaveBeenCalled()
})

test("a failure of the store holds back the caller's whole outbox", async () => {
  const { store, call, deliver, actionFailed } = await cinema()
  vi.spyOn(store, 'write').mockRejectedValueOnce(skerryError('WRITE_FAILED', 'no disk'))
  await expect(deliver(call('a'))).rejects.toMatchObject(code('WRITE_FAILED'))
  expect(actionFailed).not.toHaveBeenCalled()
})

test('no write stores a call without running it, or changes one', async () => {
  const { values, state, store, queued, deliver } = await cinema()
  await values.set('book/1', { seat: 'a' })
  const { seq } = store
  const push = { op: 'push', path: 'book/*', data: { seat: 'b' } } as const
  const inBatch = [queued('set', 'other', 1), queued('set', 'book/2', { seat: 'b' })].flat()
  for (const write of [
    () => values.patch('book/1', { seat: 'b' }),
    () => values.add('book/1', { n: 1 }),
    () => values.set('book/1', { seat: 'b' }),
    () => values.batch([push]),
    () => values.transaction(() => [push]),
    () => state.admitted('book/2', '{"seat":"b"}'),
    ...[
      inBatch,
      queued('patch', 'book/1', { seat: 'b' }),
      queued('set', 'book/1', { seat: 'b' }),
    ].map((item) => async () => {
      const [result] = await deliver(item)
      if (result instanceof Error) throw result
    }),
  ])
    expect(await outcomeOf(write)).toBe('CALL_INVALID')
  expect(store.seq).toBe(seq)
})

test('a repeated set or keyed push runs nothing, and a deleted call does not run again', async () => {
  const { values, run, dataAt } = await cinema()
  const set = () => values.set('book/1', { seat: 'a' })
  const push = () => values.push('book/*', { seat: 'b' }, { idempotencyKey: 'once' })
  expect([await set(), await push()]).toEqual([await set(), await push()])
  await expect(
    values.push('book/*', { seat: 'c' }, { idempotencyKey: 'once' }),
  ).rejects.toMatchObject(code('IDEMPOTENCY_KEY_REUSED'))
  await values.delete('seats/*')
  await values.delete('book/1')
  expect(await outcomeOf(set)).toBe('CALL_INVALID')
  expect([run.mock.calls.length, await dataAt('stock/tickets')]).toEqual([3, { left: 8 }])
})

test('only the same caller can repeat a call', async () => {
  const { state, run, dataAt, queued, deliver } = await cinema()
  const take = (by?: typeof ada) =>
    outcomeOf(() => state.perform({ op: 'set', path: 'book/a', data: '{"seat":"a"}', by }))
  const bob = { ...ada, name: 'bob' }
  expect([await take(bob), await take(ada), await take(), await take(bob)]).toEqual([
    'ok',
    'CALL_INVALID',
    'CALL_INVALID',
    'ok',
  ])
  expect(await deliver(queued('set', 'book/a', { seat: 'a' }))).toMatchObject([
    code('CALL_INVALID'),
  ])
  expect([run.mock.calls.length, await dataAt('seats/a')]).toEqual([1, { by: 'bob' }])
})

test("a call at the path of another's stays refused when it comes again with a corrected time", async () => {
  const { state, store } = await cinema()
  const stamp = store.time() - 1000n
  const bob = { ...ada, name: 'bob' }
  await state.perform({ op: 'set', path: 'book/a', data: '{"seat":"a"}', by: bob })
  for (const setBack of [0n, 500n]) {
    const times = `"stamp":${stamp - setBack}${setBack ? `,"setBack":${setBack}` : ''}`
    const json = `[{"kind":"set","path":"book/a","data":{"seat":"a"},${times},"outbox":"${CLIENT}","after":0}]`
    expect(await state.deliver(CLIENT, readDelivery(json, ada))).toMatchObject([
      code('CALL_INVALID'),
    ])
  }
})

test("a delivered call is refused if another's takes its path while it runs", async () => {
  const { state, run, queued } = await cinema()
  const bob = { ...ada, name: 'bob' }
  run.mockImplementationOnce(async () => {
    await meanwhile(() =>
      state.perform({ op: 'set', path: 'book/a', data: '{"seat":"a"}', by: bob }),
    )
    return []
  })
  const items = [queued('set', 'book/a', { seat: 'a' })]
  const results = await state.deliver(CLIENT, items, { caller: 'ada', ended: new Set() })
  expect(results).toMatchObject([code('CALL_INVALID')])
})

test('a delivered call counts once, also from two tabs at once, and after its entry has gone', async () => {
  const { store, state, values, run, call, deliver, dataAt } = await cinema()
  const item = call('a')
  const tab = () => state.deliver(CLIENT, [item], { caller: 'ada', ended: new Set() })
  expect((await Promise.all([tab(), tab()])).flat().sort()).toEqual(['known', 'written'])
  await values.delete('seats/a')
  await store.evict([(await store.placed('book/a'))!], [])
  run.mockClear()
  expect([await deliver(item), await state.deliver('d'.repeat(32), [item])]).toEqual([
    ['known'],
    ['known'],
  ])
  expect(run).not.toHaveBeenCalled()
  expect(await dataAt('stock/tickets')).toEqual({ left: 9 })
  expect(resultsJson(['known'], [item])).toBe('[{"outcome":"overruled","ran":true}]')
})

test.each([
  ['its entry', ['book/a', 'seats/a', 'stock/tickets']],
  ['only its addition', ['stock/tickets']],
])('a second node that has %s counts the call once', async (_, arrived) => {
  const [one, other] = [await cinema(), await cinema()]
  const item = one.call('a')
  await one.deliver(item)
  const entries = await Promise.all(arrived.map(async (path) => (await one.store.read(path))!))
  await other.store.merge(entries, { peer: 'one' })
  expect(await other.deliver(item)).toEqual([arrived.length > 1 ? 'known' : 'written'])
  expect(await other.dataAt('stock/tickets')).toEqual({ left: 9 })
})

test("effects go above others' earlier writes, and below the caller's later ones", async () => {
  const { values, run, call, queued, deliver, dataAt } = await cinema()
  const items = [call('a'), queued('patch', 'stock/tickets', { left: 5 })]
  await values.set('film', { state: 'draft', note: 'theirs' })
  run.mockResolvedValueOnce([
    { op: 'patch', path: 'film', data: { state: 'final', note: '' } },
    { op: 'add', path: 'stock/tickets', data: { left: -1 } },
  ])
  await deliver(items[0]!)
  expect([await dataAt('film'), await dataAt('stock/tickets')]).toEqual([
    { state: 'final', note: '' },
    { left: 9 },
  ])
  await deliver(items[1]!)
  expect(await dataAt('stock/tickets')).toEqual({ left: 5 })
})

test("the caller's later write goes above the entry that the call has made", async () => {
  const { call, queued, deliver, dataAt } = await cinema()
  expect(await deliver(call('a'), queued('patch', 'seats/a', { by: 'kim' }))).toEqual([
    'written',
    'written',
  ])
  expect(await dataAt('seats/a')).toEqual({ by: 'kim' })
})

test('on a static node, an action opens its own glob, and its paths only to itself', async () => {
  const { values, dataAt } = await cinema({ static: true })
  await values.push('book/*', { seat: 'a' })
  expect(await dataAt('seats/a')).toEqual({})
  for (const closed of [
    () => values.get('seats/a'),
    () => values.set('seats/b', 1),
    () => values.list('book/*'),
  ])
    expect(await outcomeOf(closed)).toBe('ROUTE_CLOSED')
})

test('a call is charged with its effects, a refused one without, a failed one as one write, and a repeated one not at all', async () => {
  const env = new VirtualEnv()
  const quota = new Quota({ writesPerMinute: 6 }, env, () => false)
  const { run, call, queued, deliver, pass } = await cinema({ env, quota })
  const first = call('a')
  run.mockRejectedValueOnce(new Error('a bug'))
  await deliver(first)
  expect(quota.useOf('ada')).toMatchObject({ writes: 1, bytes: 0 })
  for (let tries = 0; tries < 2; tries++) await deliver(first)
  expect(quota.useOf('ada')).toMatchObject({ writes: 4 })
  await deliver(queued('set', '_skerry/call/book/again', { seat: 'a' }))
  expect(quota.useOf('ada')).toMatchObject({ writes: 5 })

  const backlog = [call('b'), call('c'), queued('set', 'later', 1)]
  run.mockClear()
  expect(await deliver(...backlog)).toMatchObject([
    'written',
    code('QUOTA_EXCEEDED'),
    code('QUOTA_EXCEEDED'),
  ])
  await expect(deliver(...backlog.slice(1))).rejects.toMatchObject(code('QUOTA_EXCEEDED'))
  expect(run).toHaveBeenCalledOnce()
  await pass(120_000)
  expect(await deliver(...backlog.slice(1))).toEqual(['written', 'written'])
})

test('the effects of concurrent calls are charged before their commit', async () => {
  const env = new VirtualEnv()
  const quota = new Quota({ writesPerMinute: 10 }, env, () => false)
  const { state, run, paths, actionFailed, pass } = await cinema({ env, quota })
  run.mockImplementation(async (_read, { seat }) =>
    Array.from({ length: 20 }, (_, n) => ({ op: 'set', path: `seats/${seat}${n}`, data: 1 })),
  )
  const book = (seat: string) =>
    outcomeOf(() =>
      state.perform({ op: 'set', path: `book/${seat}`, data: `{"seat":"${seat}"}`, by: ada }),
    )
  expect(await Promise.all([...'abc'].map(book))).toEqual([
    'ok',
    'QUOTA_EXCEEDED',
    'QUOTA_EXCEEDED',
  ])
  expect((await paths()).filter((path) => path.startsWith('seats/'))).toHaveLength(20)
  expect(quota.useOf('ada')).toMatchObject({ writes: 21 })
  expect(actionFailed).not.toHaveBeenCalled()
  await pass(120_000)
  expect(await book('b')).toBe('ok')
})

test.each([
  [{ book: { run: reject } }, "such as 'book/*'"],
  [{ 'book/*': reject }, "the function 'run'"],
  [{ 'book/*': { run: reject, shema: {} } }, 'shema'],
])('a mistake in the option is refused: %o', async (actions, why) => {
  await expect(scene({ actions: actions as never })).rejects.toThrow(why)
})
