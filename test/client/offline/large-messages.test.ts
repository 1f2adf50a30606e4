import { expect, test } from 'vitest'
import { Deliveries } from '../../../src/client/offline/outbox/delivery.ts'
import type { PendingWrite } from '../../../src/client/writes.ts'
import { MAX_GROWN_DELIVERY_BYTES } from '../../../src/core/protocol/delivery.ts'
import { helloIn } from '../../../src/core/protocol/greeting.ts'
import { Caller, tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'

interface Line {
  readonly bytesPerMs?: number
  readonly deliveryBytes?: number
}

/** Lists the messages in which 3,000 writes go over a line. */
function listMessages(change: (n: number) => Partial<PendingWrite>, line: Line = {}) {
  const { bytesPerMs = Infinity, deliveryBytes = MAX_GROWN_DELIVERY_BYTES } = line
  const writes = Array.from({ length: 3000 }, (_, n): PendingWrite => {
    return { kind: 'set', path: `sales/${n}`, data: 1, stamp: BigInt(n + 1) * 100n, ...change(n) }
  })
  const outgoing = { client: 'c', writes, refused: [], retried: new Set<bigint>() }
  const deliveries = new Deliveries(outgoing, { deliveryBytes })
  const messages = Array.from(deliveries, (delivery) => {
    Array.from(deliveries.prepareAfter(delivery))
    deliveries.noteAnswer(delivery, delivery.bytes / bytesPerMs)
    return delivery
  })
  expect(messages.flatMap((each) => each.writes)).toEqual(writes)
  return messages
}

const listLengths = (...given: Parameters<typeof listMessages>) =>
  listMessages(...given).map(({ writes }) => writes.length)

test('messages begin small, and grow to 1,000 items on a fast line', () => {
  expect(listLengths(() => ({}))).toEqual([100, 1000, 1000, 900])
})

test('they grow to 5,000 writes, or to the size that the node names', () => {
  const data = Array.from({ length: 10 }, () => ({ kind: 'set', path: 'a', data: 1 }))
  expect(Math.max(...listLengths(() => ({ kind: 'batch', data })))).toBe(500)
  const sizes = listMessages(() => ({}), { deliveryBytes: 50_000 }).map(({ bytes }) => bytes)
  expect(Math.max(...sizes)).toBeGreaterThan(49_000)
  expect(Math.max(...sizes)).toBeLessThanOrEqual(50_000)
})

test('on a thin line, none takes more than three seconds unless it is small', () => {
  expect(new Set(listLengths(() => ({}), { bytesPerMs: 2 }))).toEqual(new Set([100]))
  const sizes = listMessages(() => ({}), { bytesPerMs: 8 }).map(({ bytes }) => bytes)
  expect(Math.max(...sizes)).toBeLessThanOrEqual(24_000)
})

test.each<[string, Parameters<typeof listMessages>]>([
  ['the node names no size', [() => ({}), { deliveryBytes: 0 }]],
  ['they have calls', [(n) => (n % 50 === 0 ? { path: `_skerry/call/sell/${n}` } : {})]],
  ['they come from many starts of the app', [(n) => ({ startId: `${n}` })]],
])('they stay small if %s', (_, given) => {
  expect(new Set(listLengths(...given))).toEqual(new Set([100]))
})

test.each([
  [{}, MAX_GROWN_DELIVERY_BYTES],
  [{ bodyLimitBytes: 500_000 }, 250_000],
  [{ quota: { writesPerMinute: 600 } }, undefined],
])('a node with the options %j names the size %s', async (options, size) => {
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read', 'write'] }] })
  const node = await runningNode({ ...options, tokenFile })
  const { first } = await new Caller(node, 'ada').open('/_skerry/live?protocol=2')
  expect(helloIn(first)!.deliveryBytes).toBe(size)
})
