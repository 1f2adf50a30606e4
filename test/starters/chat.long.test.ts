import { readFileSync } from 'node:fs'
import type { BrowserContextOptions } from 'playwright-core'
import { beforeEach, expect, test } from 'vitest'
import { Browser, shareChromium, whyNoChromium } from '../browser/chromium.ts'
import { doubleTap, expectToFit, PHONE } from '../browser/phone.ts'
import { connected } from '../client/connected.ts'
import { freePort } from '../support/free-port.ts'
import { hangingMailServer } from '../support/hanging-mail-server.ts'
import { type Mailbox, startMailServer } from '../support/mail-server.ts'
import { ChatUser, PATIENCE } from './chat-user.ts'
import { checkTypes, imitateSafari, shareStarter, start } from './project.ts'

shareChromium()
const newChat = shareStarter('chat')

beforeEach((context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
})

const TIMEOUT = { timeout: 300_000 }
const MESSAGES = '.message p'

const deleteButton = ({ page }: ChatUser, text: string) =>
  page.locator('.message', { hasText: text }).getByLabel('Delete for everybody')

interface Setting {
  readonly bobsBrowser?: BrowserContextOptions
  /** Without it, the chat prints its mails. */
  readonly smtp?: { url: string; mailbox: Mailbox }
}

/** Starts a new chat, in which Ada has made a group, and Bob has signed up by her link and joined. */
async function crew({ bobsBrowser, smtp }: Setting = {}) {
  const dir = await newChat()
  const env = { PORT: String(await freePort()), SMTP_URL: smtp?.url ?? '' }
  let app = await start(dir, env)
  const opened = new Set<string>()
  const printed: Mailbox = async (address) => {
    const next = () =>
      Array.from(app.output().matchAll(/Mail to (\S+)\n.*\n\n(\S+)\n/g))
        .filter(([, to, link]) => to === address && !opened.has(link!))
        .at(-1)?.[2]
    await expect.poll(next, PATIENCE).toBeDefined()
    const link = next()!
    opened.add(link)
    return link
  }
  const mailbox = smtp?.mailbox ?? printed
  const ada = new ChatUser(await Browser.open(), 'Ada')
  const bob = new ChatUser(await Browser.open(bobsBrowser), 'Bob')
  await ada.open(app.link)
  await ada.signUp(mailbox)
  const group = await ada.createGroup('Crew')
  const invitation = await ada.inviteLink()
  await bob.open(invitation)
  await bob.signUp(mailbox)
  await bob.press('Join')
  await bob.texts('main h2').toEqual(['Crew'])
  for (const { page } of [ada, bob]) await page.evaluate('navigator.serviceWorker.ready')
  const token = readFileSync(`${dir}/data/operator.token`, 'utf8')
  return {
    ...{ dir, ada, bob, group, invitation, mailbox },
    operator: connected(app.link, { token }),
    link: app.link,
    terminate: () => app.kill('SIGTERM'),
    stop: async () => {
      expect(app.output()).not.toMatch(/Warning|WARN|ERROR/)
      await app.kill()
    },
    restart: async (more = {}) => void (app = await start(dir, { ...env, ...more })),
  }
}

test(
  'in Chromium: two users sign up, chat through an outage, and delete their accounts',
  TIMEOUT,
  async () => {
    const { dir, ada, bob, group, link, operator, stop, restart, terminate } = await crew()
    await checkTypes(dir)
    await bob.page.getByLabel('Message').fill('Hel')
    await ada.shows('Bob is typing…')
    await bob.say('Hello <b>Ada</b>')
    await ada.texts('.typing').toEqual([])
    await ada.texts('.message b').toEqual(['Bob'])
    await ada.texts('mark').toEqual([])
    await ada.shows(/^Online$/)

    await stop()
    await bob.shows(/^Offline$/)
    for (const text of ['Typed first', 'Regretted', 'Typed second']) await bob.write(text)
    await bob.shows('Offline, 3 to send')
    await deleteButton(bob, 'Regretted').click()
    await bob.shows('Offline, 4 to send')
    await bob.page.getByLabel('Message').fill('Half a thought')
    const warning = await imitateSafari(bob.page)
    await bob.page.reload()
    await warning.waitFor()
    await bob.texts(MESSAGES).toEqual(['Hello <b>Ada</b>', 'Typed first', 'Typed second'])
    expect(await bob.page.getByLabel('Message').inputValue()).toBe('Half a thought')
    await bob.texts('.unsent small').toEqual(['Waiting', 'Waiting'])
    await bob.press('Members')
    await bob.shows('The server is out of reach')
    const bobsLink = bob.page.url()
    await bob.page.close()

    // A mail server that hangs holds up neither the sign-up, nor the other users, nor the stop at the end.
    const smtp = await hangingMailServer()
    await restart({ SMTP_URL: smtp.url })
    const cy = new ChatUser(await Browser.open(), 'Cy')
    await cy.open(link)
    await cy.register()
    await smtp.hangs
    await ada.page.reload()
    await ada.say('Arrived first')
    await ada.page.evaluate('location.hash = ""')
    await bob.open(bobsLink)
    await ada.texts('mark').toEqual(['2'])
    await ada.openGroup('Crew')
    const all = ['Hello <b>Ada</b>', 'Arrived first', 'Typed first', 'Typed second']
    for (const user of [ada, bob]) await user.texts(MESSAGES).toEqual(all)
    await ada.texts('mark').toEqual([])

    await expect.poll(() => bob.stored(), PATIENCE).toContain('Arrived first')
    await bob.deleteAccount()
    expect(await bob.stored()).not.toContain('Arrived first')
    expect(await bob.page.evaluate('JSON.stringify(localStorage)')).not.toContain('Half a thought')
    await ada.texts(MESSAGES).toEqual(['Arrived first'])
    await bob.signIn()
    await bob.shows('Invalid email or password')

    const left = async () => {
      const globs = ['users/*/read', 'groups/*/*', `groups/${group}/*/*`]
      return (await Promise.all(globs.map((glob) => operator.list(glob)))).flat().length
    }
    // Ada's read mark, name and message, and the name of the group.
    await expect.poll(left, PATIENCE).toBe(4)
    await ada.deleteAccount()
    await expect.poll(left, PATIENCE).toBe(0)
    await terminate()
    expect([...ada.browser.failures, ...bob.browser.failures]).toEqual([])
  },
)

test(
  'in Chromium, on a phone: a user scrolls back, leaves, is removed with an unsent message, and resets a password by SMTP',
  TIMEOUT,
  async () => {
    const { ada, bob, group, invitation, link, mailbox, operator } = await crew({
      bobsBrowser: PHONE,
      smtp: await startMailServer(),
    })
    await bob.page.getByLabel('All groups').click()
    const numbers = Array.from({ length: 450 }, (_, at) => String(at))
    const path = `groups/${group}/messages/*`
    await operator.batch(numbers.map((text) => ({ op: 'push', path, data: { by: 'cy', text } })))
    await bob.texts('mark').toEqual(['99+'])
    await bob.openGroup('Crew')
    await bob.texts(MESSAGES).toEqual(numbers.slice(250))
    let top = '250'
    for (const first of [50, 0]) {
      await bob.page.locator('.note').first().scrollIntoViewIfNeeded()
      await bob.texts(MESSAGES).toEqual(numbers.slice(first))
      // The view must stay at the same message. At the top, it would load one window after the other.
      const { y } = (await bob.page.getByText(top, { exact: true }).boundingBox())!
      expect(y).toBeGreaterThan(0)
      expect(y).toBeLessThan(PHONE.viewport.height)
      top = String(first)
    }
    await bob.shows('This is the start of the group.')
    await bob.say('w'.repeat(300))
    await bob.texts(MESSAGES).toEqual([...numbers, 'w'.repeat(300)])
    expect(await bob.page.evaluate('document.querySelector(".history").scrollWidth')).toBe(
      PHONE.viewport.width,
    )

    await ada.press('Members')
    await ada.press('Leave group')
    await expect
      .poll(() => ada.browser.failures.splice(0), PATIENCE)
      .toEqual([expect.stringContaining('You cannot leave the group as the only owner')])
    await ada.texts('.members b').toEqual(['Ada', 'Bob'])
    await bob.press('Members')
    await bob.texts('.members b').toHaveLength(2)
    await expectToFit(bob.page)
    await bob.press('Leave group')
    await ada.texts('.members b').toEqual(['Ada'])
    await ada.press('Close')
    await bob.shows('Start a group')
    await bob.open(invitation)
    await bob.press('Join')
    await expect
      .poll(() => bob.browser.failures.splice(0), PATIENCE)
      .toEqual(['This link is no longer valid. Ask for a new one.'])
    const newInvitation = await ada.inviteLink()
    await ada.press('Members')
    await ada.texts('.members b').toEqual(['Ada'])
    await bob.open(newInvitation)
    await bob.press('Join')
    await ada.texts('.members b').toEqual(['Ada', 'Bob'])
    await bob.shows('449')
    await expect.poll(() => bob.stored(), PATIENCE).toContain('www')
    await bob.shows(/^Online$/)

    await bob.browser.context.setOffline(true)
    await bob.page.reload()
    for (const text of ['My last words', 'My best words']) await bob.write(text)
    await bob.shows('Offline, 2 to send')
    await expectToFit(bob.page)
    await ada.press('Remove')
    await ada.texts('.members b').toEqual(['Ada'])
    await bob.browser.context.setOffline(false)
    await bob.shows('Not sent, since you are not in its group: My last words')
    await bob.shows('Start a group')
    await expect.poll(() => bob.stored(), PATIENCE).not.toContain('www')
    await bob.texts('.notices q').toHaveLength(2)
    await expectToFit(bob.page)
    await doubleTap(bob.page.getByText('Discard').first(), () =>
      bob.texts('.notices q').toHaveLength(1),
    )
    await bob.press('+ New group')
    await bob.page.getByLabel('Name of the group').fill('  ')
    await bob.press('Create')
    await expectToFit(bob.page)
    expect(await bob.page.locator('input:invalid').count()).toBe(1)
    await bob.press('Close')
    await bob.texts('.notices q').toEqual(['My best words'])
    await bob.press('Discard')
    await bob.texts('.notices q').toEqual([])

    await bob.open(newInvitation)
    await bob.shows('You are invited')
    await bob.press('Account')
    await bob.press('Sign out')
    await bob.shows('Forgot password?')
    await bob.texts('.card p').toEqual([])
    await bob.press('Forgot password?')
    await bob.page.getByLabel('E-mail').fill(bob.email)
    await bob.press('Send a link')
    await bob.open(await mailbox(bob.email))
    await bob.texts('.card button').toEqual(['Save', 'Cancel'])
    await bob.page.getByLabel('Password').fill('another password')
    await bob.press('Save')
    const saved = ['Your password is saved. Sign in with it.']
    await bob.texts('[role=alert]').toEqual(saved)
    await bob.signIn('another password')
    await bob.shows(/^Online$/)
    await bob.texts('.notices p').toEqual([])
    expect(bob.page.url()).not.toContain('token')

    // Cy signs up in one browser, and opens the mail in another.
    await bob.press('Account')
    await bob.press('Sign out')
    await bob.shows('Forgot password?')
    const cy = new ChatUser(await Browser.open(PHONE), 'Cy')
    await cy.open(link)
    await cy.register()
    await expectToFit(cy.page)
    const cyElsewhere = new ChatUser(bob.browser, 'Cy')
    const verification = await mailbox(cy.email)
    await cyElsewhere.open(verification)
    await cyElsewhere.texts('.card button').toEqual(['Save'])
    await cyElsewhere.shows('You signed up in another browser')
    await expectToFit(cyElsewhere.page)
    // Neither a new tab nor a token that has expired meanwhile leads past the password.
    await cyElsewhere.page.evaluate('localStorage.passwordToken = "expired"')
    await cyElsewhere.open(link)
    await cyElsewhere.page.getByLabel('Password').fill('a third password')
    await cyElsewhere.press('Save')
    await cyElsewhere.shows('That link has expired')
    await cyElsewhere.shows('Send a link')
    await expectToFit(cyElsewhere.page)
    await cyElsewhere.open(verification)
    await cyElsewhere.page.getByLabel('Password').fill('a third password')
    await cyElsewhere.press('Save')
    await cyElsewhere.texts('[role=alert]').toEqual(saved)
    await expectToFit(cyElsewhere.page)
    await cyElsewhere.signIn('a third password')
    await cyElsewhere.shows(/^Online$/)
    expect([...ada.browser.failures, ...bob.browser.failures]).toEqual([])
  },
)

type Crew = Awaited<ReturnType<typeof crew>>

test('in Chromium: read marks, deletes, the quota and drafts', TIMEOUT, async () => {
  const scene = await crew()
  const laptop = new ChatUser(await Browser.open(), 'Bob')
  await checkReadMarks(scene)
  await checkOfflineReading(scene, laptop)
  await checkDraftOfEndedSession(laptop)
  await checkDeletesAndQuota(scene)
  expect([scene.ada, scene.bob, laptop].flatMap(({ browser }) => browser.failures)).toEqual([])
})

/** A reader saves one mark for many messages, and the last when leaving. */
async function checkReadMarks({ ada, bob, group, operator }: Crew) {
  const marks = async () =>
    (await operator.list<Record<string, number>>('users/*/read')).map(({ data }) => data[group])
  const arrivals = async () =>
    (await operator.list<{ arrived: number }>(`groups/${group}/messages/*`)).map(
      ({ data }) => data.arrived,
    )
  // The pause after the first mark never ends.
  await bob.page.evaluate(`{
      const start = setTimeout
      globalThis.setTimeout = (call, ms) => start(call, ms === 5000 ? 1e9 : ms)
    }`)
  for (const text of ['One', 'Two', 'Three']) {
    await ada.say(text)
    await bob.shows(`Ada: ${text}`)
  }
  await bob.say('Seen')
  const [first, , third] = (await arrivals()).sort()
  expect(await marks()).toContain(first)
  await bob.page.evaluate('location.hash = ""')
  await expect.poll(marks, PATIENCE).toContain(third)
  await bob.texts('mark').toEqual([])
}

/** Reading offline does not make unread what the user has read on another device. */
async function checkOfflineReading({ ada, bob }: Crew, laptop: ChatUser) {
  await bob.page.evaluate('location.hash = ""')
  await ada.say('First')
  await bob.texts('mark').toEqual(['1'])
  await expect.poll(() => bob.stored(), PATIENCE).toContain('First')
  const link = bob.page.url()
  await bob.page.close()

  await ada.say('Second')
  await laptop.open(link)
  await laptop.signIn()
  await laptop.texts('mark').toEqual(['2'])
  await laptop.openGroup('Crew')
  await laptop.texts('mark').toEqual([])
  await laptop.shows(/^Online$/)
  await laptop.page.evaluate('location.hash = ""')

  await bob.browser.context.setOffline(true)
  await bob.open(link)
  await bob.openGroup('Crew')
  await bob.shows('Offline, 1 to send')
  await bob.page.evaluate('location.hash = ""')
  await bob.browser.context.setOffline(false)
  await bob.shows(/^Online$/)
  await ada.say('Third')
  for (const device of [bob, laptop]) {
    await device.shows('Ada: Third')
    await device.texts('mark').toEqual(['1'])
  }
}

/** Ada's sign-out on Bob's laptop leaves the draft that he had when his session ended. */
async function checkDraftOfEndedSession(bob: ChatUser) {
  const ada = new ChatUser(bob.browser, 'Ada')
  ada.page = bob.page
  await bob.openGroup('Crew')
  await bob.page.getByLabel('Message').fill('A draft of Bob')
  await bob.browser.context.clearCookies()
  await bob.page.reload()
  await bob.shows('Your session has ended')
  await ada.signIn()
  await ada.page.getByLabel('Message').fill('A draft of Ada')
  await ada.press('Account')
  await ada.press('Sign out')
  await bob.signIn()
  expect(await bob.page.getByLabel('Message').inputValue()).toBe('A draft of Bob')
  expect(await bob.page.evaluate('JSON.stringify(localStorage)')).not.toContain('A draft of Ada')
  await bob.page.close()
}

/** Authors delete their messages and owners any, and a user at the quota is told why messages wait. */
async function checkDeletesAndQuota({ ada, bob, group }: Crew) {
  await bob.openGroup('Crew')
  await ada.texts(MESSAGES).toContain('Third')
  const earlier = await ada.page.locator(MESSAGES).allTextContents()
  await ada.say('Welcome')
  for (const text of ['A typo', 'An insult']) await bob.say(text)
  await bob.shows('Welcome')
  expect(await deleteButton(bob, 'Welcome').count()).toBe(0)
  await deleteButton(bob, 'A typo').click()
  await deleteButton(ada, 'An insult').click()
  for (const user of [ada, bob]) await user.texts(MESSAGES).toEqual([...earlier, 'Welcome'])

  // One batch leaves a debt of several seconds.
  await bob.page.evaluate(`(async () => {
      const { token, user } = await (await fetch('/_skerry/auth/skerry-token')).json()
      const write = { op: 'set', path: 'groups/${group}/names/' + user.id, data: { name: 'Bob' } }
      const headers = { authorization: 'Bearer ' + token, 'content-type': 'application/json' }
      const body = JSON.stringify(Array(350).fill(write))
      const answer = await fetch('/_skerry/batch', { method: 'POST', headers, body })
      if (!answer.ok) throw new Error(await answer.text())
    })()`)
  await bob.write('One more')
  await bob.shows('You have written a lot')
  await ada.say('I can still write')
  await ada.shows('One more')
  await bob.texts('.notices p').toEqual([])
}
