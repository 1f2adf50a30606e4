import { cp } from 'node:fs/promises'
import { expect, test, vi } from 'vitest'
import { NS_PER_MS } from '../../../src/core/env.ts'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import type { LossListener } from '../../../src/store/engine.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { scratchDir } from '../../cli/command.ts'
import { distinctText, flipBits, sortLog } from '../../faults/files.ts'
import { runningNode } from '../../server/running.ts'
import { ask, brief, HOUR_MS, SkippingClock } from './scene.ts'
import { openVolume } from '../../support/volume.ts'

// A follower gets every delete, or a 410.

const onDisk = (data: string, options: ServerOptions = {}, clock?: SkippingClock) =>
  runningNode({ memory: false, data, keepTombstones: 0, ...options }, clock?.env)

/** Follows `a/1`, and deletes it. Returns a function that asks with the cursor from before the delete. */
async function missDelete(node: Server) {
  await node.state.set('a/1', 0)
  const { cursor } = await ask(node, 'a/*')
  await node.state.delete('a/1')
  return async (at = node) => {
    const { status, changes, message } = await ask(at, `a/*?after=${cursor}`)
    return status === 200 ? brief(changes).join() : `${status} ${message}`
  }
}

test.each<[string, ServerOptions, number, number]>([
  ['a day by default', {}, 23.9, 0.1],
  ['as long as feedKeepMs says', { feedKeepMs: 100 * HOUR_MS }, 99.9, 0.1],
  ['no longer than tombstoneTtlMs', { tombstoneTtlMs: 10 * HOUR_MS }, 8, 1.9],
  ['a day, though its path is not shared', { keys: ['b/*'] }, 23.9, 0.1],
])(
  'a tombstone is kept %s, and then the consumer that missed it gets 410',
  async (_, options, kept, further) => {
    const clock = new SkippingClock()
    const node = await runningNode({ keepTombstones: 0, ...options }, clock.env)
    const resume = await missDelete(node)
    await clock.collect()
    await clock.collect(Math.round(kept * HOUR_MS))
    expect(await resume()).toBe('a/1 deleted')
    await clock.collect(Math.round(further * HOUR_MS) + 1000)
    expect(await resume()).toMatch(/^410 .*too old.*start over without a cursor/)
    expect(await ask(node, 'a/*')).toMatchObject({ status: 200, changes: [], more: false })
  },
)

test("a tombstone's retention for consumers counts from its arrival, however old its timestamp", async () => {
  const clock = new SkippingClock()
  const node = await runningNode({ filters: { 'a/*': { ttlMs: 1000 * HOUR_MS } } }, clock.env)
  await node.state.set('a/expired', 0)
  const { cursor } = await ask(node, 'a/*')
  await clock.collect()
  await clock.collect(1001 * HOUR_MS)
  await expect.poll(() => node.state.get('a/expired')).toBeNull()
  const created = node.store.time() - BigInt(900 * HOUR_MS) * NS_PER_MS
  const late = { path: 'a/late', created, updated: 0n, origin: 'shop', data: null }
  await node.store.merge([late], { peer: 'shop' })
  await clock.collect()
  await clock.collect(20 * HOUR_MS)
  const { changes } = await ask(node, `a/*?after=${cursor}`)
  expect(brief(changes)).toEqual(['a/expired deleted', 'a/late deleted'])
})

test('a cursor does not expire while no tombstone is purged, and an idle node writes nothing', async () => {
  const clock = new SkippingClock()
  const node = await runningNode({}, clock.env)
  const { cursor } = await ask(node, 'a/*')
  await node.state.set('a/1', 0)
  await clock.collect()
  const records = await node.store.notes('feed')
  await clock.collect(2000 * HOUR_MS)
  expect(brief((await ask(node, `a/*?after=${cursor}`)).changes)).toEqual(['a/1=0'])
  expect(await node.store.notes('feed')).toEqual(records)
})

test('a node that never had a consumer keeps no tombstones for the feed, and a first paged read survives their purge', async () => {
  const clock = new SkippingClock()
  const node = await runningNode({ keepTombstones: 0 }, clock.env)
  for (const path of ['a/1', 'a/2', 'a/3']) await node.state.set(path, 0)
  await node.state.delete('a/3')
  await clock.collect()
  expect(node.status().sync.collection.collected).toBe(1)
  const { cursor } = await ask(node, 'a/*?limit=1')
  expect(brief((await ask(node, `a/*?after=${cursor}`)).changes)).toEqual(['a/2=0'])
})

test('cursors, retained tombstones and the record of purges survive restarts', async () => {
  const [data, clock] = [scratchDir(), new SkippingClock()]
  let node = await onDisk(data, {}, clock)
  const resume = await missDelete(node)
  const restart = async () => (node = await node.close().then(() => onDisk(data, {}, clock)))
  await clock.collect()
  await restart()
  await clock.collect(20 * HOUR_MS)
  expect(await resume(node)).toBe('a/1 deleted')
  await clock.collect(5 * HOUR_MS)
  expect(await resume(await restart())).toMatch(/^410 .*too old/)
})

test('a cursor of another node, or from before a restore, gets 410 and renews no epoch', async () => {
  const dir = scratchDir()
  const [node, other] = [await onDisk(`${dir}/data`), await runningNode()]
  const resume = await missDelete(node)
  const { epoch } = other.store
  expect(await resume(other)).toMatch(/^410 .*another node/)
  expect(other.store.epoch).toBe(epoch)
  await node.backupTo(`${dir}/backup`)
  await restoreBackup(`${dir}/backup`, `${dir}/restored`)
  expect(await resume(await onDisk(`${dir}/restored`))).toMatch(/^410 .*restored from a backup/)
})

test('a restored directory answers 410 to a consumer that skipped a replaced version', async () => {
  const dir = scratchDir()
  const node = await onDisk(`${dir}/data`)
  for (const path of ['a/1', 'a/2', 'a/3']) await node.state.set(path, 0)
  await cp(`${dir}/data`, `${dir}/copy`, { recursive: true })
  await node.state.set('a/1', 1)
  const { changes, cursor } = await ask(node, 'a/*?limit=1')
  expect(brief(changes)).toEqual(['a/2=0'])
  expect((await ask(await onDisk(`${dir}/copy`), `a/*?after=${cursor}`)).status).toBe(410)
})

test('a consumer whose next change is damaged on the disk gets 410, and others continue', async () => {
  const data = scratchDir()
  const before = await onDisk(data)
  await before.state.set('a/1', 0)
  const [a, b] = [await ask(before, 'a/*'), await ask(before, 'b/*')]
  await before.state.set('a/1', distinctText(0))
  await before.close()
  await sortLog(data)
  await flipBits(data, distinctText(0))
  const node = await onDisk(data)
  const { cursor } = await ask(node, `a/*?after=${a.cursor}`)
  const damaged = { status: 410, message: expect.stringContaining('damaged') as string }
  expect(await ask(node, `a/*?after=${cursor ?? a.cursor}&waitMs=300000`)).toMatchObject(damaged)
  expect((await ask(node, `b/*?after=${b.cursor}`)).status).toBe(200)
  const again = await ask(node, 'a/*')
  expect((await ask(node, `a/*?after=${again.cursor}`)).status).toBe(200)
})

test('after a running disk has lost writes, a consumer that starts over gets what the disk has', async () => {
  let lose!: LossListener
  const engine = Object.assign(new MemoryEngine(), {
    watchLoss: (listener: LossListener) => (lose = listener),
  })
  const node = await runningNode({
    memory: undefined,
    store: { openVolume, open: (env, given) => LocalStore.open(engine, env, given) },
  })
  await node.state.set('a/1', 0)
  const stored = engine.held('a/1')!
  await node.state.set('a/1', 1)
  const { cursor } = await ask(node, 'a/*')
  await engine.write([{ path: 'a/1', held: stored, old: engine.held('a/1') }])
  lose({ why: 'the log is gone', isOfAnyAge: false, settle: () => Promise.resolve() })
  expect((await ask(node, `a/*?after=${cursor}&waitMs=300000`)).status).toBe(410)
  expect(brief((await ask(node, 'a/*')).changes)).toEqual(['a/1=0'])
})

test('a consumer resumes after a long pause while the delete is among the newest tombstones', async () => {
  const clock = new SkippingClock()
  const node = await runningNode({}, clock.env)
  const resume = await missDelete(node)
  for (const hours of [1, 100, 100]) await clock.collect(hours * HOUR_MS)
  expect(await resume()).toBe('a/1 deleted')
})

test('a consumer gets 410 if a tombstone is purged while its page is read', async () => {
  const node = await runningNode()
  const resume = await missDelete(node)
  const { store } = node
  const changesAfter = store.changesAfter.bind(store)
  vi.spyOn(store, 'changesAfter').mockImplementation(async (seq, limit) => {
    await store.collect({ waitFor: [], expired: 0n, keys: ['**'], linked: false })
    return changesAfter(seq, limit)
  })
  expect(await resume()).toMatch(/^410 /)
})
