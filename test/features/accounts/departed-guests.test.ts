import { anonymous } from 'better-auth/plugins/anonymous'
import { expect, test, vi } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { account } from './commands.ts'
import { type App, findingsOf, PASSWORD, signUp, startApp, Visitor } from './scene.ts'

const plugins = () => [anonymous({ onLinkAccount: () => undefined })]

async function newGuest(app: App): Promise<Visitor> {
  const guest = new Visitor(app, 'guest')
  await guest.must('sign-in/anonymous', {})
  return guest.fetchToken()
}

test('guests whose sessions have ended do not count towards maxUsers', async () => {
  const app = await startApp({ maxUsers: 2, plugins: plugins() })
  const leaving = await newGuest(app)
  const expiring = await newGuest(app)
  const ada = { name: 'ada', email: 'ada@example.com', password: PASSWORD }
  expect(await new Visitor(app, 'ada').statusOf('sign-up/email', ada)).toBe(503)
  expect(await leaving.write()).toBe(200)
  await leaving.must('sign-out', {})
  const { adapter } = await app.auth.$context
  const where = [{ field: 'userId', value: expiring.id }]
  await adapter.updateMany({ model: 'session', where, update: { expiresAt: new Date(0) } })
  expect(await findingsOf(app)).not.toContain('of their limit')
  for (const name of ['ada', 'bob']) await signUp(app, name)
  expect(await new Visitor(app, 'guest').statusOf('sign-in/anonymous', {})).toBe(503)
})

test('a guest who cannot return is removed, unless they have an entry, a file, a team or an address', async () => {
  const data = scratchDir()
  const app = await startApp({ plugins: plugins() }, { data })
  const { state } = app.node
  const { adapter, internalAdapter } = await app.auth.$context
  const updateUser = (id: string, update: object) =>
    adapter.update({ model: 'user', where: [{ field: 'id', value: id }], update })
  const reasonsToStay: Record<string, (guest: Visitor) => Promise<unknown>> = {
    path: ({ id }) => state.set(`scores/of-${id}`, 1),
    data: ({ id }) => state.set('orders/1', { customer: id }),
    writer: ({ id }) =>
      app.node.store.write([
        {
          path: 'wall/1',
          decide: () => '1',
          by: { name: id, authenticated: true, may: () => true },
        },
      ]),
    team: (guest) => guest.newTrip('north'),
    file: ({ token }) =>
      fetch(`${app.url}/_skerry/files`, {
        method: 'POST',
        headers: { authorization: `Bearer ${token}`, connection: 'close' },
        body: 'a photo',
      }),
    // Release 0.8.0 has left the flag of a guest who got an address.
    address: ({ id }) => updateUser(id, { email: 'ada@example.com', emailVerified: true }),
    unverified: ({ id }) => updateUser(id, { email: 'bob@example.com' }),
    suspension: ({ id }) => account(app, 'suspend', id),
    provider: ({ id }) =>
      internalAdapter.linkAccount({ userId: id, providerId: 'p', accountId: id }),
  }
  const names = new Map<string, string>()
  for (const [name, leave] of Object.entries(reasonsToStay)) {
    const guest = await newGuest(app)
    await leave(guest)
    await guest.must('sign-out', {})
    names.set(guest.id, name)
  }
  names.set((await newGuest(app)).id, 'session')
  const reader = await newGuest(app)
  await reader.must('sign-out', {})
  names.set(reader.id, 'reader')
  await adapter.updateMany({ model: 'user', where: [], update: { createdAt: new Date(0) } })
  // A new guest gets their session in a later commit.
  const arriving = await newGuest(app)
  await arriving.must('sign-out', {})
  names.set(arriving.id, 'arriving')
  await app.node.close()

  const user = vi.fn()
  const next = await startApp({ plugins: plugins(), onDeleted: { user } }, { data, port: app.port })
  const listGuests = async () => {
    const rows = await (
      await next.auth.$context
    ).adapter.findMany<{ id: string }>({ model: 'user' })
    return rows.map(({ id }) => names.get(id)).sort()
  }
  await expect.poll(listGuests).not.toContain('reader')
  expect(await listGuests()).toEqual([...Object.keys(reasonsToStay), 'arriving', 'session'].sort())
  // After a restore, their device may have entries that the node lacks. It must not be told to erase them.
  expect(await reader.write()).toBe(401)
  expect(user).not.toHaveBeenCalled()
})
