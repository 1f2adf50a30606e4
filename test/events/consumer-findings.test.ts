import { expect, test, vi } from 'vitest'
import { generateKey } from '../../src/events.ts'
import { run } from '../cli/in-process.ts'
import { LONG_LEASE_MS } from '../cluster/leases.ts'
import { until } from '../support/redis-server.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { FAST, pair, skerry } from './consumer-pair.ts'

test('a stuck consumer is one finding at each member, linked or not, until it stops', async () => {
  const [own, events] = [{ slots: 8, leaseMs: LONG_LEASE_MS }, PATIENT_EVENTS]
  const a = await runningNode({ id: 'a', events, cluster: own })
  const cluster = { ...own, registry: a.url }
  const linked = await runningNode({ id: 'b', events, cluster, leader: a.url })
  const unlinked = await runningNode({ id: 'c', events, cluster })
  const nodes = [unlinked, linked, a]
  await until(() => nodes.every((node) => node.events.status().peers === 2))
  await until(() => nodes.every((node) => !node.events.status().refilling))
  await a.events.put(generateKey(), 1)
  const consumer = a.events.consume('billing', vi.fn().mockRejectedValue(new Error('no amount')))
  await until(() => consumer.status().stuck !== undefined)

  const mentions = async ({ url }: { url: string }) =>
    (await run(['status', '--check', '--url', url])).stdout.split(`'billing'`).length - 1
  for (const node of nodes) await expect.poll(() => mentions(node)).toBe(1)
  expect((await run(['status', '--url', a.url])).stdout).toMatch(/^Not checked: .* \(c\)\.$/m)
  await consumer.close()
  await expect.poll(() => mentions(unlinked)).toBe(0)
})

test('the status counts dead letters, and calls no consumer of a silent member running', async () => {
  const { a, b } = await pair()
  const handler = vi.fn().mockRejectedValue(new Error('no amount'))
  a.events.consume('billing', handler, { ...FAST, deadLetter: vi.fn(), maxAttempts: 1 })
  const status = async () => (await skerry(b, 'status')).stdout
  await expect.poll(status).toContain('billing on a: running, no lag, 1 dead letter\n')
  vi.spyOn(a.events, 'consumers', 'get').mockImplementation(() => {
    throw new Error('out of order')
  })
  await expect.poll(status).toContain('billing on a: no answer, lag unknown\n')
})
