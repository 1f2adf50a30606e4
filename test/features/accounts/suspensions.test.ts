import { admin } from 'better-auth/plugins/admin'
import { anonymous } from 'better-auth/plugins/anonymous'
import { magicLink } from 'better-auth/plugins/magic-link'
import { expect, test, vi } from 'vitest'
import { Database } from '../../../src/features/accounts/server/database/database.ts'
import { recordOf, type Row } from '../../../src/features/accounts/server/database/tables.ts'
import { suspend, SUSPENSIONS } from '../../../src/features/accounts/server/suspensions.ts'
import { runAnswering } from '../../cli/answering.ts'
import { scratchDir } from '../../cli/command.ts'
import { untilOnline } from '../../client/connected.ts'
import { releasedAccount, releasedClient } from '../../released/builds.ts'
import { containing, logbook } from '../../server/logbook.ts'
import { runningNode } from '../../server/running.ts'
import { account, command, failure } from './commands.ts'
import { deviceAt, started } from './device.ts'
import { type App, backUp, PASSWORD, signUp, startApp, Visitor } from './scene.ts'

async function signInAnswer(user: Visitor) {
  const response = await user.call('sign-in/email', { email: user.email, password: PASSWORD })
  return { status: response.status, ...((await response.json()) as object) }
}

const refused = (message: string) => ({ status: 403, code: 'ACCOUNT_SUSPENDED', message })

test('a suspension ends sessions, sockets and downloads, tells its reason, and deletes nothing', async () => {
  const { logger, lines } = logbook()
  const app = await startApp({}, { logger })
  const [ada, bob] = [await signUp(app, 'ada'), await signUp(app, 'bob')]
  const phone = await new Visitor(app, 'ada').signIn()
  const plan = `trips/${await ada.newTrip('north')}/plan`
  await app.node.state.set(plan, { map: await app.node.putFile(new Blob(['north'])) })
  const download = async ({ token }: Visitor) => {
    const headers = { authorization: `Bearer ${token}` }
    return (await fetch(`${app.url}/_skerry/files/${plan}`, { headers })).status
  }
  expect(await download(phone)).toBe(200)
  const socket = await phone.watch(plan)

  expect(await account(app, 'suspend', ada.email, '--reason', 'spam')).toMatchObject({ code: 0 })
  await socket.closed
  expect([await ada.write(), await phone.write(), await bob.write()]).toEqual([401, 401, 200])
  expect([await download(phone), await ada.statusOf('organization/list')]).toEqual([401, 401])
  expect(await ada.must('skerry-is-deleted', { token: ada.token })).toEqual({ isDeleted: false })
  expect(await signInAnswer(ada)).toEqual(refused('This account is suspended: spam'))
  expect(await ada.tryPassword('a guess at her password')).toBe(401)
  expect((await account(app, 'show', ada.id)).stdout).toMatch(/^suspended +since 20.+Z: spam$/m)

  expect((await account(app, 'resume', ada.id)).stdout).toContain('can sign in again')
  expect(await phone.write()).toBe(401)
  expect([await download(await ada.signIn()), await ada.write(plan)]).toEqual([200, 200])
  expect(lines.filter(([, message]) => message.startsWith('an account'))).toEqual([
    ['info', 'an account was suspended', { user: ada.id }],
    ['info', 'an account was resumed', { user: ada.id }],
  ])
})

test('both commands can be repeated, and fail for an unknown user', async () => {
  const app = await startApp()
  const ada = await signUp(app, 'ada')
  expect((await account(app, 'resume', ada.id)).code).toBe(0)
  expect(await ada.write()).toBe(200)
  for (const [flags, message] of [
    [[], 'This account is suspended'],
    [['--reason', 'spam'], 'This account is suspended: spam'],
    [[], 'This account is suspended: spam'],
  ] as const) {
    await account(app, 'suspend', ada.id, ...flags)
    expect(await signInAnswer(ada)).toEqual(refused(message))
  }
  for (const action of ['suspend', 'resume'])
    expect(await account(app, action, 'nobody')).toMatchObject(failure('ACCOUNT_NOT_FOUND'))
})

test.each(['this version', '0.9.0'])(
  'a device of %s keeps its data, and its unsent writes arrive after resume',
  async (version) => {
    const app = await started()
    const released = { ...(await releasedAccount()), ...(await releasedClient('c1dcbf44')) }
    const device = await deviceAt(app, version === '0.9.0' ? released : undefined)
    device.line.cut()
    await untilOnline(device.client(), false)
    await device.client().set(device.path, 'unsent words')
    await device.client().set(`${device.path}-2`, 'later words')
    await account(app, 'suspend', device.ada.id)
    device.line.mend()
    await device.reload()
    await device.until('expired')
    expect(device.hasDiary('later words')).toBe(true)

    await account(app, 'resume', device.ada.id)
    await device.signIn()
    const stored = async () => (await app.node.state.list('users/*/*')).map(({ data }) => data)
    await expect.poll(async () => (await stored()).sort()).toEqual(['later words', 'unsent words'])
  },
)

test("no other way signs a suspended user in, and the app's own hook runs for the others", async () => {
  const before = vi.fn(async () => undefined)
  const app: App = await startApp({
    databaseHooks: { session: { create: { before } } },
    plugins: [
      magicLink({ sendMagicLink: async ({ email, url }) => void app.links.set(email, url) }),
    ],
  })
  const ada = await signUp(app, 'ada')
  await account(app, 'suspend', ada.id)
  await ada.must('sign-in/magic-link', { email: ada.email })
  expect(await (await ada.fetch(app.links.get(ada.email)!)).text()).toContain('ACCOUNT_SUSPENDED')
  await ada.must('request-password-reset', { email: ada.email, redirectTo: '/' })
  await ada.must('reset-password', { ...(await ada.openLink()), newPassword: PASSWORD })
  await new Visitor(app, 'ada').register()
  expect([await ada.tryPassword(), await ada.statusOf('skerry-token')]).toEqual([403, 401])
  expect(before).toHaveBeenCalledTimes(1)
  await signUp(app, 'bob')
  expect(before).toHaveBeenCalledTimes(2)
})

test('a sign-in that has passed the hook is refused at its commit', async () => {
  const before = vi.fn(async () => undefined)
  const app = await startApp({ databaseHooks: { session: { create: { before } } } })
  const ada = await signUp(app, 'ada')
  before.mockImplementationOnce(async () => void (await account(app, 'suspend', ada.id)))
  expect(await signInAnswer(ada)).toEqual(refused('This account is suspended'))
})

test('a suspension also ends a session that was committed just before it', async () => {
  const database = new Database((await runningNode()).store)
  await database.tables.open()
  const put = (model: string, row: Row) =>
    database.transact((draft) => draft.put(model, row.id, row))
  await put('user', { id: 'ada' })
  const signIn = vi.fn().mockImplementationOnce(() => put('session', { id: 'new', userId: 'ada' }))
  await database.transact(async (draft) => {
    suspend(draft, 'ada', undefined)
    await signIn()
  })
  expect(database.tables.get('session', 'new')).toBeUndefined()
})

test('a session that a server of 0.7.0 has left to a suspended user gives no access', async () => {
  const app = await startApp()
  const ada = await signUp(app, 'ada')
  await app.node.store.changeNotes(() => [recordOf(SUSPENSIONS, ada.id, { id: ada.id })])
  expect(await ada.write()).toBe(401)
})

test('a suspension is in the backup, a restore undoes a later one, and a deletion ends it', async () => {
  const before = await startApp({}, { data: scratchDir() })
  const [ada, bob] = [await signUp(before, 'ada'), await signUp(before, 'bob')]
  await account(before, 'suspend', ada.id)
  const restore = await backUp(before)
  await account(before, 'suspend', bob.id)
  const app = await restore()
  expect([await ada.tryPassword(), await bob.tryPassword()]).toEqual([403, 200])
  await account(app, 'delete', ada.id)
  expect(await ada.write()).toBe('account-deleted')
  expect(await app.node.store.notes(recordOf(SUSPENSIONS, ada.id).name)).toEqual([])
})

test('the command asks before it suspends a guest, who has no way back', async () => {
  const app = await startApp({ plugins: [anonymous({ onLinkAccount: () => undefined })] })
  const [guest, ada] = [new Visitor(app, 'guest'), await signUp(app, 'ada')]
  await guest.must('sign-in/anonymous', {})
  await guest.fetchToken()
  expect(await runAnswering('n', command(app, 'suspend', guest.id))).toMatchObject({
    code: 1,
    stderr: containing("can't sign in again"),
  })
  await runAnswering('n', command(app, 'suspend', ada.id))
  expect([await guest.write(), await ada.write()]).toEqual([200, 401])
  await runAnswering('y', command(app, 'suspend', guest.id))
  expect(await guest.write()).toBe(401)
})

test('bans of the plugin admin are shown until they expire, and resume does not lift them', async () => {
  const adminUserIds: string[] = []
  const app = await startApp({ plugins: [admin({ adminUserIds })] })
  const [ada, bob, cy] = [
    await signUp(app, 'ada'),
    await signUp(app, 'bob'),
    await signUp(app, 'cy'),
  ]
  adminUserIds.push(ada.id)
  await ada.must('admin/ban-user', { userId: bob.id, banReason: 'rude', banExpiresIn: 3600 })
  const { internalAdapter } = await app.auth.$context
  await internalAdapter.updateUser(cy.id, { banned: true, banExpires: new Date(1000) })
  expect((await account(app, 'show', bob.id)).stdout).toMatch(
    /^banned +by the plugin admin until 20.+Z: rude$/m,
  )
  const { stdout, stderr } = await account(app, 'list', '--suspended')
  expect([stdout, stderr]).toEqual([expect.stringMatching(/bob@.+banned\n$/), '1 account.\n'])
  expect((await account(app, 'resume', bob.id)).stdout).toContain('still banned')
  expect(await bob.tryPassword()).toBe(403)
})

test('a suspended administrator loses the sessions in which they act as others', async () => {
  const adminUserIds: string[] = []
  const app = await startApp({ plugins: [admin({ adminUserIds })] })
  const [ada, bob] = [await signUp(app, 'ada'), await signUp(app, 'bob')]
  adminUserIds.push(ada.id)
  await ada.must('admin/impersonate-user', { userId: bob.id })
  await ada.fetchToken()
  await account(app, 'suspend', ada.email)
  expect([ada.id, await ada.write(), await bob.write()]).toEqual([bob.id, 401, 200])
})

test('the status no longer asks to suspend a user at their quota who is suspended, banned or deleted', async () => {
  const adminUserIds: string[] = []
  const app = await startApp({ plugins: [admin({ adminUserIds })] }, { quota: { bytesPerDay: 1 } })
  const [ada, bob] = [await signUp(app, 'ada'), await signUp(app, 'bob')]
  for (const user of [ada, bob])
    expect([await user.write(), await user.write()]).toEqual([200, 429])
  const named = () => {
    const findings = JSON.stringify(app.node.status().fleet[0]!.findings)
    return [ada, bob].map(({ id }) => findings.includes(id))
  }
  expect(named()).toEqual([true, true])
  await account(app, 'suspend', ada.id)
  expect(named()).toEqual([false, true])
  await account(app, 'resume', ada.id)
  expect(named()).toEqual([true, true])
  adminUserIds.push(bob.id)
  await bob.must('admin/ban-user', { userId: ada.id })
  expect(named()).toEqual([false, true])
  for (const { id } of [ada, bob]) await account(app, 'delete', id)
  expect(app.node.status().fleet[0]!.findings).toEqual([])
})
