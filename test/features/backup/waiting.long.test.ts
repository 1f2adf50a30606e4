import { expect, onTestFinished, test, vi } from 'vitest'
import { connect, runAction } from '../../../src/client.ts'
import { diagnoseContinuous } from '../../../src/features/backup/server/continuous-findings.ts'
import { DailyCount } from '../../../src/features/backup/continuous/daily-count.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { runningNode } from '../../server/running.ts'
import { listWaits } from './continuous.ts'
import { BILLING, startWaiting } from './held-bucket.ts'
import { HOUR_MS } from './scene.ts'

test('an app without decisions waits for nothing, and makes the requests of one that never waits', async () => {
  async function countRequests(wait: 'actions' | 'never') {
    const { bucket, node, post, request } = await startWaiting({}, { wait })
    bucket.hold(/log/)
    for (let at = 0; at < 20; at++) await post(`notes/${at}`, {})
    expect((await request('notes/*')).status).toBe(200)
    expect(bucket.held).toEqual([])
    bucket.release()
    await node.start({ wait, within: '30m' })
    const countChecks = () => bucket.requests.filter((one) => one === 'list files/').length
    await expect.poll(countChecks).toBe(2)
    await expect.poll(() => (node.clock.skip(HOUR_MS / 10), countChecks())).toBe(3)
    await node.server.close()
    bucket.stopRecording()
    return bucket.requests.map((one) => one.replace(/[\da-f]{4,}/g, '')).sort()
  }
  expect(await countRequests('actions')).toEqual(await countRequests('never'))
})

test("a plain write beside actions waits for nothing, and no call does under 'never'", async () => {
  const { bucket, node, post } = await startWaiting()
  await post('bill/*', {})
  bucket.hold()
  expect((await post('notes/1', {})).status).toBe(200)
  expect(bucket.held).toEqual([])
  bucket.release()

  await node.start({ wait: 'never' }, BILLING)
  bucket.hold(/^put .*log/)
  expect((await post('bill/*', {})).status).toBe(200)
  await expect.poll(() => listWaits(node)).toEqual(['actions', undefined])
})

test("a device's backlog of 400 calls shares its segments", async () => {
  const sell = {
    run: (_read: unknown, _order: unknown, { id }: { id: string }) => [
      { op: 'set' as const, path: `sales/${id}`, data: 1 },
    ],
  }
  const { bucket, server } = await startWaiting({ actions: { 'sell/*': sell } })
  // On a slow machine, a delivery can take longer than the node waits for its bucket.
  vi.spyOn(server.store.gate!, 'giveUp').mockReturnValue()
  const watcher = connect(server.url)
  onTestFinished(async () => void (await watcher.close()))
  let sales = 0
  watcher.watch('sales/*', (list) => (sales = list.length))
  const device = tablet()
  const offline = await device.start()
  const call = () => runAction(offline, 'sell/*', { run: () => [] }, {})
  await Promise.all(Array.from({ length: 400 }, call))

  const before = bucket.segmentCount
  bucket.hold()
  await device.start(server)
  // A segment arrives only after a whole delivery of 100 calls, so a call that waited for its own would block the rest.
  async function passSegments() {
    const { count } = await server.state.text.parts.functions.reads.count('sales/*')
    if (count % 100 === 0) bucket.releaseHeld()
    return sales
  }
  await expect.poll(passSegments, { timeout: 60_000 }).toBe(400)
  // The watcher asks for one segment after the first calls of a delivery, and the rest share the next.
  // A release that falls into the beginning of a delivery lets it ask once more.
  expect(bucket.segmentCount - before).toBeLessThanOrEqual(4 * 3)
})

test('an idle node with actions sends a segment with each hourly check', async () => {
  const { bucket, node } = await startWaiting(BILLING, { within: '2s' })
  await node.sent()
  const before = bucket.segmentCount
  node.clock.skip(HOUR_MS)
  await expect.poll(() => (node.clock.skip(60_000), bucket.segmentCount)).toBe(before + 1)
})

test("above 200,000 segments in a day, the status names 'never'", () => {
  const clock = new VirtualEnv()
  const segments = new DailyCount(clock)
  const advise = () =>
    diagnoseContinuous('a', {
      ...{ rivals: [], unreadableFiles: new Map(), awaitedSegments: segments.total },
    } as never).map(({ advice }) => advice)
  for (let at = 0; at < 200_000; at++) segments.add()
  expect(advise()).toEqual([])
  segments.add()
  expect(advise()).toEqual([expect.stringContaining('--backup-wait never')])
})

test('a call that is repeated after its loss sets its task under the same key', async () => {
  const sell = { run: () => [{ op: 'set' as const, path: 'charges/1', data: { dueAt: null } }] }
  async function findKey(idempotencyKey: string, order: object) {
    const { state } = await runningNode({
      actions: { 'sell/*': sell },
      tasks: { 'charges/*': { effect() {} } },
    })
    await state.push('sell/*', order, { idempotencyKey })
    return (await state.get<{ _task: { key: string } }>('charges/1'))!.data._task.key
  }
  const key = await findKey('cart-1', { cents: 5 })
  expect(await findKey('cart-1', { cents: 5 })).toBe(key)
  expect(await findKey('cart-2', { cents: 5 })).not.toBe(key)
  expect(await findKey('cart-1', { cents: 6 })).not.toBe(key)
})
