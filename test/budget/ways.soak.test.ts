import { once } from 'node:events'
import { get } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { directory } from '../server/directory.ts'
import { CappedNode, members, PATIENCE, scaled, WITH_EVENTS } from './node.ts'
import { wide } from './shapes.ts'

test('millions of parts outside the data are refused on each way in', PATIENCE, async () => {
  const node = await CappedNode.start({ keys: ['shared/*'] })
  const many = `[${'{},'.repeat(3_000_000)}{}]`
  const posted = [
    ['_skerry/batch', many, 'BATCH_TOO_LARGE'],
    ['_skerry/batch', `[{"op":"delete","path":"a","ifMatch":${many}}]`, 'BATCH_TOO_LARGE'],
    ['_skerry/history/a', `{"restore":${many}}`, 'REQUEST_INVALID'],
    ['_skerry/forget', many, 'DATA_TOO_COMPLEX'],
    ['_pivot/pivot/shared/a', `{"index":${many}}`, 'REQUEST_INVALID'],
  ] as const
  for (const [path, body, code] of posted) {
    expect(await node.send('POST', path, body), path).toMatchObject({ code })
  }
  const messages = [
    [`{"id":1,"op":"get","path":{"data":${many}}}`, 'more than 50000 fields'],
    [`{"id":1,"op":"ping","data":${many}}`, 'a report is too long'],
    [`{"id":1,"op":"applied","path":"a","data":${many}}`, 'DATA_TOO_COMPLEX'],
    [`{"id":1,"op":"deliver","data":${many}}`, 'more than 50000 fields'],
    [`${'1 '.repeat(4_000_000)}1\n`, 'not valid JSON'],
  ] as const
  for (const [message, said] of messages) {
    expect(await node.tell(message)).toContain(said)
  }
})

test('an entry beyond the limits comes from a peer without being parsed', PATIENCE, async () => {
  const node = await CappedNode.start({ keys: ['shared/*'] })
  const entry = `{"created":1,"data":[${'{},'.repeat(2_000_000)}{}]}`
  expect((await node.send('POST', '_pivot/pivot/shared/a', entry)).status).toBe(200)
  await node.assertAlive()
})

test(
  'long events that come again under their key are compared within the heap',
  PATIENCE,
  async () => {
    const node = await CappedNode.start(WITH_EVENTS)
    const put = (event: string, query = '') => node.send('POST', `_skerry/events${query}`, event)
    const list = (count: number, last: string) =>
      `[[[${'"\\"\\"\\"\\"\\"\\"",'.repeat(count)}${last}]]]`
    const short = await node.storeEvent(`{"a":1,"b":${list(5000, '1')}}`)
    expect((await put(`{"b":${list(5000, '1.0')},"a":1}`, `?key=${short}`)).status).toBe(201)
    const key = await node.storeEvent(`{"a":1,"b":${list(499_000, '1')}}`)
    expect((await put(`{"a":1,"b":${list(499_000, '2')}}`, `?key=${key}`)).code).toBe(
      'EVENTS_CONFLICT',
    )
    const others = Array.from({ length: 4 }, () => put('{"a":1,"b":[[[]]]}', `?key=${key}`))
    expect((await Promise.all(others)).map(({ code }) => code)).toEqual(
      Array(4).fill('EVENTS_CONFLICT'),
    )
    const deep = (core: string) => '['.repeat(4_000_000) + core + ']'.repeat(4_000_000)
    const query = `?key=${await node.storeEvent(deep('1'))}`
    expect((await put(deep('1'), query)).status).toBe(201)
    expect((await put(deep('2'), query)).code).toBe('EVENTS_CONFLICT')
    await node.assertAlive()
  },
)

test(
  'many readers of long events stay within the heap, and a scan gets them all',
  PATIENCE,
  async () => {
    const cluster = { ...WITH_EVENTS, eventSubject: 'name' }
    const node = await CappedNode.scaled({ memory: false, data: await directory(), ...cluster })
    const event = `{"name":7,"text":"${wide(scaled(7_000_000))}"}`
    const keys: string[] = []
    while (keys.length < 20) keys.push(await node.storeEvent(event))
    for (const query of ['', '?subject=7']) {
      const { text } = await node.send('GET', `_skerry/events${query}`)
      const lines = text.trimEnd().split('\n')
      expect(lines.map((line) => line.slice(8, 8 + keys[0]!.length))).toEqual(keys)
    }
    const { text } = await node.send('GET', '_skerry/events/latest')
    expect((JSON.parse(text) as { key: string }[]).map(({ key }) => key)).toEqual(
      keys.slice(-10).reverse(),
    )
    const last = keys.at(-1)!
    for (const way of [`/${last}`, `/replicas/${last}`, '/replicas', `?from=${last}`]) {
      const statuses = Array.from({ length: 20 }, () => node.status('GET', `_skerry/events${way}`))
      expect(new Set(await Promise.all(statuses)), way).toEqual(new Set([200]))
    }
    const again = JSON.stringify(Array(20).fill({ key: last, event: 1 }))
    expect((await node.send('POST', '_skerry/events/batch', again)).code).toBe(
      'EVENTS_BATCH_FAILED',
    )
    await node.assertAlive()
  },
)

test('events and bodies of the cluster stay within the heap', PATIENCE, async () => {
  const cluster = { ...WITH_EVENTS, eventSubject: 'name' }
  const node = await CappedNode.start({ memory: false, data: await directory(), ...cluster })
  const many = `[${'{},'.repeat(2_700_000)}{}]`
  const posted = [
    ['events', many, 201],
    ['events', '['.repeat(4_000_000) + ']'.repeat(4_000_000), 201],
    ['events/batch', `[{"event":${many}}]`, 201],
    ['events/batch', `[{"event":1,"key":${many}}]`, 400],
    ['events/batch', `{${'"a":1,'.repeat(1_300_000)}"event":1}`, 400],
    ['events/batch', many, 413],
    ['events/batch', '1\n'.repeat(4_000_000), 413],
    ['events/replicas', `[{"data":${many},"more":${many}}]`, 413],
    ['cluster/distribute', `{"keys":[${many},${many}]}`, 413],
    ['cluster/join', `{"id":"a","meta":${many}}`, 413],
  ] as const
  for (const [path, body, status] of posted) {
    expect(await node.send('POST', `_skerry/${path}`, body), path).toMatchObject({ status })
  }
})

test('a watched entry whose fields all change is sent whole', PATIENCE, async () => {
  const node = await CappedNode.start()
  await node.send('POST', 'wide', members(100_000))
  const socket = await node.socket()
  let last = ''
  socket.on('message', (data: Buffer) => (last = data.toString()))
  socket.send('{"id":1,"op":"watch","path":"wide"}')
  await expect.poll(() => last.includes('"m99999"')).toBe(true)
  const other = members(100_000, 'other')
  await node.send('POST', 'wide', other)
  await expect.poll(() => last.includes(other)).toBe(true)
  await node.assertAlive()
})

test('large answers that nobody reads do not fill the heap, on any way out', PATIENCE, async () => {
  const data = await directory()
  const node = await CappedNode.scaled({
    memory: false,
    data,
    keys: ['films/*'],
    history: { 'films/*': 1 },
  })
  const film = JSON.stringify('x'.repeat(scaled(9_900_000)))
  const paths = Array.from({ length: 40 }, (_, at) => `films/${at % 5}`)
  for (const path of new Set(paths)) await node.send('POST', path, film)
  const unread = async (targetOf: (path: string) => string) => {
    const asked = paths.map((path) => get(`${node.url}/${targetOf(path)}`, { agent: false }))
    for (const request of asked)
      request.on('error', () => undefined).on('response', () => undefined)
    await Promise.any(asked.map((request) => once(request, 'response')))
    return () => asked.forEach((request) => request.destroy())
  }
  const ways = {
    entries: () => unread((path) => path),
    socket: async () => {
      const socket = await node.socket()
      socket.pause()
      for (const [id, path] of paths.entries()) socket.send(JSON.stringify({ id, op: 'get', path }))
      return () => socket.terminate()
    },
    histories: () => unread((path) => `_skerry/history/${path}`),
    lists: () => unread(() => 'films/*'),
    pivot: () => unread(() => '_pivot/pivot/films/*'),
  }
  for (const ask of Object.values(ways)) {
    const leave = await ask()
    onTestFinished(leave)
    // Each of these takes a turn of the node, and so does each large read.
    for (const path of paths) expect((await node.send('GET', 'healthz')).status, path).toBe(200)
    leave()
    expect((await node.send('GET', 'films/0')).text.length).toBeGreaterThan(film.length)
  }
})

test(
  'millions of line breaks are exported, and millions of slashes in a name are watched',
  PATIENCE,
  async () => {
    const node = await CappedNode.start({ keys: ['shared/*'] })
    const post = (at: number, data: string) =>
      node.send('POST', '_pivot/pivot/shared/a', `{"created":${at},"data":${data}}`)
    await post(1, `[${'\n'.repeat(9_000_000)}1]`)
    const { text } = await node.send('GET', '_skerry/export')
    expect(text.endsWith(`"data":[${' '.repeat(9_000_000)}1]}\n`)).toBe(true)
    const name = '/'.repeat(9_000_000)
    await post(2, `{"${name}":1}`)
    const watching = await node.socket('shared/a')
    const patch = once(watching, 'message')
    await post(3, `{"${name}":2}`)
    expect(String(await patch).includes(`{"${name}":2}`)).toBe(true)
    await node.assertAlive()
  },
)

test(
  'a merge of 1,000 counters with a peer’s long whole write stays within the heap',
  PATIENCE,
  async () => {
    const node = await CappedNode.start()
    const long = (last: number) => `{"list":[${'{},'.repeat(400_000)}${last}]}`
    await node.send('POST', 'a', long(1))
    expect((await node.send('PATCH', 'a', members(1000), 'application/add+json')).status).toBe(200)
    const timestamp = BigInt(Date.now() + 1000) * 1_000_000n
    const line = `{"path":"a","created":${timestamp},"updated":0,"origin":"peer","data":${long(2)}}\n`
    expect((await node.send('POST', '_skerry/import', line)).status).toBe(200)
    expect((await node.send('GET', 'a')).text).toContain('{},2]')
    await node.assertAlive()
  },
)

test('reads of a long entry whose callers leave early stay within the heap', PATIENCE, async () => {
  const node = await CappedNode.scaled({ memory: false, data: await directory() })
  await node.send('POST', 'film', JSON.stringify('x'.repeat(scaled(9_900_000))))
  for (let round = 0; round < 2; round++) {
    const asked = Array.from({ length: 60 }, () => get(`${node.url}/film`, { agent: false }))
    for (const request of asked)
      request.on('error', () => undefined).on('response', () => undefined)
    await Promise.any(asked.map((request) => once(request, 'response')))
    for (const request of asked) request.destroy()
    expect(await node.status('GET', 'film')).toBe(200)
  }
})
