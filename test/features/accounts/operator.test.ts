import { expect, test, vi } from 'vitest'
import { runAnswering } from '../../cli/answering.ts'
import { containing, logbook } from '../../server/logbook.ts'
import { runningNode } from '../../server/running.ts'
import { account, command, failure } from './commands.ts'
import { signUp, startApp, tokenFileWith, Visitor } from './scene.ts'

test('show finds a user by id or address, and has no other fields', async () => {
  const app = await startApp()
  const ada = await signUp(app, 'ada')
  const trip = await ada.newTrip('north')
  expect((await account(app, 'show', 'Ada@example.com')).stdout).toBe(
    `id       ${ada.id}\nname     ada\naddress  ada@example.com (verified)\nteam     ${trip} (north): owner\n`,
  )
  expect(JSON.parse((await account(app, 'show', ada.id, '--json')).stdout)).toEqual({
    ...{ id: ada.id, name: 'ada', email: ada.email, emailVerified: true },
    teams: [{ id: trip, name: 'north', roles: ['owner'], endsWithUser: true }],
  })
})

test('delete asks first, does what the own deletion does, and can be repeated', async () => {
  const [{ logger, lines }, afterDelete] = [logbook(), vi.fn()]
  const app = await startApp({ user: { deleteUser: { afterDelete } } }, { logger })
  const [ada, bob] = [await signUp(app, 'ada'), await signUp(app, 'bob')]
  const [alone, shared] = [await ada.newTrip('alone'), await ada.newTrip('shared')]
  await ada.add(bob, shared)
  const { code, stderr } = await runAnswering('n', command(app, 'delete', ada.id))
  expect(stderr).toContain(`${ada.email}, and with it these teams: ${alone} (alone)? [y/N]`)
  expect([code, await ada.write()]).toEqual([1, 200])

  expect((await runAnswering('n', command(app, 'delete', ada.email, '--yes'))).code).toBe(0)
  expect([await ada.write(), await bob.write(`trips/${shared}`)]).toEqual(['account-deleted', 200])
  await expect.poll(() => app.node.state.get(`users/${ada.id}/note`)).toBeNull()
  expect(await account(app, 'delete', ada.id)).toMatchObject({
    code: 0,
    stdout: containing('was already deleted'),
  })
  expect(afterDelete).toHaveBeenCalledOnce()
  expect(lines.filter(([, message]) => message === 'an account was deleted')).toEqual([
    ['info', 'an account was deleted', { user: ada.id }],
  ])
  for (const unknown of ['nobody', alone])
    expect(await account(app, 'delete', unknown)).toMatchObject(failure('ACCOUNT_NOT_FOUND'))
})

test('delete fails if a hook of the app keeps the user', async () => {
  const app = await startApp({ databaseHooks: { user: { delete: { before: async () => false } } } })
  const ada = await signUp(app, 'ada')
  expect(await account(app, 'delete', ada.id)).toMatchObject(failure('has refused the deletion'))
})

test('restore-team runs the hook of the member only, and again after it has failed', async () => {
  const afterAddMember = vi.fn().mockRejectedValueOnce(new Error('the disk is full'))
  const organizationHooks = { afterAddMember, afterCreateOrganization: vi.fn() }
  const app = await startApp({
    teams: { creatorRole: 'admin', organizationHooks },
    teamRoles: { admin: ['member'] },
  })
  const [ada, bob] = [await signUp(app, 'ada'), await signUp(app, 'bob')]
  const restore = ({ email }: Visitor) => account(app, 'restore-team', 'lost', '--owner', email)
  expect(await restore(ada)).toMatchObject(failure('the disk is full'))
  expect(await restore(bob)).toMatchObject(failure('has members'))
  expect((await restore(ada)).code).toBe(0)
  expect(await restore(ada)).toMatchObject(failure('its owner can invite'))
  expect(afterAddMember).toHaveBeenCalledTimes(2)
  expect(organizationHooks.afterCreateOrganization).not.toHaveBeenCalled()
  expect([await ada.write('trips/lost/a'), await bob.write('trips/lost/a')]).toEqual([200, 403])
  await ada.add(bob, 'lost')
})

test('restore-team gives nobody a team that is not lost, and needs a verified owner', async () => {
  const app = await startApp()
  const [ada, bob, eve] = [
    await signUp(app, 'ada'),
    await signUp(app, 'bob'),
    new Visitor(app, 'eve'),
  ]
  await eve.register()
  const [kept, gone] = [await ada.newTrip('kept'), await ada.newTrip('gone')]
  await ada.must('organization/delete', { organizationId: gone })
  for (const [team, owner, why] of [
    [kept, bob.id, 'its owner can invite'],
    [gone, bob.id, 'it was deleted'],
    [ada.id, bob.id, 'the id of a user'],
    ...['*', 'a/b', '{sub}', ''].map((id) => [id, bob.id, 'one path segment'] as const),
    ['lost', eve.email, 'has not verified'],
    ['lost', 'nobody', 'ACCOUNT_NOT_FOUND'],
  ] as const)
    expect(await account(app, 'restore-team', team, '--owner', owner)).toMatchObject(failure(why))
  expect((await account(app, 'show', bob.id)).stdout).not.toContain('team')
})

test('a node without accounts says so', async () => {
  const node = await runningNode({ tokenFile: tokenFileWith() })
  for (const args of [
    ['list'],
    ['show'],
    ['suspend'],
    ['resume'],
    ['delete'],
    ['restore-team', '--owner', 'ada'],
  ])
    expect(await account(node, ...args, 'x')).toMatchObject(failure('has no accounts'))
})
