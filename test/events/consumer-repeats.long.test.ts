import { expect, test, vi } from 'vitest'
import type { Server } from '../../src/index.ts'
import { until } from '../support/redis-server.ts'
import { FAST, pair, skerry } from './consumer-pair.ts'

const alsoOn = ({ events }: Server) => events.status().consumers?.flatMap((one) => one.alsoOn ?? [])

test.for(['consumer', 'node'])(
  'a consumer that is `perNode` handles all events on each node, and shows as `alsoOn` until one %s stops',
  async (what) => {
    const { a, b } = await pair()
    const options = { ...FAST, perNode: true }
    const handler = vi.fn()
    a.events.consume('billing', handler, options)
    const second = b.events.consume('billing', handler, options)
    await until(() => handler.mock.calls.length === 2 && alsoOn(a)?.length === 1)
    expect((await skerry(a, 'status --check')).stdout).not.toContain('billing')
    await expect.poll(() => alsoOn(b)).toEqual(['a'])
    await (what === 'node' ? b : second).close()
    await until(() => alsoOn(a)?.length === 0)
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
