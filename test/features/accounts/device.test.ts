import { admin } from 'better-auth/plugins/admin'
import { anonymous } from 'better-auth/plugins/anonymous'
import type { createAuthClient as forReact } from 'better-auth/react'
import { expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { followAccount } from '../../../src/account.ts'
import { type Client, connect, type TypedClient } from '../../../src/client.ts'
import { system } from '../../../src/client/system.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { untilOnline } from '../../client/connected.ts'
import { releasedAccount, releasedClient } from '../../released/builds.ts'
import { deviceAt, DIARY, refusal, SERVER, started } from './device.ts'
import { backUp, OPERATOR, PASSWORD, signUp, startApp } from './scene.ts'

test('after a restore, a sign-out asks before it erases the last copies', async () => {
  const before = await startApp({}, { ...SERVER, data: scratchDir() })
  const restore = await backUp(before, SERVER)
  const device = await deviceAt(before)
  const app = await restore()
  await device.until('expired')
  const ask = refusal()
  expect(await device.account.signOut(ask)).toBe(false)
  expect(ask).toHaveBeenLastCalledWith('unconfirmed')
  expect(device.hasDiary()).toBe(true)

  await signUp(app, 'ada')
  await device.signIn()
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
  // On a slow machine, the call resolves as pending before the refusal arrives.
  await Promise.allSettled([device.client().set('trips/other/note', 1)])
  const refused = [{ error: { status: 403 } }]
  await expect.poll(() => device.client().sync.state).toMatchObject({ pending: 0, refused })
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
  let opened: ((client: Client) => void) | undefined
  let isDiskBusy = true
  const connectAndTell = (...given: Parameters<typeof connect>) => {
    const client = connect(...given)
    const erase = client.erase.bind(client)
    // The socket and a request may each tell of the deletion, so the next client may be asked at once too.
    client.erase = (options) =>
      isDiskBusy ? Promise.reject(new Error('the disk is busy')) : erase(options)
    queueMicrotask(() => opened?.(client))
    return client
  }
  const build = { followAccount, connect: connectAndTell as typeof connect }
  const device = await deviceAt(await started(), build)
  device.line.cut()
  await untilOnline(device.client(), false)
  await device.client().set(`${device.path}-2`, DIARY)
  await device.ada.must('delete-user', { password: PASSWORD })
  device.line.mend()
  await device.reload()
  const failing = device.client()
  const warn = vi.spyOn(console, 'warn').mockReturnValue()
  const timers = vi.spyOn(system, 'after')
  onTestFinished(() => void vi.restoreAllMocks())
  // The account hears of the next client's refusal just before this listener, and sets its timer.
  const [pauseMs, retry] = await new Promise<Parameters<typeof system.after>>((resolve) => {
    opened = (client) => {
      if (client === failing) return
      client.sync.subscribe(({ lastError }) => {
        if (lastError?.refusal.reason === 'account-deleted') resolve(timers.mock.lastCall!)
      })
    }
  })
  expect(warn.mock.calls.join()).toContain('the disk is busy')
  expect([pauseMs > 0, device.hasDiary()]).toEqual([true, true])
  isDiskBusy = false
  retry()
  await device.until('signed-out')
  expect(device.hasDiary()).toBe(false)
})

test('a deleted account is erased without a socket, and is never shown as expired', async () => {
  const device = await deviceAt(await started())
  const statuses: string[] = []
  device.account.subscribe(({ status }) => statuses.push(status))
  // A closed client hears nothing from the node.
  const client = device.client()
  await client.close()
  const erase = vi.spyOn(client, 'erase').mockResolvedValue()
  const isDeleted = (token: unknown) => device.ada.must('skerry-is-deleted', { token })
  expect(await isDeleted(device.ada.token)).toEqual({ isDeleted: false })
  await device.ada.must('delete-user', { password: PASSWORD })
  for (const forged of [`${device.ada.token}x`, '', 7])
    expect(await isDeleted(forged)).toEqual({ isDeleted: false })
  await device.account.refresh()
  await device.until('signed-out')
  expect([statuses, erase.mock.calls]).toEqual([['signed-out'], [[{ unsent: true }]]])
})

test('the next user gets another client, and the writes of an ended session wait for their user', async () => {
  const app = await started()
  const [device, bob] = [await deviceAt(app), await signUp(app, 'bob')]
  device.line.cut()
  await untilOnline(device.client(), false)
  await device.client().set(device.path, 'rain')
  await device.ada.must('revoke-sessions', {})
  device.line.mend()
  await device.until('expired')
  await device.signIn(bob.email)
  await device.client().sync.caughtUp()
  expect(await device.client().list('users/*/*', { readable: true })).toHaveLength(0)
  expect(await device.account.signOut(refusal())).toBe(true)
  await device.signIn()
  await expect.poll(async () => (await app.node.state.get(device.path))?.data).toBe('rain')
})

test("after Better Auth's own sign-out there is no user or client, also offline, and signOut still erases", async () => {
  const device = await deviceAt(await started())
  const client = device.client()
  await device.ada.must('sign-out', {})
  await device.until('expired')
  const expired = {
    status: 'expired',
    formerUser: expect.objectContaining({ id: device.ada.id }) as unknown,
  }
  expect(device.account.state).toEqual(expired)
  await expect(client.get(device.path)).rejects.toMatchObject({ code: 'SKERRY_CLIENT_CLOSED' })
  device.line.cut()
  await device.reload()
  expect(device.account.state).toEqual(expired)
  expect([await device.account.signOut(refusal()), device.hasDiary()]).toEqual([false, true])
  expect([await device.account.signOut(() => true), device.hasDiary()]).toEqual([true, false])
})

test('a signed-in user starts offline with their data', async () => {
  const device = await deviceAt(await started())
  device.line.cut()
  await device.reload()
  expect((await device.client().get(device.path))?.data).toBe(DIARY)
})

test('a sign-out asks a guest, who keeps their client when the session has ended', async () => {
  const app = await startApp({ plugins: [anonymous({ onLinkAccount() {} })] }, SERVER)
  const device = await deviceAt(app)
  await device.account.signOut(refusal())
  await device.ada.must('sign-in/anonymous', {})
  await device.account.refresh()
  const client = device.client()
  const path = `users/${device.account.state.user!.id}/diary`
  await client.set(path, DIARY)
  await client.sync.caughtUp()
  const ask = refusal()
  expect([await device.account.signOut(ask), ask.mock.calls]).toEqual([false, [['guest']]])
  await device.ada.must('sign-out', {})
  await device.until('expired')
  expect(device.client()).toBe(client)
  expect(device.account.state.user?.isGuest).toBe(true)

  // Release 0.9.0 has not saved who is a guest.
  for (const [key, text] of device.saved) device.saved.set(key, text.replace(',"isGuest":true', ''))
  device.line.cut()
  await device.reload()
  expect((await device.client().get(path))?.data).toBe(DIARY)
})

test("impersonation leaves the user's data on the administrator's device", async () => {
  const adminUserIds: string[] = []
  const app = await startApp({ plugins: [admin({ adminUserIds })] }, SERVER)
  const device = await deviceAt(app)
  const bob = await signUp(app, 'bob')
  adminUserIds.push(device.ada.id)
  await app.node.state.set(`users/${bob.id}/diary`, 'of Bob')
  await device.ada.must('admin/impersonate-user', { userId: bob.id })
  await device.account.refresh()
  await device.client().sync.caughtUp()
  await device.ada.must('admin/stop-impersonating', {})
  await device.account.refresh()
  expect(device.account.state.user?.id).toBe(device.ada.id)
  expect(device.hasDiary('of Bob')).toBe(true)
})

test.each(['this version', '0.9.0'])(
  "a guest's device with %s keeps its unsent writes when the guest signs up",
  async (version) => {
    const app = await startApp({ plugins: [anonymous({ onLinkAccount() {} })] }, SERVER)
    const released = { ...(await releasedAccount()), ...(await releasedClient('c1dcbf44')) }
    const device = await deviceAt(app, version === '0.9.0' ? released : undefined)
    await device.account.signOut(refusal())
    await device.ada.must('sign-in/anonymous', {})
    await device.account.refresh()
    const client = device.client()
    await client.sync.caughtUp()
    device.line.cut()
    await untilOnline(client, false)
    await client.set(`users/${device.account.state.user!.id}/diary`, 'unsent words')
    await device.ada.signIn()
    // Without the cookie of the new session, the device goes on asking as the guest.
    device.ada.cookies.clear()
    device.line.mend()
    await device.reload()
    await device.until('expired')
    const refused = { pending: 1, lastError: { status: 401 } }
    await expect.poll(() => device.client().sync.state).toMatchObject(refused)
    expect(device.client().sync.state.lastError?.refusal.reason).toBeUndefined()
    expect(device.hasDiary('unsent words')).toBe(true)
  },
)

test("the state has the type of the app's client, also with Better Auth's client for React", () => {
  type Typed = TypedClient<{ 'notes/*': string }>
  const clientOf = (auth: ReturnType<typeof forReact<object>>, client: Typed) =>
    followAccount(auth, () => client).state.client
  expectTypeOf(clientOf).returns.toEqualTypeOf<Typed | undefined>()
})
