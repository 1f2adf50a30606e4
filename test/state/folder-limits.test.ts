import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { type FolderLimit, FolderLimits, MAX_FOLDERS } from '../../src/state/folders/limits.ts'
import { Quota } from '../../src/state/quota.ts'
import { outcomeOf, scene, type SceneOptions } from './scene.ts'

const by = { name: 'olga', authenticated: true, may: () => true }

async function limited(stored: Record<string, FolderLimit>, options: SceneOptions = {}) {
  const failed = vi.fn<(folder: string, error: unknown) => void>()
  const made = await scene({
    ...options,
    attach(store, env) {
      const folders = new FolderLimits(stored, { store, env, failed })
      return { quota: new Quota({ stored }, env, () => false, folders) }
    },
  })
  const { state, store, pass } = made
  const visit = vi.spyOn(store, 'visit')
  /** Writes as a user, and lets the measurements run that this begins. */
  const set = async (path: string, data = '1') => {
    const outcome = await outcomeOf(() => state.perform({ op: 'set', path, data, by }))
    await pass(1)
    return outcome
  }
  const countScans = (folder: string) =>
    visit.mock.calls.filter(([glob]) => glob === `${folder}/**`).length
  return { ...made, folders: state.parts.quota!.folders!, failed, visit, set, countScans }
}

test('a write is refused exactly if it adds to a folder that a recount finds full', async () => {
  const path = fc.constantFrom('a/1', 'a/2', 'a/3', 'a/4', 'a/deep/ü', 'b/1', 'b/2')
  const step = fc.oneof(
    { weight: 4, arbitrary: fc.record({ path, length: fc.nat(12) }) },
    fc.record({ remove: fc.oneof(path, fc.constant('a/*')) }),
    fc.record({ fromPeer: path }),
  )
  const limit = { entries: 4, bytes: 40 }
  await fc.assert(
    fc.asyncProperty(fc.array(step, { size: 'medium' }), async (steps) => {
      const { set, values, store, take, pass, countScans } = await limited({ '*': limit })
      for (const each of ['a/1', 'b/1']) await set(each)
      for (const each of steps) {
        if ('remove' in each) await values.delete(each.remove)
        else if ('fromPeer' in each) await take(each.fromPeer, store.nextStamp())
        else {
          const data = JSON.stringify('é'.repeat(each.length))
          const all = await store.list('**')
          const entries = all.entries.filter((one) => one.path[0] === each.path[0])
          const bytes = Buffer.byteLength(entries.map((one) => one.path + one.data!).join(''))
          const old = entries.find((one) => one.path === each.path)?.data
          const isRefused =
            (!old && entries.length >= limit.entries) ||
            (Buffer.byteLength(data) > Buffer.byteLength(old ?? '') && bytes >= limit.bytes)
          expect(await set(each.path, data)).toBe(isRefused ? 'FOLDER_FULL' : 'ok')
        }
        await pass()
      }
      expect(countScans('a')).toBe(1)
    }),
    { numRuns: 30, seed: 1 },
  )
})

test('the narrowest glob sets the limit of a folder, and the folders around it keep theirs', async () => {
  const { set } = await limited({
    'firms/big': { entries: 3 },
    'firms/*': { entries: 1 },
    'firms/*/users/*': { entries: 1 },
  })
  const paths = ['small/a', 'small/b', 'big/users/ada/1', 'big/users/ada/2', 'big/a', 'big/b']
  const outcomes = []
  for (const path of [...paths, 'big/users/bob/1', 'small'])
    outcomes.push(await set(`firms/${path}`))
  expect(outcomes.join(' ')).toBe('ok FOLDER_FULL ok FOLDER_FULL ok ok FOLDER_FULL ok')
})

test('of two globs that only overlap, the first sets the limit', async () => {
  const { set } = await limited({ 'firms/*': { entries: 2 }, '*/big': { entries: 1 } })
  const outcomes = []
  for (const id of [1, 2, 3]) outcomes.push(await set(`firms/big/${id}`))
  expect(outcomes).toEqual(['ok', 'ok', 'FOLDER_FULL'])
})

test('a large delete makes room before its tombstones are written, and counts once', async () => {
  const { set, fill, values, store, pass } = await limited({ a: { entries: 2 } })
  await fill(20)
  await set('a/first')
  expect(await set('a/new')).toBe('FOLDER_FULL')
  await values.delete('a/*')
  expect(store.isDeleting('a/*')).toBe(true)
  expect(await set('a/3')).toBe('ok')
  await store.settleDeletes()
  await pass()
  expect([await set('a/new'), await set('a/last')]).toEqual(['ok', 'FOLDER_FULL'])
})

test('a folder that is first measured during a large delete is not counted too low', async () => {
  const { set, fill, values, store, folders, env, pass } = await limited({ a: { entries: 1 } })
  await fill(20)
  await values.delete('a/*')
  folders.findFullAbove('a/new')
  expect(store.isDeleting('a/*')).toBe(true)
  env.advance(0)
  await store.settleDeletes()
  await pass(1)
  expect([await set('a/new'), await set('a/last')]).toEqual(['ok', 'FOLDER_FULL'])
})

test('entries that expire make room', async () => {
  const filters = { 'a/*': { limit: { maxAgeMs: 10_000 } } }
  const { set, pass } = await limited({ a: { entries: 1 } }, { filters })
  expect([await set('a/1'), await set('a/2')]).toEqual(['ok', 'FOLDER_FULL'])
  await pass(20_000, 1000)
  expect(await set('a/2')).toBe('ok')
})

test('a full folder is measured again at most once a minute, which corrects its count', async () => {
  const { set, store, announce, pass, countScans } = await limited({ a: { entries: 2 } })
  await set('a/1')
  const entry = (await store.read('a/1'))!
  await announce({ changes: [{ seq: 1, entry, before: undefined, after: entry, from: '' }] })
  await pass(59_000)
  expect([await set('a/2'), await set('a/2'), countScans('a')]).toEqual([
    'FOLDER_FULL',
    'FOLDER_FULL',
    1,
  ])
  await pass(1000)
  expect([await set('a/2'), await set('a/2'), await set('a/3')]).toEqual([
    'FOLDER_FULL',
    'ok',
    'FOLDER_FULL',
  ])
  expect(countScans('a')).toBe(2)
})

test('files that arrive for more references than a folder remembers count after a minute', async () => {
  const { set, folders, pass } = await limited({ a: { bytes: 1e6 } })
  let size: number | undefined = undefined
  folders.countFilesBy(() => size)
  const files = Array.from({ length: 1000 }, (_, n) => ({ $file: `${n}`.padStart(64, '0') }))
  await set('a/album', JSON.stringify(files))
  size = 1000
  await pass(60_000)
  expect([await set('a/1'), await set('a/2')]).toEqual(['ok', 'FOLDER_FULL'])
})

test('a folder is measured again after a loss of data, or a measurement that failed', async () => {
  const { set, fill, announce, visit, failed } = await limited({ a: { entries: 2 } })
  await fill(2)
  visit.mockRejectedValueOnce(new Error('unreadable'))
  expect([await set('a/x'), await set('a/y'), await set('a/z')]).toEqual([
    'ok',
    'ok',
    'FOLDER_FULL',
  ])
  expect(failed.mock.calls).toEqual([['a', new Error('unreadable')]])
  await announce({ rewound: true })
  expect([await set('a/z'), await set('a/last')]).toEqual(['ok', 'FOLDER_FULL'])
})

test('a flood of new folders takes bounded memory, and pushes out no large or full one', async () => {
  const { set, fill, folders, countScans } = await limited({ '*': { entries: 10, bytes: 100 } })
  await fill(5)
  await set('a/more')
  await set('full/1', JSON.stringify('x'.repeat(100)))
  for (let n = 0; n <= MAX_FOLDERS; n++) folders.findFullAbove(`new${n}/1`)
  expect(folders.size).toBeLessThanOrEqual(MAX_FOLDERS)
  expect([await set('full/2'), await set('a/again')]).toEqual(['FOLDER_FULL', 'ok'])
  expect([countScans('a'), countScans('full')]).toEqual([1, 1])
})

test('measurements run one at a time and rest, and meanwhile a folder takes only its limit', async () => {
  const { set, folders, visit, env, pass } = await limited({ '*': { entries: 1 } })
  visit.mockImplementation(async () => {
    await new Promise<void>((resolve) => env.setTimer(100, resolve))
    return 0
  })
  for (let n = 0; n < 100; n++) folders.findFullAbove(`new${n}/1`)
  expect([await set('last/1'), await set('last/2')]).toEqual(['ok', 'FOLDER_FULL'])
  await pass(4000, 100)
  expect(visit.mock.calls.length).toBeGreaterThan(5)
  expect(visit.mock.calls.length).toBeLessThan(15)
})
