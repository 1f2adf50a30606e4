import { expect, onTestFinished, test } from 'vitest'
import { createCoordinator, openEventLog } from '../../src/events.ts'
import type { EventLog, PeerTransport } from '../../src/events.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { MemoryEngine } from '../../src/store/memory.ts'

const keyOf = (number: number) =>
  keyAt(Date.now() - 60_000).slice(0, 18) + String(number).padStart(9, '0')

async function logOn(engine: MemoryEngine, subject?: string): Promise<EventLog> {
  const log = await openEventLog(engine, { subject })
  onTestFinished(() => log.close())
  return log
}

/** What a log reads from the disk for a range, in rows. */
const keysIn = async (log: EventLog, subject: string) =>
  (await log.rangeReplicas({ from: '', limit: 1_000, subject })).rows.map(([key]) => key)

test('by subject there are the same events as by choosing among all', async () => {
  const [indexed, plain] = [
    await logOn(new MemoryEngine(), 'vehicle'),
    await logOn(new MemoryEngine()),
  ]
  const transport: PeerTransport = {
    put: async (_, { key, text }) => plain.writeReplica(key, text),
    get: async (_, key) => plain.readReplica(key),
    range: async (_, range) => plain.rangeReplicas(range),
  }
  const coordinator = createCoordinator(indexed, { subject: 'vehicle', transport })
  onTestFinished(() => coordinator.close())
  coordinator.addPeer({ id: 'older' })
  const vehicles = ['vehicle-7', 'vehicle-70', 'ä/7 %', 7, undefined, null, ['vehicle-7']]
  const events = Array.from({ length: 70 }, (_, n) => ({
    n,
    vehicle: vehicles[n % vehicles.length],
  }))
  for (const event of events) {
    // Every third one is on the other node only, which has no index.
    if (event.n % 3 === 0) await plain.put(keyOf(event.n), event)
    else await coordinator.put(keyOf(event.n), event)
  }
  for (const subject of ['vehicle-7', 'vehicle-70', 'ä/7 %', '7', 'nobody']) {
    const found: unknown[] = []
    for await (const { event } of coordinator.scan({ subject })) found.push(event)
    const wanted = events.filter(({ vehicle }) => {
      return ['string', 'number'].includes(typeof vehicle) && String(vehicle) === subject
    })
    expect(found).toEqual(wanted)
    // No other event is read from the index.
    expect((await keysIn(indexed, subject)).length).toBeLessThanOrEqual(wanted.length)
  }
  await expect(
    createCoordinator(plain, { transport }).scan({ subject: 'x' }).next(),
  ).rejects.toThrow(/option 'subject'/)
})

test('a log that gets another subject later has its index when it opens', async () => {
  const engine = new MemoryEngine()
  const first = await logOn(engine)
  for (let n = 0; n < 20; n++)
    await first.put(keyOf(n), { vehicle: `v${n % 2}`, driver: `d${n % 4}` })
  first.close()
  const second = await logOn(engine, 'vehicle')
  expect(await keysIn(second, 'v1')).toHaveLength(10)
  second.close()
  const third = await logOn(engine, 'driver')
  expect(await keysIn(third, 'd3')).toEqual(
    [3, 7, 11, 15, 19].map(keyOf).map((key) => expect.stringContaining(key.slice(-9)) as string),
  )
  expect(await keysIn(third, 'v1')).toEqual([])
  await third.dropBefore(`${keyOf(8).slice(0, 18)}999999999`)
  expect(await keysIn(third, 'd3')).toEqual([])
})
