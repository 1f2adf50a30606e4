import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { ClientOptions } from '../../src/client.ts'
import { fileStore } from '../../src/client/stores.ts'
import { Deferred } from '../../src/core/deferred.ts'
import { entry, pass, scriptedClient, snapshot } from './scripted.ts'
import { HELLO } from './greeting.ts'
import { LastingEngine } from './offline/lasting.ts'

await import('../../src/client/files/transfers.ts')

const CHANGED = 'SKERRY_USER_CHANGED'
const FORBIDDEN = { error: { code: 'SKERRY_FORBIDDEN', status: 403, message: 'Forbidden.' } }

const jwt = (alg: string) => (sub: string, iat: number) =>
  [{ alg }, { sub, iat, exp: 1e10 }, 'signature']
    .map((part) => btoa(JSON.stringify(part)))
    .join('.')

const TOKENS = {
  'sign-in': jwt('HS256'),
  provider: jwt('RS256'),
  opaque: (name: string, serial: number) => `${name}-${serial}`,
  cookie: () => '',
}
const MODES = { direct: {}, offline: { offline: true }, device: { offline: true, device: true } }
type Kind = keyof typeof TOKENS
const KINDS = Object.keys(TOKENS) as Kind[]

/** Returns a function that tells how a call has ended so far. */
function track(call: Promise<unknown>): () => string {
  let outcome = 'waits'
  call.then(
    () => (outcome = 'done'),
    (error: Error & { code?: string }) => (outcome = error.code ?? error.message),
  )
  return () => outcome
}

/** A connected client of Ada, whose observer has got her note. */
async function tillOfAda(kind: Kind, options: ClientOptions = {}) {
  let serial = 1
  const app = { token: TOKENS[kind]('ada', serial) as string | Promise<string>, expired: '' }
  const { client, socket, sockets } = await scriptedClient({
    ...(kind !== 'cookie' && { token: () => app.token }),
    ...(options.offline && { storage: () => Promise.resolve(new LastingEngine()) }),
    ...options,
  })
  const uploads: unknown[] = []
  vi.stubGlobal('fetch', async (url: string, { headers }: { headers: Record<string, string> }) => {
    if (!url.includes('&size=')) return Response.json({}, { status: 400 })
    if (headers['authorization'] === `Bearer ${app.expired}`)
      return Response.json({}, { status: 401 })
    uploads.push(headers['authorization'])
    return Response.json({ complete: true })
  })
  const warn = vi.spyOn(console, 'warn').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  await socket().greet({ principal: 'ada' })
  const events: unknown[] = []
  const watch = client.watch('notes/1')
  watch.subscribe({ next: (note) => events.push(note?.data), reset: () => events.push('reset') })
  await pass()
  const answer = (op: string, body: unknown) => socket().say(socket().all(op).at(-1)!.id, body)
  await answer('watch', snapshot(entry('notes/1', 'of ada')))
  const become = (name: string) => (app.token = name && TOKENS[kind](name, ++serial))
  /** The paths of the writes on the newest socket. */
  const sent = () =>
    [
      ...socket().all('set'),
      ...socket()
        .all('deliver')
        .flatMap(({ data }) => data as { path: string }[]),
    ].map(({ path }) => path)
  return { client, socket, sockets, app, watch, events, uploads, warn, answer, become, sent }
}

describe.each(Object.entries(MODES))('in %s mode', (mode, options) => {
  describe.each(KINDS)('with the token kind %s', (kind) => {
    test.each([
      ['the same user', ['ada']],
      ['another user', ['sue']],
      ['a sign-out, and then another user', ['', 'sue']],
    ])('calls in an outage meet %s', async (_, names) => {
      const { client, socket, events, uploads, answer, become, sent } = await tillOfAda(
        kind,
        options,
      )
      await socket().end()
      const write = track(client.set('sales/1', 1))
      const upload = track(client.files.put(new Uint8Array(1)))
      const read = track(client.list('prices/*'))
      const caughtUp = track(client.sync.caughtUp())
      await pass()
      become(names[0]!)
      await pass(1000)
      if (names[1]) {
        become(names[1])
        track(client.refreshUser())
        await pass()
      }
      const stays = names[0] === 'ada'
      await socket().greet({ principal: names.at(-1) })
      await pass(500)
      const isSent = stays || mode === 'device'
      expect([sent(), uploads.length > 0]).toEqual([isSent ? ['sales/1'] : [], isSent])
      expect(events.filter((event) => event !== 'of ada')).toEqual(stays ? [] : ['reset'])
      if (mode === 'direct') {
        await answer('list', { result: [] })
        if (isSent) await answer('set', { result: null })
        expect([write(), upload()]).toEqual(stays ? ['done', 'done'] : ['SKERRY_OFFLINE', CHANGED])
        expect([read(), caughtUp()]).toEqual(['done', 'done'])
      } else {
        expect([write(), upload(), caughtUp()]).toEqual([
          'done',
          'done',
          isSent ? 'waits' : CHANGED,
        ])
        if (isSent) await answer('deliver', { result: [{ outcome: 'written' }] })
        expect(caughtUp()).toBe(isSent ? 'done' : CHANGED)
      }
    })

    test.each(['ada', 'sue'])(
      'a write right after refreshUser() goes out with the new token of %s',
      async (name) => {
        const { client, socket, sockets, events, become, sent } = await tillOfAda(kind, options)
        become(name)
        track(client.refreshUser())
        track(client.set('sales/1', 1))
        await pass()
        await socket().greet({ principal: name })
        expect([sockets.length, sent()]).toEqual([2, ['sales/1']])
        expect(JSON.stringify(sockets[0]!.sent)).not.toContain('sales/1')
        expect(events.includes('reset')).toBe(name === 'sue')
      },
    )
  })

  test('caughtUp() of a user without unsent writes continues under the next', async () => {
    const { client, socket, become } = await tillOfAda('provider', options)
    await socket().end()
    const caughtUp = track(client.sync.caughtUp())
    become('sue')
    await pass(1000)
    await socket().greet({ principal: 'sue' })
    expect(caughtUp()).toBe('done')
  })

  test.each(['is the same', 'fails'])(
    'refreshUser() keeps the connection if the token %s',
    async (what) => {
      const { client, sockets, app, events, sent } = await tillOfAda('opaque', options)
      if (what === 'fails') app.token = Promise.reject(new Error('locked'))
      const calls = [track(client.refreshUser()), track(client.sync.caughtUp())]
      await pass()
      expect(calls.map((call) => call())).toEqual([what === 'fails' ? 'locked' : 'done', 'done'])
      track(client.set('sales/1', 1))
      await pass()
      expect([sockets.length, sent(), events]).toEqual([1, ['sales/1'], ['of ada']])
    },
  )

  test('calls wait for the slow token of refreshUser(), until the client closes', async () => {
    const { client, app, sent } = await tillOfAda('provider', options)
    app.token = new Promise(() => undefined)
    const calls = [client.refreshUser(), client.set('sales/1', 1), client.get('notes/1')].map(track)
    await pass(1000)
    expect([sent(), ...calls.map((call) => call())]).toEqual([[], 'waits', 'waits', 'waits'])
    await Promise.all([client.close(), pass()])
    for (const call of calls) expect(call()).toBe('SKERRY_CLIENT_CLOSED')
  })
})

describe.each([false, true])('offline: %s', (offline) => {
  test('reset finds the watch empty, and its write does not pass to the next user', async () => {
    const { client, socket, watch, become, sent } = await tillOfAda('provider', { offline })
    const seen: unknown[] = []
    let save!: () => string
    watch.subscribe({
      reset() {
        seen.push(watch.value)
        save = track(client.set('drafts/1', 'of ada'))
      },
    })
    become('sue')
    track(client.refreshUser())
    await pass(5000)
    // No listener got a placeholder, so this is not refused.
    track(client.set('notes/1', 'of sue'))
    await socket().greet({ principal: 'sue' })
    expect([seen, save(), sent()]).toEqual([[undefined], CHANGED, ['notes/1']])
  })

  test('a write between two calls of refreshUser() belongs to the first', async () => {
    const { client, socket, become, sent } = await tillOfAda('provider', { offline })
    for (const name of ['bob', 'sue']) {
      become(name)
      track(client.refreshUser())
      track(client.set(`sales/${name}`, 1))
    }
    await pass()
    await socket().greet({ principal: 'sue' })
    expect(sent()).toEqual(['sales/sue'])
  })

  test('erase() logs the failures of listeners, and gives a loop its null last', async () => {
    const { client, watch, warn, events } = await tillOfAda('provider', { offline })
    watch.subscribe((note) => note!.data)
    watch.subscribe((note): unknown => Promise.resolve().then(() => note!.data))
    watch.subscribe({ reset: () => watch.value!.data })
    const loop = client.watch('notes/1')[Symbol.asyncIterator]()
    await loop.next()
    void loop.next().then(({ value }) => events.push(value))
    warn.mockClear()
    await client.erase()
    if (offline) expect(events).toEqual(['of ada', 'reset'])
    await pass()
    expect(events).toEqual(['of ada', 'reset', null])
    expect(warn.mock.calls.flat()).toEqual(Array(3).fill(expect.stringContaining('TypeError')))
  })

  test.each([false, true])(
    'a read lifts the block of its entry, unless a listener is busy: %s',
    async (isBusy) => {
      const { client, socket, watch, answer, become } = await tillOfAda('provider', { offline })
      watch.subscribe((): unknown => isBusy && new Promise(() => undefined))
      become('sue')
      track(client.refreshUser())
      await pass()
      await socket().greet({ principal: 'sue' })
      await answer('watch', FORBIDDEN)
      const blind = track(client.set('notes/1', 'default'))
      const edit = track(client.get('notes/1').then(() => client.set('notes/1', 'edited')))
      await pass()
      await answer('get', { result: entry('notes/1', 'shared') })
      const withdrawn = 'SKERRY_VALUE_WITHDRAWN'
      expect([blind(), edit()]).toEqual([withdrawn, isBusy ? withdrawn : 'waits'])
    },
  )
})

test.each([
  ['provider', 'sue', CHANGED],
  ['opaque', 'sue', CHANGED],
  ['opaque', 'ada', 'done'],
] as const)(
  'an upload whose %s token has expired, and is replaced by one of %s: %s',
  async (kind, name, outcome) => {
    const { client, socket, app, uploads, become } = await tillOfAda(kind)
    app.expired = await app.token
    become(name)
    const upload = track(client.files.put(new Uint8Array(1)))
    await pass()
    await pass(1000)
    expect(uploads).toEqual([])
    await socket().greet({ principal: name })
    await pass(500)
    expect([upload(), uploads.length]).toEqual([outcome, Number(name === 'ada')])
  },
)

test('a waiting write goes on at a node that has another name for the same token', async () => {
  const { client, socket, sent } = await tillOfAda('opaque')
  await socket().end()
  track(client.set('sales/1', 1))
  await pass(1000)
  await socket().greet({ node: 'office', principal: 'north-ada' })
  expect(sent()).toEqual(['sales/1'])
})

test('caughtUp() fails for a write that is left under a token that no node has seen', async () => {
  const storage = () => Promise.resolve(new LastingEngine())
  const { client, socket, become } = await tillOfAda('opaque', { offline: true, storage })
  become('bob')
  track(client.refreshUser())
  await client.set('sales/1', 1)
  const caughtUp = track(client.sync.caughtUp())
  become('sue')
  track(client.refreshUser())
  await pass()
  await socket().greet({ principal: 'sue' })
  expect(caughtUp()).toBe(CHANGED)
  expect(client.sync.state.stranded).toMatchObject([{ user: '', unsent: 1 }])
})

test.each(['arrives', 'is refused'])(
  "caughtUp() waits for the writes of a user's former token, while a file of the new one %s",
  async (outcome) => {
    const { client, socket, answer, become, sent } = await tillOfAda('opaque', { offline: true })
    await socket().end()
    await client.set('sales/1', 1)
    become('ada')
    await pass(1000)
    await client.files.put(new Uint8Array(1))
    let respond!: () => void
    const responded = new Promise<void>((resolve) => (respond = resolve))
    vi.stubGlobal('fetch', async () => {
      await responded
      return outcome === 'arrives'
        ? Response.json({ complete: true })
        : Response.json({ error: 'Too large.', code: 'SKERRY_FILE_TOO_LARGE' }, { status: 413 })
    })
    const caughtUp = track(client.sync.caughtUp())
    await socket().greet({ principal: 'ada' })
    expect(caughtUp()).toBe('waits')
    respond()
    await pass(500)
    await answer('ping', { result: null })
    expect([sent(), caughtUp()]).toEqual([['sales/1'], 'waits'])
    await answer('deliver', { result: [{ outcome: 'written' }] })
    expect(caughtUp()).toBe('done')
    expect(client.sync.state.files.unsent).toBe(outcome === 'arrives' ? 0 : 1)
  },
)

test("caughtUp() waits for the writes of both a user's former and new token", async () => {
  const { client, socket, answer, become, sent } = await tillOfAda('opaque', { offline: true })
  await socket().end()
  await client.set('sales/1', 1)
  become('ada')
  await pass(1000)
  await client.set('sales/2', 1)
  const caughtUp = track(client.sync.caughtUp())
  await socket().greet({ principal: 'ada' })
  expect([sent(), caughtUp()]).toEqual([['sales/1', 'sales/2'], 'waits'])
  await answer('deliver', { result: [{ outcome: 'written' }, { outcome: 'written' }] })
  expect(caughtUp()).toBe('done')
})

test("close() counts the writes of a user's former token", async () => {
  const { client, socket, become } = await tillOfAda('opaque', { offline: true })
  await socket().end()
  await client.set('sales/1', 1)
  become('ada')
  await pass(1000)
  await client.set('sales/2', 1)
  await socket().greet({ principal: 'ada' })
  const left = client.close()
  await pass(5000)
  expect(await left).toBe(2)
})

test("erase() covers the writes of both a user's former and new token", async () => {
  const engines: LastingEngine[] = []
  const storage = () => Promise.resolve((engines[engines.length] = new LastingEngine()))
  const { client, socket, become } = await tillOfAda('opaque', { offline: true, storage })
  const stored = () => engines[0]!.read(['outbox'], async ({ outbox }) => outbox.all())
  await socket().end()
  await client.set('sales/1', 1)
  become('ada')
  await pass(1000)
  await client.set('sales/2', 1)
  await socket().greet({ principal: 'ada' })
  const erase = track(client.erase())
  await pass(5000)
  expect([erase(), (await stored()).length]).toEqual(['SKERRY_WRITES_UNSENT', 2])
  await client.erase({ unsent: true })
  expect(await stored()).toEqual([])
})

test.for([false, true])(
  "erase() just after the greeting finds the user's own storage, with unsent: %s",
  async (unsent) => {
    const engines: LastingEngine[] = []
    const storage = () => Promise.resolve((engines[engines.length] = new LastingEngine()))
    const { client, socket, become } = await tillOfAda('opaque', { offline: true, storage })
    await socket().end()
    await client.set('sales/1', 1)
    become('ada')
    await pass(1000)
    await socket().say(0, {
      hello: { ...HELLO, stops: true, principal: 'ada' },
      time: Date.now() * 1e6,
    })
    const erase = track(client.erase({ unsent }))
    await pass()
    const { length } = await engines[0]!.read(['outbox'], async ({ outbox }) => outbox.all())
    expect([erase(), length]).toEqual(unsent ? ['done', 0] : ['SKERRY_WRITES_UNSENT', 1])
  },
)

test("an erase that waits for a delivery does not erase the next user's data", async () => {
  const { client, become } = await tillOfAda('provider', { offline: true })
  track(client.set('sales/1', 1))
  await pass()
  const erase = track(client.erase())
  become('sue')
  track(client.refreshUser())
  await pass()
  expect(erase()).toBe(CHANGED)
})

test("a hook drops the URL of the previous user's file, and loads it again", async () => {
  const { client, socket, become } = await tillOfAda('provider', { offline: true })
  const store = fileStore(client, 'notes/1', await client.files.put(new Uint8Array(1)))
  await new Promise<void>((resolve) => onTestFinished(store.subscribe(resolve)))
  expect(store.snapshot().url).toMatch(/^blob:/)
  become('sue')
  track(client.refreshUser())
  await pass()
  await socket().end()
  expect(store.snapshot()).toMatchObject({ url: undefined, failure: { code: 'SKERRY_OFFLINE' } })
})

test('an opaque token that is swapped offline hides the value, and only the node tells whether to reset', async () => {
  const { client, socket, watch, events, become } = await tillOfAda('opaque', { offline: true })
  watch.subscribe({ hide: () => events.push('hide') })
  become('sue')
  track(client.refreshUser())
  await pass(5000)
  expect(events).toEqual(['of ada', 'hide'])
  await socket().greet({ principal: 'sue' })
  expect(events).toEqual(['of ada', 'hide', 'reset'])
})

test.each([
  ['provider', undefined],
  ['cookie', 'sue'],
] as const)(
  'after a sign-in, refreshUser() follows only a token function (%s)',
  async (kind, principal) => {
    const { client, socket, become } = await tillOfAda(kind)
    vi.stubGlobal('fetch', async () => Response.json({ token: TOKENS.provider('sue', 1) }))
    track(client.signIn({ name: 'sue', password: '' }))
    await pass()
    await socket().greet({ principal: 'sue' })
    become('')
    track(client.refreshUser())
    await pass()
    expect(client.sync.state.principal).toBe(principal)
  },
)

test("a JWT of another user for the second node ends the user, although the first node's token stays", async () => {
  let name = 'ada'
  const token = (node: string) => (node.includes(':2') ? TOKENS.provider(name, 1) : 'till')
  const { client, socket } = await scriptedClient({ token }, ['127.0.0.1:1', '127.0.0.1:2'])
  await socket().greet({ principal: 'till' })
  const ada = client.currentUser()
  await socket().end()
  const write = track(client.set('drafts/1', 'of ada'))
  name = 'sue'
  track(client.refreshUser())
  await pass(1000)
  await socket().greet({ principal: 'till' })
  expect([ada.state, write(), socket().all('set')]).toEqual(['ended', 'SKERRY_OFFLINE', []])
})

test.each([
  ['the same node gives the token', 'opaque', false, {}],
  ['another node gives the cookie', 'cookie', false, { node: 'office' }],
  ["another node gives an offline client's token", 'opaque', true, { node: 'office' }],
] as const)('the user ends if %s another name', async (_, kind, offline, hello) => {
  const { client, socket, sent } = await tillOfAda(kind, { offline })
  const ada = client.currentUser()
  await socket().end()
  track(client.set('sales/1', 1))
  await pass(1000)
  await socket().greet({ ...hello, principal: 'sue' })
  expect([ada.state, sent()]).toEqual(['ended', []])
})

test.each<[string, string, string | undefined, string, string | undefined]>([
  ['a JWT that the node took for anonymous', TOKENS.provider('ada', 1), '', 'sue-1', 'sue'],
  ['a token that no node has seen', 'ada-1', undefined, TOKENS.provider('sue', 1), 'sue'],
  ['a known token, at a node that names no user', 'ada-1', 'ada', 'sue-1', undefined],
])('the next user does not send a write under %s', async (_, ...row) => {
  const [first, name, next, nextName] = row
  let token = first
  const { client, socket } = await scriptedClient({ token: () => token })
  if (name !== undefined) await socket().greet({ principal: name })
  await socket().end()
  const write = track(client.set('drafts/1', 'of ada'))
  token = next
  await pass(1000)
  await socket().greet({ principal: nextName })
  expect([write(), socket().all('set')]).toEqual(['SKERRY_OFFLINE', []])
})

test("a return to an earlier user's opaque token ends the present user without a node", async () => {
  const { client, socket, app, become } = await tillOfAda('opaque')
  const ofAda = app.token
  become('sue')
  track(client.refreshUser())
  await pass()
  await socket().greet({ principal: 'sue' })
  const sue = client.currentUser()
  app.token = ofAda
  track(client.refreshUser())
  await pass()
  expect(sue.state).toBe('ended')
})

test("a write made while the storage opens stays its user's, although the next user's token comes first", async () => {
  const warn = vi.spyOn(console, 'warn').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const engines = new Map<string, LastingEngine>()
  let [token, opened] = ['ada-1', Promise.resolve()]
  const storage = async (name: string) => {
    await opened
    return engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
  }
  const start = () => scriptedClient({ offline: true, token: () => token, storage })
  const deliveredAs = async (
    principal: string,
    { client, socket }: Awaited<ReturnType<typeof start>>,
  ) => {
    await pass(1000)
    await socket().greet({ principal })
    await pass(500)
    const writes = socket()
      .all('deliver')
      .flatMap(({ data }) => data as { path: string }[])
    await socket().end()
    await Promise.all([client.close(), pass(10_000)])
    return writes.map(({ path }) => path)
  }
  await deliveredAs('ada', await start())

  const slowDisk = new Deferred<void>()
  opened = slowDisk.promise
  const till = await start()
  track(till.client.set('sales/1', 1))
  token = 'bob-1'
  track(till.client.refreshUser())
  await pass()
  slowDisk.resolve()
  expect(await deliveredAs('bob', till)).toEqual([])

  token = 'ada-1'
  expect(await deliveredAs('ada', await start())).toEqual(['sales/1'])
})
