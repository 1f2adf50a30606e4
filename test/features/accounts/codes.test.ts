import { emailOTP } from 'better-auth/plugins/email-otp'
import { twoFactor } from 'better-auth/plugins/two-factor'
import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { type App, PASSWORD, SECRET, signUp, startApp, Visitor } from './scene.ts'

/** Starts an app whose codes are too long to be found in a record by chance. */
async function appWithCodes(secret = SECRET, data?: string) {
  const codes: string[] = []
  const send = async ({ otp }: { otp: string }) => void codes.push(otp)
  const plugins = [
    emailOTP({ otpLength: 20, sendVerificationOTP: send }),
    twoFactor({ skipVerificationOnEnable: true, otpOptions: { digits: 20, sendOTP: send } }),
  ]
  return { ...(await startApp({ secret, plugins }, { data })), codes }
}

async function storedText({ node }: App): Promise<string> {
  const records = await node.store.notes('secret/accounts/verification/')
  return Buffer.concat(records.map(({ value }) => value)).toString()
}

const askForCode = (user: Visitor) =>
  user.must('email-otp/send-verification-otp', { email: user.email, type: 'sign-in' })
const tryCode = (user: Visitor, otp?: string) =>
  user.statusOf('sign-in/email-otp', { email: user.email, otp })

test('a code of emailOTP is not stored readable, also after a failed attempt, and works', async () => {
  const app = await appWithCodes()
  const ada = new Visitor(app, 'ada')
  await askForCode(ada)
  expect(await storedText(app)).not.toContain(app.codes[0])
  const { value } = JSON.parse(await storedText(app)) as { value: string }
  expect(await tryCode(ada, value)).toBe(400)
  expect(await storedText(app)).not.toContain(app.codes[0])
  expect(await tryCode(ada, app.codes[0])).toBe(200)
})

test('codes verify an address, and reset a password', async () => {
  const app = await appWithCodes()
  const ada = new Visitor(app, 'ada')
  const { email } = ada
  await ada.register()
  await ada.must('email-otp/send-verification-otp', { email, type: 'email-verification' })
  await ada.must('email-otp/verify-email', { email, otp: app.codes[0] })
  await ada.signIn()
  await ada.must('email-otp/request-password-reset', { email })
  expect(await storedText(app)).not.toContain(app.codes[1])
  await ada.must('email-otp/reset-password', { email, otp: app.codes[1], password: 'a new one!' })
  await ada.signIn('a new one!')
})

test('a code of twoFactor is not stored readable, and works', async () => {
  const app = await appWithCodes()
  await (await signUp(app, 'ada')).must('two-factor/enable', { password: PASSWORD })
  const ada = new Visitor(app, 'ada')
  await ada.tryPassword()
  await ada.must('two-factor/send-otp', {})
  expect(await storedText(app)).not.toContain(app.codes[0])
  expect(await ada.statusOf('skerry-token')).toBe(401)
  await ada.must('two-factor/verify-otp', { code: app.codes[0] })
  await ada.fetchToken()
})

test('a code that 0.7.0 has stored readable still works', async () => {
  const app = await appWithCodes()
  const ada = new Visitor(app, 'ada')
  await askForCode(ada)
  const { name } = (await app.node.store.notes('secret/accounts/'))[0]!
  const row = { ...(JSON.parse(await storedText(app)) as object), value: '123456:0' }
  await app.node.store.changeNotes(() => [{ name, value: Buffer.from(JSON.stringify(row)) }])
  expect(await tryCode(ada, '123456')).toBe(200)
})

test('after a change of the secret, an earlier code is refused, and a new one works', async () => {
  const data = scratchDir()
  const before = await appWithCodes(SECRET, data)
  await askForCode(new Visitor(before, 'ada'))
  await before.node.close()
  const app = await appWithCodes(`another ${SECRET}`, data)
  const ada = new Visitor(app, 'ada')
  expect(await tryCode(ada, before.codes[0])).toBe(403)
  await askForCode(ada)
  expect(await tryCode(ada, app.codes[0])).toBe(200)
})
