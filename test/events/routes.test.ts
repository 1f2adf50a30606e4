import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import Fastify from 'fastify'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { skerryError } from '../../src/core/errors.ts'
import { AlldataPeerClient, AlldataServer, eventRoutes, HttpTransport } from '../../src/events.ts'
import { trio } from './trio.ts'

async function routed() {
  const scene = await trio({ subject: 's' })
  const app = Fastify()
  let keys = 0
  const generateKey = () => scene.key(keys++)
  eventRoutes(app, { coordinator: scene.coordinator, log: scene.logs.a, generateKey })
  onTestFinished(() => app.close())
  const get = (path: string) => app.inject(`/_skerry/events${path}`)
  const post = (path: string, body?: string) =>
    app.inject({ method: 'POST', url: `/_skerry/events${path}`, ...(body && { body }) })
  return { ...scene, get, post }
}

describe('the routes of events', () => {
  test.each(['?from=a&from=b', '/replicas?subject=a&subject=b'])(
    'refuse the repeated parameter in %s',
    async (query) => {
      const { get } = await routed()
      expect((await get(query)).json()).toMatchObject({ code: 'SKERRY_RANGE_INVALID' })
    },
  )

  test('store at the level asked for, on one line, and name the nodes', async () => {
    const { get, post, away, key } = await routed()
    away.add('b')
    const stored = await post('', '{\r\n"s":1}')
    expect(stored.json()).toEqual({ key: key(), replicas: ['a', 'c'], hinted: ['b'] })
    await post('/batch', '  [{"event":{\n"s":2}}]')
    expect((await post('?level=ALL', '1')).statusCode).toBe(502)
    expect((await post('/batch?level=ALL', '{"event":1}')).json()).toMatchObject({
      message: expect.stringMatching(/^1 of 1 events/) as '',
      failed: [{ index: 0, line: 1, message: expect.stringContaining('b failed') as '' }],
    })
    const reads = [`/${key()}`, `/replicas/${key(1)}`, '?subject=2'].map(get)
    expect(
      (await Promise.all(reads)).map(({ headers, body }) => [headers['content-type'], body]),
    ).toEqual([
      ['application/json; charset=utf-8', '{ "s":1}'],
      ['application/json; charset=utf-8', '{ "s":2}'],
      [expect.stringMatching(/^application\/x-ndjson/), `{"key":"${key(1)}","event":{ "s":2}}\n`],
    ])
  })

  test.each([
    ['', undefined, 400, 'JSON_INVALID'],
    ['/batch?level=TWO', '{"event":1}', 400, 'EVENTS_LEVEL_INVALID'],
    ['/replicas', '[', 400, 'JSON_INVALID'],
    ['/replicas', '[["k",1]]', 400, 'JSON_INVALID'],
    ['/replicas', '[[1,"1"]]', 400, 'JSON_INVALID'],
    ['/replicas', '["ab"]', 400, 'JSON_INVALID'],
  ])('refuse POST %s %s', async (path, body, status, code) => {
    const answer = await (await routed()).post(path, body)
    expect([answer.statusCode, answer.json()]).toMatchObject([status, { code: `SKERRY_${code}` }])
  })

  test('take replicas of over a megabyte, and answer each with its own code', async () => {
    const { post, logs, key } = await routed()
    await logs.a.put(key(), 1)
    const rows = [
      [key(1), '{'],
      [key(), '2'],
      [key(2), `"${'x'.repeat(2 ** 20)}"`],
    ]
    expect((await post('/replicas', JSON.stringify(rows))).json()).toEqual([
      ...['SKERRY_JSON_INVALID', 'SKERRY_EVENTS_CONFLICT', null],
    ])
  })

  test('give the ten newest events, and at most 5,000 replicas', async () => {
    const { get, logs, key } = await routed()
    await logs.a.writeReplicas(Array.from({ length: 5001 }, (_, n) => ({ key: key(n), text: '1' })))
    const latest = (await get('/latest')).json<{ key: string }[]>()
    expect([latest.length, latest[0]?.key]).toEqual([10, key(5000)])
    for (const [query, length] of [
      ['limit=9999', 5000],
      [`from=${key(5000)}`, 1],
    ] as const)
      expect((await get(`/replicas?${query}`)).json<{ rows: [] }>().rows).toHaveLength(length)
  })

  test.each(['0', '1'])('repair the range asked for (progress=%s)', async (progress) => {
    const { post, logs, key } = await routed()
    for (const n of [0, 1, 2]) await logs.a.put(key(n), n)
    const answer = await post(`/repair?from=${key(1)}&to=${key(2)}&progress=${progress}`)
    const last: unknown = JSON.parse(answer.body.trim().split('\n').at(-1)!)
    const report = { events: 1, copied: 2 }
    expect(last).toMatchObject(progress === '1' ? { report } : report)
  })

  test('report the progress of a long repair, and its failure', async () => {
    const { coordinator, logs } = await trio()
    let fail = (_error: Error) => {}
    vi.spyOn(coordinator, 'repair').mockImplementation((options) => {
      options?.onProgress?.(7, 'k')
      return new Promise((_resolve, reject) => (fail = reject))
    })
    const app = Fastify()
    eventRoutes(app, { coordinator, log: logs.a, generateKey: () => '' })
    onTestFinished(() => app.close())
    const url = await app.listen({ host: '127.0.0.1', port: 0 })
    // The head of the answer comes with its first line.
    const answer = await fetch(`${url}/_skerry/events/repair?progress=1`, { method: 'POST' })
    fail(new Error('broken'))
    const lines = (await answer.text()).trim().split('\n')
    expect([lines[0], lines.at(-1)]).toEqual([
      '{"seen":7,"key":"k"}',
      '{"code":"broken","message":"broken"}',
    ])
  })

  test('read an event from peers while the own disk fails', async () => {
    const { get, post, key, logs } = await routed()
    await post('?level=ALL', '7')
    const failure = skerryError('STORE_UNREADABLE', 'broken')
    vi.spyOn(logs.a, 'readReplica').mockRejectedValue(failure)
    vi.spyOn(logs.a, 'sizeOf').mockImplementation(() => {
      throw failure
    })
    expect((await get(`/${key()}`)).body).toBe('7')
  })

  test('answer an unexpected failure with 500', async () => {
    const { get, logs } = await routed()
    vi.spyOn(logs.a, 'latestReplicas').mockRejectedValue(new Error('broken'))
    const answer = await get('/latest')
    expect([answer.statusCode, answer.json()]).toEqual([
      500,
      { code: 'INTERNAL', message: 'broken' },
    ])
  })
})

/** A server that leaves its requests to the test. */
async function peer() {
  const requests: { request: IncomingMessage; body: string; response: ServerResponse }[] = []
  const server = createServer((request, response) => {
    void text(request).then((body) => requests.push({ request, body, response }))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  const next = () => vi.waitUntil(() => requests.shift(), { interval: 1, timeout: 30_000 })
  return { port, next, to: { id: 'b', url: `http://127.0.0.1:${port}` } }
}

function transport(options: ConstructorParameters<typeof HttpTransport>[0] = {}) {
  const made = new HttpTransport({ timeoutMs: 30_000, ...options })
  onTestFinished(() => made.close())
  return made
}

describe('the HTTP transport', () => {
  const replica = { key: 'k', text: '1' }

  test('sends the headers made for the request, and the peer that a replica was meant for', async () => {
    const { to, next } = await peer()
    const headers = vi.fn(() => ({ 'x-signed': 'yes' }))
    const put = transport({ headers }).put(to, { ...replica, onBehalfOf: 'c' })
    const { request, body, response } = await next()
    response.writeHead(201).end('[null]')
    await put
    expect([request.headers['x-signed'], body]).toEqual(['yes', '[["k","1","c"]]'])
    const path = '/_skerry/events/replicas'
    expect(headers.mock.calls).toEqual([[{ url: to.url, method: 'POST', path, body }]])
  })

  test('has two requests open for a peer, and sends what waited as one', async () => {
    const { to, next } = await peer()
    const sender = transport()
    const puts = [sender.put(to, replica)]
    const first = await next()
    puts.push(sender.put(to, replica))
    const second = await next()
    for (let n = 0; n < 2; n++) await Promise.resolve(puts.push(sender.put(to, replica)))
    for (const { response } of [first, second]) response.end('[null]')
    const third = await next()
    third.response.end('[null,null]')
    await Promise.all(puts)
    expect(third.body).toBe('[["k","1"],["k","1"]]')
  })

  test('refuses a peer without an address, and more than 20,000 waiting replicas', async () => {
    const sender = transport({ headers: () => JSON.parse('no headers') as never })
    expect(() => sender.put({ id: 'b' }, replica)).toThrow("'b' has no url")
    const { to } = await peer()
    const puts = Array.from({ length: 20_000 }, () => sender.put(to, replica))
    expect(() => sender.put(to, replica)).toThrow(/^20000 puts/)
    await Promise.allSettled(puts)
  })

  test.each([
    ['{"code":"SKERRY_CLOSED"}', 'the peer answered SKERRY_CLOSED'],
    ['<html>', 'the peer answered HTTP 503'],
  ])('names the failure of the answer %s', async (body, message) => {
    const { to, next } = await peer()
    const read = transport().get(to, 'a/b')
    const { request, response } = await next()
    response.writeHead(503).end(body)
    await expect(read).rejects.toThrow(message)
    expect(request.url).toBe('/_skerry/events/replicas/a%2Fb')
  })

  test.each([{ start: '' }, { droppable: '' }])('ignores the cutoffs %j', async (log) => {
    const { to, next } = await peer()
    const page = transport().range(to, { from: '', limit: 1 })
    ;(await next()).response.end(JSON.stringify({ rows: [], more: false, log }))
    expect(await page).toEqual({ rows: [], more: false })
  })

  test('gives up on a silent peer', async () => {
    const read = transport({ timeoutMs: 1 }).get((await peer()).to, 'k')
    await expect(read).rejects.toThrow(/\b1 ms/)
  })
})

describe('the protocol of alldata', () => {
  test('sends a replica as its options say, and takes only 201 for success', async () => {
    const { port, next } = await peer()
    const client = new AlldataPeerClient({ hostname: '127.0.0.1', port, path: '/a', method: 'PUT' })
    const put = (options: object) => new Promise((done) => client._put(options, 'k', 1, done))
    const refused = put({ path: '/b', timeoutMs: 30_000 })
    const { request, body, response } = await next()
    response.end('fine')
    expect([request.method, request.url, body]).toEqual(['PUT', '/b', '{"key":"k","event":1}'])
    expect(await refused).toEqual(new Error('200 fine'))
    expect(String(await put({ timeoutMs: 1 }))).toMatch(/\b1 ms/)
  })

  test('is answered once, says which method it takes, and tells of a port in use', async () => {
    const server = new AlldataServer({ hostname: '127.0.0.1', port: 0 })
    await new Promise<void>((resolve) => server.listen(resolve))
    onTestFinished(() => new Promise<void>((resolve) => server.close(() => resolve())))
    const [url, events, errors] = [`http://127.0.0.1:${server.port}`, [] as unknown[], vi.fn()]
    server.on('error', errors).on('put', (event, answer) => {
      events.push(event)
      answer()
      answer(new Error('again'))
    })
    expect((await fetch(url, { method: 'POST', body: '{"a":"ä"}' })).status).toBe(201)
    expect((await fetch(url)).headers.get('allow')).toBe('POST')
    expect([events, errors.mock.calls]).toEqual([[{ a: 'ä' }], []])
    const second = new AlldataServer({ hostname: '127.0.0.1', port: server.port }).listen()
    expect(await once(second, 'error')).toMatchObject([{ code: 'EADDRINUSE' }])
  })
})
