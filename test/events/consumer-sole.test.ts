import { expect, test, vi } from 'vitest'
import { generateKey } from '../../src/events.ts'
import type { Server } from '../../src/index.ts'
import { until } from '../support/redis-server.ts'
import { FAST, pair, skerry } from './consumer-pair.ts'

const awaitedBy = ({ events }: Server) => events.consumers[0]?.waiting?.node

test('of two members that start an unshared consumer at once, one handles the events', async () => {
  const { a, b, count } = await pair()
  const onA = vi.fn()
  const onB = vi.fn()
  b.events.consume('billing', onB, FAST)
  a.events.consume('billing', onA, FAST)
  await until(() => onA.mock.calls.length === 1 && awaitedBy(b) === 'a')
  await b.events.put(generateKey(), 2)
  await until(() => onA.mock.calls.length === 2)
  expect(onB).not.toHaveBeenCalled()
  await until(() => count('that name on a.') > 0)
  expect(count('handles no events on this node')).toBe(1)
  const { code, stdout } = await skerry(a, 'status --check')
  expect([code, stdout]).toEqual([1, expect.stringContaining("'billing' on b handles no events")])
})

test('a waiting consumer takes over only once the progress of the other is forgotten', async () => {
  const { a, b } = await pair()
  const onA = vi.fn()
  const onB = vi.fn()
  const first = b.events.consume('billing', onB, FAST)
  await until(() => onB.mock.calls.length === 1)
  const second = a.events.consume('billing', onA, FAST)
  await until(() => awaitedBy(a) === 'b')
  await Promise.all([first.close(), second.close()])
  a.events.consume('billing', onA, FAST)
  await a.events.askPeers(60_000)
  const resumed = b.events.consume('billing', onB, FAST)
  await b.events.put(generateKey(), 2)
  await until(() => onB.mock.calls.length === 2)
  await resumed.close()
  expect([awaitedBy(a), onA.mock.calls]).toEqual(['b', []])
  await b.events.forgetConsumer('billing')
  await until(() => onA.mock.calls.length === 2)
})

test('of two members with progress, the lowest id continues', async () => {
  const { a, b } = await pair()
  const onA = vi.fn()
  const onB = vi.fn()
  const options = { ...FAST, perNode: true }
  const both = [a.events.consume('mail', onA, options), b.events.consume('mail', onB, options)]
  await until(() => onA.mock.calls.length + onB.mock.calls.length === 2)
  for (const consumer of both) await consumer.close()
  await a.events.put(generateKey(), 2)
  b.events.consume('mail', onB, FAST)
  a.events.consume('mail', onA, FAST)
  await until(() => onA.mock.calls.length === 2 && awaitedBy(b) === 'a')
  expect(onB).toHaveBeenCalledTimes(1)
})

test('an unshared consumer with a URL stays on its member through a reset', async () => {
  const { a, b } = await pair()
  const fromA = vi.fn(async () => {})
  const fromB = vi.fn(async () => {})
  b.events.consumeByUrl('billing', { ...FAST, host: 'books', send: fromB })
  await until(() => fromB.mock.calls.length === 1)
  a.events.consumeByUrl('billing', { ...FAST, host: 'books', send: fromA })
  await until(() => awaitedBy(a) === 'b')
  await b.events.resetUrlConsumer('billing', 'start')
  await until(() => fromB.mock.calls.length === 2)
  expect([awaitedBy(a), fromA.mock.calls]).toEqual(['b', []])
})
