import { anonymous } from 'better-auth/plugins/anonymous'
import { expect, test } from 'vitest'
import { moveGuest } from '../../../src/better-auth.ts'
import type { ImportAnswer } from '../../../src/features/accounts/import-api.ts'
import { postgresStore } from '../../../src/postgres.ts'
import { RECORD } from '../../../src/store/records.ts'
import { copyStore, leaseMs, newName, timeoutMs, withPostgres } from '../postgres/scene.ts'
import { account } from './commands.ts'
import { importUsers, OLD, userNamed } from './import/scene.ts'
import { type App, OPERATOR, signUp, startApp, Visitor } from './scene.ts'

const postgres = withPostgres()

const serverOf = (name: string) =>
  startApp({}, { store: postgresStore(postgres.url, { name, leaseMs, timeoutMs }) })

test('a removal, sign-out or deletion at one server applies at the other before the next change', async () => {
  const name = newName()
  const [first, second] = [await serverOf(name), await serverOf(name)]
  const [ada, bob] = [await signUp(second, 'ada'), await signUp(second, 'bob')]
  const organizationId = await ada.newTrip('north')
  const plan = `trips/${organizationId}/plan`
  await ada.add(bob, organizationId)
  expect(await bob.write(plan, first.url)).toBe(200)
  const [adas, bobs] = [await ada.watch(plan, first.url), await bob.watch(plan, first.url)]
  await ada.must('organization/remove-member', { organizationId, memberIdOrEmail: bob.email })
  await second.node.state.set(plan, 'without Bob')
  await expect.poll(adas.received).toContain('without Bob')
  await ada.must('sign-out', {})
  await second.node.state.set(plan, 'without Ada')
  await Promise.all([adas.closed, bobs.closed])
  expect(bobs.received()).not.toContain('without')
  expect(adas.received()).not.toContain('without Ada')

  await (await ada.signIn()).must('delete-user', {})
  expect(await ada.write(plan, first.url)).toBe('account-deleted')
  await expect.poll(() => second.node.state.keys()).toEqual([])
})

test('a suspension at one server ends the sockets and sign-ins at the other', async () => {
  const name = newName()
  const [first, second] = [await serverOf(name), await serverOf(name)]
  const ada = await signUp(second, 'ada')
  const socket = await ada.watch(`users/${ada.id}/note`)
  await account(first, 'suspend', ada.email)
  expect([await ada.write(), await ada.tryPassword()]).toEqual([401, 403])
  await socket.closed
  await account(first, 'resume', ada.email)
  expect(await (await ada.signIn()).write()).toBe(200)
})

test('two servers that register one address make one user', async () => {
  const name = newName()
  const apps = [await serverOf(name), await serverOf(name)]
  await Promise.all([...apps, ...apps].map((app) => new Visitor(app, 'ada').register()))
  expect(await (await serverOf(name)).node.store.notes('accounts/')).toHaveLength(2)
})

test('a running server follows a database that is restored under it', async () => {
  const [name, backup] = [newName(), newName()]
  const app = await serverOf(name)
  const ada = await signUp(app, 'ada')
  await copyStore(postgres.url, name, backup)
  const bob = await signUp(app, 'bob')
  await copyStore(postgres.url, backup, name)
  await expect.poll(() => bob.write()).toBe(401)
  expect(await ada.write()).toBe(200)
  expect((await signUp(app, 'bob')).id).toBe(bob.id)
})

test('a deletion removes the unused uploads, whichever server has taken them', async () => {
  const name = newName()
  const apps = [await serverOf(name), await serverOf(name)]
  const ada = await signUp(apps[1]!, 'ada')
  const headers = { authorization: `Bearer ${ada.token}` }
  for (const { url } of apps)
    await fetch(`${url}/_skerry/files`, { method: 'POST', headers, body: url })
  const uploads = () => apps[0]!.node.store.notes(`${RECORD.files}upload/`)
  await expect.poll(uploads).toHaveLength(2)
  await account(apps[1]!, 'delete', ada.id)
  await expect.poll(uploads).toEqual([])
})

test("a guest's entries and files move, whichever server has taken them", async () => {
  const name = newName()
  async function start(): Promise<App> {
    const plugin = anonymous({
      onLinkAccount: (link) => moveGuest(app.node, link, ['users/{sub}']),
    })
    const store = postgresStore(postgres.url, { name, leaseMs, timeoutMs })
    const app: App = await startApp({ plugins: [plugin] }, { store })
    return app
  }
  const [first, second] = [await start(), await start()]
  const ada = await signUp(second, 'ada')
  const guest = new Visitor(second, 'ada')
  await guest.must('sign-in/anonymous', {})
  await guest.fetchToken()
  async function send({ token }: Visitor, target: string, body?: string) {
    const headers = { authorization: `Bearer ${token}` }
    const options = { headers, ...(body && { method: 'POST', body }) }
    return (await fetch(`${first.url}/${target}`, options)).text()
  }
  await send(guest, `users/${guest.id}/photo`, await send(guest, '_skerry/files', 'a photo'))
  await send(guest, `users/${guest.id}/card`, '12345678901234567890')
  await send(ada, `users/${ada.id}/card`, '1')
  expect(await guest.tryPassword()).toBe(200)
  await expect.poll(() => second.node.status()).toMatchObject({ accounts: { pendingDeletions: 0 } })
  const { text } = first.node.state
  await expect.poll(() => text.get(`users/${guest.id}/card`)).toBeFalsy()
  expect((await text.get(`users/${ada.id}/card`))?.data).toBe('1')
  expect((await text.get(`users/${ada.id}/${guest.id}/card`))?.data).toBe('12345678901234567890')
  expect(await send(ada, `_skerry/files/users/${ada.id}/photo`)).toBe('a photo')
})

test('users who are imported at two servers at once exist once, and sign in at both', async () => {
  const name = newName()
  const [first, second] = [await serverOf(name), await serverOf(name)]
  const users = ['ada', 'bob'].map((id) => userNamed(id, { teams: [{ id: 'north' }] }))
  const answers = await Promise.all(
    [first, second].map(async ({ url }) => {
      const headers = { authorization: `Bearer ${OPERATOR}` }
      const body = JSON.stringify({ users })
      const answer = await fetch(`${url}/_skerry/accounts/import`, {
        method: 'POST',
        headers,
        body,
      })
      return (await answer.json()) as ImportAnswer
    }),
  )
  const outcomes = answers.flatMap(({ results }) => results.map(({ outcome }) => outcome))
  expect(outcomes.sort()).toEqual(['added', 'added', 'unchanged', 'unchanged'])
  for (const server of [second, first])
    expect(await (await new Visitor(server, 'ada').signIn(OLD)).write('trips/north/a')).toBe(200)
  for (const server of [first, second, await serverOf(name)])
    expect((await importUsers(server, users)).stderr).toContain('the old hashes of 1 user.')
})
