import { join } from 'node:path'
import { anonymous } from 'better-auth/plugins/anonymous'
import { emailOTP } from 'better-auth/plugins/email-otp'
import { expect, onTestFinished, test } from 'vitest'
import { addAccounts } from '../../src/better-auth.ts'
import { connect } from '../../src/client.ts'
import { createServer } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { Visitor } from '../features/accounts/scene.ts'
import { freePort } from '../support/free-port.ts'
import sessions from './abd2df5e/fake-sessions.json' with { type: 'json' }
import { tokenOf, unpack } from './abd2df5e/setup.ts'
import { opened } from './devices.ts'
import { CENTURY_MS } from './stored.ts'

// Opens what 0.8.0 was the first to store: suspensions, encrypted one-time codes, and a guest who has signed in.

const { users, code } = sessions

const passwordOf = (name: string) => `fake-password-of-${name}`

/** Starts the node in `folder` with the options that its data was made with. */
async function startClub(folder: string, data = join(folder, 'data')) {
  const port = await freePort()
  const url = `http://127.0.0.1:${port}`
  const node = await createServer({
    id: 'club',
    port,
    data,
    tokenFile: join(folder, 'tokens.json'),
    tombstoneTtlMs: CENTURY_MS,
  })
  onTestFinished(() => node.close())
  const ignore = async () => undefined
  await addAccounts(node, {
    baseURL: url,
    secret: 'fake-secret-of-the-accounts-of-the-club-app',
    roles: ['user'],
    emailAndPassword: { enabled: true },
    emailVerification: { sendVerificationEmail: ignore },
    plugins: [
      anonymous({ onLinkAccount: ignore }),
      emailOTP({ expiresIn: 7200, sendVerificationOTP: ignore }),
    ],
    rateLimit: { enabled: false },
    logger: { disabled: true },
  })
  await node.listen()
  const visit = (name: string) => new Visitor({ url, links: new Map() }, name)
  const readOwn = ({ id, token }: typeof users.ada) =>
    fetch(`${url}/users/${id}/*`, { headers: { authorization: `Bearer ${token}` } })
  return { node, port, url, visit, readOwn }
}

async function expectSuspended(bob: Visitor): Promise<void> {
  const answer = await bob.call('sign-in/email', { email: bob.email, password: passwordOf('bob') })
  expect(await answer.json()).toEqual({
    code: 'ACCOUNT_SUSPENDED',
    message: 'This account is suspended: unpaid dues',
  })
}

test('sessions that were ended stay so, and a session, a password and a mailed code still work', async () => {
  const { visit, readOwn } = await startClub(await unpack('club'))
  for (const name of ['bob', 'cy', 'guest'] as const) {
    const answer = await readOwn(users[name])
    expect(answer.status, name).toBe(401)
    expect(await answer.text(), name).not.toContain('account-deleted')
  }
  expect((await readOwn(users.ada)).status).toBe(200)
  expect((await visit('cy').signIn(passwordOf('cy'))).id).toBe(users.cy.id)
  const ada = visit('ada')
  expect(await ada.must('sign-in/email-otp', { email: ada.email, otp: code })).toMatchObject({
    user: { id: users.ada.id },
  })
})

test('a suspended user stays out, and the write on their device arrives after a resume', async () => {
  const folder = await unpack('club')
  const { node, port, url, visit } = await startClub(folder)
  await expectSuspended(visit('bob'))

  const resume = ['account', 'resume', users.bob.id, '--url', url]
  expect(await run(resume, { SKERRY_TOKEN: tokenOf('operator') })).toMatchObject({ code: 0 })
  const { token } = await visit('bob').signIn(passwordOf('bob'))
  const directory = join(folder, 'devices/bob')
  const device = opened(connect, port, { offline: 'club', directory, token })
  await device.sync.caughtUp()
  const entries = await node.state.list(`users/${users.bob.id}/*`)
  expect(entries.map(({ data }) => data)).toEqual([{ first: true, second: true }])
})

test('a suspension holds after a restore', async () => {
  const folder = await unpack('club')
  const data = join(scratchDir(), 'data')
  expect(await run(['restore', join(folder, 'backup'), '--data', data])).toMatchObject({ code: 0 })
  await expectSuspended((await startClub(folder, data)).visit('bob'))
})
