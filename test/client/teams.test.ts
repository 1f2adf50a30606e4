import { inspect } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import type { Client } from '../../src/client.ts'
import type { ClientOptions } from '../../src/client/options.ts'
import { LinkProxy } from '../../src/testing.ts'
import { scratchDir } from '../cli/command.ts'
import { account, officeWith, signedIn, TEAM_ROLES } from '../features/users/fleet.ts'
import { AdminApi, TOKENS } from '../features/users/managed.ts'
import { connected, untilOnline } from './connected.ts'
import { LastingEngine } from './offline/lasting.ts'

const GLOB = 'teams/*/*'

/** Ada is in the team red, and Bob in blue. `open` starts the app on their shared device. */
async function board() {
  const people = [
    await account('ada', undefined, 'editor:red'),
    await account('bob', undefined, 'editor:blue'),
  ]
  const { office } = await officeWith(
    { roles: { ...TEAM_ROLES, guest: [] }, people, tokens: TOKENS },
    { managePeople: true },
  )
  for (const team of ['red', 'blue'])
    await office.state.set(`teams/${team}/${team}`, { open: true })
  const line = await LinkProxy.open(office.url)
  onTestFinished(() => line.close())
  const [token, directory] = [await signedIn(office, 'ada'), scratchDir()]
  const keep = [{ glob: GLOB, where: { open: true }, readable: true }]
  const open = (more: ClientOptions = {}) =>
    connected(line.url, { token, directory, offline: 'board', keep, ...more })
  const assign = (role: string) =>
    new AdminApi(office).call('PATCH', 'people/ada', { roles: [role] })
  return { office, line, token, open, assign }
}

async function shown(client: Client): Promise<string> {
  const entries = await client.list(GLOB, { where: { open: true }, readable: true })
  return `${client.sync.state.roles?.join()} sees ${entries.map(({ index }) => index).join() || 'nothing'}`
}

test('leaving a team takes its data off the device, and keeps unsent work until the user rejoins', async () => {
  const { office, line, open, assign } = await board()
  let client = open()
  await client.sync.caughtUp()
  expect(await shown(client)).toBe('editor:red sees red')
  line.cut()
  await untilOnline(client, false)
  await client.patch('teams/red/red', { done: true })
  await client.close()
  await assign('editor:blue')
  line.heal()
  client = open()
  await client.sync.caughtUp()
  await client.close()

  line.cut()
  client = open()
  expect(await shown(client)).toBe('editor:blue sees blue')
  await expect(client.get('teams/red/red')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  expect(client.sync.state.refused).toHaveLength(1)
  await assign('editor:red')
  line.heal()
  await client.sync.caughtUp()
  expect(await shown(client)).toBe('editor:red sees red')
  expect((await office.state.get('teams/red/red'))!.data).toEqual({ open: true, done: true })
})

test('a user without a team catches up only if the kept list has `readable`', async () => {
  const { open, assign } = await board()
  const client = open()
  await client.sync.caughtUp()
  const watch = client.watch(GLOB, { where: { open: true }, readable: true })
  await expect.poll(() => watch.value).toHaveLength(1)
  await assign('guest')
  await expect.poll(() => watch.value).toEqual([])
  await client.sync.caughtUp()
  expect([await shown(client), client.sync.state.complete]).toEqual(['guest sees nothing', true])
  await expect(open({ offline: 'other', keep: [GLOB] }).sync.caughtUp()).rejects.toMatchObject({
    status: 403,
  })
  await assign('editor:blue')
  await expect.poll(() => watch.value).toMatchObject([{ index: 'blue' }])
})

test('offline, the roles follow the user, also after the device is encrypted', async () => {
  const { office, line, open, token: ofAda } = await board()
  const plain = open()
  await plain.sync.caughtUp()
  await plain.close()
  line.cut()
  let token = ofAda
  const client = open({ token: () => token, encryption: { key: () => new Uint8Array(32).fill(1) } })
  expect(await shown(client)).toBe('editor:red sees red')
  token = await signedIn(office, 'bob')
  await client.refreshUser()
  expect(client.sync.state.roles).toBeUndefined()
  await client.set('teams/blue/new', {})
  expect(client.sync.state.roles).toBeUndefined()
  token = ofAda
  await client.refreshUser()
  expect(await shown(client)).toBe('editor:red sees red')
})

test('without `offline`, the roles go with their user', async () => {
  const { office, line, open, token: ofAda } = await board()
  let token = ofAda
  const client = open({ offline: false, keep: undefined, token: () => token })
  expect(await shown(client)).toBe('editor:red sees red')
  line.cut()
  await untilOnline(client, false)
  token = await signedIn(office, 'bob')
  await client.refreshUser()
  expect(client.sync.state.roles).toBeUndefined()
  line.heal()
  expect(await shown(client)).toBe('editor:blue sees blue')
})

test('leaving the last team removes its files, and erasing removes the roles', async () => {
  const { office, open, assign } = await board()
  const photo = await office.putFile(new Blob(['red']))
  await office.state.patch('teams/red/red', { photo })
  const engines = new Map<string, LastingEngine>()
  const storage = async (name: string) =>
    engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
  const stored = async () => {
    const engine = await storage('skerry board')
    return inspect(await engine.read(['record'], ({ record }) => record.all()))
  }
  const client = open({ storage, directory: undefined })
  await expect.poll(stored).toContain(`file ${photo.$file}`)
  await assign('guest')
  await expect.poll(stored).not.toContain(photo.$file)
  await expect.poll(stored).toContain('guest')
  await client.erase()
  expect(await stored()).not.toContain('guest')
})

test('a watch that becomes forbidden resets an observer, and gives a plain listener only the error', async () => {
  const { open, assign } = await board()
  const client = open({ offline: false, keep: undefined })
  const watch = client.watch('teams/red/*')
  const readable = client.watch('teams/red/*', { readable: true })
  const [observed, listened]: [unknown[], unknown[]] = [[], []]
  watch.subscribe({
    next: ({ length }) => observed.push(length),
    error: ({ status }) => observed.push(status),
    reset: () => observed.push('reset'),
  })
  watch.subscribe(
    ({ length }) => listened.push(length),
    ({ status }) => listened.push(status),
  )
  await expect.poll(() => observed).toEqual([1])
  await assign('guest')
  await expect.poll(() => observed).toEqual([1, 'reset', 403])
  await expect.poll(() => readable.value).toEqual([])
  await assign('editor:red')
  await expect.poll(() => observed).toEqual([1, 'reset', 403, 1])
  expect(listened).toEqual([1, 403, 1])
})

test('a named list that the user may not read holds up no other, and fills once they may', async () => {
  const { open, assign } = await board()
  const client = open({ keep: [] })
  await client.sync.keep('red', ['teams/red/*'])
  await client.sync.keep('blue', ['teams/blue/*'])
  await client.sync.keep('optional', [{ glob: 'teams/blue/*', readable: true }])
  await client.sync.caughtUp()
  const [synced, denied] = [
    { complete: true, error: undefined },
    { complete: false, error: { status: 403 } },
  ]
  expect(client.sync.state).toMatchObject({
    complete: true,
    kept: { red: synced, blue: denied, optional: synced },
  })
  await assign('editor:blue')
  await expect
    .poll(() => client.sync.state.kept)
    .toMatchObject({ red: denied, blue: synced, optional: synced })
  const found = await client.list('teams/blue/*')
  expect([found.length, found.source]).toEqual([1, 'device'])
})
