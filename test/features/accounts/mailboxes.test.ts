import { expect, test, vi } from 'vitest'
import { callerPlugin } from '../../../src/features/accounts/server/database/caller.ts'
import { Mailboxes } from '../../../src/features/accounts/server/mailboxes.ts'
import { invitationRatePlugin } from '../../../src/features/accounts/server/rate-limit.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { signUp, startApp, Visitor } from './scene.ts'

function postOffice() {
  const env = new VirtualEnv()
  const failed = vi.fn()
  const mailboxes = new Mailboxes(env, failed)
  const sent: string[] = []
  const post = (to: string, kind: string, text: string, subject?: string) =>
    mailboxes.post(to, { kind, subject, send: async () => void sent.push(text) })
  return { env, failed, mailboxes, sent, post }
}

test('an address gets five mails a minute; of the others, the newest for each purpose follows', async () => {
  const { env, sent, post } = postOffice()
  for (let n = 1; n <= 20; n++) await post(n % 2 ? 'ada@a' : 'Ada@A', 'code', `code ${n}`)
  await post('bob@a', 'code', 'for Bob')
  expect(sent.splice(0)).toEqual(['code 1', 'code 2', 'code 3', 'code 4', 'code 5', 'for Bob'])
  env.advance(11_999)
  expect(sent).toEqual([])
  env.advance(1)
  expect([sent, env.timers]).toEqual([['code 20'], 0])
})

test('a flood of invitations is bounded, and delays a reset link by one turn', async () => {
  const { env, sent, post } = postOffice()
  for (let n = 0; n < 300; n++) await post('ada@a', 'invitation', 'invitation', `team ${n}`)
  await post('ada@a', 'reset', 'reset')
  for (let turn = 0; turn < 300; turn++) env.advance(12_000)
  expect([sent.indexOf('reset'), sent.length]).toEqual([6, 106])
})

test('the failure of a mail that has waited is reported, and a stop leaves no timer', async () => {
  const { env, failed, mailboxes, post } = postOffice()
  for (let n = 0; n < 5; n++) await post('ada@a', 'code', '')
  await mailboxes.post('ada@a', { kind: 'reset', send: () => Promise.reject(new Error('down')) })
  await post('ada@a', 'code', '')
  env.advance(12_000)
  await expect.poll(() => failed.mock.calls).toEqual([[new Error('down')]])
  await mailboxes.close()
  expect(env.timers).toBe(0)
})

test('a stranger who keeps asking for mails does not put off a reset link', async () => {
  const { env, sent, post } = postOffice()
  for (let n = 0; n < 6; n++) await post('ada@a', 'verification', 'verification')
  for (let second = 0; second < 24; second++) {
    for (const kind of ['verification', 'reset', 'invitation']) await post('ada@a', kind, kind)
    env.advance(1000)
  }
  expect(sent.slice(5)).toEqual(['verification', 'reset'])
})

test('a stop reports the mails that it cannot wait for', async () => {
  const { env, failed, mailboxes, post } = postOffice()
  for (let n = 0; n < 5; n++) await post('ada@a', 'code', '')
  await mailboxes.post('ada@a', { kind: 'reset', send: () => new Promise(() => undefined) })
  void mailboxes.close()
  env.advance(1999)
  expect(failed.mock.calls).toEqual([[new Error('the node stops, and may lose unsent mails: 1')]])
})

test('all routes share the limit of an address, and a stop sends what waits', async () => {
  const send = vi.fn(async () => undefined)
  const app = await startApp({
    rateLimit: { customRules: { '/**': false } },
    emailVerification: { sendVerificationEmail: send },
    emailAndPassword: { enabled: true, sendResetPassword: send },
  })
  const ada = new Visitor(app, 'ada')
  for (let n = 0; n < 3; n++) {
    await ada.register()
    await ada.must('request-password-reset', { email: ada.email })
    await ada.must('send-verification-email', { email: ada.email })
  }
  expect(send).toHaveBeenCalledTimes(5)
  await app.node.close()
  expect(send).toHaveBeenCalledTimes(7)
})

test('each user has a limit of invitations a day, which counts those sent again', async () => {
  const env = new VirtualEnv()
  const app = await startApp({
    plugins: [callerPlugin(), invitationRatePlugin(env, { size: 2, periodMs: 2000 })],
  })
  const inviter = async (name: string) => {
    const user = await signUp(app, name)
    const organizationId = await user.newTrip(name)
    const body = { email: 'cy@example.com', role: 'member', organizationId, resend: true }
    return () => user.statusOf('organization/invite-member', body)
  }
  const eve = await inviter('eve')
  const bob = await inviter('bob')
  expect([await eve(), await eve(), await eve(), await bob()]).toEqual([200, 200, 429, 200])
  env.advance(1000)
  expect(await eve()).toBe(200)
})
