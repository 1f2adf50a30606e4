import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { timestampOf } from '../../../src/core/entry.ts'
import { createServer } from '../../../src/index.ts'
import { IndexFiles } from '../../../src/features/indexes/server/files.ts'
import { Indexes } from '../../../src/features/indexes/indexes.ts'
import { State } from '../../../src/state/state.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { openEngine } from '../../../src/store/sqlite.ts'
import { scratchDir } from '../../cli/command.ts'
import { ManualEnv } from '../../state/manual-env.ts'

const SIZE = 1200
const unique = { 'x/*': ['code'] }
const snapshotsIn = (dir: string) => readdirSync(dir).filter((name) => name.startsWith('index-'))

/** Starts a state whose scan waits for `release`. `crash` ends it without a last snapshot. */
async function start(dir: string, env: ManualEnv, prepare?: (store: LocalStore) => void) {
  const store = await LocalStore.open(await openEngine(dir), env, { deletesPerStep: 100 })
  prepare?.(store)
  let release!: () => void
  const released = new Promise<void>((resolve) => (release = resolve))
  const visit = store.visit.bind(store)
  let begin!: () => void
  const scanning = new Promise<void>((resolve) => (begin = resolve))
  store.visit = async (...args) => {
    begin()
    await released
    return visit(...args)
  }
  const errors: string[] = []
  const failed = (error: unknown) => errors.push((error as Error).message)
  const snapshots = { store, files: new IndexFiles(dir), failed }
  const indexes = new Indexes({ store, env, unique, snapshots })
  const state = new State({ store, env, indexes })
  const crash = async () => {
    state.close()
    await store.close()
  }
  onTestFinished(crash)
  await scanning
  const find = async (code: number) =>
    (await state.list('x/*', { where: { code } })).map(({ path }) => path).join()
  return {
    store,
    state,
    indexes,
    errors,
    release,
    crash,
    find,
    status: () => indexes.status()[0]!.state,
  }
}

/** A running state whose snapshot is saved, and won't be saved again. */
async function saved(
  dir = scratchDir(),
  env = new ManualEnv(),
  more?: (store: LocalStore) => unknown,
) {
  const node = await start(dir, env)
  await node.store.write(
    Array.from({ length: SIZE }, (_, n) => ({ path: `x/${n}`, decide: () => `{"code":${n}}` })),
  )
  await more?.(node.store)
  node.release()
  await node.state.count('x/*')
  await node.indexes.save()
  return { ...node, dir, env }
}

test('after a crash, lists and unique fields are right before the scan begins, and counts after it', async () => {
  const { dir, env, store, state, crash } = await saved()
  await state.set('x/1', '{"code":-1}')
  await state.set('x/new', '{"code":-2}')
  await state.delete('x/2')
  expect(await store.collect({ waitFor: [], expired: 0n, keys: [], linked: false })).toBe(1)
  await state.delete('x/3')
  await crash()
  const node = await start(dir, env)
  expect([node.status(), node.errors]).toEqual(['checking', []])
  const found = await Promise.all([0, 1, -1, -2, 2, 3].map(node.find))
  expect(found).toEqual(['x/0', '', 'x/1', 'x/new', '', ''])
  expect(await node.state.count('x/*', { where: { code: 2 } })).toMatchObject({ count: 0 })
  await expect(node.state.set('x/other', '{"code":-1}')).rejects.toThrow(/code/)
  await node.state.set('x/other', '{"code":2}')
  expect(await node.find(2)).toBe('x/other')
  const count = node.state.count('x/*')
  node.release()
  expect(await count).toEqual({ count: SIZE, source: 'index' })
  expect(node.indexes.status()).toMatchObject([
    { state: 'ready', entries: SIZE, duplicateCount: 0 },
  ])
})

test('a restored index has deferred versions once they are due, and no sooner', async () => {
  const env = new ManualEnv()
  const DAY_MS = 86_400_000
  const defer = async (store: LocalStore, n: number, days: number) => {
    const entry = (await store.read(`x/${n}`))!
    const updated = timestampOf(entry) + BigInt(days * DAY_MS) * 1_000_000n
    await store.merge([{ ...entry, updated, origin: 'b', data: `{"code":${-n}}` }], { peer: 'b' })
  }
  const { dir, store, crash, find } = await saved(undefined, env, (store) => defer(store, 1, 1))
  await defer(store, 2, 3)
  expect(await find(-1)).toBe('')
  await crash()
  env.advance(2 * DAY_MS)
  const node = await start(dir, env)
  expect([node.status(), await node.find(-1), await node.find(2)]).toEqual([
    'checking',
    'x/1',
    'x/2',
  ])
})

test('writes during the restore are not undone by the feed', async () => {
  const { dir, env, state, crash } = await saved()
  await state.set('x/1', '{"code":-1}')
  await state.set('x/2', '{"code":-2}')
  await crash()
  const node = await start(dir, env, (store) => {
    const changesAfter = store.changesAfter.bind(store)
    store.changesAfter = async (seq, limit) => {
      await store.write([{ path: 'x/2', decide: () => '{"code":-2,"same":true}' }])
      const page = await changesAfter(seq, limit)
      await store.write([{ path: 'x/1', decide: () => '{"code":-3}' }])
      return page
    }
  })
  expect([node.status(), await node.find(-3), await node.find(-2)]).toEqual([
    'checking',
    'x/1',
    'x/2',
  ])
})

test('an index goes on answering during a large delete', async () => {
  const { store, state, indexes, find } = await saved()
  const visit = store.visit.bind(store)
  // The first scan counts the entries to delete. The second, that of the index, never ends.
  store.visit = (...args) => {
    store.visit = () => new Promise(() => undefined)
    return visit(...args)
  }
  await state.delete('x/*')
  await state.set('x/new', '{"code":7}')
  expect([indexes.status()[0]!.state, await find(7), await find(8)]).toEqual([
    'checking',
    'x/new',
    '',
  ])
})

test('a snapshot is not used with an older copy of the database, nor with another store', async () => {
  const [dir, copy, other, env] = [scratchDir(), scratchDir(), scratchDir(), new ManualEnv()]
  const first = await start(dir, env)
  await first.indexes.save()
  await first.store.write([{ path: 'x/1', decide: () => '{"code":-1}' }])
  await first.crash()
  cpSync(dir, copy, { recursive: true })
  await (await saved(dir, env)).crash()
  for (const place of [copy, other]) {
    for (const name of snapshotsIn(dir)) cpSync(join(dir, name), join(place, name))
    const node = await start(place, env)
    expect([node.status(), node.errors]).toEqual(['building', []])
    node.release()
    expect(await node.find(-1)).toBe(place === copy ? 'x/1' : '')
  }
})

test('a damaged or truncated snapshot is reported, and the index is built from the entries', async () => {
  const { dir, env, crash } = await saved()
  await crash()
  const file = join(dir, snapshotsIn(dir)[0]!)
  const whole = readFileSync(file)
  const damages = [
    () => writeFileSync(file, whole.with(whole.length >> 1, ~whole[whole.length >> 1]!)),
    () => truncateSync(file, whole.length - 1),
    () => truncateSync(file, 8 + whole.readUInt32BE(0)),
  ]
  for (const damage of damages) {
    writeFileSync(file, whole)
    damage()
    const node = await start(dir, env)
    expect([node.status(), node.errors.join()]).toEqual([
      'building',
      expect.stringMatching(/damaged|cut off/),
    ])
    node.release()
    expect(await node.find(7)).toBe('x/7')
    await node.indexes.save()
    await node.crash()
    rmSync(file)
  }
})

test('a node saves its indexes by the time it stops, and deletes the snapshots of former ones', async () => {
  const data = scratchDir()
  const node = await createServer({ data, index: { 'x/*': ['code'] } })
  for (const from of [0, 1000, 2000]) {
    const numbers = Array.from({ length: 1000 }, (_, n) => from + n)
    await node.state.batch(
      numbers.map((code) => ({ op: 'set', path: `x/${code}`, data: { code } })),
    )
  }
  await node.close()
  const restarted = await start(data, new ManualEnv())
  expect([restarted.status(), await restarted.find(2999)]).toEqual(['checking', 'x/2999'])
  await restarted.crash()
  const plain = await createServer({ data })
  await expect.poll(() => snapshotsIn(data)).toEqual([])
  await plain.close()
})
