import { expect, test } from 'vitest'
import { collect } from '../../../src/features/files/collection.ts'
import { type Fact, Ledger } from '../../../src/features/files/ledger.ts'
import { MemoryVolume } from '../../../src/features/files/memory-volume.ts'
import { partialName } from '../../../src/features/files/uploads.ts'
import { scene } from '../../state/scene.ts'

const TTL_MS = 1000
const YEAR_NS = 365n * 86_400_000_000_000n
const [file, path] = ['a'.repeat(64), 'visits/1']
const REFERENCE = JSON.stringify({ photo: { $file: file, size: 1, type: 'image/png' } })
const ATTACHMENT: Fact = { kind: 'attachment', file, path }
const UPLOAD: Fact = { kind: 'upload', file, owner: 'ada' }
const CLAIM: Fact = { kind: 'claim', file, path: 'visits/copy', owner: 'bob' }

/** A node with one file and these records of it. */
async function nodeWith(records: Fact[], versions = 0) {
  const node = await scene({ versions })
  const [ledger, volume] = [new Ledger(node.store, node.env), new MemoryVolume()]
  await volume.append(file, 0, Uint8Array.of(1))
  await ledger.save(records)
  const collectAfter = (ms: number) => collect({ ...node, ledger, volume } as never, ms, TTL_MS)
  const keepsFile = async () => {
    for (let round = 0; round < 3; round++) await collectAfter(TTL_MS)
    return volume.list().includes(file)
  }
  return { ...node, ledger, volume, collectAfter, keepsFile }
}

test('a file is removed once it has been unused for the whole retention time, without a break', async () => {
  const { state, volume, collectAfter } = await nodeWith([ATTACHMENT])
  for (const ms of [TTL_MS, TTL_MS - 1]) await collectAfter(ms)
  await state.set(path, REFERENCE)
  await collectAfter(TTL_MS)
  await state.delete(path)
  for (const ms of [TTL_MS, TTL_MS - 1]) await collectAfter(ms)
  expect(volume.list()).toEqual([file])
  await collectAfter(1)
  expect(volume.list()).toEqual([])
})

test('a file is kept while the history refers to it, on whichever page', async () => {
  const { state, keepsFile } = await nodeWith([ATTACHMENT], 120)
  await state.set(path, REFERENCE)
  for (let n = 0; n < 110; n++) await state.set(path, `${n}`)
  expect(await keepsFile()).toBe(true)
  for (let n = 0; n < 20; n++) await state.set(path, `${n}`)
  expect(await keepsFile()).toBe(false)
})

test.each([
  ['the visible version', REFERENCE, '1'],
  ['the future-dated version', '1', REFERENCE],
])('a file is kept if only %s of an entry refers to it', async (_, visible, future) => {
  const { state, env, take, keepsFile } = await nodeWith([ATTACHMENT])
  await state.set(path, visible)
  await take(path, env.now() + YEAR_NS, future)
  expect(await keepsFile()).toBe(true)
})

test('a file is kept while a withheld version refers to it, on whichever page', async () => {
  const { store, keepsFile } = await nodeWith([ATTACHMENT])
  const paths = [...Array.from({ length: 110 }, (_, n) => `a/${n}`), path]
  const stored = paths.map((at) => ({
    path: at,
    created: 1n,
    updated: 0n,
    origin: 'peer',
    data: '1',
  }))
  const offered = stored.map((one) => ({
    ...one,
    created: 2n,
    data: one.path === path ? REFERENCE : '2',
  }))
  await store.merge(stored, { peer: 'peer' })
  await store.merge(offered, { peer: 'peer', evicted: [{ glob: '*/*', stamp: 1n }] })
  expect([store.withheldCount, await keepsFile()]).toEqual([paths.length, true])
})

test('a claim that expires does not remove the file of an upload with time left', async () => {
  const { volume, collectAfter } = await nodeWith([
    { ...CLAIM, idleMs: TTL_MS },
    { ...UPLOAD, idleMs: 0 },
  ])
  await collectAfter(1)
  expect(volume.list()).toEqual([file])
})

test.each<[string, Fact[], boolean]>([
  ['an upload alone', [UPLOAD], false],
  ['an attachment that the leader lacks', [ATTACHMENT, { ...ATTACHMENT, kind: 'owed' }], true],
  [
    'an attachment to another entry',
    [UPLOAD, ATTACHMENT, { ...ATTACHMENT, path: CLAIM.path! }],
    true,
  ],
  ["another user's reference to an upload", [UPLOAD, CLAIM], true],
  ["another user's reference to an attachment", [ATTACHMENT, CLAIM], true],
  ['a reference that a peer has passed on', [UPLOAD, { ...CLAIM, from: 'peer' }], false],
  ['a reference that is gone', [UPLOAD, { ...CLAIM, path }], false],
  [
    'a reference that awaits its repair',
    [UPLOAD, { ...CLAIM, kind: 'wanted', loss: 'unattached', from: 'peer' }],
    true,
  ],
])('%s keeps a file or not', async (_, records, isKept) => {
  const { state, keepsFile } = await nodeWith(records)
  await state.set(CLAIM.path!, REFERENCE)
  expect(await keepsFile()).toBe(isKept)
})

test('a file outlasts the first of its unused records', async () => {
  const { volume, collectAfter } = await nodeWith([{ ...UPLOAD, idleMs: TTL_MS - 1 }, ATTACHMENT])
  await collectAfter(1)
  expect(volume.list()).toEqual([file])
})

test('a slow upload is kept while it grows, and is removed once it has stalled', async () => {
  const partial: Fact = { ...UPLOAD, kind: 'partial' }
  const { volume, collectAfter } = await nodeWith([partial])
  const name = partialName(partial)
  for (let at = 0; at < 3; at++) {
    await volume.append(name, at, Uint8Array.of(1))
    await collectAfter(TTL_MS)
  }
  expect(await volume.size(name)).toBe(3)
  for (const ms of [0, TTL_MS]) await collectAfter(ms)
  expect(await volume.size(name)).toBeUndefined()
})

test("a reference's time to get its file runs down, and the leader is owed nothing once it is gone", async () => {
  const { state, ledger, collectAfter } = await nodeWith([CLAIM, { ...CLAIM, kind: 'owed' }])
  await state.set(CLAIM.path!, REFERENCE)
  await collectAfter(1)
  expect(await ledger.get(CLAIM)).toMatchObject({ dueInMs: TTL_MS - 1 })
  await state.delete(CLAIM.path!)
  for (const ms of [0, TTL_MS]) await collectAfter(ms)
  expect([...ledger.open.values()]).toEqual([])
})
