import { expect, test } from 'vitest'
import { type ConsumedEvent, generateKey } from '../../src/events.ts'
import { notesName } from '../../src/events/consumers/runs.ts'
import { createServer, type Server } from '../../src/index.ts'
import { receiver } from '../features/webhooks/receiver.ts'
import { PATIENT_EVENTS } from '../server/running.ts'
import { releasedBuild } from './builds.ts'
import { listening } from './stored.ts'

// Runs a shared consumer on members of 0.9.0 beside new ones, as during a rolling upgrade.

const SLOTS = 12
/** More than one page. */
const BACKLOG = 2_000

type Consumers = NonNullable<Parameters<typeof createServer>[0]>['consumers']

async function member(
  create: typeof createServer,
  id: string,
  registry?: string,
  consumers: Consumers = {},
): Promise<Server> {
  const cluster = { slots: SLOTS, ...(registry !== undefined && { registry }) }
  const events = { replicationFactor: 2, ...PATIENT_EVENTS }
  const node = await listening(create({ id, port: 0, memory: true, cluster, events, consumers }))
  await node.joined()
  return node
}

async function put({ events }: Server, count: number): Promise<string[]> {
  const batch = Array.from({ length: count }, (_, at) => ({
    key: generateKey(),
    event: { meter: `m${at}` },
  }))
  const results = await events.putMany(batch)
  expect(results.filter(({ status }) => status === 'rejected')).toEqual([])
  return batch.map(({ key }) => key)
}

test.each(['this release', '0.9.0'])(
  'members of both releases share a consumer, and one takes over from another: %s keeps the registry',
  async (keeping) => {
    const released = (await releasedBuild('c1dcbf44')).createServer
    const first = await member(keeping === '0.9.0' ? released : createServer, 'first')
    const earlier = await member(released, 'earlier', first.url)
    const current = await member(createServer, 'current', first.url)
    const nodes = [first, earlier, current]
    await expect.poll(() => nodes.map(({ events }) => events.status().peers)).toEqual([2, 2, 2])
    const workers = nodes.map(({ cluster, id }) => cluster.worker(id))
    await Promise.all(workers.map((worker) => worker.start()))
    await expect.poll(() => workers.map((worker) => worker.rights().length)).toEqual([4, 4, 4])

    const keys = await put(earlier, BACKLOG)
    const handled: string[] = []
    const handlers = new Set<string>()
    const consumers = nodes.map(({ events, id }, at) => {
      const handler = (batch: ConsumedEvent[]) => {
        handled.push(...batch.map(({ key }) => key))
        handlers.add(id)
      }
      const options = { worker: workers[at]!, by: 'meter', from: '', pollMs: 20 }
      return events.consumeBatches('totals', handler, options)
    })
    await expect.poll(() => handled.length).toBeGreaterThanOrEqual(keys.length)
    expect(handlers.size).toBe(nodes.length)

    const leaving = keeping === '0.9.0' ? 2 : 1
    await consumers[leaving]!.close()
    await workers[leaving]!.stop()
    keys.push(...(await put(current, 100)))
    await expect.poll(() => handled.length).toBeGreaterThanOrEqual(keys.length)
    await Promise.all(consumers.map((consumer) => consumer.close()))
    expect(handled.toSorted()).toEqual(keys.toSorted())
  },
)

test('members of 0.9.0 list the same dead letters as a new one after the settled ones are pruned', async () => {
  const books = await receiver()
  books.respond = (response) => response.writeHead(422).end()
  const { url, secretFile } = books.hook
  const consumers = { billing: { url, secretFile, shared: true } }
  const released = (await releasedBuild('c1dcbf44')).createServer
  const first = await member(released, 'first', undefined, consumers)
  const second = await member(released, 'second', first.url, consumers)
  const list = async ({ events }: Server) =>
    (await events.deadLetterQueue('billing').list()).map(({ key }) => key)
  const keys = await put(first, 3)
  await expect.poll(() => list(first)).toEqual(keys)
  await first.events.resetUrlConsumer('billing', 'now')
  await first.events.deadLetterQueue('billing').discard(keys[1])

  const current = await member(createServer, 'current', first.url, consumers)
  const notesOn = async ({ events }: Server) =>
    (await events.answerProgress({ name: notesName('billing'), listFrom: '' })).handled.join()
  await expect.poll(() => notesOn(first), { timeout: 90_000 }).toContain(`${keys[0]}0//`)
  for (const node of [first, second, current]) expect(await list(node)).toEqual([keys[0], keys[2]])
  await second.events.deadLetterQueue('billing').discard(keys[0])
  for (const node of [first, second, current]) expect(await list(node)).toEqual([keys[2]])
}, 120_000)
