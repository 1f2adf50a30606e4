import { expect, test, vi } from 'vitest'
import type { Server } from '../../src/index.ts'
import { until } from '../support/redis-server.ts'
import { FAST, pair, skerry } from './consumer-pair.ts'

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
