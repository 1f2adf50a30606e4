import { expect, test } from 'vitest'
import { pack } from '../../src/core/codec.ts'
import { diagnoseDisk } from '../../src/server/health/findings.ts'
import { readClock } from '../../src/store/disk/opening.ts'
import type { LossListener, Trouble, TroubleListener } from '../../src/store/engine.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { GatedEngine } from './gate.ts'

test('a disk that stays full is reported once, however often that is detected', async () => {
  let tell: TroubleListener = () => undefined
  const engine = Object.assign(new MemoryEngine(), {
    watchTrouble: (listener: TroubleListener) => void (tell = listener),
  })
  const store = await LocalStore.open(engine, new VirtualEnv())
  const told: (Trouble | undefined)[] = []
  store.disk.watch((trouble) => told.push(trouble))
  const full = { kind: 'full', why: 'no room is left on it' } as const
  for (const trouble of [full, { ...full }, undefined, full]) tell(trouble)
  expect(told).toEqual([full, undefined, full])
  await store.close()
})

test('listeners are notified of a rollback when a running store loses data', async () => {
  let report: LossListener = () => undefined
  const engine = Object.assign(new MemoryEngine(), {
    watchLoss: (listener: LossListener) => void (report = listener),
  })
  const env = new VirtualEnv()
  const store = await LocalStore.open(engine, env)
  const commit = new Promise((resolve) => store.watch(resolve))
  report({ why: 'a page is unreadable', isOfAnyAge: true, settle: () => Promise.resolve() })
  env.advance(1000)
  expect(await commit).toMatchObject({ rewound: true })
  await store.close()
})

test('a write that is under way is not aborted once the disk works again', async () => {
  let tell: TroubleListener = () => undefined
  const watchTrouble = (listener: TroubleListener) => void (tell = listener)
  const engine = Object.assign(new GatedEngine(new MemoryEngine()), { watchTrouble })
  const env = new VirtualEnv()
  const store = await LocalStore.open(engine, env)
  tell({ kind: 'failed', why: 'it is gone for a moment' })
  env.advance(500)
  tell(undefined)
  const arrived = engine.hold()
  const written = store.write([{ path: 'a', decide: () => '1' }])
  await arrived
  env.advance(5000)
  engine.letGo()
  await expect(written).resolves.toMatchObject([{ changed: true }])
  await store.close()
})

test('a delivery that a full disk refused is not confirmed when it is repeated in the same commit', async () => {
  const engine = Object.assign(new MemoryEngine(), { trouble: undefined as Trouble | undefined })
  const env = new VirtualEnv()
  const store = await LocalStore.open(engine, env)
  const deliver = () => store.deliver('till', [{ path: 'a', stamp: 5n, decide: () => '1' }])
  engine.trouble = { kind: 'full', why: 'no room is left on it' }
  const refused = { status: 'rejected', reason: { code: 'SKERRY_STORE_FULL' } }
  expect(await Promise.allSettled([deliver(), deliver()])).toMatchObject([refused, refused])
  engine.trouble = undefined
  expect(await deliver()).toEqual([{ path: 'a', outcome: 'written' }])
  await store.close()
})

test('a disk that hangs is reported as a finding after 30 s, until it answers', async () => {
  const [engine, env] = [new GatedEngine(new MemoryEngine()), new VirtualEnv()]
  const store = await LocalStore.open(engine, env)
  const findingsAfter = (ms: number) => (env.advance(ms), diagnoseDisk('a', store.disk).findings)
  expect(findingsAfter(60_000)).toBeUndefined()
  const arrived = engine.hold()
  const written = store.write([{ path: 'a', decide: () => '1' }])
  await arrived
  expect(findingsAfter(29_000)).toBeUndefined()
  expect(findingsAfter(1000)).toMatchObject([{ kind: 'disk-failed', urgency: 'now', node: 'a' }])
  engine.letGo()
  await written
  await store.close()
  expect(findingsAfter(0)).toBeUndefined()
})

test.each([
  ['no purged sequence number', [7, 1n]],
  ['a boolean in its place', [7, 1n, true]],
])('a stored clock with %s counts every earlier tombstone as purged', (_, fields) => {
  expect(readClock(pack(fields))).toEqual({ seq: 7, mark: 1n, purgedSeq: 7 })
})
