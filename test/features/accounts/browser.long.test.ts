import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { genericOAuth } from 'better-auth/plugins/generic-oauth'
import { exportJWK, generateKeyPair } from 'jose'
import Provider from 'oidc-provider'
import type { Page } from 'playwright-core'
import { SMTPServer } from 'smtp-server'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { hasChosen } from '../../../src/features/accounts/server/verification.ts'
import { Browser, shareChromium, storedText, whyNoChromium } from '../../browser/chromium.ts'
import { FILE, project, Shell } from '../../guides/guide.ts'
import { read } from '../../repo/sources.ts'
import { freePort } from '../../support/free-port.ts'
import { PASSWORD, startApp } from './scene.ts'

shareChromium()
beforeEach((context) => {
  const why = whyNoChromium()
  if (why) context.skip(why)
})

const EMAIL = 'ada@example.com'

/** Saves the files of the guide and of the recipe for guests, and builds its page. */
async function guideProject(change = (_name: string, body: string) => body) {
  const [dir, port] = [project(), await freePort()]
  const pages = read('docs/guides/sign-up.md') + read('docs/reference/guests.md')
  const guide = pages.replaceAll('8800', String(port))
  for (const [, name, body] of guide.matchAll(FILE))
    writeFileSync(join(dir, name!), change(name!, body!))
  const shell = new Shell(dir, port)
  expect(await shell.run(/```bash\n(.*?)```/s.exec(guide)![1]!)).toBe('')
  return { dir, port, shell, url: `http://127.0.0.1:${port}` }
}

/** Starts an SMTP server. `nextLink` waits for a mail, and returns its text. */
async function mailServer() {
  const [port, mails] = [await freePort(), [] as string[]]
  const server = new SMTPServer({
    disabledCommands: ['AUTH', 'STARTTLS'],
    disableReverseLookup: true,
    onData: (stream, _session, done) =>
      void text(stream).then((mail) => done(void mails.push(mail))),
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close())
  const nextLink = async () => {
    await expect.poll(() => mails.length).toBe(1)
    const [head, body] = mails.pop()!.split('\r\n\r\n')
    expect(head).toContain(`To: ${EMAIL}`)
    return body!.replaceAll('=\r\n', '').replaceAll('=3D', '=').trim()
  }
  return { url: `smtp://127.0.0.1:${port}`, nextLink }
}

const press = (page: Page, name: string) => page.getByRole('button', { name }).click()
const shows = (page: Page, view: string) =>
  expect
    .poll(() =>
      page.evaluate(
        `[...document.querySelectorAll('form, main')].filter((part) => !part.hidden).map(({ id }) => id).join()`,
      ),
    )
    .toBe(view)
const hasDiary = (page: Page, diary: string) =>
  expect.poll(() => page.getByLabel('Diary').inputValue()).toBe(diary)

async function submit(page: Page, button: string, password = PASSWORD): Promise<void> {
  await page.getByLabel('E-mail').fill(EMAIL)
  await page.getByLabel('Password', { exact: true }).fill(password)
  await press(page, button)
}

async function choosePassword(page: Page, password: string, notice: string): Promise<void> {
  await shows(page, 'choose')
  await page.getByLabel('New password').fill(password)
  await press(page, 'Save')
  await page.getByText(notice).waitFor()
}

/** Edits and leaves the field in one step, since the first value of the page's watch would replace an unsaved edit. */
async function write(page: Page, diary: string): Promise<void> {
  await page.getByLabel('Diary').waitFor()
  await page.evaluate(`{
    const field = document.getElementById('diary')
    field.value = ${JSON.stringify(diary)}
    field.dispatchEvent(new Event('change'))
  }`)
}

test("the guide's app, with real mail: sign-up, reset, an offline sign-out in two tabs, and deletion", async () => {
  const [{ shell, url }, smtp] = await Promise.all([guideProject(), mailServer()])
  const start = async () =>
    expect(await shell.run(`SMTP_URL=${smtp.url} node --env-file=.env server.mjs &\n`)).toBe(
      'ready\n',
    )
  await start()
  const [laptop, phone] = [await Browser.open(), await Browser.open()]
  const asked: string[] = []
  for (const { context } of [laptop, phone]) {
    context.on('dialog', (dialog) => {
      asked.push(dialog.message().split(' ')[0]!)
      void dialog.accept('a new password')
    })
  }
  const first = await laptop.visit(url)
  await submit(first, 'Sign up')
  // The mail can arrive before the answer, whose cookie shows that this browser has chosen the password.
  await first.getByText('Open the link in your mail.').waitFor()
  await first.evaluate('navigator.serviceWorker.ready')
  const second = await laptop.visit(await smtp.nextLink())
  for (const tab of [first, second]) await shows(tab, 'app')
  await write(first, 'sunshine')
  await hasDiary(second, 'sunshine')

  const mobile = await phone.visit(url)
  await submit(mobile, 'Forgot password')
  await mobile.goto(await smtp.nextLink())
  await choosePassword(mobile, 'a new password', 'Sign in with your new password.')
  await shows(first, 'form')
  await hasDiary(first, '')
  expect(await storedText(first)).toContain('sunshine')
  for (const page of [mobile, first]) await submit(page, 'Sign in', 'a new password')
  await hasDiary(first, 'sunshine')
  await write(first, 'rain')
  await hasDiary(mobile, 'rain')
  await shows(second, 'app')

  await shell.run('kill $!; wait\n')
  await second.reload()
  await hasDiary(second, 'rain')
  await press(second, 'Sign out')
  for (const tab of [first, second]) await shows(tab, 'form')
  const cookies = async () => (await laptop.context.cookies()).map(({ name }) => name).join()
  expect(await cookies()).toContain('session_token')
  await start()
  await second.reload()
  await expect.poll(cookies).not.toContain('session_token')
  for (const tab of [first, second]) await shows(tab, 'form')

  await submit(first, 'Sign in', 'a new password')
  await hasDiary(second, 'rain')
  await mobile.reload()
  await press(mobile, 'Delete account')
  for (const page of [first, second, mobile]) await shows(page, 'form')
  expect(asked).toEqual(['Changes', 'Delete'])

  await submit(first, 'Sign up')
  await first.getByText('Open the link in your mail.').waitFor()
  const verification = await smtp.nextLink()
  await mobile.goto(verification)
  await choosePassword(mobile, 'short', 'Password too short')
  await mobile.evaluate('localStorage.passwordToken = "expired"')
  await choosePassword(mobile, 'a third password', 'That link has expired')
  await mobile.goto(verification)
  await shows(mobile, 'choose')
  await mobile.goto(url)
  await choosePassword(mobile, 'a third password', 'Sign in with your new password.')
  await shows(mobile, 'form')
  await submit(first, 'Sign in')
  await first.getByText('Invalid email or password').waitFor()
  expect([...laptop.failures, ...phone.failures]).toEqual([])
})

/** Makes the changes that the recipe for guests describes. */
function withGuests(name: string, body: string): string {
  if (name === 'server.mjs')
    return `import { guests, throughPage } from './guests.mjs'\n${body}`
      .replace('[organization()]', '[organization(), guests(node)]')
      .replace("sendLink('Verify your address')", 'throughPage($&)')
  if (name !== 'page.js') return body
  return `import { deliverGuestWrites, followGuest } from './guest-page.js'\n${body}`
    .replace(
      /const account = followAccount\(auth, (.*)\)\n/,
      '$&await followGuest(auth, account, $1)\nObject.assign(window, { auth, account })\n',
    )
    .replace("$('form').hidden = status === 'signed-in' ||", "$('form').hidden =")
    .replace("  if (action === 'signIn')", '  await deliverGuestWrites(auth, account)\n$&')
}

test("the guide's recipe for guests delivers their unsent writes, moves their entries, and erases their storage", async () => {
  const [{ shell, url }, smtp] = await Promise.all([guideProject(withGuests), mailServer()])
  const start = () => shell.run(`SMTP_URL=${smtp.url} node --env-file=.env server.mjs &\n`)
  expect(await start()).toBe('ready\n')
  async function startGuest(browser: Browser, diary: string) {
    const page = await browser.visit(url)
    await shows(page, 'form')
    await page.evaluate('navigator.serviceWorker.ready')
    await page.evaluate(
      `auth.$fetch('/sign-in/anonymous', { method: 'POST', body: {} }).then(() => account.refresh())`,
    )
    await write(page, diary)
    await page.evaluate('account.state.client.sync.caughtUp()')
    return { page, id: await page.evaluate<string>('account.state.user.id') }
  }
  const isErased = (page: Page) =>
    expect.poll(() => page.evaluate('localStorage.guest')).toBe(undefined)

  const laptop = await Browser.open()
  const phone = await Browser.open()
  const first = await startGuest(laptop, 'sunshine')
  await submit(first.page, 'Sign up')
  const link = await smtp.nextLink()
  await first.page.getByText('Open the link in your mail.').waitFor()
  await shell.run('kill $!; wait\n')
  await write(first.page, 'written offline')
  await expect.poll(() => first.page.evaluate('account.state.client.sync.state.pending')).toBe(1)
  expect(await storedText(first.page)).toContain(`users/${first.id}/diary`)
  const photo = await first.page.evaluate(`(async ({ client, user }) => {
    const photo = await client.files.put(new Blob(['a sunset']))
    await client.set('users/' + user.id + '/photo', photo)
    return photo
  })(account.state)`)
  await first.page.close()
  await start()
  // A poor line makes the file arrive well after its entry.
  await laptop.context.route('**/_skerry/files**', (route) => route.abort(), { times: 2 })
  const page = await laptop.visit(link)
  await expect
    .poll(() => page.evaluate('window.account?.state.user?.email').catch(String))
    .toBe(EMAIL)
  await hasDiary(page, 'written offline')
  const photoText = `(async ({ user }) => {
    const headers = { authorization: 'Bearer ' + (await auth.$fetch('/skerry-token')).data.token }
    return (await fetch('/_skerry/files/users/' + user.id + '/photo', { headers })).text()
  })(account.state)`
  expect(await page.evaluate(photoText)).toBe('a sunset')
  await isErased(page)
  expect(await storedText(page)).not.toContain(`users/${first.id}/diary`)

  const second = await startGuest(phone, 'rain')
  await second.page.evaluate(`account.state.client.set('users/${second.id}/a/b/c', 'deep')`)
  // This guest knows only the hash of the photo, and gives up on its file when asked.
  await second.page.evaluate(
    `account.state.client.set('users/${second.id}/copy', { photo: ${JSON.stringify(photo)} })`,
  )
  second.page.on('dialog', (dialog) => void dialog.accept())
  await submit(second.page, 'Sign in')
  await hasDiary(second.page, 'written offline')
  await isErased(second.page)
  const ownData = (end: string) =>
    second.page.evaluate(
      `account.state.client.get('users/' + account.state.user.id + '/${end}').then(({ data }) => data)`,
    )
  expect([await ownData(`${second.id}/diary`), await ownData('a/b/c')]).toEqual(['rain', 'deep'])
  expect(await ownData('copy')).toEqual({ photo })
  await write(second.page, 'snow')
  await hasDiary(page, 'snow')
  expect([...laptop.failures, ...phone.failures]).toEqual([])
})

test('a user signs in at a real OpenID provider, whose tokens are stored encrypted', async () => {
  const [{ dir, port, url }, providerPort] = [await guideProject(), await freePort()]
  const [issuer, clientSecret] = [`http://127.0.0.1:${providerPort}`, 'the-secret-of-the-app']
  const { privateKey } = await generateKeyPair('RS256', { extractable: true })
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: 'trips',
        client_secret: clientSecret,
        redirect_uris: [`${url}/_skerry/auth/callback/company`],
      },
    ],
    jwks: { keys: [await exportJWK(privateKey)] },
    cookies: { keys: ['the key of the cookies'] },
    claims: { email: ['email', 'email_verified'], profile: ['name'] },
    issueRefreshToken: () => true,
    findAccount: (_, sub) => ({
      accountId: sub,
      claims: () => ({ sub, name: 'Ada', email: EMAIL, email_verified: true }),
    }),
  })
  let issued: Record<string, string> = {}
  provider.on('grant.success', ({ body }) => void (issued = body as typeof issued))
  const handle = provider.callback()
  const server = createServer((request, response) => {
    // The provider's own form would load a font from the internet.
    response.setHeader('content-security-policy', "default-src 'self' 'unsafe-inline'")
    void handle(request, response)
  })
  await once(server.listen(providerPort, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  const discoveryUrl = `${issuer}/.well-known/openid-configuration`
  const config = [
    {
      providerId: 'company',
      clientId: 'trips',
      clientSecret,
      discoveryUrl,
      scopes: ['openid', 'email', 'profile'],
    },
  ]
  const app = await startApp(
    { plugins: [genericOAuth({ config })] },
    { port, app: join(dir, 'site') },
  )

  const page = await (await Browser.open()).visit(url)
  const begin = async () => {
    const begun = await page.request.post(`${url}/_skerry/auth/sign-in/social`, {
      headers: { origin: url },
      data: { provider: 'company', callbackURL: '/' },
    })
    await page.goto(((await begun.json()) as { url: string }).url)
  }
  await begin()
  await page.locator('[name=login]').fill('ada')
  await page.locator('[name=password]').fill(PASSWORD)
  await press(page, 'Sign-in')
  await press(page, 'Continue')
  await write(page, 'sunshine')
  await expect
    .poll(() => app.node.state.list('users/*/diary'))
    .toMatchObject([{ data: 'sunshine' }])

  // Each sign-in proves anew that the provider was chosen in this browser.
  const proofs = async () =>
    (await page.context().cookies()).filter(({ name }) => name.includes('chosen'))
  const [proof] = await proofs()
  await page.context().clearCookies({ name: proof!.name })
  await begin()
  const [again] = await proofs()
  const headers = new Headers({ cookie: `${again!.name}=${again!.value}` })
  const context = await app.auth.$context
  expect(hasChosen(context as never, headers, { providerId: 'company', accountId: 'ada' })).toBe(
    true,
  )

  const [account] = await app.node.store.notes('accounts/account/')
  for (const kind of ['access_token', 'refresh_token', 'id_token']) {
    expect(issued).toHaveProperty(kind)
    expect(Buffer.from(account!.value).toString(), kind).not.toContain(issued[kind])
  }
  expect(await context.adapter.findMany({ model: 'account' })).toMatchObject([
    { idToken: issued['id_token'] },
  ])
})
