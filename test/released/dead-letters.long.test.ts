import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { createServer, type Server } from '../../src/index.ts'
import { run } from '../cli/in-process.ts'
import { all } from '../events/trio.ts'
import { receiver } from '../features/webhooks/receiver.ts'
import { PATIENT_EVENTS } from '../server/running.ts'
import { unpack } from './abd2df5e/setup.ts'
import { listening } from './stored.ts'

// Opens what 0.8.0 was the first to store: consumers with a URL, their runs and their dead letters.

/** The members have saved each other's addresses. `freePort` hands out none of these. */
const PORTS = { a: 28801, b: 28802, c: 28803 }

interface Billing {
  readonly url: string
  readonly secretFile: string
}

interface Batch {
  readonly run: number
  readonly events: readonly { event: { n: number } }[]
}

async function startMeters(billing: Billing): Promise<Server> {
  const data = join(await unpack('meters'), 'data')
  const events = { replicationFactor: 1 }
  return listening(createServer({ id: 'meters', port: 0, data, events, consumers: { billing } }))
}

async function startDepots(billing: Billing): Promise<Server> {
  const folder = await unpack('depots')
  const nodes: Server[] = []
  for (const [id, port] of Object.entries(PORTS)) {
    const registry = id === 'a' ? {} : { registry: `http://127.0.0.1:${PORTS.a}` }
    const created = createServer({
      id,
      port,
      data: join(folder, id),
      cluster: { name: 'depots', ...registry },
      events: { replicationFactor: 3, ...PATIENT_EVENTS },
      consumers: { billing: { ...billing, by: 'meter' } },
    })
    nodes.push(await listening(created))
  }
  return nodes[0]!
}

async function startReceiver() {
  const { hook, requests } = await receiver()
  /** Each event that has arrived, as "number in run". */
  const received = () =>
    requests
      .map(({ body }) => (JSON.parse(body) as { data: Batch }).data)
      .flatMap(({ run, events }) => events.map(({ event }) => `${event.n} in ${run}`))
      .toSorted()
  return { billing: { url: hook.url, secretFile: hook.secretFile }, received }
}

const ask = ({ url }: Server, ...args: string[]) => run(['events', ...args, '--url', url])

/** Resolves to the keys of the events, by their numbers. */
async function readKeys({ events }: Server): Promise<string[]> {
  return (await all(events.scan())).map(({ key }) => key)
}

describe.each([
  ['a lone node', startMeters],
  ['three members', startDepots],
])('on %s', (_, start) => {
  test('a consumer with a URL resumes its run, and keeps its open dead letters', async () => {
    const { billing, received } = await startReceiver()
    const node = await start(billing)
    await expect.poll(received).toEqual(['12 in 1', '13 in 1'])

    const keys = await readKeys(node)
    expect(keys).toHaveLength(14)
    const { stdout } = await ask(node, 'dead-letters', 'billing')
    expect(keys.filter((key) => stdout.includes(key))).toEqual([keys[4], keys[10]])
    expect(stdout.match(/the receiver answers 422/g)).toHaveLength(2)

    expect(await ask(node, 'replay', 'billing')).toMatchObject({ code: 0 })
    expect(received()).toEqual(['10 in 1', '12 in 1', '13 in 1', '4 in 1'])

    const reset = await ask(node, 'reset', 'billing', '--from', keys[13]!, '--yes')
    expect(reset).toMatchObject({ code: 0 })
    await expect.poll(received).toContain('13 in 2')
  })
})

test("a program's consumers keep their progress and their dead letters", async () => {
  const node = await startMeters((await startReceiver()).billing)
  const keys = await readKeys(node)
  const findStopped = () =>
    node.events.status().stoppedConsumers?.find(({ name }) => name === 'mirror')
  await expect.poll(findStopped).toMatchObject({ lastDeadLetter: { key: keys[5] } })

  const handled: unknown[] = []
  node.events.consume('audit', ({ event }) => void handled.push(event), {
    keepDeadLetters: true,
    deadLetter: () => undefined,
  })
  await expect.poll(() => handled).toMatchObject([{ n: 12 }, { n: 13 }])
  const { stdout } = await ask(node, 'dead-letters', 'audit')
  expect(keys.filter((key) => stdout.includes(key))).toEqual([keys[3]])
})
