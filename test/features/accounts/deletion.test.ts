import { readdirSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { TeamApi } from '../../../src/features/accounts/server/invite-links.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { type App, OPERATOR, PASSWORD, signUp, startApp, tokenFileWith, Visitor } from './scene.ts'

test('deleteTree deletes a path and all below it, with history and files, whatever the filters say', async () => {
  const data = scratchDir()
  const refuse = () => {
    throw new Error('notes are never deleted')
  }
  const filters = { 'users/*/notes/*': { delete: refuse } }
  const app = await startApp({}, { data, history: { '**': 5 }, fileTtlMs: 1000, filters })
  const [ada, { state, store }] = [await signUp(app, 'ada'), app.node]
  const root = `users/${ada.id}`
  const paths = ['', '/diary', '/notes/1', '/a/b/c/d/e/f', '/gone/long/ago'].map(
    (end) => root + end,
  )
  const others = [`${root}x`, `${root}x/diary`]
  const photo = await app.node.putFile(new Blob(['a photo']))
  await state.set(paths[3]!, { photo })
  for (const path of [...paths, ...others])
    for (const text of ['a', 'b']) await state.set(path, { text })
  await state.set(paths[1]!, { photo })
  await state.delete(paths[4]!)
  const hasPhoto = () =>
    readdirSync(data, { recursive: true }).join().includes(photo.$file.slice(-20))
  const versionsOf = (some: string[]) =>
    Promise.all(some.map(async (path) => (await store.history(path, { limit: 9 })).versions.length))
  expect(hasPhoto()).toBe(true)

  await ada.must('delete-user', { password: PASSWORD })
  await expect.poll(() => versionsOf(paths)).toEqual([0, 0, 0, 0, 0])
  expect(await state.keys()).toEqual(others)
  expect(await versionsOf(others)).toEqual([1, 1])
  await expect(app.node.readFile(paths[1]!, photo)).rejects.toMatchObject({ status: 404 })
  await expect.poll(hasPhoto).toBe(false)
})

test('deleteTree takes * for a segment, but not for the last', async () => {
  const refused: string[] = []
  const mistakes = ['', '*', '**', 'trips/', 'trips/*', 'trips/**']
  const app = await startApp({
    onDeleted: {
      async user(id, { deleteTree }) {
        for (const path of mistakes) await deleteTree(path).catch(() => refused.push(path))
        await deleteTree(`trips/*/members/${id}`)
      },
    },
  })
  const ada = await signUp(app, 'ada')
  for (const end of [`1/members/${ada.id}`, `2/members/${ada.id}/seen`, '2/members/bob'])
    await app.node.state.set(`trips/${end}`, 1)
  await ada.must('delete-user', {})
  await expect.poll(() => app.node.state.keys()).toEqual(['trips/2/members/bob'])
  expect(refused).toEqual(mistakes)
})

test('only a deleted account is called deleted, also beside anonymous callers, and its id is not reused', async () => {
  const lost = await signUp(await startApp(), 'cy')
  const tokenFile = tokenFileWith({ anonymous: [{ verbs: ['write'], paths: ['guests/*'] }] })
  const app = await startApp({}, { tokenFile })
  const ada = await signUp(app, 'ada')
  expect(await ada.write('guests/1')).toBe(200)
  await ada.must('delete-user', {})
  expect(await ada.write('guests/1')).toBe('account-deleted')
  expect(await lost.write('guests/1', app.url)).toBe(401)
  expect((await signUp(app, 'ada')).id).not.toBe(ada.id)
})

test('the oldest member succeeds the last owner, and a team is deleted with its last member', async () => {
  const app = await startApp()
  const [ada, bob] = [await signUp(app, 'ada'), await signUp(app, 'bob')]
  const [cy, dan] = [await signUp(app, 'cy'), await signUp(app, 'dan')]
  const trip = await ada.newTrip('north')
  const path = `trips/${trip}`
  for (const user of [bob, cy]) await ada.add(user, trip)
  await ada.add(dan, trip, 'owner')
  await ada.must('delete-user', {})
  expect(await bob.write(path)).toBe(403)
  await dan.must('delete-user', {})
  expect([await bob.write(path), await cy.write(path)]).toEqual([200, 403])
  await bob.must('delete-user', {})
  expect(await cy.write(`${path}/messages/1`)).toBe(200)
  expect(await app.node.state.keys()).toHaveLength(2)
  await cy.must('delete-user', {})
  await expect.poll(() => app.node.state.keys()).toEqual([])
})

test('with disableOrganizationDeletion, a team outlasts its members, and keeps none of their addresses', async () => {
  const app = await startApp({ teams: { disableOrganizationDeletion: true } })
  const [ada, bob] = [await signUp(app, 'ada'), await signUp(app, 'bob')]
  const trip = await ada.newTrip('north')
  await ada.add(bob, trip)
  await ada.write(`trips/${trip}/plan`)
  await bob.must('delete-user', {})
  const records = await app.node.store.notes('accounts/')
  expect(Buffer.concat(records.map(({ value }) => value)).includes(bob.email)).toBe(false)
  await ada.must('delete-user', {})
  await expect.poll(() => app.node.status()).toMatchObject({ accounts: { pendingDeletions: 0 } })
  expect(await app.node.state.keys()).toEqual([`trips/${trip}/plan`])
})

test.each(['is deleted', 'expires'])(
  'an unverified registration that %s takes its teams along, but is not called deleted',
  async (end) => {
    const lost = await signUp(await startApp(), 'ada')
    const data = scratchDir()
    const databaseHooks = {
      user: {
        create: {
          async after({ id }: { id: string }) {
            const body = { name: 'Own', slug: `own-${id}`, userId: id }
            const team = await (app.auth.api as unknown as TeamApi).createOrganization({ body })
            await app.node.state.set(`trips/${team.id}/plan`, 'north')
          },
        },
      },
    }
    let app: App = await startApp({ databaseHooks }, { data })
    await app.node.state.set(`users/${lost.id}/diary`, 'recovered')
    await new Visitor(app, 'ada').register()
    expect(await app.node.state.keys()).toHaveLength(2)
    if (end === 'expires') {
      await app.node.close()
      vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 8 * 86_400_000 })
      onTestFinished(() => void vi.useRealTimers())
      app = await startApp({ databaseHooks }, { data })
    } else
      await run(['account', 'delete', lost.email, '--url', app.url], { SKERRY_TOKEN: OPERATOR })
    await expect.poll(() => app.node.state.keys()).toEqual([`users/${lost.id}/diary`])
    expect(await lost.write(undefined, app.url)).toBe(401)
    expect((await signUp(app, 'ada')).id).toBe(lost.id)
  },
)

test('no team gets the id of a deleted one, even if the app chooses ids', async () => {
  const beforeCreateOrganization = async () => ({ data: { id: 'north' } })
  const app = await startApp({
    onDeleted: {},
    teams: { organizationHooks: { beforeCreateOrganization } },
  })
  const [ada, bob] = [await signUp(app, 'ada'), await signUp(app, 'bob')]
  expect(await ada.newTrip('north')).toBe('north')
  await ada.must('delete-user', {})
  const status = await bob.statusOf('organization/create', { name: 'North', slug: 'north' })
  expect([status, await bob.write('trips/north/plan')]).toEqual([400, 403])
})
