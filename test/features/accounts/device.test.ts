import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { createAuthClient } from 'better-auth/client'
import type { createAuthClient as forReact } from 'better-auth/react'
import { expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { followAccount } from '../../../src/account.ts'
import type { Strict, TypedClient } from '../../../src/client.ts'
import { clientError } from '../../../src/client/error.ts'
import { system } from '../../../src/client/system.ts'
import { Cutter } from '../../browser/cutter.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { connected, untilOnline } from '../../client/connected.ts'
import { type App, backUp, OPERATOR, PASSWORD, signUp, startApp } from './scene.ts'

const DIARY = 'a day of sunshine'
const RETRY_MS = 10_000

/** Signs Ada up on a device, and has it write her diary. */
async function deviceAt(app: App) {
  const ada = await signUp(app, 'ada')
  const line = await Cutter.open(app.port)
  const [directory, saved] = [scratchDir(), new Map<string, string>()]
  const storage = {
    getItem: (key: string) => saved.get(key) ?? null,
    setItem: (key: string, value: string) => void saved.set(key, value),
  }
  const newAuth = () =>
    createAuthClient({
      baseURL: `http://${line.host}/_skerry/auth`,
      fetchOptions: { customFetchImpl: ada.fetch },
    })
  const auth = newAuth()
  const keep = [{ glob: 'users/*/*', readable: true }]
  const open = (tabsAuth = auth, folder = directory) => {
    const connect = (token: () => string) =>
      connected(line.host, { offline: 'trips', token, directory: folder, keep })
    const account = followAccount(tabsAuth, connect, { storage })
    onTestFinished(() => account.close())
    return account
  }
  const device = {
    ...{ ada, line, saved, path: `users/${ada.id}/diary`, account: open() },
    client: () => device.account.state.client!,
    until: (status: string) => expect.poll(() => device.account.state.status).toBe(status),
    /** Opens a tab that shares the cookies and the saved session, but hears of no change by itself. */
    frozenTab: () => open(newAuth(), scratchDir()),
    async reload() {
      await device.account.close()
      device.account = open()
    },
    async signIn(email = ada.email) {
      await auth.signIn.email({ email, password: PASSWORD })
      const expected = { status: 'signed-in', user: { email } }
      await expect.poll(() => device.account.state).toMatchObject(expected)
    },
    hasDiary: () =>
      readdirSync(directory, { recursive: true, encoding: 'utf8' })
        .map((name) => join(directory, name))
        .some((file) => statSync(file).isFile() && readFileSync(file).includes(DIARY)),
  }
  expect(device.account.state.status).toBe('loading')
  await device.until('signed-in')
  await device.client().set(device.path, DIARY)
  await device.client().sync.caughtUp()
  expect(device.hasDiary()).toBe(true)
  return device
}

/** The device reaches the node by another port than that of its origin. */
const SERVER = { allowedOrigins: ['*'] }
const started = () => startApp({}, { ...SERVER, data: scratchDir() })
const refusal = () => vi.fn(() => false)

test('after a restore, a sign-out asks before it erases the last copies', async () => {
  const before = await started()
  const restore = await backUp(before, SERVER)
  const device = await deviceAt(before)
  const app = await restore()
  await device.until('expired')
  const ask = refusal()
  expect(await device.account.signOut(ask)).toBe(false)
  expect(ask).toHaveBeenLastCalledWith('unconfirmed')
  expect((await device.client().get(device.path))?.data).toBe(DIARY)

  await signUp(app, 'ada')
  const client = device.client()
  await device.signIn()
  expect(device.client()).toBe(client)
  expect(await device.account.signOut(ask)).toBe(false)
  expect(ask).toHaveBeenLastCalledWith('unsent')

  const recovery = await run(['recover', '--devices', '--url', app.url], { SKERRY_TOKEN: OPERATOR })
  expect((await app.node.state.get(device.path))?.data, recovery.stderr).toBe(DIARY)
  await expect.poll(() => device.client().sync.state.setAside).toBe(0)
  expect(await device.account.signOut(ask)).toBe(true)
  expect([ask.mock.calls.length, device.hasDiary()]).toEqual([2, false])
  expect(device.account.state).toEqual({ status: 'signed-out' })
  expect(await device.ada.statusOf('skerry-token')).toBe(401)
})

test('a sign-out asks about a refused write', async () => {
  const device = await deviceAt(await started())
  await expect(device.client().set('trips/other/note', 1)).rejects.toMatchObject({ status: 403 })
  const ask = refusal()
  expect(await device.account.signOut(ask)).toBe(false)
  expect([ask.mock.calls, device.hasDiary()]).toEqual([[['unsent']], true])
})

test('an offline sign-out asks, outlasts the cookie, and ends the session later', async () => {
  const device = await deviceAt(await started())
  device.line.cut()
  await device.reload()
  expect(device.account.state).toMatchObject({ status: 'signed-in', user: { name: 'ada' } })
  expect(await device.account.signOut(refusal())).toBe(false)
  expect(await device.account.signOut(() => true)).toBe(true)
  expect(device.hasDiary()).toBe(false)
  expect([...device.saved.values()].join()).not.toMatch(/example\.com|token/)
  expect(await device.ada.write()).toBe(200)

  device.line.mend()
  await device.reload()
  const changed = vi.fn()
  device.account.subscribe(changed)
  await expect.poll(() => device.ada.write()).toBe(401)
  await device.account.refresh()
  expect([device.account.state.status, changed.mock.calls]).toEqual(['signed-out', []])
  await device.signIn()
  await untilOnline(device.client())
})

test('a device erases even unsent writes once the account is deleted, and tries again after a failure', async () => {
  const device = await deviceAt(await started())
  device.line.cut()
  await untilOnline(device.client(), false)
  await device.client().set(`${device.path}-2`, DIARY)
  await device.ada.must('delete-user', { password: PASSWORD })
  device.line.mend()
  await device.reload()
  vi.spyOn(device.client(), 'erase').mockRejectedValue(new Error('the disk is busy'))
  const warn = vi.spyOn(console, 'warn').mockReturnValue()
  const after = system.after.bind(system)
  const timers = vi
    .spyOn(system, 'after')
    .mockImplementation((delayMs, work) =>
      delayMs === RETRY_MS ? () => undefined : after(delayMs, work),
    )
  onTestFinished(() => void vi.restoreAllMocks())
  await expect.poll(() => warn.mock.calls.join()).toContain('the disk is busy')
  await expect
    .poll(() => device.client().sync.state.lastError?.refusal.reason)
    .toBe('account-deleted')
  expect(device.hasDiary()).toBe(true)
  timers.mock.calls.findLast(([delayMs]) => delayMs === RETRY_MS)![1]()
  await device.until('signed-out')
  expect(device.hasDiary()).toBe(false)
})

test('a tab that wakes after a sign-out and a sign-in does not end the new session', async () => {
  const device = await deviceAt(await started())
  const tab = device.frozenTab()
  const stale = tab.state.client!
  await tab.refresh()
  await stale.close()
  expect(await device.account.signOut(refusal())).toBe(true)
  await device.signIn()
  await tab.refresh()
  // A client finds only with its next transaction that its storage was erased.
  stale.sync.change({ lastError: clientError('CLIENT_ERASED') })
  for (const account of [tab, device.account]) {
    await account.refresh()
    expect(account.state.status).toBe('signed-in')
  }
  await untilOnline(tab.state.client!)
})

test('the next user gets another client, and the writes of an ended session wait for their user', async () => {
  const app = await started()
  const [device, bob] = [await deviceAt(app), await signUp(app, 'bob')]
  await device.ada.must('revoke-sessions', {})
  await device.until('expired')
  await device.client().set(device.path, 'rain')
  await device.signIn(bob.email)
  await device.client().sync.caughtUp()
  expect(await device.client().list('users/*/*', { readable: true })).toHaveLength(0)
  expect(await device.account.signOut(refusal())).toBe(true)
  await device.signIn()
  await expect.poll(async () => (await app.node.state.get(device.path))?.data).toBe('rain')
})

test('a device writes and reads in a team right after creating it', async () => {
  const app = await started()
  const device = await deviceAt(app)
  for (const slug of ['north', 'south']) {
    const trip = await device.ada.newTrip(slug)
    await device.client().set(`trips/${trip}/messages/1`, slug)
    expect(await device.client().list(`trips/${trip}/messages/*`)).toHaveLength(1)
    await expect.poll(() => app.node.state.keys(`trips/${trip}/messages/*`)).toHaveLength(1)
    expect(device.client().sync.state.roles).toContain(`owner:${trip}`)
  }
})

test("the state has the type of the app's client, also with Better Auth's client for React", () => {
  type Typed = TypedClient<Strict<{ 'notes/*': string }>>
  const clientOf = (auth: ReturnType<typeof forReact<object>>, client: Typed) =>
    followAccount(auth, () => client).state.client
  expectTypeOf(clientOf).returns.toEqualTypeOf<Typed | undefined>()
})
