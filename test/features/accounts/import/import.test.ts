import { expect, test } from 'vitest'
import { containing } from '../../../server/logbook.ts'
import { account, failure } from '../commands.ts'
import { backUp, PASSWORD, signUp, startApp, Visitor } from '../scene.ts'
import { importUsers, NEWER, NEWER_HASH, OLD, shown, userNamed } from './scene.ts'

const UNVERIFIED = { emailVerified: false }

test('users keep their ids and teams, also through a backup, and no hook or mail runs', async () => {
  let hooks = 0
  const databaseHooks = { user: { create: { after: async () => void hooks++ } } }
  const app = await startApp({ databaseHooks })
  const users = [
    userNamed('ada', { id: 'auth0|1', teams: [{ id: 'north', role: 'owner', name: 'North' }] }),
    userNamed('bob', { email: 'Bob@Example.com', teams: 'north, south:owner' }),
  ]
  expect(await importUsers(app, users, '--dry-run')).toMatchObject({
    stdout: containing('Nothing was written. Users: 2 added'),
  })
  expect(await account(app, 'show', 'bob')).toMatchObject(failure('NOT_FOUND'))
  await importUsers(app, users)
  expect([hooks, app.links.size]).toEqual([0, 0])

  const restored = await (await backUp(app))()
  const ada = await new Visitor(restored, 'ada').signIn(OLD)
  const bob = await new Visitor(restored, 'bob').signIn(OLD)
  const paths = ['users/auth0|1/note', 'trips/north', 'trips/north/plan', 'trips/south/plan']
  expect(await Promise.all(paths.map((path) => ada.write(path)))).toEqual([200, 200, 200, 403])
  expect(await Promise.all(paths.map((path) => bob.write(path)))).toEqual([403, 403, 200, 200])
  expect(await ada.must('organization/list')).toMatchObject([{ id: 'north', name: 'North' }])
  await ada.add(await signUp(restored, 'eve'), 'north')
  expect((await importUsers(restored, users)).stdout).toContain('2 unchanged')
})

test('a repeated import undoes no new password, address, removal, resumption or deletion', async () => {
  const app = await startApp()
  const users = [
    userNamed('ada', { teams: 'north:owner, gone:owner' }),
    userNamed('bob', { teams: 'north' }),
    userNamed('cy', { disabled: true }),
    userNamed('dee'),
  ]
  const withoutId = [userNamed('eve', { id: undefined }), userNamed('fay', { id: undefined })]
  await importUsers(app, users)
  await importUsers(app, withoutId)
  const [ada, bob, cy] = ['ada', 'bob', 'cy'].map((name) => new Visitor(app, name))
  expect(await cy!.tryPassword(OLD)).toBe(403)
  await account(app, 'resume', 'cy')
  await ada!.signIn(OLD)
  await ada!.must('change-password', { currentPassword: OLD, newPassword: PASSWORD })
  await ada!.must('organization/remove-member', {
    organizationId: 'north',
    memberIdOrEmail: bob!.email,
  })
  await ada!.must('organization/delete', { organizationId: 'gone' })
  await (await bob!.signIn(OLD)).must('change-email', { newEmail: 'robert@example.com' })
  await bob!.openLink('robert@example.com')
  for (const user of ['dee', 'eve@example.com']) await account(app, 'delete', user)

  const again = await importUsers(app, [...users, userNamed('gus', { teams: 'gone' })])
  expect(again.stdout).toBe('Users: 1 added, 0 updated, 3 unchanged, 1 deleted, 0 refused.\n')
  expect((await importUsers(app, withoutId)).stdout).toContain('1 unchanged, 1 deleted')
  expect([await ada!.tryPassword(OLD), await ada!.tryPassword()]).toEqual([401, 200])
  expect(await shown(app, 'bob')).toMatchObject({ email: 'robert@example.com', teams: [] })
  expect(await shown(app, 'gus')).toMatchObject({ teams: [] })
  expect(await cy!.tryPassword(OLD)).toBe(200)
})

test('a newer export shuts out the imported users that it marks as deleted', async () => {
  const app = await startApp()
  await importUsers(app, [userNamed('ada')])
  await importUsers(app, [userNamed('bob', { id: undefined }), userNamed('cy', { id: undefined })])
  const deleted = { deleted_at: '2025-03-01' }
  const newer = [userNamed('ada', { ...deleted, email: null }), userNamed('dee', deleted)]
  expect((await importUsers(app, newer)).stdout).toContain('0 added, 1 updated, 0 unchanged, 1 del')
  const withoutId = [userNamed('bob', deleted), userNamed('cy', deleted), userNamed('cy')]
  await importUsers(
    app,
    withoutId.map((user) => ({ ...user, id: undefined })),
  )
  const tryPassword = (name: string) => new Visitor(app, name).tryPassword(OLD)
  const names = ['ada', 'bob', 'cy', 'dee']
  expect(await Promise.all(names.map(tryPassword))).toEqual([403, 403, 200, 401])

  await account(app, 'resume', 'ada')
  await importUsers(app, newer)
  expect(await tryPassword('ada')).toBe(200)
})

test('a newer export brings its changes to users who have not signed in', async () => {
  const app = await startApp()
  await importUsers(app, [
    userNamed('ada', UNVERIFIED),
    userNamed('bob', { passwordHash: undefined }),
    userNamed('cy'),
  ])
  const newer = { passwordHash: NEWER_HASH, teams: 'north' }
  const users = [userNamed('ada', newer), userNamed('bob', newer), userNamed('cy', { blocked: 1 })]
  expect((await importUsers(app, users)).stdout).toContain('3 updated')
  for (const name of ['ada', 'bob']) {
    const visitor = new Visitor(app, name)
    expect(await visitor.tryPassword(OLD)).toBe(401)
    expect(await (await visitor.signIn(NEWER)).write('trips/north/plan')).toBe(200)
  }
  expect(await new Visitor(app, 'cy').tryPassword(OLD)).toBe(403)
})

test('an unverified user keeps the old password by opening the link where they have typed it', async () => {
  const app = await startApp()
  await importUsers(app, [userNamed('ada', UNVERIFIED)])
  const ada = new Visitor(app, 'ada')
  expect(await ada.tryPassword(OLD)).toBe(403)
  expect(await ada.openLink()).toEqual({})
  expect((await ada.signIn(OLD)).id).toBe('ada')
})

test("the owner of an unverified address drops a stranger's password, and no import brings it back", async () => {
  const app = await startApp()
  await importUsers(app, [userNamed('ada', UNVERIFIED)])
  const [stranger, owner] = [new Visitor(app, 'ada'), new Visitor(app, 'ada')]
  expect([await stranger.tryPassword(OLD), await owner.tryPassword('wrong')]).toEqual([403, 401])
  expect(await owner.openLink()).toHaveProperty('token')
  await importUsers(app, [userNamed('ada', UNVERIFIED)])
  await importUsers(app, [userNamed('ada', UNVERIFIED)], '--verified')
  expect(await stranger.tryPassword(OLD)).toBe(401)
})

test('a verified user gets no password from an unverified row', async () => {
  const app = await startApp()
  await importUsers(app, [userNamed('ada', { passwordHash: undefined })])
  await importUsers(app, [userNamed('ada', UNVERIFIED)])
  expect(await new Visitor(app, 'ada').tryPassword(OLD)).toBe(401)
})

test("a newer export without a hash does not verify a stranger's password", async () => {
  const app = await startApp()
  await importUsers(app, [userNamed('ada', UNVERIFIED)])
  // The owner has since signed in over there by OAuth, which has dropped that password.
  await importUsers(app, [userNamed('ada', { passwordHash: undefined })])
  expect(await new Visitor(app, 'ada').tryPassword(OLD)).toBe(403)
})

test.for(['0001-01-01T00:00:00Z', '1970-01-01 00:00:00'])(
  'the zero time %s neither verifies nor drops a user',
  async (zero) => {
    const app = await startApp()
    for (const name of ['emailVerified', 'deleted_at']) {
      const result = await importUsers(app, [userNamed('a', { [name]: zero })])
      expect(result).toMatchObject(failure(`its '${name}' is neither`))
    }
  },
)

test('each bad line is named and changes nothing, and the others are imported', async () => {
  const app = await startApp()
  const ada = await signUp(app, 'ada')
  const trip = await ada.newTrip('north')
  await new Visitor(app, 'pending').register()
  await importUsers(app, [userNamed('first', { teams: 'ended:owner' })])
  await account(app, 'delete', 'first')
  await importUsers(app, [userNamed('earlier')])
  const bad: [object, string][] = [
    [userNamed('ada'), `the account ${ada.id} already has its address`],
    [userNamed('pending'), 'an unverified sign-up has its address'],
    [userNamed('a', { id: ada.id }), 'an account with another address has its id'],
    [userNamed('b', { id: 'earlier' }), 'an account with another address has its id'],
    [userNamed('c', { id: trip }), 'a team has its id'],
    [userNamed('ended'), 'a team has its id'],
    [userNamed('operator'), 'the token file uses its id'],
    [userNamed('d', { id: 'x/*' }), 'its id must be one path segment'],
    [userNamed('e', { id: null }), 'it has no id'],
    [userNamed('f', { email: '' }), 'it has no address'],
    [userNamed('g', { email: 'g@localhost' }), 'its address is not one'],
    [userNamed('h', { passwordHash: 'my plain secret' }), 'its password is not a bcrypt'],
    [userNamed('i', { teams: 'east:owner, west:boss' }), "its team 'west' has no role 'boss'"],
    [userNamed('j', { teams: '*' }), "its team '*' is invalid"],
    [userNamed('k', { teams: 'first' }), "its team 'first' has the id of a user"],
    [userNamed('l', { teams: [{ team: 'east' }] }), 'write its teams as'],
    [userNamed('m', { id: '9.0072E+15' }), 'a spreadsheet has rounded its id'],
    [userNamed('n', { name: 'n'.repeat(300_000) }), 'it has more than 262144 bytes'],
    [userNamed('o'), 'lines 19 and 20 have the same id or address'],
    [
      userNamed('o', { passwordHash: NEWER_HASH }),
      'lines 19 and 20 have the same id or address, but differ in the password',
    ],
  ]
  const good = userNamed('good', { teams: 'north:owner' })
  const { code, stdout, stderr } = await importUsers(app, [...bad.map(([user]) => user), good])
  for (const [at, [, why]] of bad.entries()) expect(stderr).toContain(`line ${at + 1}: ${why}`)
  expect(stderr).not.toContain('plain secret')
  expect([code, stdout]).toEqual([1, containing('1 added, 0 updated, 0 unchanged, 0 deleted, 20')])
  expect((await account(app, 'list')).stderr).toContain('4 accounts')
  expect([await ada.tryPassword(OLD), await ada.tryPassword()]).toEqual([401, 200])
  // Ada's team has the slug `north`, which must not lead to it.
  const visitor = await new Visitor(app, 'good').signIn(OLD)
  expect([await visitor.write('trips/north'), await visitor.write(`trips/${trip}`)]).toEqual([
    200, 403,
  ])
})

test('a user without an id is not merged into the sign-up with their address', async () => {
  const app = await startApp()
  const ada = await signUp(app, 'ada')
  const { stderr } = await importUsers(app, [userNamed('ada', { id: undefined, teams: 'north' })])
  expect(stderr).toContain('already has its address')
  expect(await ada.write('trips/north/plan')).toBe(403)
})

test('a file in which a user and a team share an id is refused whole', async () => {
  const app = await startApp()
  const users = [userNamed('a', { id: 1, teams: [2] }), userNamed('b', { id: 2 })]
  expect(await importUsers(app, users)).toMatchObject(failure("as in 'team-2'"))
  expect((await account(app, 'list')).stderr).toContain('0 accounts')
})

test('an import stops at maxUsers, and keeps the commits before', async () => {
  const app = await startApp({ maxUsers: 102 })
  const users = Array.from({ length: 103 }, (_, at) => userNamed(`u${at}`))
  const stopped = await importUsers(app, users)
  expect(stopped).toMatchObject(failure("raise 'maxUsers'"))
  expect(stopped.stderr).toContain('stopped at line 101')
  expect((await importUsers(app, users.slice(0, 102))).stdout).toContain('2 added')
})
