import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { ConsumedEvent } from '../../src/events.ts'
import { createServer, type Server } from '../../src/index.ts'
import { run } from '../cli/in-process.ts'
import { all } from '../events/trio.ts'
import { PATIENT_EVENTS } from '../server/running.ts'
import { unpack } from './c1dcbf44/setup.ts'
import { listening } from './stored.ts'

// Opens what 0.9.0 was the first to store: one note that stands for several settled dead letters.

/** The members have saved each other's addresses. `freePort` hands out none of these. */
const PORTS = { a: 28901, b: 28902, c: 28903 }

const readNumber = ({ event }: Pick<ConsumedEvent, 'event'>) => (event as { n: number }).n

test('a shared consumer resumes after its position and its handled keys, and keeps its open dead letters', async () => {
  const folder = await unpack('pumps')
  const nodes: Server[] = []
  for (const [id, port] of Object.entries(PORTS)) {
    const registry = id === 'a' ? {} : { registry: `http://127.0.0.1:${PORTS.a}` }
    const created = createServer({
      id,
      port,
      data: join(folder, id),
      cluster: { name: 'pumps', ...registry },
      events: { replicationFactor: 3, ...PATIENT_EVENTS },
    })
    nodes.push(await listening(created))
  }
  for (const node of nodes) await node.joined()
  const { events, url } = nodes[0]!
  const stored = await all(events.scan())
  expect(stored.map(readNumber)).toEqual(Array.from({ length: 30 }, (_, n) => n))

  const handled: number[] = []
  const listHandled = () => handled.toSorted((a, b) => a - b)
  const handler = (event: ConsumedEvent) => handled.push(readNumber(event))
  for (const node of nodes) {
    const worker = node.cluster.worker(node.id)
    const options = { worker, by: 'pump', from: '', keepDeadLetters: true, pollMs: 20 }
    node.events.consume('totals', handler, options)
    await worker.start()
  }
  await expect.poll(listHandled).toEqual([24, 25, 26, 27, 28, 29])

  const { stdout } = await run(['events', 'dead-letters', 'totals', '--url', url])
  expect(stored.filter(({ key }) => stdout.includes(key)).map(readNumber)).toEqual([2, 15])
  expect(stdout.match(/no such pump/g)).toHaveLength(2)
  expect(await run(['events', 'replay', 'totals', '--url', url])).toMatchObject({ code: 0 })
  expect(listHandled()).toEqual([2, 15, 24, 25, 26, 27, 28, 29])
  expect(await events.deadLetterQueue('totals').list()).toEqual([])
})
