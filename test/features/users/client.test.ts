import { runInThisContext } from 'node:vm'
import { describe, expect, test, vi } from 'vitest'
import { type Client, signIn } from '../../../src/client.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { blocks } from '../../guides/blocks.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { officeWith, passwordOf, statusWith, tokenFileWith } from './fleet.ts'
import { users, as, opened, lineTo } from './client-scene.ts'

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
