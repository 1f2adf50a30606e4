import { text } from 'node:stream/consumers'
import { runInThisContext } from 'node:vm'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { type Client, type ClientOptions, connect, SAME_USER, signIn } from '../../../src/client.ts'
import { LinkProxy } from '../../../src/testing.ts'
import { blocks } from '../../guides/blocks.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { officeWith, passwordOf, account, statusWith, tokenFileWith } from './fleet.ts'
import { system } from '../../../src/client/system.ts'
import { LastingEngine } from '../../client/offline/lasting.ts'

const users = [await account('ada'), await account('bob')]
const as = (name: string) => ({ name, password: passwordOf(name) })

function opened(url: string | string[], options: ClientOptions = {}): Client {
  const client = connect(url, { WebSocket, ...options })
  onTestFinished(async () => void (await client.close()))
  return client
}

async function lineTo(url: string): Promise<LinkProxy> {
  const line = await LinkProxy.open(url)
  onTestFinished(() => line.close())
  return line
}

test('the program of the manual signs in, and the client is then online as that user', async () => {
  const { office } = await officeWith({ people: users })
  const { code } = blocks.find(
    (block) => block.page === 'docs/users.md' && block.language === 'ts',
  )!
  const source = `async (connect, url, password, localStorage) => { ${code}; return { client, token, expires } }`
  const run = runInThisContext(source) as (...given: unknown[]) => Promise<{ client: Client }>
  const folder = await directory()
  const open = (url: string, options: object) => opened(url, { ...options, directory: folder })
  const saved = {}
  const { client, ...signedIn } = await run(open, office.url, passwordOf('ada'), saved)
  expect(Object.values(saved)).toEqual(Object.values(signedIn).slice(0, 1))
  expect(Object.values(signedIn)).toEqual([expect.any(String), expect.any(String)])
  expect(client.sync.state).toMatchObject({ online: true, principal: 'ada', lastError: undefined })
  expect(await client.set('notes/ada', 1)).toMatchObject({ outcome: 'written' })
})

test('a watch that was refused comes alive with the sign-in, and a wrong password changes nothing', async () => {
  const { office } = await officeWith({ people: users })
  await office.state.set('sales/1', 1)
  const client = opened(office.url)
  const watch = client.watch('sales/*')
  await expect.poll(() => client.sync.state.lastError?.status).toBe(401)
  await client.signIn(as('ada'))
  await expect.poll(() => watch.value).toHaveLength(1)
  await expect(client.signIn({ name: 'bob', password: 'wrong' })).rejects.toMatchObject({
    code: 'SKERRY_SIGN_IN_REFUSED',
    status: 401,
  })
  expect(client.sync.state).toMatchObject({ online: true, principal: 'ada' })
})

test.each([
  ['bob', { code: 'SKERRY_USER_CHANGED' }],
  ['ada', { name: 'ada' }],
])('a slow sign-in leaves the later one of %s in effect', async (name, result) => {
  const { office } = await officeWith({ people: users })
  const saved = new Set()
  const client = opened(office.url, { onToken: (signedIn) => saved.add(signedIn.name) })
  let release!: () => void
  const held = new Promise<void>((resolve) => (release = resolve))
  const spy = vi.spyOn(system, 'fetch')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementationOnce((...request) => held.then(() => system.fetch(...request)))
  const slow = client.signIn(as('ada')).catch((error: unknown) => error)
  await client.signIn(as(name))
  release()
  expect(await slow).toMatchObject(result)
  expect([client.sync.state.principal, ...saved]).toEqual([name, name])
})

test.each([
  ['refuses it', undefined],
  ['takes it for a visitor', [{ verbs: ['read' as const], paths: ['news/*'] }]],
])(
  'a queued write outlives a token whose node %s, and another sign-in, and arrives under its own name',
  async (_, anonymous) => {
    let aheadNs = 0n
    const env = { ...machineEnv, now: () => machineEnv.now() + aheadNs }
    const options = { history: { '**': 1 }, maxClockDriftMs: 86_400_000 }
    const { office } = await officeWith(
      { people: users, ...(anonymous && { anonymous }) },
      options,
      env,
    )
    const line = await lineTo(office.url)
    const client = opened(line.url, { offline: true, directory: await directory() })
    await client.signIn(as('ada'))
    line.cut()
    await expect.poll(() => client.sync.state.online).toBe(false)
    expect(await client.set('sales/1', 1)).toMatchObject({ outcome: 'pending' })
    aheadNs = 13n * 3_600_000_000_000n
    line.heal()
    const { sync } = client
    await expect.poll(() => sync.state.online || sync.state.lastError?.status === 401).toBe(true)
    await client.signIn(as('bob'))
    await client.set('sales/2', 2)
    expect(await office.state.get('sales/1')).toBeNull()
    await client.signIn(as('ada'))
    await sync.caughtUp()
    const authors = ['sales/1', 'sales/2'].map(
      async (path) => (await office.state.history(path)).versions[0]?.by,
    )
    expect([await Promise.all(authors), sync.state.refused]).toEqual([['ada', 'bob'], []])
  },
)

test('a client of several nodes shows each its own token, from signIn or from its function', async () => {
  const { path: tokenFile } = await tokenFileWith({ people: users })
  const nodes = await Promise.all(['one', 'two'].map((id) => runningNode({ id, tokenFile })))
  const line = await lineTo(nodes[0]!.url)
  const urls = [line.url, nodes[1]!.url]
  const tokens: Record<string, string> = {}
  for (const url of urls) tokens[url] = (await signIn(url, as('ada'))).token
  const clients = [opened(urls), opened(urls, { token: (node) => tokens[node]! })]
  await clients[0]!.signIn(as('ada'))
  await expect.poll(() => clients.map(({ node }) => node)).toEqual(['one', 'one'])
  line.cut()
  await expect.poll(() => clients.map(({ node }) => node)).toEqual(['two', 'two'])
  await expect(clients[0]!.signIn({ name: 'ada', password: 'wrong' })).rejects.toMatchObject({
    status: 401,
  })
  await expect(signIn(line.url, as('ada'))).rejects.toMatchObject({
    code: 'SKERRY_CLIENT_UNREACHED',
  })
})

test('a token function that answers after a sign-in does not bring the previous user back', async () => {
  const { office } = await officeWith({ people: users })
  const { token } = await signIn(office.url, as('ada'))
  let answer!: (token: string) => void
  const late = new Promise<string>((resolve) => (answer = resolve))
  const client = opened(office.url, {
    token: () => late,
    offline: true,
    directory: await directory(),
  })
  await client.signIn(as('bob'))
  answer(token)
  await client.get('sales/1')
  expect(await client.set('notes/bob', 1)).toMatchObject({ outcome: 'written' })
  expect(client.sync.state.principal).toBe('bob')
})

test.each([
  ['has no token', {}, undefined],
  ['has no network for its first token', { token: (): typeof SAME_USER => SAME_USER }, undefined],
  ['is a visitor', {}, [{ verbs: ['read' as const], paths: ['news/*'] }]],
])('what a client writes while it %s arrives after the sign-in', async (_, options, anonymous) => {
  const { office } = await officeWith({ people: users, ...(anonymous && { anonymous }) })
  const line = await lineTo(office.url)
  const client = opened(line.url, { offline: true, directory: await directory(), ...options })
  await expect.poll(() => client.sync.state.online || client.sync.state.lastError).toBeTruthy()
  line.cut()
  await expect.poll(() => client.sync.state.online).toBe(false)
  const photo = await client.files.put(new Blob(['dent']))
  expect(await client.set('sales/1', { photo })).toMatchObject({ outcome: 'pending' })
  line.heal()
  await client.signIn(as('ada'))
  await client.sync.caughtUp()
  expect((await office.state.get('sales/1'))?.data).toEqual({ photo })
  await expect.poll(() => client.sync.state.files.unsent).toBe(0)
  expect(await text(await office.readFile('sales/1', photo))).toBe('dent')
})

test('a tab that is signed in delivers the writes and files of a tab whose token has ended', async () => {
  const { office } = await officeWith({ people: users })
  const { token } = await signIn(office.url, as('ada'))
  const engines = new Map<string, LastingEngine>()
  const storage = async (name: string) =>
    engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
  const line = await lineTo(office.url)
  const signedIn = opened(line.url, { offline: 'tabs', storage, token })
  await signedIn.sync.caughtUp()
  const ended = opened(line.url, { offline: 'tabs', storage, token: `${token}x` })
  await expect.poll(() => ended.sync.state.lastError?.status).toBe(401)
  const unsent = () => [signedIn, ended].map(({ sync }) => sync.state.files.unsent)
  const photo = await ended.files.put(new Blob(['dent']))
  await ended.set('sales/1', { photo })
  await expect.poll(() => office.state.get('sales/1')).toMatchObject({ data: { photo } })
  await expect.poll(unsent).toEqual([0, 0])
  expect(await text(await office.readFile('sales/1', photo))).toBe('dent')

  line.cut()
  await expect.poll(() => signedIn.sync.state.online).toBe(false)
  await ended.files.put(new Blob(['scratch']))
  await expect.poll(unsent).toEqual([1, 1])
})

test.each([
  ['forward', 13],
  ['back', -2],
])('a sign-in ends, with its socket, when the clock is set %s', async (_, hours) => {
  let aheadNs = 0n
  const env = new ManualEnv()
  const now = env.now.bind(env)
  env.now = () => now() + aheadNs
  const { office } = await officeWith({ people: users }, {}, env)
  const client = opened(office.url)
  const { token } = await client.signIn(as('ada'))
  aheadNs = BigInt(hours) * 3_600_000_000_000n
  expect(await statusWith(office, token)).toBe(401)
  env.advance(5000)
  await expect.poll(() => client.sync.state.lastError?.status).toBe(401)
})

test('a user stays signed in while the only node that gave a token is out of reach', async () => {
  const [{ office: depot }, { office }] = [
    await officeWith({ people: users }),
    await officeWith({ people: [users[1]!] }),
  ]
  const line = await lineTo(depot.url)
  const client = opened([line.url, office.url], { offline: true, directory: await directory() })
  await client.signIn(as('ada'))
  await client.sync.caughtUp()
  const statuses = new Set<number | undefined>()
  client.sync.subscribe(({ lastError }) => statuses.add(lastError?.status))
  const asked = vi.spyOn(system, 'fetch')
  onTestFinished(() => asked.mockRestore())
  line.cut()
  await expect
    .poll(() => asked.mock.settledResults.filter(({ type }) => type === 'fulfilled').length)
    .toBeGreaterThan(2)
  line.heal()
  expect(statuses).not.toContain(401)
})

test('without a connection, a shared device names its user and the unsent work of the others', async () => {
  const { office } = await officeWith({ people: users })
  const line = await lineTo(office.url)
  const options = { offline: 'van', directory: await directory() }
  const first = opened(line.url, options)
  const [bob, ada] = [await first.signIn(as('bob')), await first.signIn(as('ada'))]
  line.cut()
  await expect.poll(() => first.sync.state.online).toBe(false)
  await first.set('sales/1', await first.files.put(new Blob(['dent'])))
  await first.close()

  let { token } = ada
  const { sync } = opened(line.url, { ...options, token: () => token })
  await expect.poll(() => sync.state.ready).toBe(true)
  expect(sync.state).toMatchObject({ principal: 'ada', pending: 1, stranded: [] })
  token = bob.token
  const stranded = [{ storage: 'van', user: 'ada', unsent: 2 }]
  await expect.poll(() => sync.state).toMatchObject({ principal: 'bob', pending: 0, stranded })
  token = ada.token
  await expect.poll(() => sync.state).toMatchObject({ principal: 'ada', pending: 1, stranded: [] })
})

/** A device on which Bob and then Ada have made a sale, and whose client has noticed that her token is gone. */
async function afterSignOut({ isDelivered }: { isDelivered: boolean }) {
  const anonymous = [{ verbs: ['read'], paths: ['news/*'] }] as const
  const { office } = await officeWith({ people: users, anonymous })
  const line = await lineTo(office.url)
  const options = { offline: 'van', directory: await directory(), keep: ['sales/*'] }
  let saved = ''
  const open = () =>
    opened(line.url, { ...options, token: () => saved, onToken: ({ token }) => (saved = token) })
  const client = open()
  const tokens = new Map<string, string>()
  for (const name of ['bob', 'ada']) {
    tokens.set(name, (await client.signIn(as(name))).token)
    await client.set(`sales/${name}`, 'delivered')
    await client.sync.caughtUp()
  }
  line.cut()
  await expect.poll(() => client.sync.state.online).toBe(false)
  if (!isDelivered) await client.set('sales/ada', 'unsent')
  saved = ''
  await expect.poll(() => client.sync.state).toMatchObject({ principal: undefined, pending: 0 })
  const storedSaleOf = async (name: string): Promise<unknown> => {
    line.cut()
    saved = tokens.get(name) ?? ''
    const reader = open()
    const found = await reader.get(`sales/${name}`).then(
      (entry) => entry?.data,
      ({ code }: { code: string }) => code,
    )
    await reader.close()
    return found
  }
  const after = async (event: string): Promise<Client> => {
    if (event === 'a reload') return client.close().then(open)
    if (event !== 'nothing else') {
      // As from `localStorage.token`. An empty token opens no connection.
      saved = undefined as never
      line.heal()
      await expect.poll(() => client.sync.state.online).toBe(true)
    }
    if (event === "a guest's write") {
      line.cut()
      await expect.poll(() => client.sync.state.online).toBe(false)
      await client.set('sales/guest', 1)
    }
    return client
  }
  return { after, storedSaleOf }
}

describe.each(['nothing else', 'a reload', 'an anonymous connection', "a guest's write"])(
  'erase() after the removal of the token and %s',
  (event) => {
    test('erases the data of all users', async () => {
      const { after, storedSaleOf } = await afterSignOut({ isDelivered: true })
      await (await after(event)).erase({ unsent: event === "a guest's write" })
      expect(await storedSaleOf('ada')).toBe('SKERRY_OFFLINE')
      expect(await storedSaleOf('bob')).toBe('SKERRY_OFFLINE')
    })

    test("keeps a user's unsent writes, and says so", async () => {
      const { after, storedSaleOf } = await afterSignOut({ isDelivered: false })
      const failure = await (
        await after(event)
      )
        .erase({ unsent: true })
        .catch((error: unknown) => error)
      expect(await storedSaleOf('ada')).toBe('unsent')
      expect(await storedSaleOf('bob')).toBe('SKERRY_OFFLINE')
      expect(await storedSaleOf('guest')).toBe('SKERRY_OFFLINE')
      expect(failure).toMatchObject({ code: 'SKERRY_ERASE_INCOMPLETE' })
    })
  },
)

test('the data of a user who has a token for the second node only is hidden after the sign-out', async () => {
  const { office } = await officeWith({ people: users })
  const [first, second] = [await lineTo(office.url), await lineTo(office.url)]
  first.cut()
  const saved = new Map([[second.url, (await signIn(second.url, as('ada'))).token]])
  const options = { offline: 'van', directory: await directory() }
  const open = () =>
    opened([first.url, second.url], { ...options, token: (node) => saved.get(node) ?? '' })
  const ada = open()
  await ada.sync.caughtUp()
  await ada.set('sales/1', 1)
  await ada.close()
  second.cut()
  saved.clear()
  await expect(open().get('sales/1')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
})

test('a jump of the clock during a renewal does not extend the session', async () => {
  let aheadNs = 0n
  const env = new ManualEnv()
  const now = env.now.bind(env)
  env.now = () => now() + aheadNs
  const { office } = await officeWith({ people: users }, {}, env)
  const { token } = await signIn(office.url, as('ada'))
  // The node looks for its key between the check and the signature.
  const noteNow = office.store.noteNow.bind(office.store)
  vi.spyOn(office.store, 'noteNow').mockImplementation((name) => {
    if (name.includes('people/key/')) aheadNs = 13n * 3_600_000_000_000n
    return noteNow(name)
  })
  const headers = { authorization: `Bearer ${token}` }
  const response = await fetch(`${office.url}/_skerry/refresh`, { method: 'POST', headers })
  const renewed = (await response.json()) as { token: string }
  expect([response.status, await statusWith(office, renewed.token)]).toEqual([200, 401])
})
