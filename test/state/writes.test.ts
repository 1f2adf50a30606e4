import { expect, test, vi } from 'vitest'
import type { State } from '../../src/state/state.ts'
import { readDelivery } from '../../src/state/writes/client-write.ts'
import {
  commitAsked,
  type CommitOptions,
  SingleNodeCommitter,
} from '../../src/state/writes/commitment.ts'
import { PatchEdit } from '../../src/state/writes/patch-edit.ts'
import type { WriteRequest } from '../../src/state/writes/writing.ts'
import { code, outcomeOf, scene } from './scene.ts'

const fields = (length: number) =>
  Object.fromEntries(Array.from({ length }, (_, n) => [`m${n}`, 1]))

test('writes add to at most 1,024 fields, and only to an object', async () => {
  const { values } = await scene()
  await Promise.all([values.set('a', {}), values.set('b', [])])
  for (const added of [values.add('a', fields(1025)), values.add('b', { n: 1 })])
    await expect(added).rejects.toMatchObject(code('PATCH_INVALID'))
  expect((await values.add('a', fields(1024))).data).toEqual(fields(1024))
})

test.each([
  ['merge-patch', 7, 7],
  ['json-patch', [{ op: 'replace', path: '', value: { b: 2 } }], { b: 2 }],
  ['json-patch', [{ op: 'move', from: '', path: '' }], { a: 1 }],
] as const)(
  'writes of a merged entry by the %s %j replace all of it',
  async (form, patch, data) => {
    const { values } = await scene({ merge: ['a'] })
    await values.set('a', { a: 1 })
    expect((await values.patch('a', patch, { form })).data).toEqual(data)
  },
)

test('writes refuse a glob with either condition', async () => {
  const { values } = await scene()
  for (const condition of [{ ifMatch: '*' }, { ifNoneMatch: '*' }])
    await expect(values.delete('a/*', condition)).rejects.toMatchObject(code('CONDITION_INVALID'))
})

test('writes that ask for a commit on a lone node in memory are stored and not committed', async () => {
  const { values, paths } = await scene()
  await expect(values.set('a', 1, { commit: 'ONE' })).rejects.toMatchObject({ committed: [] })
  expect(await paths()).toEqual(['a'])
})

const write = { kind: 'set', path: 'a', data: 1, stamp: 2 }
const outbox = 'c'.repeat(32)
test.each<[string, object[]]>([
  ['1,001 writes', Array<object>(1001).fill(write)],
  ['an unknown kind', [{ ...write, kind: 'push' }]],
  ['no path', [{ ...write, path: 1 }]],
  ['a short outbox', [{ ...write, outbox: 'c', after: 1 }]],
  ['an outbox that is no text', [{ ...write, outbox: [outbox], after: 1 }]],
  ['an empty span', [{ ...write, outbox, after: 2 }]],
])('writes in a delivery with %s are refused', (_, writes) => {
  const read = (all: object[]) => readDelivery(JSON.stringify(all))
  expect(read(Array<object>(1000).fill({ ...write, outbox, after: 1 }))).toHaveLength(1000)
  expect(() => read(writes)).toThrow(expect.objectContaining(code('LIVE_MESSAGE_INVALID')))
})

test('writes that delete an empty glob in a delivery count as written', async () => {
  const { state, env } = await scene()
  const item = { kind: 'delete', path: 'a/*', data: '', stamp: env.now() } as const
  expect(await state.deliver(outbox, [item])).toEqual(['written'])
})

test.each<[CommitOptions, unknown]>([
  [{}, undefined],
  [{ commit: 'ALL' }, { level: 'ALL', timeoutMs: 5000 }],
  [
    { commit: 'ONE', commitTimeoutMs: 1 },
    { level: 'ONE', timeoutMs: 1 },
  ],
  [
    { commit: 'ONE', commitTimeoutMs: 60_000 },
    { level: 'ONE', timeoutMs: 60_000 },
  ],
])('the options %j ask for %j', (options, asked) => expect(commitAsked(options)).toEqual(asked))

test.each([0, 1.5, 60_001])('a commit timeout of %d ms is refused', async (commitTimeoutMs) => {
  expect(await outcomeOf(() => commitAsked({ commit: 'ONE', commitTimeoutMs }))).toBe(
    'COMMIT_INVALID',
  )
})

/** A state whose writes never reach their commit level. */
async function uncommitted() {
  const commitment = { reached: false, committed: ['own'], missing: ['other'] }
  const place = { wait: vi.fn(async (_: unknown) => commitment), release: vi.fn() }
  const reserve = vi.fn(async (_: unknown) => place)
  return { ...(await scene({ committer: { reserve }, versions: 9 })), place, reserve }
}

test('every way to write passes its commit level on, and lists the missing nodes', async () => {
  const { values, reserve } = await uncommitted()
  const { version } = await values.set('a/1', {})
  const from = { caller: 'till', ended: new Set<() => void>() }
  const options = { commit: 'QUORUM', commitTimeoutMs: 7, from } as const
  for (const write of [
    () => values.set('a/1', {}, options),
    () => values.patch('a/1', {}, options),
    () => values.add('a/1', { n: 1 }, options),
    () => values.restore('a/1', version, options),
    () => values.push('a/*', 1, options),
    () => values.batch([{ op: 'add', path: 'a/1', data: { n: 1 } }], options),
    () => values.delete('a/*', options),
  ]) {
    await expect(write()).rejects.toMatchObject({
      ...code('COMMIT_UNREACHED'),
      ...{ committed: ['own'], missing: ['other'], results: [expect.any(Object)] },
    })
    expect(reserve.mock.calls.splice(0)).toEqual([[{ level: 'QUORUM', timeoutMs: 7, from }]])
  }
})

test('a write waits for the last change of each path, and releases its slot if it is refused', async () => {
  const { state, store, place } = await uncommitted()
  const set = (path: string) => ({ op: 'set', path, data: '1' }) as const
  await state.performAll([set('b'), set('a'), { op: 'delete', path: 'none' }, set('a')], {
    commit: 'ALL',
  })
  const changes = new Map(Object.entries({ a: store.seq, b: 1 }))
  expect([place.wait.mock.calls, place.release.mock.calls]).toEqual([[[changes]], []])
  expect(await outcomeOf(() => state.patch('none', '{}', { commit: 'ALL' }))).toBe('NOT_FOUND')
  expect(place.release).toHaveBeenCalledOnce()
})

test('afterWrite is called for each path that any kind of write has stored, and for no delete', async () => {
  const written: string[] = []
  const { state, env } = await scene({
    filters: { '*': { afterWrite: (path) => written.push(path) } },
  })
  await state.set('a', '1')
  await state.perform({ op: 'set', path: 'b', data: '1' }, { commit: 'ONE' })
  await state.batch([
    { op: 'set', path: 'c', data: '1' },
    { op: 'delete', path: 'b' },
  ])
  await state.delete('c')
  const sent = (kind: 'set' | 'delete', path: string, ahead: bigint) => {
    return { kind, path, data: '1', stamp: env.now() + ahead }
  }
  await state.deliver(outbox, [
    sent('set', 'a', -1n),
    sent('set', 'd', 11n),
    sent('delete', 'a', 12n),
    [sent('set', 'e', 13n), sent('set', 'f', 14n)],
  ])
  expect(written.join('')).toBe('abcdef')
})

const text = (length: number) => `"${'x'.repeat(length - 2)}"`
const deep = (levels: number) => `${'['.repeat(levels)}${']'.repeat(levels)}`
const sets = (length: number) =>
  Array<WriteRequest>(length).fill({ op: 'set', path: 'a', data: '1' })
const patches = (length: number, path = 'a') =>
  Array<WriteRequest>(length).fill({ op: 'patch', path, data: '{}' })
const operations = (state: State, all: object[]) =>
  state.patch('a', JSON.stringify(all), { form: 'json-patch' })

test.each<[string, string, number, (state: State, n: number) => unknown]>([
  ['characters of data', 'DATA_TOO_LARGE', 50_000, (state, n) => state.set('a', text(n))],
  [
    'characters after a patch',
    'DATA_TOO_LARGE',
    50_000,
    (state, n) => state.patch('a', `{"b":${text(n - 12)}}`),
  ],
  ['characters after a filter', 'DATA_TOO_LARGE', 50_000, (state, n) => state.set('grown', `${n}`)],
  ['levels of data', 'DATA_TOO_COMPLEX', 128, (state, n) => state.set('a', deep(n))],
  [
    'levels in a batch',
    'DATA_TOO_COMPLEX',
    128,
    (state, n) => state.batch([{ op: 'set', path: 'a', data: deep(n) }]),
  ],
  [
    'levels after a patch',
    'DATA_TOO_COMPLEX',
    128,
    async (state, n) => {
      await state.set('a', `[[],${deep(n - 2)}]`)
      await operations(state, [{ op: 'move', from: '/1', path: '/0/0' }])
    },
  ],
  [
    'characters of a pushed path',
    'PATH_INVALID',
    1024,
    (state, n) => state.push(`${'a'.repeat(n - 25)}/*`, '1'),
  ],
  ['writes of a batch', 'BATCH_TOO_LARGE', 1000, (state, n) => state.batch(sets(n))],
  [
    'patches of half the largest entry in a batch',
    'BATCH_TOO_HEAVY',
    4,
    (state, n) =>
      state.batch([{ op: 'set', path: 'b', data: `{"t":${text(24_994)}}` }, ...patches(n, 'b')]),
  ],
  [
    'operations of a JSON Patch',
    'PATCH_INVALID',
    1000,
    (state, n) => operations(state, Array<object>(n).fill({ op: 'add', path: '/n', value: 1 })),
  ],
  [
    'segments of a pointer',
    'PATCH_INVALID',
    64,
    async (state, n) => {
      await state.set('a', deep(70))
      await operations(state, [{ op: 'remove', path: '/0'.repeat(n) }])
    },
  ],
  [
    'characters that a JSON Patch copies',
    'DATA_TOO_LARGE',
    50_000,
    async (state, n) => {
      await state.set('a', `{"t":${text(10_000)},"u":${text(n - 40_000)}}`)
      await operations(
        state,
        [...'ttttu'].map((name) => ({ op: 'copy', from: `/${name}`, path: '/c' })),
      )
    },
  ],
])('the limit on %s holds exactly, with %s beyond %d', async (_, refusal, most, write) => {
  const filters = { grown: { write: (_: string, length: number) => 'x'.repeat(length - 2) } }
  const { state } = await scene({ filters, maxDataCharacters: 50_000 })
  await state.set('a', '{"n":1}')
  expect(await outcomeOf(() => write(state, most))).toBe('ok')
  expect(await outcomeOf(() => write(state, most + 1))).toBe(refusal)
})

test('the glob deletes of one batch list at most 100,000 entries together', async () => {
  const { store, state } = await scene()
  const entry = { path: 'a/1', created: 1n, updated: 0n, origin: '', data: '1' }
  vi.spyOn(store, 'visit').mockImplementation(async (glob, visitor) => {
    for (let n = glob === 'a/*' ? 100_000 : 1; n > 0; n--) void visitor(entry)
    return 0
  })
  const deletes = ['a/*', 'b/*'].map((path) => ({ op: 'delete', path }) as const)
  await expect(state.batch(deletes)).rejects.toMatchObject({ ...code('DELETE_TOO_LARGE'), item: 1 })
})

test.each<[WriteRequest, string]>([
  [{ op: 'set', path: 'a', data: '1' }, 'ok'],
  [{ op: 'delete', path: 'a' }, 'ok'],
  [{ op: 'set', path: 'a', data: '1', ifNoneMatch: '*' }, 'ENTRY_DAMAGED'],
  [{ op: 'delete', path: 'a', ifMatch: '*' }, 'ENTRY_DAMAGED'],
  [{ op: 'patch', path: 'a', data: '{}' }, 'ENTRY_DAMAGED'],
])('on a damaged entry, the write %j results in %s', async (request, outcome) => {
  const { store, state } = await scene()
  const write = store.write.bind(store)
  vi.spyOn(store, 'readNow').mockImplementation(() => expect.unreachable())
  vi.spyOn(store, 'write').mockImplementation((all) =>
    write(all.map((one) => ({ ...one, decide: () => one.decide(undefined, true) }))),
  )
  expect(await outcomeOf(() => state.batch([request]))).toBe(outcome)
})

test('a JSON Patch of a merged entry changes the fields that it names, but not those that it tests', () => {
  const data = '[{"op":"test","path":"/a","value":1},{"op":"remove","path":"/b~1~01/c"}]'
  const held = { path: 'a', created: 1n, updated: 0n, origin: 'n', data: '{}' }
  const edit = new PatchEdit({ data, form: 'json-patch' }, false).of(held)
  expect([...edit!]).toEqual([['b/~1', new Map([['c', undefined]])]])
})

test('an addition that a write filter has changed is still merged as an addition', async () => {
  const write = (_: string, { left, kept }: Record<string, number>) => ({
    left: Math.max(0, left!),
    kept,
    made: left,
  })
  const { values, take } = await scene({ filters: { a: { write } } })
  await take('a', 1n, '{"left":1,"kept":1,"gone":1}')
  expect((await values.add('a', { left: -5 })).data).toEqual({ left: 0, kept: 1, made: -4 })
  expect((await values.history('a')).versions[0]!.members).toMatchObject([
    { name: 'gone', change: 'removed' },
    { name: 'left', change: 'added' },
    { name: 'made', change: 'added' },
  ])
})

test('a batch whose patches are too heavy is refused whole', async () => {
  const { state, store } = await scene({ maxDataCharacters: 100 })
  const set = { op: 'set', path: 'a', data: `{"t":${text(90)}}` } as const
  await expect(state.batch([set, ...patches(3)])).rejects.toMatchObject({
    ...code('BATCH_TOO_HEAVY'),
    item: 3,
  })
  expect(store.seq).toBe(0)
})

test('a batch whose patches make an entry too heavy is refused', async () => {
  const { state } = await scene({ maxDataCharacters: 100 })
  for (const path of 'abc') await state.set(path, '{}')
  const grow = (path: string) => ({ op: 'patch', path, data: `{"t":${text(90)}}` }) as const
  expect(await outcomeOf(() => state.batch([...'abc'].map(grow)))).toBe('BATCH_TOO_HEAVY')
})

test('a long patch of an entry that is deleted before its commit finds nothing', async () => {
  const { state, store } = await scene()
  await state.set('a', '{}')
  const write = store.write.bind(store)
  vi.spyOn(store, 'write').mockImplementationOnce(async (writes) => {
    await write([{ path: 'a', decide: () => null }])
    return write(writes)
  })
  const patch = { op: 'patch', path: 'a', data: `{"t":${text(40_000)}}` } as const
  expect(await outcomeOf(() => state.batch([patch]))).toBe('NOT_FOUND')
})

test('a merging patch turns non-object data into an object', async () => {
  const { values } = await scene({ merge: ['a'] })
  await values.set('a', 7)
  expect((await values.patch('a', { n: 1 })).data).toEqual({ n: 1 })
})

test('a lone node with a disk reaches every commit level by itself', async () => {
  const place = await new SingleNodeCommitter({ nodeId: 'own', durable: true }).reserve()
  expect(await place.wait(new Map())).toEqual({ reached: true, committed: ['own'], missing: [] })
})
