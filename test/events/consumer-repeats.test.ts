import { expect, test, vi } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { Records } from '../../src/events/log/records.ts'
import { namesWithProgress } from '../../src/events/consumers/unread.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { until } from '../support/redis-server.ts'
import { FAST, pair, skerry } from './consumer-pair.ts'
import { Site } from './site.ts'

// A consumer's progress is on one node, so the same name on another node handles all events again.

test('the lag of a stopped consumer is the age of its next event, until it runs or is forgotten', async () => {
  const site = await Site.of({}, 'a1', 'a2')
  const stoppedAfter = async (ms: number) => {
    await site.env.advance(ms)
    return site.at('a1').status().stoppedConsumers
  }
  const behind = (lagMs: number) => [{ name: 'billing', node: 'a1', lagMs }]
  await site.put('a2', 3)
  await site.at('a2').put(keyAt(wallMs(site.env) + 3_000_000), 'from a fast clock')
  site.at('a1').consume('billing', vi.fn())
  expect(await stoppedAfter(1000)).toBeUndefined()
  await site.start('a1')
  expect(await stoppedAfter(60_000)).toEqual(behind(0))
  await site.put('a2', 3)
  expect(await stoppedAfter(3_600_000)).toEqual(behind(3_600_000))
  const consumer = site.at('a1').consume('billing', vi.fn())
  expect(await stoppedAfter(1000)).toBeUndefined()
  await site.env.pass(consumer.close())
  expect(await stoppedAfter(1000)).toEqual(behind(0))
  await site.at('a1').forgetConsumer('billing')
  expect(await stoppedAfter(60_000)).toBeUndefined()
})

test('retire passes once a stopped consumer is forgotten, and its name starts over', async () => {
  const { a, b } = await pair()
  const handler = vi.fn()
  const consumer = b.events.consume('billing', handler, FAST)
  await until(() => handler.mock.calls.length === 1)
  await expect(b.events.forgetConsumer('billing')).rejects.toThrow('runs already')
  await consumer.close()
  const { code, stdout } = await skerry(a, 'retire b')
  expect([code, stdout]).toEqual([1, expect.stringContaining('forgetConsumer')])
  expect(await b.events.forgetConsumer('bill')).toBe(false)
  const forgetting = b.events.forgetConsumer('billing')
  expect(() => b.events.consume('billing', handler)).toThrow('being deleted')
  expect(await forgetting).toBe(true)
  expect(await skerry(a, 'retire b')).toMatchObject({ code: 0 })
  b.events.consume('billing', handler, FAST)
  await until(() => handler.mock.calls.length === 2)
})

test('progress is also found for consumers that last ran on 0.3.0', async () => {
  const records = new Records(new MemoryEngine())
  const keys = ['at/a', 'at/a-b', 'done/c/1', 'done/c/2', 'done/c-d/1', 'done/c0/1', 'unread/e']
  await records.write(keys.map((key) => ({ key, value: '' })))
  expect(await namesWithProgress(records)).toEqual(new Set(['a', 'a-b', 'c', 'c-d', 'c0', 'e']))
})

test('consumerReplay is emitted only if a consumer starts at old events with neither saved progress nor `from`', async () => {
  const site = await Site.of({ replicationFactor: 2 }, 'a1', 'a2')
  const reported = vi.fn()
  const restart = async (name: string, from?: string) => {
    const node = await site.start('a1')
    node.on('consumerReplay', reported).consume(name, vi.fn(), { from })
    await site.env.advance(60_000)
  }
  const [oldest] = await site.put('a2', 2)
  await restart('billing')
  await restart('mail', '')
  await site.put('a2', 1)
  await site.env.advance(60_000)
  await restart('billing')
  expect(reported).not.toHaveBeenCalled()
  site.disks.delete('a1')
  await restart('billing')
  expect(reported.mock.calls).toEqual([['billing', oldest]])
})
