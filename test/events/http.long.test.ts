import Fastify, { type FastifyInstance } from 'fastify'
import { gunzipSync } from 'node:zlib'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  createCoordinator,
  exportEvents,
  generateKey,
  HttpTransport,
  openEventLog,
} from '../../src/events.ts'
import type { Coordinator, EventLog } from '../../src/events.ts'
import { eventRoutes } from '../../src/events/server/routes.ts'
import { MemoryEngine } from '../../src/store/memory.ts'

interface Node {
  readonly url: string
  readonly app: FastifyInstance
  readonly log: EventLog
  readonly coordinator: Coordinator
}

async function startNode(id: string, prepare?: (app: FastifyInstance) => unknown): Promise<Node> {
  const log = await openEventLog(new MemoryEngine())
  const transport = new HttpTransport()
  const coordinator = createCoordinator(log, { id, replicationFactor: 3, transport })
  const app = Fastify()
  prepare?.(app)
  eventRoutes(app, { coordinator, log, generateKey })
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  onTestFinished(async () => {
    await coordinator.close()
    log.close()
    transport.close()
    await app.close()
  })
  return { url, app, log, coordinator }
}

async function cluster(size: number): Promise<[Node, ...Node[]]> {
  const nodes = await Promise.all(
    Array.from({ length: size }, (_, index) => startNode(`n${index}`)),
  )
  nodes.forEach(({ coordinator }, own) => {
    nodes.forEach(({ url }, index) => {
      if (index !== own) coordinator.addPeer({ id: `n${index}`, url })
    })
  })
  return nodes as [Node, ...Node[]]
}

async function post(url: string, body: string): Promise<{ status: number; json: unknown }> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, { method: 'POST', body, headers })
  return { status: response.status, json: await response.json() }
}

test('a read of a long event at a peer gets only its size at first', async () => {
  const asked: string[] = []
  const holder = await startNode('holder', (app) =>
    app.addHook('preHandler', async (request) => {
      if (request.method === 'GET') asked.push(new URL(request.url, 'http://a').search)
    }),
  )
  const [key, text] = [generateKey(), JSON.stringify('x'.repeat(65_535))]
  await holder.log.writeReplica(key, text)
  const node = await startNode('reader')
  node.coordinator.addPeer({ id: 'holder', url: holder.url })
  expect(await (await fetch(`${node.url}/_skerry/events/${key}`)).text()).toBe(text)
  expect(asked).toEqual(['?most=65536', ''])
})

describe('a scan over peers that have a long event', () => {
  const [LONG, OTHER] = ['x', 'y'].map((letter) => JSON.stringify(letter.repeat(1 << 20))) as [
    string,
    string,
  ]
  type Peer = 'has it' | 'has another text' | 'fails to send it'

  /** Starts peers that each have a long event between two short ones, and a node that has none. */
  async function scanned(peers: readonly Peer[], maxUnreachable = 0) {
    const keys = [generateKey(), generateKey(), generateKey()] as const
    const { coordinator } = await startNode('reader')
    const sent: string[] = []
    for (const [at, peer] of peers.entries()) {
      const { log, url } = await startNode(`p${at}`, (app) => {
        app.addHook('preHandler', async (request, reply) => {
          if (peer === 'fails to send it' && request.url.includes(`/${keys[1]}`))
            await reply.code(500).send()
        })
        app.addHook('onSend', async (_request, _reply, body) => {
          if (String(body).length >= LONG.length) sent.push(`p${at}`)
        })
      })
      const texts = ['1', peer === 'has another text' ? OTHER : LONG, '3']
      await log.writeReplicas(keys.map((key, place) => ({ key, text: texts[place]! })))
      coordinator.addPeer({ id: `p${at}`, url })
    }
    const texts: string[] = []
    for await (const batch of coordinator.scanTexts({ maxUnreachable })) {
      texts.push(...batch.map(({ text }) => (text === LONG ? 'long' : text.slice(0, 9))))
    }
    return { texts, sent, conflicts: coordinator.status().conflicts }
  }

  test.each<[Peer[], string[], number]>([
    [['has it', 'has it', 'has it'], ['p0'], 0],
    [['has another text', 'has it', 'has it'], ['p0', 'p1'], 1],
  ])('gets each text once from %j', async (peers, sent, conflicts) => {
    expect(await scanned(peers)).toEqual({ texts: ['1', 'long', '3'], sent, conflicts })
  })

  test('counts a peer that fails to send it as unreachable, and asks the next', async () => {
    const peers: Peer[] = ['fails to send it', 'has it']
    expect(await scanned(peers, 1)).toMatchObject({ texts: ['1', 'long', '3'], sent: ['p1'] })
    await expect(scanned(peers)).rejects.toMatchObject({ code: 'SKERRY_EVENTS_INCOMPLETE' })
  })
})

test('many events go in by one request, as an array or as NDJSON', async () => {
  const [node, peer] = await cluster(3)
  const url = `${node.url}/_skerry/events/batch`
  const items = Array.from({ length: 500 }, (_, number) => `{"event": {"number":${number}}}`)
  const sent = await post(`${url}?level=ALL`, `[${items.join(',\n')}]`)
  const { keys } = sent.json as { keys: string[] }
  expect({ status: sent.status, keys: new Set(keys).size }).toEqual({ status: 201, keys: 500 })
  expect(await peer!.log.get(keys[499]!)).toEqual({ number: 499 })

  const again = [`{"key":"${keys[0]}","event":{"number":0}}`, '{"event":12345678901234567890}']
  const lines = await post(url, `${again.join('\n')}\n`)
  expect(lines).toMatchObject({ status: 201, json: { keys: [keys[0], expect.any(String)] } })
  const [, exact = ''] = (lines.json as { keys: string[] }).keys
  expect(await node.log.readReplica(exact)).toBe('12345678901234567890')

  const other = [`{"event":1}`, `{"key":"${keys[0]}","event":"another"}`]
  const failure = { index: 1, key: keys[0], code: 'SKERRY_EVENTS_CONFLICT' }
  for (const [body, failed] of [
    [`[${other.join()}]`, failure],
    [`${other[0]}\r\n\r\n${other[1]}\r\n`, { ...failure, line: 3 }],
  ] as const) {
    const refused = await post(url, body)
    expect(refused).toMatchObject({
      status: 502,
      json: {
        code: 'SKERRY_EVENTS_BATCH_FAILED',
        ...{ keys: [expect.any(String), keys[0]], failed: [failed] },
      },
    })
  }
  const large = await post(url, `[${'{"event":1},'.repeat(10_000)}{"event":1}]`)
  expect(large).toMatchObject({ status: 413, json: { code: 'SKERRY_EVENTS_BATCH_TOO_LARGE' } })
  const wide = await post(url, `[{"event":"${'x'.repeat(8 * 1024 * 1024)}"}]`)
  expect(wide).toMatchObject({ status: 413, json: { code: 'SKERRY_BODY_TOO_LARGE' } })
  for (const [wrong, place] of [
    ['[{"event":1},{}]', 'index 1'],
    ['[{"event":1},1]', 'index 1'],
    ['{"event":1}\n\n{"event":', 'line 3'],
    ['{"event":1}\n{"event":1,"key":7}', 'line 2'],
    ['[{"event":1},', 'JSON'],
    ['', 'array or lines'],
  ] as const) {
    const { status, json } = await post(url, wrong)
    expect(status, wrong).toBe(400)
    expect((json as { message: string }).message, wrong).toContain(place)
  }
  expect((await node.log.rangeReplicas({ from: '', limit: 1_000 })).rows).toHaveLength(503)
})

test('events go in by one node and come out by another', async () => {
  const nodes = await cluster(4)
  const events = Array.from({ length: 200 }, (_, number) => ({
    number,
    big: `${number}`.repeat(50),
  }))
  const answers = await Promise.all(
    events.map((event) =>
      post(`${nodes[0].url}/_skerry/events?level=ALL`, JSON.stringify(event, null, 2)),
    ),
  )
  for (const { status, json } of answers) {
    expect(status).toBe(201)
    expect((json as { replicas: string[] }).replicas).toHaveLength(3)
  }
  const { key } = answers[5]!.json as { key: string }
  const read = await fetch(`${nodes[3]!.url}/_skerry/events/${key}`)
  expect(await read.json()).toEqual(events[5])

  const scan = await (await fetch(`${nodes[2]!.url}/_skerry/events`)).text()
  const lines = scan
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as { key: string; event: unknown })
  expect(lines).toHaveLength(200)
  expect(lines.map(({ key }) => key)).toEqual(lines.map(({ key }) => key).sort())
  const numbers = new Set(lines.map(({ event }) => (event as { number: number }).number))
  expect(numbers.size).toBe(200)

  const { json } = await post(`${nodes[1]!.url}/_skerry/events/repair`, '{}')
  expect(json).toMatchObject({ events: 200, missing: 0, unconfirmed: 0, conflicts: 0 })
  const intervals = (await (
    await fetch(`${nodes[0].url}/_skerry/events/intervals`)
  ).json()) as unknown[]
  expect(intervals).toHaveLength(1)
})

test('numbers beyond 53 bits come out as they went in', async () => {
  const [node, , reader] = await cluster(3)
  const { json } = await post(`${node.url}/_skerry/events`, '{"id":12345678901234567890.0}')
  const read = await fetch(`${reader!.url}/_skerry/events/${(json as { key: string }).key}`)
  expect(await read.text()).toBe('{"id":12345678901234567890.0}')
})

test('an invalid request is answered with its error code', async () => {
  const [{ url }] = await cluster(3)
  const events = `${url}/_skerry/events`
  const codes = async (answer: Promise<{ status: number; json: unknown }>) => {
    const { status, json } = await answer
    return [status, (json as { code: string }).code]
  }
  expect(await codes(post(events, '{'))).toEqual([400, 'SKERRY_JSON_INVALID'])
  expect(await codes(post(`${events}?level=TWO`, '1'))).toEqual([
    400,
    'SKERRY_EVENTS_LEVEL_INVALID',
  ])
  expect(await codes(post(`${events}?key=x`, '1'))).toEqual([400, 'SKERRY_EVENTS_KEY_INVALID'])
  const old = `${events}?key=20130927T005240652508858176`
  expect(await codes(post(old, '1'))).toEqual([409, 'SKERRY_EVENTS_KEY_OUT_OF_WINDOW'])
  const key = generateKey()
  await post(`${events}?key=${key}`, '1')
  expect(await codes(post(`${events}?key=${key}`, '2'))).toEqual([409, 'SKERRY_EVENTS_CONFLICT'])
  expect(await codes(post(`${events}/replicas`, '{"no":"array"}'))).toEqual([
    400,
    'SKERRY_JSON_INVALID',
  ])
  expect((await fetch(`${events}/${generateKey()}`)).status).toBe(404)
})

test('a node that stops is replaced, and gets what it missed when it is back', async () => {
  const [node, ...others] = await cluster(4)
  const handedOff = new Promise((resolve) =>
    node.coordinator.once('handedOff', (...what) => resolve(what)),
  )
  const gone = others[0]!
  await gone.app.close()
  for (let event = 0; event < 20; event++)
    await post(`${node.url}/_skerry/events?level=ALL`, `${event}`)
  await node.coordinator.settled()
  const { hints } = node.coordinator.status()
  expect(hints).toBeGreaterThan(0)

  const back = Fastify()
  eventRoutes(back, { ...gone, generateKey })
  onTestFinished(() => back.close())
  const url = await back.listen({ host: '127.0.0.1', port: 0 })
  node.coordinator.addPeer({ id: 'n1', url })
  expect(await handedOff).toEqual(['n1', hints])
  expect(node.coordinator.status().hints).toBe(0)
  const report = await node.coordinator.repair()
  expect(report).toMatchObject({ events: 20, copied: 0, missing: 0 })
})

test('an export is complete, in order, and the same each time', async () => {
  const [node, other] = await cluster(3)
  const dir = await mkdtemp(join(tmpdir(), 'skerry-export-'))
  onTestFinished(() => rm(dir, { recursive: true, force: true }))
  for (let event = 0; event < 50; event++) await post(`${node.url}/_skerry/events`, `${event}`)
  const first = await exportEvents(node.coordinator.scanTexts(), join(dir, 'a.ndjson.gz'))
  const second = await exportEvents(other!.coordinator.scanTexts(), join(dir, 'b.ndjson'))
  expect(first).toEqual(second)
  expect(first.events).toBe(50)
  const lines = gunzipSync(await readFile(join(dir, 'a.ndjson.gz'))).toString()
  expect(lines).toBe(await readFile(join(dir, 'b.ndjson'), 'utf8'))
  expect(
    lines
      .trimEnd()
      .split('\n')
      .map((line) => (JSON.parse(line) as { event: number }).event),
  ).toEqual([...Array(50).keys()])
})

test('a page of replicas is whole, even if its limit is negative or has a fraction', async () => {
  const [{ url, log }] = await cluster(1)
  for (let n = 0; n < 3; n++) await log.put(generateKey(), n)
  const page = async (limit: string) => {
    const response = await fetch(`${url}/_skerry/events/replicas?limit=${limit}`)
    const { rows, more } = (await response.json()) as { rows: unknown[]; more: boolean }
    return [rows.length, more]
  }
  for (const limit of ['-1', '-2', '0.5']) expect(await page(limit), limit).toEqual([3, false])
  expect(await page('2.5')).toEqual([2, true])
})
