import { cpSync, readFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { connect, runAction } from '../../../src/client.ts'
import { diagnoseContinuous } from '../../../src/features/backup/server/continuous-findings.ts'
import type { Header } from '../../../src/features/backup/continuous/catalog.ts'
import { DailyCount } from '../../../src/features/backup/continuous/daily-count.ts'
import { createServer, type TaskTry } from '../../../src/index.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { scratchDir } from '../../cli/command.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { failure, runningNode } from '../../server/running.ts'
import { SendingNode } from './continuous.ts'
import { BILLING, HeldBucket, startWaiting } from './held-bucket.ts'
import { HOUR_MS } from './scene.ts'

const listWaits = (node: SendingNode) =>
  node.objects(/run\.json$/).map((file) => (JSON.parse(readFileSync(file, 'utf8')) as Header).wait)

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

test('calls that come during a segment share the next', async () => {
  const { bucket, server, decide, expectPending } = await startWaiting()
  const before = bucket.segmentCount
  bucket.hold()
  const { answer } = await decide()
  const later = Array.from({ length: 50 }, () => server.state.push('bill/*', {}))
  await expect.poll(async () => (await server.store.read('numbers'))!.data).toBe('{"last":51}')
  bucket.releaseHeld()
  await answer
  await expectPending(Promise.race(later))
  bucket.release()
  await Promise.all(later)
  expect(bucket.segmentCount - before).toBe(2)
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

test('after 5 s without the bucket, the node goes on and says so, until it has caught up', async () => {
  const { bucket, node, post, decide, expectPending, expectHeld } = await startWaiting()
  bucket.hold()
  const { answer } = await decide()
  await expectPending(answer)
  node.clock.skip(5000)
  expect((await answer).status).toBe(200)
  expect(node.findings()).toContain('answers without waiting')
  expect((await post('bill/*', {})).status).toBe(200)

  // The second call has been answered, and is in the next segment.
  bucket.releaseHeld()
  await bucket.whenHolding()
  expect(node.findings()).toContain('answers without waiting')
  bucket.release()
  await expect.poll(node.findings).toBe('')
  bucket.hold()
  await expectHeld(post('bill/*', {}))
})

test('after a crash, a call waits until the bucket shows a new run, but not for its base', async () => {
  const { bucket, node, post, expectPending } = await startWaiting()
  await node.stopUncleanly()
  bucket.hold()
  await node.start({}, BILLING)
  const answer = post('bill/*', {})
  await expectPending(answer)
  bucket.releaseHeld()
  expect((await answer).status).toBe(200)
  expect([node.findings(), node.bases.length]).toEqual(['', 1])
})

test("a call waits while the first base's manifest is on its way", async () => {
  const { bucket, node, post, expectHeld } = await startWaiting()
  await node.stopUncleanly()
  bucket.hold(/^put .*base.*json$/)
  await node.start({ within: '30m' }, BILLING)
  await bucket.whenHolding()
  bucket.hold(/^put .*log/)
  await expectHeld(post('bill/*', {}))
})

test('a shutdown sends the answers that sockets still hold', async () => {
  const { bucket, server } = await startWaiting()
  const client = connect(server.url)
  onTestFinished(async () => void (await client.close()))
  await client.get('numbers')
  bucket.hold()
  const call = client.push('bill/*', {})
  await bucket.whenHolding()
  const closed = server.close()
  await new Promise(setImmediate)
  bucket.release()
  await Promise.all([call, closed])
})

test('nothing waits before the node listens', async () => {
  new HeldBucket().hold(/./)
  const data = scratchDir()
  await (await runningNode({ memory: false, data })).close()
  const server = await createServer({ ...BILLING, port: 0, data, backup: { to: scratchDir() } })
  onTestFinished(() => server.close())
  expect((await server.state.push('bill/*', {})).result).toBe(1)
})

test('a first link begins a run that does not wait, and so does each later start', async () => {
  const { bucket, node, server, post } = await startWaiting()
  const follower = await runningNode({ leader: server.url })
  await expect.poll(() => listWaits(node)).toEqual(['actions', undefined])
  await follower.close()
  bucket.hold(/^put .*log/)
  expect((await post('bill/*', {})).status).toBe(200)
  bucket.release()
  await node.start({}, BILLING)
  await expect.poll(() => listWaits(node)).toEqual(['actions', undefined, undefined])
  expect([node.findings(), node.bases.length]).toEqual(['', 1])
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

test.for(['actions', 'never'] as const)(
  "under '%s', a rollback pauses the first call, and a crash does not",
  async (wait) => {
    const { bucket, node, post, expectHeld } = await startWaiting(BILLING, { wait })
    const snapshot = scratchDir()
    await post('bill/*', {})
    await node.stopUncleanly()
    cpSync(node.data, snapshot, { recursive: true })
    await (await node.start({ wait }, BILLING)).sent()
    expect(await (await post('bill/*', {})).json()).toMatchObject({ result: 2 })
    await node.server.close()

    node.data = snapshot
    bucket.hold(/^getNote/)
    await node.start({ wait }, BILLING)
    expect(await failure(await expectHeld(post('bill/*', {})))).toEqual({
      status: 503,
      code: 'SKERRY_ACTIONS_PAUSED',
    })
    expect((await post('notes/1', {})).status).toBe(200)
  },
)

test('calls and tasks wait at most 10 s for the first look at the bucket', async () => {
  const effects: string[] = []
  const effect = (_read: unknown, _data: unknown, { path }: TaskTry) => void effects.push(path)
  const { bucket, node, server, post, expectPending } = await startWaiting()
  await server.state.set('charges/1', { dueAt: 0 })
  await server.close()
  bucket.hold(/./)
  await node.start({}, { ...BILLING, tasks: { 'charges/*': { effect } } })
  const answer = post('bill/*', {})
  expect((await post('notes/1', {})).status).toBe(200)
  await expectPending(answer)
  expect(await node.server.store.read('numbers')).toBeUndefined()
  expect((await node.server.store.read('charges/1'))!.data).not.toContain('tries')
  node.clock.skip(10_000)
  expect((await answer).status).toBe(200)
  await expect.poll(() => effects).toEqual(['charges/1'])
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
