import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { SAME_USER, signIn } from '../../../src/client.ts'
import { system } from '../../../src/client/system.ts'
import { directory } from '../../server/directory.ts'
import { LastingEngine } from '../../client/offline/lasting.ts'
import { officeWith } from './fleet.ts'
import { users, as, opened, lineTo } from './client-scene.ts'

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
