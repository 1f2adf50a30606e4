import { cpSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../src/client.ts'
import { createServer, type TaskTry } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { failure, runningNode } from '../../server/running.ts'
import { listWaits } from './continuous.ts'
import { BILLING, HeldBucket, startWaiting } from './held-bucket.ts'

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
