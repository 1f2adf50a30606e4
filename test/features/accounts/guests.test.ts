import { anonymous, type AnonymousOptions } from 'better-auth/plugins/anonymous'
import { emailOTP } from 'better-auth/plugins/email-otp'
import { magicLink } from 'better-auth/plugins/magic-link'
import { expect, test, vi } from 'vitest'
import { moveGuest } from '../../../src/better-auth.ts'
import type { TeamApi } from '../../../src/features/accounts/server/invite-links.ts'
import { type App, PASSWORD, signUp, startApp, Visitor } from './scene.ts'

/** Starts an app with guests. Its `links` has the last link or code that was mailed to each address. */
async function appWith(guests?: AnonymousOptions) {
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const mail = async (email: string, text: string) => void app.links.set(email, text)
  const app: App = await startApp(
    {
      teams: { teams: { enabled: true } },
      inviteLinks: true,
      plugins: [
        anonymous({
          onLinkAccount: (link) => moveGuest(app.node, link, ['users/{sub}']),
          ...guests,
        }),
        magicLink({ sendMagicLink: ({ email, url }) => mail(email, url) }),
        emailOTP({ sendVerificationOTP: ({ email, otp }) => mail(email, otp) }),
      ],
      emailVerification: {
        sendVerificationEmail: ({ user, url }) => mail(user.email, url),
        autoSignInAfterVerification: true,
      },
    },
    { logger },
  )
  return { ...app, logger }
}

/** Makes a guest with a note and a trip. `asGuest` keeps the guest's token. */
async function guestAt(app: App) {
  const ada = new Visitor(app, 'ada')
  await ada.must('sign-in/anonymous', {})
  const { id, token } = await ada.fetchToken()
  const trip = await ada.newTrip('north')
  const paths = [`trips/${trip}/plan`, `users/${id}/note`]
  for (const path of paths) expect(await ada.write(path)).toBe(200)
  return { ada, trip, paths, asGuest: Object.assign(new Visitor(app, 'ada'), { id, token }) }
}

const cleaned = ({ node }: App) =>
  expect.poll(() => node.status()).toMatchObject({ accounts: { pendingDeletions: 0 } })

async function rowsOf({ auth }: App, model: string) {
  return (await auth.$context).adapter.findMany<Record<string, string>>({ model })
}

const WAYS: Record<string, (ada: Visitor) => Promise<unknown>> = {
  async password(ada) {
    await ada.register()
    expect(await ada.openLink()).toEqual({})
  },
  async 'magic link'(ada) {
    await ada.must('sign-in/magic-link', { email: 'Ada@example.com' })
    expect(await ada.openLink('Ada@example.com')).toEqual({})
  },
  async code(ada) {
    const { email, app } = ada
    await ada.must('email-otp/send-verification-otp', { email, type: 'sign-in' })
    await ada.must('sign-in/email-otp', { email, otp: app.links.get(email) })
  },
}

test.each(Object.keys(WAYS))(
  'a guest who signs up by %s keeps their team and entries, and is not called deleted',
  async (way) => {
    const app = await appWith()
    const { ada, trip, paths, asGuest } = await guestAt(app)
    await WAYS[way]!(ada)
    expect((await ada.fetchToken()).id).not.toBe(asGuest.id)
    await cleaned(app)
    expect(await app.node.state.keys()).toEqual([paths[0], `users/${ada.id}/note`])
    expect(await ada.write(`trips/${trip}`)).toBe(200)
    expect(await rowsOf(app, 'teamMember')).toMatchObject([{ userId: ada.id }])
    // A device of any release erases at exactly these two answers.
    expect(await asGuest.write()).toBe(401)
    const { token } = asGuest
    expect(await ada.must('skerry-is-deleted', { token })).toEqual({ isDeleted: false })
    // After a restore, the operator repeats each logged deletion.
    expect(app.logger.info.mock.calls.join()).not.toContain('an account was deleted')
  },
)

test('onLinkAccount runs while the guest has their teams, and only its success lets onDeleted.user run', async () => {
  const members: unknown[] = []
  const app = await appWith({
    async onLinkAccount() {
      const count = members.push((await rowsOf(app, 'member'))[0]!['userId'])
      if (count === 1) throw new Error('the entries were not moved')
    },
  })
  const { ada, paths, asGuest } = await guestAt(app)
  await signUp(app, 'ada')
  vi.spyOn(console, 'error').mockImplementationOnce(() => undefined)
  expect(await ada.tryPassword()).toBe(500)
  vi.restoreAllMocks()
  expect(await asGuest.write()).toBe(200)
  await ada.signIn()
  await expect.poll(() => app.node.state.keys()).toEqual([paths[0]])
  await cleaned(app)
  expect(members).toEqual([asGuest.id, asGuest.id])
  expect([await asGuest.write(), await ada.write(paths[0])]).toEqual([401, 200])
})

test('a double click on the sign-in does not run onLinkAccount twice at a time', async () => {
  const signIns = vi.fn(async () => undefined)
  const steps: string[] = []
  async function onLinkAccount() {
    steps.push('begins')
    await expect.poll(() => signIns.mock.calls.length).toBe(2)
    // The second sign-in is a few steps from the hook, and a request takes more.
    await new Visitor(app, 'bob').call('get-session')
    steps.push('ends')
  }
  const app = await startApp({
    plugins: [anonymous({ onLinkAccount })],
    databaseHooks: { session: { create: { after: signIns } } },
  })
  await signUp(app, 'ada')
  const { ada, trip } = await guestAt(app)
  signIns.mockClear()
  expect(await Promise.all([ada.tryPassword(), ada.tryPassword()])).toEqual([200, 200])
  expect(steps.slice(0, 2)).toEqual(['begins', 'ends'])
  expect(await (await ada.fetchToken()).write(`trips/${trip}`)).toBe(200)
})

test('the second click on the sign-in keeps its session, though the first has deleted the guest', async () => {
  const app = await appWith()
  await signUp(app, 'ada')
  const { ada, trip } = await guestAt(app)
  const guestCookies = [...ada.cookies]
  await ada.signIn()
  // The browser sent the second request before it had the first answer.
  for (const [name, value] of guestCookies) ada.cookies.set(name, value)
  expect(await (await ada.signIn()).write(`trips/${trip}`)).toBe(200)
})

test.each([false, true])(
  'a user signs in with the cookie of an ended session, if disableDeleteAnonymousUser is %s',
  async (disableDeleteAnonymousUser) => {
    const app = await appWith({ disableDeleteAnonymousUser })
    const ada = await signUp(app, 'ada')
    const endSessions = async () =>
      (await new Visitor(app, 'ada').signIn()).must('revoke-sessions', {})
    for (const way of ['magic link', 'code']) {
      await endSessions()
      await WAYS[way]!(ada)
      await ada.fetchToken()
    }
    await endSessions()
    expect(await (await ada.signIn()).write()).toBe(200)
  },
)

test('a team of both has the user once, with the higher claim, and keeps its link and invitations', async () => {
  const app = await appWith()
  const { ada, trip, asGuest } = await guestAt(app)
  const user = await signUp(app, 'ada')
  const own = await user.newTrip('south')
  const api = app.auth.api as unknown as TeamApi
  await api.addMember({ body: { organizationId: trip, userId: user.id, role: 'member' } })
  await api.addMember({ body: { organizationId: own, userId: asGuest.id, role: 'member' } })
  const { code } = await ada.must<{ code: string }>('invite-link/create', { organizationId: trip })
  const bob = await signUp(app, 'bob')
  const cy = await signUp(app, 'cy')
  const invitation = await ada.invite(cy, trip)
  await ada.signIn()
  const owner = { userId: user.id, role: 'owner' }
  expect(await rowsOf(app, 'member')).toMatchObject([owner, owner])
  await bob.must('invite-link/accept', { code })
  await cy.must('organization/accept-invitation', invitation)
})

test.each(['password', 'magic link'])(
  "a stranger's link for a sign-up by %s takes neither the guest's teams nor their session",
  async (way) => {
    const onLinkAccount = vi.fn()
    const app = await appWith({ onLinkAccount })
    const { ada, paths, asGuest } = await guestAt(app)
    await ada.register()
    await ada.must('sign-in/magic-link', { email: ada.email })
    const bob = new Visitor(app, 'bob')
    if (way === 'password') await bob.register()
    else await bob.must('sign-in/magic-link', { email: bob.email })
    const query = await ada.openLink(bob.email)
    expect(Object.keys(query)).toEqual([way === 'password' ? 'token' : 'error'])
    expect((await ada.fetchToken()).id).toBe(asGuest.id)
    expect(await rowsOf(app, 'member')).toMatchObject([{ userId: asGuest.id }])
    expect([onLinkAccount.mock.calls, await app.node.state.keys()]).toEqual([[], paths])
  },
)

test('a guest who has signed up in another browser is linked by their next sign-in', async () => {
  const app = await appWith()
  const { ada, trip } = await guestAt(app)
  await new Visitor(app, 'ada').register()
  await ada.must('reset-password', { ...(await ada.openLink()), newPassword: PASSWORD })
  expect(await (await ada.signIn()).write(`trips/${trip}`)).toBe(200)
})

test('a browser without a guest is signed in by a link that another has asked for', async () => {
  const app = await appWith()
  const laptop = new Visitor(app, 'ada')
  const phone = new Visitor(app, 'ada')
  await laptop.must('sign-in/magic-link', { email: laptop.email })
  expect(await phone.openLink()).toEqual({})
  await phone.fetchToken()
})

test('with disableDeleteAnonymousUser, the guest keeps their teams', async () => {
  const app = await appWith({ disableDeleteAnonymousUser: true })
  const { ada, paths, asGuest } = await guestAt(app)
  await WAYS['password']!(ada)
  await ada.fetchToken()
  expect([await asGuest.write(paths[0]), await ada.write(paths[0])]).toEqual([200, 403])
})

test('the plugin needs onLinkAccount, unless it deletes no guest', async () => {
  await expect(startApp({ plugins: [anonymous()] })).rejects.toMatchObject({
    code: 'SKERRY_OPTION_INVALID',
    message: expect.stringContaining('moveGuest') as string,
  })
  await startApp({ plugins: [anonymous({ disableDeleteAnonymousUser: true })] })
})

test('a guest who gets an address is a user, whom a sign-in to another account leaves alone', async () => {
  const app = await appWith()
  const { ada, paths, asGuest } = await guestAt(app)
  const readUser = async () => (await ada.must<{ user: object }>('skerry-token')).user
  await ada.must('change-email', { newEmail: ada.email })
  expect(await readUser()).toMatchObject({ isGuest: true })
  await ada.openLink()
  expect(await readUser()).toMatchObject({ id: asGuest.id, email: ada.email, isGuest: false })
  ada.email = (await signUp(app, 'bob')).email
  await ada.signIn()
  await cleaned(app)
  expect([await app.node.state.keys(), await asGuest.write()]).toEqual([paths, 200])
})

test('a guest who deletes their account loses all, like any user', async () => {
  const app = await appWith()
  const { ada } = await guestAt(app)
  await ada.must('delete-anonymous-user', {})
  await expect.poll(() => app.node.state.keys()).toEqual([])
  expect(await ada.write()).toBe('account-deleted')
})
