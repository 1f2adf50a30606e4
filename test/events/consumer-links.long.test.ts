import { expect, test, vi } from 'vitest'
import { generateKey } from '../../src/events.ts'
import { Line } from '../operation/line.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { freePort } from '../support/free-port.ts'
import { until } from '../support/redis-server.ts'
import { FAST } from './consumer-pair.ts'

/** The lease is short, since a new registry grants no slot for one lease. */
const CLUSTER = { slots: 8, leaseMs: 2000 }

test.each([
  ['c', 'until it is linked with b again'],
  ['d', 'for a first link'],
])('the new machine %s makes no dead letter of an event whose entry it lacks', async (id, why) => {
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const a = await runningNode({ id: 'a', events: PATIENT_EVENTS, cluster: CLUSTER })
  const member = { logger, events: PATIENT_EVENTS, cluster: { ...CLUSTER, registry: a.url } }
  const port = await freePort()
  const old = await runningNode({ ...member, id: 'c', port })
  const line = await Line.to(old.url)
  const b = await runningNode({ ...member, id: 'b', peers: [a.url, line.url] })
  await Promise.all([old.joined(), b.joined()])
  await a.state.set('totals/m1', { wh: 100 })
  await until(() => old.store.seq > 0)
  line.isThin = true
  await old.close()
  if (id !== 'c') await a.cluster.leave('c')

  const node = await runningNode({ ...member, id, port })
  const [worker, deadLetter] = [(await node.joined()).worker(id), vi.fn()]
  await worker.start()
  await a.events.put(generateKey(), 5)
  const consumer = node.events.consume(
    'totals',
    ({ key }) => node.state.add('totals/m1', { wh: 5 }, { idempotencyKey: key }),
    { ...FAST, worker, deadLetter, maxAttempts: 1 },
  )
  await expect.poll(() => consumer.status().shared?.share).toBe(1)
  await expect.poll(() => consumer.status().shared?.blocked).toContain(why)
  line.isThin = false
  line.reset()
  await expect.poll(() => a.state.get('totals/m1')).toMatchObject({ data: { wh: 105 } })
  expect(deadLetter).not.toHaveBeenCalled()
})
