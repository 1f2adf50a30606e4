import { randomUUID } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ClientError } from '../../../src/client/error.ts'
import { SyncStatus } from '../../../src/client/status.ts'
import { type ClientRecord } from '../../../src/client/offline/storage/schema.ts'
import { system } from '../../../src/client/system.ts'
import type { Hello } from '../../../src/core/protocol/greeting.ts'
import { openOutbox, storeOn } from './outboxes.ts'
import { HELLO } from '../greeting.ts'

const NOW_MS = 1_767_602_580_000
const NOW = BigInt(NOW_MS) * 1_000_000n
const SECOND = 1_000_000_000n

const hello: Hello = { ...HELLO, time: NOW }
const WRITTEN = '{"outcome":"written"}'

interface Delivered {
  readonly path: string
  readonly stamp: bigint
}

/**
 * An outbox that holds writes of earlier, and a node whose answers a test makes.
 * @param writes path and timestamp of each, and its data if it matters
 */
async function outboxWith(
  record: Partial<ClientRecord>,
  writes: readonly [string, bigint, unknown?][],
) {
  vi.useFakeTimers({ now: NOW_MS })
  const storage = storeOn()
  await storage.rewrite((held, none) => [{ ...held, client: 'c', ...record }, none])
  for (const [path, stamp, data = 1] of writes) {
    const write = { kind: 'set', path, data, stamp } as const
    await storage.append((held) => [{ ...held, mark: stamp }, write])
  }
  const deliveries: Delivered[][] = []
  const node = {
    answer: (paths: readonly string[]): string[] | Promise<string[]> => paths.map(() => WRITTEN),
  }
  const ask = async (fields: string): Promise<string> => {
    const found = fields.matchAll(/"stamp":(\d+),"path":"([^"]+)"/g)
    const batch = [...found].map(([, timestamp, path]) => ({
      path: path!,
      stamp: BigInt(timestamp!),
    }))
    deliveries.push(batch)
    return `[${(await node.answer(batch.map(({ path }) => path))).join(',')}]`
  }
  const status = new SyncStatus(() => Promise.resolve(), false)
  const reconnect = (): void => {
    outbox.lost()
    void outbox.opened(hello)
  }
  // Node has Web Locks, and a delivery that a test leaves unanswered keeps the lock of this name.
  const name = randomUUID()
  const user = { name, platform: system, status, ask, reconnect, changed: () => undefined }
  const outbox = await openOutbox(storage, user)
  onTestFinished(() => {
    outbox.close()
    vi.useRealTimers()
  })
  return { outbox, storage, deliveries, node, status }
}

test('a corrected timestamp is later than all delivered ones, so that the node does not see a repeat', async () => {
  // Half a minute ahead of the node is let through; the hour that the clock then went ahead is not.
  const delivered = NOW + 30n * SECOND
  const early: [string, bigint] = ['a', NOW + 3600n * SECOND]
  const { outbox, deliveries } = await outboxWith({ delivered }, [early])
  await outbox.opened(hello)
  await vi.advanceTimersByTimeAsync(50)
  expect(outbox.writes).toEqual([])
  const [[written]] = deliveries as [[Delivered]]
  expect(written.path).toBe('a')
  expect(written.stamp).toBeGreaterThan(delivered)
  expect(written.stamp).toBeLessThan(NOW + 60n * SECOND)
})

test('a write that the node cannot accept yet stays queued with all later ones, and they are resent in order', async () => {
  const { outbox, storage, deliveries, node } = await outboxWith({}, [
    ['a', NOW - 3n],
    ['b', NOW - 2n],
    ['c', NOW - 1n],
  ])
  const busy = '{"error":{"code":"SKERRY_WRITE_FAILED","status":503,"message":"the disk is full"}}'
  node.answer = () => [WRITTEN, busy, WRITTEN]
  await outbox.opened(hello)
  await vi.advanceTimersByTimeAsync(50)
  expect(outbox.writes.map(({ path }) => path)).toEqual(['b', 'c'])
  expect((await storage.outgoing()).refused).toEqual([])
  node.answer = (paths) => paths.map(() => WRITTEN)
  await vi.advanceTimersByTimeAsync(2000)
  expect(outbox.writes).toEqual([])
  expect(deliveries.map((batch) => batch.map(({ path }) => path))).toEqual([
    ['a', 'b', 'c'],
    ['b', 'c'],
  ])
})

test('writes from before the clock jumped ahead keep their timestamps, and all writes are sent in order', async () => {
  const ahead = NOW + 3600n * SECOND
  const { outbox, deliveries } = await outboxWith({}, [
    ['a', NOW - 2n * SECOND],
    ['b', NOW + 30n * SECOND],
    ['c', ahead],
    ['d', ahead + 1n],
  ])
  await outbox.opened(hello)
  await vi.advanceTimersByTimeAsync(50)
  expect(outbox.writes).toEqual([])
  expect(deliveries.flat().map(({ path }) => path)).toEqual(['a', 'b', 'c', 'd'])
  const [a, b, c, d] = deliveries.flat().map(({ stamp }) => stamp) as [bigint, ...bigint[]]
  expect([a, b]).toEqual([NOW - 2n * SECOND, NOW + 30n * SECOND])
  expect(c).toBeGreaterThan(b!)
  expect(d).toBeGreaterThan(c!)
  expect(d).toBeLessThan(NOW + 60n * SECOND)
})

test("a long outbox is sent in order, in messages within the node's limits", async () => {
  const writes = Array.from({ length: 250 }, (_, n): [string, bigint] => [
    `w/${n}`,
    NOW + BigInt(n),
  ])
  const { outbox, deliveries } = await outboxWith({}, writes)
  await outbox.opened(hello)
  await vi.advanceTimersByTimeAsync(50)
  expect(outbox.writes).toEqual([])
  expect(deliveries.map(({ length }) => length)).toEqual([100, 100, 50])
  expect(deliveries.flat().map(({ path }) => path)).toEqual(writes.map(([path]) => path))
})

test('a long outbox is read from the storage a few times, not for each delivery', async () => {
  const writes = Array.from({ length: 5000 }, (_, n): [string, bigint] => [
    `w/${n}`,
    NOW + BigInt(n),
  ])
  const { outbox, storage, deliveries } = await outboxWith({}, writes)
  const read = vi.spyOn(storage, 'outgoing')
  await outbox.opened(hello)
  await vi.advanceTimersByTimeAsync(50)
  expect(outbox.writes).toEqual([])
  expect(deliveries).toHaveLength(50)
  expect(read.mock.calls.length).toBeLessThan(5)
})

test.each([
  ['for a moment', 0],
  ['from then on', 3_600_000],
])(
  'a write made after the clock was set ahead, %s, is timestamped anew after the node has refused it',
  async (_, laterMs) => {
    const { outbox, deliveries, node } = await outboxWith({}, [])
    await outbox.opened(hello)
    const early = '{"error":{"code":"SKERRY_STAMP_AHEAD","status":409,"message":"too far ahead"}}'
    node.answer = (paths) => paths.map(() => early)
    vi.setSystemTime(NOW_MS + 3_600_000)
    expect(await outbox.write([{ op: 'set', path: 'a', data: 1 }])).toMatchObject({
      outcome: 'pending',
    })
    vi.setSystemTime(NOW_MS + laterMs)
    node.answer = (paths) => paths.map(() => WRITTEN)
    await vi.advanceTimersByTimeAsync(2000)
    expect(outbox.writes).toEqual([])
    const [refused, taken] = deliveries.flat() as [Delivered, Delivered]
    expect(refused.stamp).toBeGreaterThan(NOW + 3000n * SECOND)
    expect(taken.stamp).toBeLessThan(NOW + 60n * SECOND)
  },
)

test('a write made after the clock was set back gets its real time as timestamp', async () => {
  const { outbox, deliveries } = await outboxWith({}, [])
  await outbox.opened(hello)
  vi.setSystemTime(NOW_MS - 3_600_000)
  await vi.advanceTimersByTimeAsync(1000)
  await outbox.write([{ op: 'set', path: 'a', data: 1 }])
  expect(deliveries.flat()).toEqual([{ path: 'a', stamp: NOW + SECOND }])
})

test('an outbox over 16 MiB is sent in small messages, and a stored write too large for any node is refused', async () => {
  const large = 'x'.repeat(400_000)
  const writes = Array.from({ length: 45 }, (_, n): [string, bigint, unknown] => [
    `w/${n}`,
    NOW + BigInt(n),
    // Of an earlier release, which did not refuse it.
    n === 3 ? 'é'.repeat(9_000_000) : large,
  ])
  const { outbox, storage, deliveries } = await outboxWith({}, writes)
  await outbox.opened(hello)
  await vi.advanceTimersByTimeAsync(50)
  expect(outbox.writes).toEqual([])
  const paths = writes.map(([path]) => path).filter((path) => path !== 'w/3')
  expect(deliveries.flat().map(({ path }) => path)).toEqual(paths)
  expect(Math.max(...deliveries.map(({ length }) => length))).toBe(1)
  expect((await storage.outgoing()).refused).toMatchObject([
    { write: { path: 'w/3' }, error: { code: 'SKERRY_WRITE_TOO_LARGE', status: 413 } },
  ])
})

test('a delivery that ends each connection is sent less and less often, until one arrives', async () => {
  const { outbox, deliveries, node } = await outboxWith({}, [['a', NOW]])
  node.answer = () => {
    outbox.lost()
    throw new ClientError({ code: 'SKERRY_CONNECTION_LOST', status: 503, message: 'lost' })
  }
  // The connection itself comes back twice a second, for five minutes.
  const reconnect = async (times: number): Promise<void> => {
    for (let n = 0; n < times; n++) {
      await outbox.opened(hello)
      await vi.advanceTimersByTimeAsync(500)
    }
  }
  await reconnect(600)
  expect(deliveries).toHaveLength(8)
  node.answer = (paths) => paths.map(() => WRITTEN)
  await reconnect(240)
  expect(outbox.writes).toEqual([])
  expect(await outbox.write([{ op: 'set', path: 'b', data: 1 }])).toMatchObject({
    outcome: 'written',
  })
})

const failing = (status: number): string =>
  JSON.stringify({ error: { code: 'SKERRY_OTHER', status, message: 'no' } })

test.each([400, 403, 409, 499])(
  'a write that the node refuses with %d leaves the outbox, and its writer gets the error',
  async (code) => {
    const { outbox, storage, node, status } = await outboxWith({}, [])
    await outbox.opened(hello)
    node.answer = () => [failing(code)]
    const error = { code: 'SKERRY_OTHER', status: code }
    await expect(outbox.write([{ op: 'set', path: 'a', data: 1 }])).rejects.toMatchObject(error)
    await vi.advanceTimersByTimeAsync(50)
    expect(outbox.writes).toEqual([])
    const refused = [{ write: { path: 'a' }, error }]
    expect((await storage.outgoing()).refused).toMatchObject(refused)
    expect(status.state).toMatchObject({ pending: 0, refused, lastError: error })
  },
)

test.each([408, 429, 500])(
  'a write that the node answers with %d stays in the outbox',
  async (code) => {
    const { outbox, node, status } = await outboxWith({}, [])
    await outbox.opened(hello)
    node.answer = () => [failing(code)]
    const written = await outbox.write([{ op: 'set', path: 'a', data: 1 }])
    expect(written).toEqual({ paths: ['a'], outcome: 'pending' })
    expect(status.state).toMatchObject({ pending: 1, refused: [], lastError: { status: code } })
  },
)

test.each([
  ['SKERRY_QUOTA_EXCEEDED', 429],
  ['SKERRY_ACTIONS_PAUSED', 503],
])('%s shows for as long as writes wait, also after a new connection', async (code, httpStatus) => {
  const { outbox, node, status } = await outboxWith({}, [['a', NOW]])
  node.answer = () => [JSON.stringify({ error: { code, status: httpStatus, message: 'wait' } })]
  for (let connections = 0; connections < 2; connections++) {
    outbox.lost()
    status.change({ lastError: undefined })
    await outbox.opened(hello)
    await vi.advanceTimersByTimeAsync(50)
    expect(status.state.lastError?.code).toBe(code)
  }
  node.answer = () => [WRITTEN]
  await vi.advanceTimersByTimeAsync(10_000)
  expect(status.state).toMatchObject({ pending: 0, lastError: undefined })
})

test('a write is timestamped later than the versions read before it, whatever the clock says', async () => {
  const { outbox } = await outboxWith({}, [])
  outbox.observe(NOW + 5n * SECOND)
  outbox.observe(NOW)
  await outbox.write([{ op: 'set', path: 'a', data: 1 }])
  expect(outbox.writes[0]!.stamp).toBeGreaterThan(NOW + 5n * SECOND)
})

test('an outbox accepts at most 10,000 writes', async () => {
  const writes = Array.from({ length: 9999 }, (_, n): [string, bigint] => ['a', NOW + BigInt(n)])
  const { outbox } = await outboxWith({}, writes)
  await outbox.write([{ op: 'set', path: 'a', data: 1 }])
  await expect(outbox.write([{ op: 'set', path: 'b', data: 1 }])).rejects.toMatchObject({
    code: 'SKERRY_CLIENT_OUTBOX_FULL',
  })
})

test('a delivery that is not answered in full is sent again', async () => {
  const { outbox, deliveries, node, status } = await outboxWith({}, [
    ['a', NOW],
    ['b', NOW + 1n],
  ])
  node.answer = () => [WRITTEN]
  await outbox.opened(hello)
  await vi.advanceTimersByTimeAsync(50)
  expect(status.state.lastError?.code).toBe('SKERRY_ANSWER_INVALID')
  expect(outbox.writes).toHaveLength(2)
  node.answer = (paths) => paths.map(() => WRITTEN)
  await vi.advanceTimersByTimeAsync(2000)
  expect([outbox.writes, deliveries.length]).toEqual([[], 2])
})

test('a write on a connection that died unnoticed is pending after 5 s', async () => {
  const { outbox, node } = await outboxWith({}, [])
  await outbox.opened(hello)
  node.answer = () => new Promise(() => undefined)
  const written = outbox.write([{ op: 'set', path: 'a', data: 1 }])
  await vi.advanceTimersByTimeAsync(5000)
  const late = Promise.resolve('still waiting')
  expect(await Promise.race([written, late])).toMatchObject({ outcome: 'pending' })
})

test('a batch that an earlier client has stored as unsupported is sent at the next connection', async () => {
  const { outbox, deliveries, node, status } = await outboxWith({}, [])
  const set = (path: string) => ({ op: 'set', path, data: 1 }) as const
  const error = { code: 'SKERRY_BATCH_UNSUPPORTED', status: 400, message: 'too old' }
  await outbox.write([set('a'), set('b')])
  node.answer = () => [JSON.stringify({ error })]
  await outbox.opened(hello)
  await vi.advanceTimersByTimeAsync(0)
  expect(status.state.refused).toMatchObject([{ error }])
  node.answer = () => [WRITTEN]
  await outbox.opened(hello)
  await vi.advanceTimersByTimeAsync(0)
  expect([deliveries[1]!.at(-1)!.path, status.state.refused]).toEqual(['b', []])
})

test('writes of a device whose clock was an hour fast go back by that hour, and not to the time of their delivery', async () => {
  const { outbox, deliveries } = await outboxWith({}, [
    ['a', NOW - 600n * SECOND],
    ['b', NOW - 300n * SECOND],
  ])
  await outbox.opened({ ...hello, time: NOW - 3600n * SECOND })
  await vi.advanceTimersByTimeAsync(50)
  expect(deliveries.flat().map(({ stamp }) => (NOW - stamp) / SECOND)).toEqual([4200n, 3900n])
})
