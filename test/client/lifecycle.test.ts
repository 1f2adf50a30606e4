import { getEventListeners } from 'node:events'
import { describe, expect, test, vi } from 'vitest'
import { applySetting, connect } from '../../src/client.ts'
import { entry, pass, ScriptedSocket, scriptedClient, snapshot } from './scripted.ts'

const codeOf = (asked: Promise<unknown>) =>
  asked.then(String, ({ code }: { code: string }) => code.replace('SKERRY_', ''))

async function greeted(...options: Parameters<typeof scriptedClient>) {
  const scene = await scriptedClient(...options)
  await scene.socket().greet()
  return scene
}

describe('a connection', () => {
  test('is closed after 10 s without a greeting', async () => {
    const { sockets } = await scriptedClient()
    await pass(9999)
    expect(sockets[0]!.readyState).toBe(1)
    await pass(251)
    expect(sockets.map(({ readyState }) => readyState)).toEqual([3, 1])
  })

  test('is pinged after 25 s of silence, and closed 8 s after an unanswered ping', async () => {
    const { client, socket } = await greeted()
    await pass(24_999)
    expect(socket().all('ping')).toHaveLength(0)
    await pass(1)
    await socket().say(0, { result: null })
    await pass(32_999)
    expect([socket().all('ping').length, client.sync.state.online]).toEqual([2, true])
    await pass(1)
    expect(client.sync.state).toMatchObject({
      online: false,
      lastError: { code: 'SKERRY_CLIENT_UNREACHED' },
    })
    expect(client.node).toBeUndefined()
  })

  test('lives while pieces of a message arrive, and shows the node that it reads', async () => {
    const { client, socket } = await greeted()
    const read = client.get('a')
    const text = `1\n${JSON.stringify({ result: entry('a', 'x'.repeat(45_000)) })}`
    for (let at = 0; at < text.length; at += 10_000) {
      const data = (at < 40_000 ? '+' : '.') + text.slice(at, at + 10_000)
      socket().dispatchEvent(new MessageEvent('message', { data }))
      await pass(20_000)
    }
    expect([(await read)?.data, socket().all('ping').length]).toEqual(['x'.repeat(45_000), 4])
  })

  test('goes to the next node if the first is silent, and back once no write is under way', async () => {
    const { client, sockets, socket } = await scriptedClient({}, ['127.0.0.1:1', '127.0.0.1:2'])
    await pass(2000)
    await socket().greet({ node: 'office' })
    const written = client.set('a', 1)
    await pass(5000)
    await socket().greet({ node: 'shop' })
    await sockets[1]!.say(1, { result: {} })
    expect([(await written).outcome, client.node]).toEqual(['written', 'office'])
    await pass(5000)
    await socket().greet({ node: 'shop' })
    await pass(5000)
    expect([client.node, ...sockets.map(({ readyState }) => readyState)]).toEqual([
      'shop',
      3,
      3,
      3,
      1,
    ])
  })

  test('reports why its token was refused', async () => {
    const { client, socket, page } = await scriptedClient({ token: 'odd' })
    const message = "its claim is no list; send 'Authorization: Bearer …'"
    page.fetch.mockResolvedValue(Response.json({ message }, { status: 401 }))
    await socket().end()
    await expect(client.sync.caughtUp()).rejects.toThrow('its claim is no list; sign in again')
  })

  test('ignores the events of a replaced socket', async () => {
    const { client, sockets, socket } = await greeted()
    await socket().end()
    await pass(250)
    await sockets[0]!.greet()
    expect(client.sync.state.online).toBe(false)
    await socket().greet()
    await sockets[0]!.end()
    expect(client.sync.state).toMatchObject({ online: true, lastError: undefined })
  })

  test.each([
    ['document', 'freeze', 'resume'],
    ['window', 'pagehide', 'pageshow'],
  ] as const)('is suspended from %s.%s until %s', async (source, freeze, resume) => {
    const { client, sockets, page } = await greeted()
    page[source].dispatchEvent(new Event(freeze))
    await pass(100_000)
    expect([sockets.length, sockets[0]!.readyState, client.sync.state.online]).toEqual([
      1,
      3,
      false,
    ])
    page[source].dispatchEvent(new Event(resume))
    page[source].dispatchEvent(new Event(resume))
    await pass()
    expect(sockets).toHaveLength(2)
  })

  test('is probed when the network changes or the page becomes visible, not when it hides', async () => {
    const { socket, page } = await greeted()
    for (const type of ['online', 'offline']) page.window.dispatchEvent(new Event(type))
    page.document.dispatchEvent(new Event('visibilitychange'))
    page.document.visibilityState = 'hidden'
    page.document.dispatchEvent(new Event('visibilitychange'))
    await pass()
    expect(socket().all('ping')).toHaveLength(3)
    expect(vi.getTimerCount()).toBe(1)
  })

  test('is not dialed early while the browser has no network', async () => {
    const { sockets, socket, page } = await greeted()
    await socket().end()
    page.navigator.onLine = false
    page.window.dispatchEvent(new Event('offline'))
    await pass()
    expect(sockets).toHaveLength(1)
  })

  test.each(['close', 'freeze'])('is not opened by a token that arrives after %s', async (end) => {
    let give!: (token: string) => void
    const token = () => new Promise<string>((resolve) => (give = resolve))
    const { client, sockets, page } = await scriptedClient({ token })
    if (end === 'close') await client.close()
    else page.document.dispatchEvent(new Event('freeze'))
    give('late')
    await pass(60_000)
    expect(sockets).toEqual([])
  })

  test('is dialed again after the token function has failed', async () => {
    const token = vi.fn(() => 'good').mockRejectedValueOnce(new Error('no network'))
    const { sockets } = await scriptedClient({ token })
    expect(sockets).toHaveLength(0)
    await pass(250)
    expect(sockets).toHaveLength(1)
  })

  test('opens a socket at each attempt if it is a proxy that refuses HTTP requests', async () => {
    const { socket, sockets, page } = await scriptedClient({ token: 'good' })
    page.fetch.mockResolvedValue({ status: 401 })
    await socket().end()
    await pass(250)
    expect(sockets).toHaveLength(2)
  })

  test('reports a refused token once to each watch, until the node accepts it', async () => {
    const { client, socket, page } = await scriptedClient({ token: 'old' })
    const failed = vi.fn()
    client.watch('a/1', vi.fn(), failed)
    const read = codeOf(client.get('a/1'))
    page.fetch.mockResolvedValue({ status: 401 })
    for (const waitMs of [250, 500])
      await socket()
        .end()
        .then(() => pass(waitMs))
    expect([await read, failed.mock.calls.length]).toEqual(['UNAUTHENTICATED', 1])
    await socket().greet()
    await socket().end()
    expect(client.sync.state.lastError?.code).toBe('SKERRY_CLIENT_UNREACHED')
    expect(page.fetch).toHaveBeenCalledTimes(2)
  })
})

describe.each([false, true])('a client with offline: %s', (offline) => {
  test.each(['close', 'erase'] as const)('leaves nothing behind after %s', async (end) => {
    const { client, socket, page } = await greeted({ offline })
    const watch = client.watch('a/1')
    const read = codeOf(client.get('a/2'))
    await pass()
    await socket().say(socket().all('watch')[0]!.id, snapshot(entry('a/1', 1)))
    await client[end]()
    expect(await read).toBe('CLIENT_CLOSED')
    expect([socket().readyState, watch.live, client.sync.state.online]).toEqual([3, false, false])
    expect([vi.getTimerCount(), getEventListeners(page.window, 'online').length]).toEqual([0, 0])
    const calls = [client.get('a'), client.count('a/*'), client.set('a', 1), client.applied('a')]
    for (const call of [...calls, client.erase()].map(codeOf))
      expect(await call).toBe('CLIENT_CLOSED')
    expect(() => client.watch('a')).toThrow(/closed/)
  })

  test('shares a subscription until its last watch closes', async () => {
    const { client, socket } = await greeted({ offline })
    const [first, second] = [client.watch('a/*'), client.watch('a/*')]
    await pass()
    first.close()
    first.close()
    await pass()
    expect([socket().all('watch').length, socket().all('unwatch').length]).toEqual([1, 0])
    second.close()
    await pass()
    expect(socket().all('unwatch')).toMatchObject([{ id: socket().all('watch')[0]!.id }])
    await socket().end()
    await pass(250)
    await socket().greet()
    expect(socket().all('watch')).toEqual([])
    client.watch('a/*')
    await pass()
    expect(socket().all('watch')).toHaveLength(1)
  })

  test('sends nothing for an empty batch', async () => {
    const { client, socket } = await greeted({ offline })
    const before = socket().sent.length
    expect([await client.batch([]), socket().sent.length]).toEqual([[], before])
  })
})

describe('a watch', () => {
  async function watching() {
    const scene = await greeted()
    const watch = scene.client.watch('a/1')
    await pass()
    const { id } = scene.socket().all('watch')[0]!
    await scene.socket().say(id, snapshot(entry('a/1', 1)))
    return { ...scene, watch, id }
  }

  test('that the node has ended subscribes again after a second, unless it is closed', async () => {
    const { socket, watch, id } = await watching()
    await socket().say(id, { ended: true })
    await pass(999)
    expect(socket().all('watch')).toHaveLength(1)
    await pass(1)
    expect(socket().all('watch')[1]).toMatchObject({ id, version: 'v1' })
    await socket().say(id, { ended: true })
    watch.close()
    await pass(1000)
    expect(socket().all('watch')).toHaveLength(2)
  })

  test('is live again, and without its failure, once the node confirms its version', async () => {
    const { socket, watch, id } = await watching()
    await socket().say(id, { error: { code: 'SKERRY_READ_FAILED', status: 503, message: 'no' } })
    expect([watch.live, watch.failure?.status]).toEqual([false, 503])
    await socket().say(id, { result: null })
    expect([watch.live, watch.failure]).toEqual([true, undefined])
    await socket().end()
    expect(watch.live).toBe(false)
  })

  test('is not live before its first value', async () => {
    const { client, socket } = await greeted()
    const watch = client.watch('a/1')
    await pass()
    await socket().say(socket().all('watch')[0]!.id, { result: null })
    expect(watch.live).toBe(false)
  })

  test('fails on an unreadable snapshot, and does not ask for it again', async () => {
    const { socket, watch, id } = await watching()
    await socket().say(id, snapshot({ path: 'a/1' }))
    expect([watch.failure?.code, socket().all('watch').length]).toEqual([
      'SKERRY_ANSWER_INVALID',
      1,
    ])
  })

  test.each([
    [{ op: 'replace', path: '/1', value: entry('a/2', 1) }],
    [{ op: 'add', path: '/2', value: entry('a/2', 1) }],
    [{ op: 'remove', path: '/-1' }],
    [{ op: 'remove', path: '/0/data/b' }],
    [{ op: 'add', path: '/0/data/__proto__', value: {} }],
  ])('asks for a snapshot after the inapplicable operation %j', async (operation) => {
    const { client, socket } = await greeted()
    const watch = client.watch('a/*')
    await pass()
    const { id } = socket().all('watch')[0]!
    await socket().say(id, snapshot([entry('a/1', { a: 1 })]))
    const before = watch.value
    await socket().say(id, { snapshot: false, version: 'v2', previous: 'v1', data: [operation] })
    expect(socket().all('watch')[1]).toEqual({ id, op: 'watch', path: 'a/*' })
    await socket().say(id, snapshot([entry('a/1', { a: 1 })], 'v3'))
    expect(watch.value).toBe(before)
  })
})

describe('a request', () => {
  test('waits 30 s for a connection, and for an answer as long as the connection lasts', async () => {
    const { client, socket } = await scriptedClient()
    const early = codeOf(client.get('a/1'))
    await pass(1)
    const late = codeOf(client.get('a/2'))
    await pass(29_999)
    await socket().greet()
    await pass(1000)
    await socket().say(socket().all('get')[0]!.id, { result: null })
    expect([await early, await late, socket().all('get').length]).toEqual(['OFFLINE', 'null', 1])
  })

  test('leaves no timer once it is answered', async () => {
    const { client, socket } = await scriptedClient()
    const read = client.get('a/1')
    await socket().greet()
    await socket().say(socket().all('get')[0]!.id, { result: null })
    expect([await read, vi.getTimerCount()]).toEqual([null, 1])
  })

  test('reports the watched version as applied, unless it names another', async () => {
    const { client, socket } = await greeted()
    client.watch('a')
    await pass()
    await socket().say(socket().all('watch')[0]!.id, snapshot({ ...entry('a', 1), updated: 7 }))
    for (const report of [{}, { version: 5n }]) void codeOf(client.applied('a', report))
    await pass()
    expect(socket().all('applied')).toMatchObject([
      { data: { version: '7' } },
      { data: { version: '5' } },
    ])
  })
})

describe('an offline client', () => {
  test('waits at most 5 s at close for its delivery', async () => {
    const { client } = await greeted({ offline: true })
    void client.set('a', 1)
    await pass()
    const closed = vi.fn()
    void client.close().then(closed)
    await pass(4999)
    expect(closed).not.toHaveBeenCalled()
    await pass(1)
    expect(closed).toHaveBeenCalledWith(1)
  })

  test('reports its refused writes once on each connection', async () => {
    const { client, socket } = await greeted({ offline: true })
    const reports = () =>
      socket().sent.filter(({ op, path, data }) => op === 'ping' && !path && data)
    const written = codeOf(client.set('a', 1))
    await pass()
    const error = { code: 'SKERRY_JSON_INVALID', status: 400, message: 'no' }
    await socket().say(socket().all('deliver')[0]!.id, { result: [{ error }] })
    await client.sync.dismiss('other')
    const report = { data: { count: 1, path: 'a', code: 'SKERRY_JSON_INVALID' } }
    expect([await written, reports()]).toMatchObject(['JSON_INVALID', [report]])
    await socket().end()
    await pass(250)
    await socket().greet()
    expect(reports()).toMatchObject([report])
    await client.sync.dismiss('**', 'refused')
    await pass()
    expect(reports()).toMatchObject([report, { data: { count: 0 } }])
  })

  test('goes on showing a value when its token is refused', async () => {
    const { client, socket, page } = await greeted({ offline: true })
    const [shown, empty] = [client.watch('a'), client.watch('b')]
    await pass()
    await socket().say(socket().all('watch')[0]!.id, snapshot(entry('a', 1)))
    page.fetch.mockResolvedValue({ status: 401 })
    await socket().end()
    await pass(250)
    await socket().end()
    expect([shown.failure, empty.failure?.status]).toEqual([undefined, 401])
  })

  test.each([
    [[{ op: 'set', path: 'a/*', data: 1 }]],
    [[{ op: 'push', path: 'a/1', data: 1 }]],
    [Array.from({ length: 1001 }, () => ({ op: 'set', path: 'a', data: 1 }) as const)],
  ] as const)('keeps no malformed batch (%#)', async (writes) => {
    const { client } = await scriptedClient({ offline: true })
    expect(await codeOf(client.batch([...writes]))).toMatch(/INVALID$/)
    expect(client.sync.state.pending).toBe(0)
  })
})

test('a setting is applied once per version, and no longer after its end', async () => {
  const { client, socket } = await greeted()
  const [apply, failed] = [vi.fn(), vi.fn()]
  const end = applySetting(client, 'a', apply, failed)
  await pass()
  const [trial, setting] = socket().all('watch')
  let answered = 0
  const answer = async (value: object) => {
    for (; answered < socket().sent.length; answered++) {
      const { id, op, path } = socket().sent[answered]!
      if (op !== 'watch') await socket().say(id, { result: path === 'a' ? value : null })
    }
  }
  await socket().say(trial!.id, snapshot(null))
  await socket().say(setting!.id, snapshot(entry('a', 'first')))
  await answer(entry('a', 'first'))
  expect([apply.mock.calls, failed.mock.calls]).toEqual([[['first']], []])
  end()
  await pass()
  expect(socket().all('unwatch')).toHaveLength(2)
  await socket().end()
  await pass(250)
  await socket().greet()
  expect(socket().sent).toEqual([])
})

test.each([
  ['host:1', 'ws://host:1/_skerry/live'],
  ['https://host/shop/', 'wss://host/shop/_skerry/live'],
  ['wss://host', 'wss://host/_skerry/live'],
])('the address %s is dialed as %s', async (address, url) => {
  const dialed = vi.fn()
  class WebSocket extends ScriptedSocket {
    constructor(...given: unknown[]) {
      super()
      dialed(given[0])
    }
  }
  const client = connect(address, { WebSocket })
  await expect.poll(() => dialed.mock.calls, { interval: 1 }).toEqual([[`${url}?protocol=2`]])
  await client.close()
})

test.each<[string | string[], object]>([
  ['ftp://host', {}],
  ['http://', {}],
  ['127.0.0.1:1', { ofline: true }],
  [[], {}],
  ['127.0.0.1:1', { keep: ['a/*'] }],
  ['127.0.0.1:1', { offline: true, keep: ['a/**'] }],
  ['127.0.0.1:1', { offline: true, keep: 'a/*' }],
])('a client of %s with %j is refused', (address, options) => {
  expect(() => connect(address, { WebSocket: ScriptedSocket, ...options })).toThrow(
    expect.objectContaining({ code: 'SKERRY_CLIENT_OPTION_INVALID' }),
  )
})
