import { expect, onTestFinished, test, vi } from 'vitest'
import { keyAt, wallMs } from '../../src/events/log/key.ts'
import { Records } from '../../src/events/log/records.ts'
import { namesWithProgress } from '../../src/events/reading/unread.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { Server } from '../../src/index.ts'
import { run } from '../cli/in-process.ts'
import { LONG_LEASE_MS } from '../cluster/leases.ts'
import { until } from '../support/redis-server.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { Site } from './site.ts'

// A consumer's progress is on one node, so the same name on another node handles all events again.

const FAST = { pollMs: 20 }

/** Two members without loggers, with one event of a minute ago. */
async function pair() {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const [cluster, events] = [{ slots: 8, leaseMs: LONG_LEASE_MS }, PATIENT_EVENTS]
  const a = await runningNode({ id: 'a', events, cluster })
  const b = await runningNode({ id: 'b', events, cluster: { ...cluster, registry: a.url } })
  await b.joined()
  await until(() => [a, b].every((node) => node.events.status().peers === 1))
  await a.events.put(keyAt(Date.now() - 60_000), 1)
  const count = (text: string) => warn.mock.calls.filter(([one]) => `${one}`.includes(text)).length
  return { a, b, count }
}

const skerry = (at: Server, line: string) => run([...line.split(' '), '--url', at.url])
const alsoOn = ({ events }: Server) => events.status().consumers?.flatMap((one) => one.alsoOn ?? [])

test.for(['consumer', 'node'])(
  'one name on two nodes warns before the first repeat, and shows as `alsoOn` until one %s stops',
  async (what) => {
    const { a, b, count } = await pair()
    for (const name of ['billing', 'mail']) a.events.consume(name, vi.fn(), FAST)
    const handler = vi.fn(() => count(`'billing' also runs on a`))
    const second = b.events.consume('billing', handler, FAST)
    await until(() => handler.mock.calls.length > 0 && alsoOn(a)?.length === 1)
    expect(handler).toHaveReturnedWith(1)
    // A program may want every event on each node, so this is no finding.
    expect((await skerry(a, 'status --check')).stdout).not.toContain('billing')
    expect(alsoOn(b)).toEqual(['a'])
    await (what === 'node' ? b : second).close()
    await until(() => alsoOn(a)?.length === 0)
    expect(count('also runs')).toBe(2)
  },
)

test('retire and decommission name the progress of a stopped consumer', async () => {
  const { a, b, count } = await pair()
  const handler = vi.fn()
  const consumer = b.events.consume('billing', handler, FAST)
  await until(() => handler.mock.calls.length > 0)
  await consumer.close()
  expect(count(`'billing' has no saved progress`)).toBe(1)
  const { code, stdout } = await skerry(a, 'retire b')
  expect([code, stdout]).toEqual([1, expect.stringContaining(`progress of the consumer 'billing'`)])
  expect((await skerry(a, 'cluster decommission b')).stderr).toContain(`'billing' stays on b`)
})

test('a stopped consumer has a lag in the metrics and in the status of each member, but is no finding', async () => {
  const { a, b } = await pair()
  await b.events.consume('billing', vi.fn(), FAST).close()
  await until(() => b.events.stoppedConsumers.some(({ lagMs }) => lagMs >= 60_000))
  const metrics = await (await fetch(`${b.url}/metrics`)).text()
  expect(metrics).toMatch(/consumer_lag_seconds\{consumer="billing".*\} [1-9]\d/)
  expect(metrics).toMatch(/consumer_running\{consumer="billing".*\} 0/)
  for (const node of [a, b]) {
    expect((await skerry(node, 'status')).stdout).toMatch(/billing on b: not running, .+ behind/)
    expect((await skerry(node, 'status --check')).stdout).not.toContain('billing')
  }
})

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
  expect((await skerry(a, 'retire b')).stdout).toContain('forgetConsumer')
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
