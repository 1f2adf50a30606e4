import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { ListContents } from '../../src/state/live/contents.ts'
import type { Filters } from '../../src/state/rules/filters.ts'
import { code, scene } from './scene.ts'

const FILTERS: Record<string, Filters> = {
  'no filter': {},
  'a read filter': { 'a/*': { read: (_, entry) => entry } },
  'a list filter': { 'a/*': { readList: (_, entries) => entries } },
}
const WATCHES = [
  ['a/1', {}],
  ['a/*', {}],
  ['*/*', {}],
  ['a/*', { limit: 2 }],
  ['*/*', { orderBy: 'n' }],
] as const

describe.each(Object.entries(FILTERS))('with %s', (_, filters) => {
  async function watched() {
    const made = await scene({ filters })
    await made.fill(5)
    await made.values.set('b/1', { n: 9 })
    const watches = WATCHES.map(([pattern, options]) => made.values.watch(pattern, options))
    await made.pass()
    const expectCurrent = async () => {
      for (const [at, [pattern, options]] of WATCHES.entries()) {
        const listed = pattern.includes('*')
          ? await made.values.list(pattern, options)
          : [(await made.values.get(pattern)) ?? []].flat()
        expect([watches[at]!.value ?? []].flat().map(({ path, data }) => [path, data])).toEqual(
          listed.map(({ path, data }) => [path, data]),
        )
      }
    }
    return { ...made, watches, expectCurrent }
  }

  test('each watch follows a range delete before its tombstones are written', async () => {
    const { values, engine, pass, expectCurrent } = await watched()
    const write = engine.write.bind(engine)
    vi.spyOn(engine, 'write').mockImplementationOnce(write).mockRejectedValue(new Error('full'))
    expect(await values.delete('a/*')).toBe(5)
    await pass().then(expectCurrent)
  })

  test('each watch follows single deletes and overwrites', async () => {
    const { values, pass, expectCurrent } = await watched()
    for (const path of ['a/1', 'a/4']) await values.delete(path)
    await values.set('a/3', { n: -1 })
    await pass().then(expectCurrent)
  })

  test('each watch reads anew after the store has lost writes', async () => {
    const { store, announce, watches } = await watched()
    vi.spyOn(store, 'visit').mockResolvedValue(store.seq)
    vi.spyOn(store, 'list').mockResolvedValue({ seq: store.seq, entries: [] })
    vi.spyOn(store.creations, 'covers').mockReturnValue(false)
    await announce({ rewound: true })
    expect(watches.map(({ value }) => value)).toEqual([null, [], [], [], []])
  })

  test('each watch fails if it cannot read anew, and is no longer live', async () => {
    const { store, announce, watches, state } = await watched()
    expect(watches.every(({ live }) => live)).toBe(true)
    for (const verb of ['visit', 'list'] as const)
      vi.spyOn(store, verb).mockRejectedValue(new Error('away'))
    vi.spyOn(store.creations, 'covers').mockReturnValue(false)
    await announce({ rewound: true })
    expect(watches).toMatchObject(
      WATCHES.map(() => ({ live: false, failure: code('WATCH_FAILED') })),
    )
    expect(state.watched).toBe(0)
  })
})

describe('a watch', () => {
  test('lingers for 30 s after its end, among at most 64', async () => {
    const { values, state, pass } = await scene()
    for (let n = 0; n < 65; n++) values.watch(`a/${n}`).close()
    values.watch('a/64')
    await pass(29_999)
    expect([state.watched, state.subscribers]).toEqual([64, 1])
    await pass(1)
    expect(state.watched).toBe(1)
  })

  test('accepts options only for a glob, and a limit of at most 10,000', async () => {
    const { values, state } = await scene()
    for (const limit of [1, 10_000]) values.watch('a/*', { limit })
    expect(() => values.watch('a/*', { limit: 10_001 })).toThrow(/10000/)
    expect(() => values.watch('a/1', { limit: 1 })).toThrow(/no options/)
    expect(state.subscriptions(1)).toHaveLength(1)
  })

  test('is shared only with watches of the same options', async () => {
    const { values, state } = await scene()
    const after = (path: string, created: bigint, n: number) => ({
      orderBy: 'n',
      after: { path, created, data: { n } },
    })
    const all = [
      ...[{}, { order: 'asc' }, { limit: 1 }, { from: 1n }, { to: 1n }, { orderBy: 'n' }],
      ...[{ n: 1 }, { n: '1' }, { m: 1 }, { n: { gt: 1 } }].map((where) => ({ where })),
      ...[after('a/1', 1n, 1), after('a/2', 1n, 1), after('a/1', 2n, 1), after('a/1', 1n, 2)],
    ] as const
    for (const options of [...all, ...all]) values.watch('a/*', options)
    expect(state.watched).toBe(all.length)
  })

  test('ends as too large when it grows beyond the limit, and can be opened again', async () => {
    const { values, pass } = await scene({ maxWatchedCharacters: 1000 })
    const watch = values.watch('a/*')
    await pass()
    await values.set('a/1', 'x'.repeat(1000))
    expect(watch.failure).toMatchObject(code('WATCH_TOO_LARGE'))
    await values.delete('a/1')
    const again = values.watch('a/*')
    await pass()
    watch.close()
    expect(again).toMatchObject({ live: true, value: [] })
  })
})

test.each([1, 2_000_000])(
  'a watch of %d characters fails if its snapshot cannot be built',
  async (length) => {
    const { values, pass } = await scene()
    await values.set('a/1', 'x'.repeat(length))
    const json = vi.spyOn(ListContents.prototype, 'json').mockImplementation(() => {
      throw new RangeError('Invalid string length')
    })
    onTestFinished(() => json.mockRestore())
    const watch = values.watch('a/*')
    await pass()
    expect(watch.failure).toMatchObject(code('WATCH_FAILED'))
  },
)
