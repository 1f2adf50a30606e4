import { expect, onTestFinished, test, vi } from 'vitest'
import { keyAt } from '../../src/events/log/key.ts'
import type { Server } from '../../src/index.ts'
import { run } from '../cli/in-process.ts'
import { LONG_LEASE_MS } from '../cluster/leases.ts'
import { until } from '../redis-server.ts'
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
  'one name on two nodes warns before the first repeat, and is a finding until one %s stops',
  async (what) => {
    const { a, b, count } = await pair()
    for (const name of ['billing', 'mail']) a.events.consume(name, vi.fn(), FAST)
    const handler = vi.fn(() => count(`'billing' also runs on a`))
    const second = b.events.consume('billing', handler, FAST)
    await until(() => handler.mock.calls.length > 0 && alsoOn(a)?.length === 1)
    expect(handler).toHaveReturnedWith(1)
    expect((await skerry(a, 'status')).stdout).toContain(`'billing', that also runs on b`)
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

test('a consumer reports a start at old events only without progress and without `from`', async () => {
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
