import { bearer } from 'better-auth/plugins/bearer'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { Database } from '../../../src/features/accounts/server/database/database.ts'
import { Draft } from '../../../src/features/accounts/server/database/draft.ts'
import type { Row } from '../../../src/features/accounts/server/database/tables.ts'
import { Shares } from '../../../src/features/accounts/server/shares.ts'
import { runningNode } from '../../server/running.ts'
import { type App, PASSWORD, signUp, startApp, Visitor } from './scene.ts'

const THIRD_OF_SHARE = 'x'.repeat(85_000)
const FULL = 'no room for more'

/** Commits rows to tables in which each user has the smallest share. */
async function sharedTables() {
  const { tables } = new Database((await runningNode()).store)
  const shares = new Shares(0)
  const commit = (user: string | undefined, model: string, row: Row): void => {
    const draft = new Draft(tables, { address: '10.0.0.1', user })
    draft.put(model, row.id, row)
    shares.enforce(draft)
    for (const change of draft.changes) tables.of(change.model).put(change.id, change.after)
  }
  return { tables, commit }
}

async function readStoredRows({ node }: App): Promise<Row[]> {
  const { tables } = new Database(node.store)
  await tables.open()
  return tables.models.flatMap((model) => [...tables.of(model).rows.values()])
}

test("a user's 101st session replaces the one that was used least recently, and is of bounded size", async () => {
  const app = await startApp()
  const phone = await signUp(app, 'ada')
  const laptop = await new Visitor(app, 'ada').signIn()
  const { internalAdapter } = await app.auth.$context
  await Promise.all(Array.from({ length: 98 }, () => internalAdapter.createSession(phone.id)))
  expect(await phone.write()).toBe(200)

  const body = { email: phone.email, password: PASSWORD }
  const tablet = new Visitor(app, 'ada')
  expect(await tablet.statusOf('sign-in/email', body, { 'user-agent': 'x'.repeat(9000) })).toBe(200)
  expect([await phone.write(), await laptop.write()]).toEqual([200, 401])
  const sessions = (await readStoredRows(app)).filter((row) => 'userAgent' in row)
  expect(sessions).toHaveLength(100)
  expect(Math.max(...sessions.map(({ userAgent }) => String(userAgent).length))).toBe(512)
})

test("a user's 201st socket is refused, and another user's is not", async () => {
  const app = await startApp()
  const open = async ({ token }: Visitor) => {
    const socket = new WebSocket(`${app.url}/_skerry/live?protocol=2`, ['bearer', token])
    onTestFinished(() => socket.terminate())
    await once(socket, 'message')
  }
  const eve = await signUp(app, 'eve')
  await Promise.all(Array.from({ length: 200 }, () => open(eve)))
  await expect(open(eve)).rejects.toThrow('429')
  await open(await signUp(app, 'bob'))
})

test('the rows that a request adds count towards its user, also after their team is deleted', async () => {
  const app = await startApp({ inviteLinks: true })
  const ada = await signUp(app, 'ada')
  const bob = await signUp(app, 'bob')
  const organizationId = await ada.newTrip('north')
  await ada.invite(new Visitor(app, 'cy'), organizationId)
  const { code } = await ada.must<{ code: string }>('invite-link/create', { organizationId })
  await bob.must('invite-link/accept', { code })
  const payersOf = async (field: string) =>
    (await readStoredRows(app)).filter((row) => field in row).map((row) => row['chargedTo'])
  expect(await payersOf('slug')).toEqual([ada.id])
  expect(await payersOf('inviterId')).toEqual([ada.id])
  expect(await payersOf('role')).toContain(bob.id)
  expect(JSON.stringify(await ada.must('organization/list'))).not.toContain('chargedTo')

  await ada.must('organization/delete', { organizationId })
  await expect.poll(() => app.node.status()).toMatchObject({ accounts: { pendingDeletions: 0 } })
  expect(await payersOf('model')).toEqual([ada.id])
})

test('a session in a header counts as one in a cookie does', async () => {
  const app = await startApp({ plugins: [bearer({ requireSignature: true })] })
  const ada = await signUp(app, 'ada')
  const authorization = `Bearer ${ada.cookies.get('better-auth.session_token')}`
  const team = { name: 'north', slug: 'north' }
  await new Visitor(app, 'ada').call('organization/create', team, { authorization })
  expect((await readStoredRows(app)).find((row) => 'slug' in row)).toMatchObject({
    chargedTo: ada.id,
  })
})

test('a user whose share is full adds nothing, but can make room, and others go on', async () => {
  const { commit } = await sharedTables()
  const team = (id: string, logo = THIRD_OF_SHARE) => ({ id, logo })
  for (const id of 'abc') commit('eve', 'organization', team(id))
  expect(() => commit('eve', 'organization', team('d'))).toThrow(FULL)
  expect(() => commit('eve', 'organization', team('a', THIRD_OF_SHARE.repeat(2)))).toThrow(FULL)
  commit('bob', 'organization', team('e'))
  commit('eve', 'organization', team('a', ''))
  commit('eve', 'organization', team('d'))
})

test("a guest's rows pass to a user whose share is full", async () => {
  const { tables, commit } = await sharedTables()
  for (const id of 'abc') commit('eve', 'invitation', { id, status: 'pending', THIRD_OF_SHARE })
  tables.of('user').put('guest', { id: 'guest' })
  tables.of('invitation').put('d', { id: 'd', status: 'pending', THIRD_OF_SHARE })
  const draft = new Draft(tables, { address: '10.0.0.1', user: 'eve' })
  draft.put('invitation', 'd', { ...tables.get('invitation', 'd')!, inviterId: 'eve' })
  draft.put('user', 'guest', undefined)
  expect(() => new Shares(0).enforce(draft)).not.toThrow()
})

test('the markers of deleted teams count towards the share of their maker', async () => {
  const { tables, commit } = await sharedTables()
  for (const id of 'abcd') tables.of('deleted').put(id, { id, chargedTo: 'eve', THIRD_OF_SHARE })
  expect(() => commit('eve', 'organization', { id: 'e' })).toThrow(FULL)
  commit('bob', 'organization', { id: 'e' })
})

test('answered invitations and expired links make room for new ones', async () => {
  const { tables, commit } = await sharedTables()
  const invitation = (id: string) => ({ id, status: 'pending', email: THIRD_OF_SHARE })
  for (const id of 'abc') commit('eve', 'invitation', invitation(id))
  expect(() => commit('eve', 'invitation', invitation('d'))).toThrow(FULL)
  commit('eve', 'invitation', { ...tables.get('invitation', 'b')!, status: 'canceled' })
  commit('eve', 'invitation', invitation('d'))
  expect([...tables.of('invitation').rows.keys()]).toEqual(['a', 'c', 'd'])

  const link = (id: string, year: number) => ({ id, expiresAt: `${year}-01-01`, THIRD_OF_SHARE })
  commit(undefined, 'verification', link('a', 2000))
  for (const id of 'bcd') commit(undefined, 'verification', link(id, 3000))
  expect(() => commit(undefined, 'verification', link('e', 3000))).toThrow(FULL)
})

test('a user joins at most 1,000 teams, and keeps those beyond', async () => {
  const { tables, commit } = await sharedTables()
  for (let n = 0; n < 999; n++) tables.of('member').put(`${n}`, { id: `${n}`, userId: 'eve' })
  commit('eve', 'member', { id: 'last', userId: 'eve' })
  expect(() => commit('eve', 'member', { id: 'more', userId: 'eve' })).toThrow('at most 1000 teams')
  tables.of('member').put('older', { id: 'older', userId: 'eve' })
  commit('eve', 'member', { id: 'older', userId: 'eve', role: 'owner' })
})
