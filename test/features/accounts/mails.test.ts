import { once } from 'node:events'
import { emailOTP } from 'better-auth/plugins/email-otp'
import { magicLink } from 'better-auth/plugins/magic-link'
import { twoFactor } from 'better-auth/plugins/two-factor'
import { createTransport } from 'nodemailer'
import { SMTPServer } from 'smtp-server'
import { expect, onTestFinished, test } from 'vitest'
import { MailFailures } from '../../../src/features/accounts/server/mail-failures.ts'
import { freePort } from '../../support/free-port.ts'
import { hangingMailServer } from '../../support/hanging-mail-server.ts'
import { findingsOf, PASSWORD, signUp, startApp, Visitor } from './scene.ts'

const OUTAGE = 'the connection to the mail server has failed'
const closedPort = async () => `127.0.0.1:${await freePort()}`
const errorOf = (attempt: Promise<unknown>) =>
  attempt.then(
    () => expect.unreachable(),
    (error: unknown) => error,
  )

function send(url: string, from = 'app@example.com') {
  return createTransport(url).sendMail({ from, to: 'typo@example.com', text: '' })
}

/** The problem after one error for each of these recipients. */
function problemAfter(error: unknown, ...recipients: string[]): string | undefined {
  const failures = new MailFailures()
  for (const recipient of recipients) failures.failed(recipient, error)
  return failures.problem
}

test('a failed connection or login is a problem at once, a refused recipient at three addresses, and another error at three', async () => {
  const server = new SMTPServer({
    disabledCommands: ['STARTTLS'],
    disableReverseLookup: true,
    authOptional: true,
    onAuth: (_login, _session, done) => done(new Error('wrong password')),
    onMailFrom: ({ address }, _session, done) =>
      done(address.startsWith('app@') ? undefined : new Error('unknown sender')),
    onRcptTo: (_address, _session, done) => done(new Error('no such user')),
  })
  const port = await freePort()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close())
  const host = `127.0.0.1:${port}`
  const [bySmtp, byHttp, login, recipient, sender] = await Promise.all([
    errorOf(send(`smtp://${await closedPort()}`)),
    errorOf(fetch(`http://${await closedPort()}`)),
    errorOf(send(`smtp://app:wrong@${host}`)),
    errorOf(send(`smtp://${host}`)),
    errorOf(send(`smtp://${host}`, 'other@example.com')),
  ])
  for (const error of [bySmtp, byHttp]) expect(problemAfter(error, 'a')).toContain(OUTAGE)
  for (const error of [login, { statusCode: 401 }, { responseCode: 530 }])
    expect(problemAfter(error, 'a')).toContain('the login')
  expect(problemAfter(recipient, 'a', 'A', 'a', 'b', 'b')).toBeUndefined()
  expect(problemAfter(recipient, 'a', 'b', 'c')).toContain('3 addresses')
  for (const error of [sender, 'a text', null]) {
    expect(problemAfter(error, 'a', 'b')).toBeUndefined()
    expect(problemAfter(error, 'a', 'a', 'a')).toContain('its last 3 mails')
  }

  const failures = new MailFailures()
  for (const address of ['a', 'b', 'c']) {
    for (const error of [bySmtp, recipient, sender]) failures.failed(address, error)
    failures.sent()
    expect(failures.problem).toBeUndefined()
  }
})

test('each function that sends mail raises the finding, and ends it', async () => {
  const refused = await errorOf(send(`smtp://${await closedPort()}`))
  let isDown = false
  const sender = async () => {
    if (isDown) throw refused
  }
  const app = await startApp({
    emailAndPassword: { enabled: true, sendResetPassword: sender },
    user: {
      changeEmail: { enabled: true, sendChangeEmailConfirmation: sender },
      deleteUser: { enabled: true, sendDeleteAccountVerification: sender },
    },
    teams: { sendInvitationEmail: sender },
    plugins: [
      emailOTP({ sendVerificationOTP: sender }),
      magicLink({ sendMagicLink: sender }),
      twoFactor({ otpOptions: { sendOTP: sender } }),
    ],
  })
  const ada = await signUp(app, 'ada')
  const { email } = ada
  const organizationId = await ada.newTrip('north')
  const calls = {
    'request-password-reset': { email },
    'change-email': { newEmail: 'new@example.com' },
    'delete-user': { password: PASSWORD },
    'organization/invite-member': {
      email: 'bob@example.com',
      role: 'member',
      organizationId,
      resend: true,
    },
    'email-otp/request-password-reset': { email },
    'sign-in/magic-link': { email },
    'two-factor/send-otp': {},
  }
  for (const [route, body] of Object.entries(calls)) {
    for (isDown of [true, false]) {
      await ada.call(route, body)
      expect((await findingsOf(app)).includes(OUTAGE), route).toBe(isDown)
    }
  }
})

test('a mail server that hangs raises the finding once the mail times out', async () => {
  const { url } = await hangingMailServer()
  const sendVerificationEmail = async () => void (await send(`${url}?socketTimeout=100`))
  const app = await startApp({ emailVerification: { sendVerificationEmail } })
  await new Visitor(app, 'ada').register()
  expect(await findingsOf(app)).toContain(OUTAGE)
})

test.each(['links', 'codes'])(
  'a verification by %s raises the finding at its first mail',
  async (way) => {
    const url = `smtp://${await closedPort()}`
    const sender = async () => void (await send(url))
    const codes = emailOTP({ overrideDefaultEmailVerification: true, sendVerificationOTP: sender })
    const app = await startApp(
      way === 'links'
        ? { emailVerification: { sendVerificationEmail: sender } }
        : { emailVerification: {}, plugins: [codes] },
    )
    await new Visitor(app, 'ada').register()
    expect(await findingsOf(app)).toContain(OUTAGE)
  },
)
