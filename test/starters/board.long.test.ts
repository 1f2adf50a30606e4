import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { BrowserContextOptions, Locator } from 'playwright-core'
import { beforeEach, expect, test } from 'vitest'
import { Browser, shareChromium, storedText, whyNoChromium } from '../browser/chromium.ts'
import { answerDialogs, doubleTap, expectToFit, PHONE } from '../browser/phone.ts'
import { run } from '../cli/in-process.ts'
import { connected } from '../client/connected.ts'
import { read } from '../repo/sources.ts'
import { freePort } from '../support/free-port.ts'
import { checkTypes, imitateSafari, shareStarter, signIn, start } from './project.ts'

shareChromium()
const newBoard = shareStarter('board')

beforeEach((context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
})

const TIMEOUT = { timeout: 300_000 }
const PATIENCE = { timeout: 90_000 }

async function skerry(dir: string, words: string): Promise<void> {
  const args = words.split(' ').map((word) => (word.startsWith('data/') ? join(dir, word) : word))
  const { code, stderr } = await run(args)
  expect(code).toBe(0)
  expect(stderr).not.toContain('Warning')
}

function passwordIn(dir: string, name: string): string {
  const words = readFileSync(join(dir, 'data/passwords.txt'), 'utf8').split(/\s/)
  return words[words.indexOf(name) + 1]!
}

async function signedIn(dir: string, link: string, user: string, options?: BrowserContextOptions) {
  const browser = await Browser.open(options)
  browser.context.setDefaultTimeout(PATIENCE.timeout)
  const page = await browser.visit(link)
  answerDialogs(page, browser.failures)
  await signIn(page, user, passwordIn(dir, user))
  const closed = () => page.locator('dialog').waitFor({ state: 'detached' })
  return {
    browser,
    page,
    press: async (name: string) => {
      await page.getByRole('button', { name }).first().click()
      // Closing goes back in the history, which a reload must not overtake.
      if (name === 'Close') await closed()
    },
    shows: (text: string | RegExp) => page.getByText(text).first().waitFor(),
    texts: (selector: string) =>
      expect.poll(() => page.locator(selector).allTextContents(), PATIENCE),
    enter: async (label: string, text: string, key = 'Enter') => {
      await page.getByLabel(label).first().fill(text)
      await page.keyboard.press(key)
      if (key === 'Escape') await closed()
    },
  }
}

test(
  'in Chromium: two users edit a task in an outage, and learn what lost or was refused',
  TIMEOUT,
  async () => {
    const dir = await newBoard()
    const env = { PORT: String(await freePort()) }
    const { link, kill } = await start(dir, env)
    const [ada, bob] = [await signedIn(dir, link, 'ada'), await signedIn(dir, link, 'bob')]
    await bob.texts('nav button').toEqual(['design'])
    await bob.texts('.viewers span').toEqual(['ada is here'])
    for (const { press } of [ada, bob]) await press('Interview')
    await ada.page.getByLabel('Description').pressSequentially('Ask about prices')
    await bob.texts('.cm-ySelectionInfo').toEqual(['ada'])
    await bob.shows('Ask about prices')
    for (const { press } of [ada, bob]) await press('Close')
    await ada.page.getByText('Fix the contrast').dragTo(ada.page.locator('#doing'))
    await bob
      .texts('#doing strong')
      .toEqual([
        'Redesign the checkout',
        'Fix the contrast of error messages',
        'Interview five customers',
      ])
    for (const { page, shows } of [ada, bob]) {
      await page.getByRole('switch').click()
      await shows(/^Available offline/)
      await page.waitForFunction('navigator.serviceWorker.controller')
    }

    await kill()
    for (const [name, { page, press, enter, shows, texts }] of Object.entries({ ada, bob })) {
      const warning = await imitateSafari(page)
      await page.reload()
      await press('mobile')
      await texts('.card strong').toEqual(['Draw the empty states', 'Redesign the checkout'])
      await page.getByRole('searchbox').fill('chekout')
      await texts('.card strong').toEqual(['Redesign the checkout'])
      expect(await warning.count()).toBe(0)
      await press('Redesign')
      await enter('Add a tag', name)
      await warning.waitFor()
      await enter('Add an item', `Ask ${name}`)
      await page.getByLabel('Description').pressSequentially(`By ${name}\n`)
      await enter('Title', `Checkout of ${name}`, 'Escape')
      await shows(`Checkout of ${name}`)
    }
    for (const [day, { press, enter, texts }] of [bob, ada].entries()) {
      await press('Checkout of')
      await enter('Due', `2099-01-2${day}`, 'Escape')
      await texts('time').toEqual([`Jan 2${day}, 2099`])
    }
    await ada.press('support')
    await ada.shows('This device may lack')
    await ada.enter('Add a task', 'Too late')
    await ada.press('Too late')
    await ada.enter('Description', 'Never sent')
    await ada.press('Delete task')
    await ada.texts('.card').toEqual([])
    await ada.press('design')
    for (const name of ['Pick a typeface', 'Delete task']) await ada.press(name)
    await ada.texts('#done strong').toEqual([])
    await skerry(
      dir,
      'person change ada --remove-role member:support --token-file data/tokens.json',
    )

    // Bob delivers second, so that his device reports both his later title and his earlier date.
    await bob.page.goto('about:blank')
    await start(dir, env)
    await ada.page.reload()
    await ada.shows('was refused: you have no access')
    await ada.shows('Description: Never sent')
    await ada.shows(/^Online$/)
    await ada.texts('nav button').toEqual(['design'])
    await bob.page.goto(link)
    await bob.shows(/You have replaced.*Title: Checkout of ada/)
    await ada.press('Discard')
    await bob.shows(/A newer change.*Due: Jan 20, 2099/)
    await bob.texts('[role=alert]').toHaveLength(1)
    await bob.press('OK')
    for (const { browser, press, shows, texts } of [ada, bob]) {
      await texts('[role=alert], #done strong').toEqual([])
      await press('Checkout of bob')
      for (const name of ['ada', 'bob'])
        for (const text of [`${name} ×`, `Ask ${name}`, new RegExp(`^By ${name}$`)])
          await shows(text)
      expect(browser.failures).toEqual([])
    }
  },
)

test(
  'in Chromium, on phones: neither a double tap, a missing Enter nor a deleted task loses what a user has written',
  TIMEOUT,
  async () => {
    const dir = await newBoard()
    const { link } = await start(dir, { PORT: '0' })
    const ada = await signedIn(dir, link, 'ada', PHONE)
    const bob = await signedIn(dir, link, 'bob', PHONE)
    await bob.page.getByRole('switch').click()

    await ada.press('mobile')
    await ada.page.getByRole('searchbox').fill('checkout')
    await ada.enter('Add a task', 'Call back')
    await ada.texts('#todo strong').toContain('Call back')
    await checkDoubleTapOnCard(ada)
    await checkReloadAndBack(ada)

    await ada.press('Redesign')
    const items = ['Build a prototype', 'Test on a phone']
    await doubleTap(ada.page.getByLabel('Remove Sketch'), () =>
      ada.texts('.item label').toEqual(items),
    )
    const tags = 'dialog .tag'
    await doubleTap(ada.page.locator(tags).first(), () => ada.texts(tags).toHaveLength(1))
    await ada.enter('Title', '   ')
    const long = 'w'.repeat(80)
    for (const day of ['20277-01-01', '0027-01-01']) await ada.enter('Due', day)
    await ada.enter('Add a tag', '$set')
    await expect
      .poll(() => ada.browser.failures.splice(0), PATIENCE)
      .toEqual(["A tag can't begin with $."])
    await ada.page.getByLabel('Add a tag').fill('half')
    // A switch to another window does not end the tag.
    await ada.page.getByLabel('Add a tag').dispatchEvent('focusout')
    await ada.page.getByLabel('Add a tag').fill(long)
    await ada.press('Close')
    await ada.shows(long)
    await expectToFit(ada.page)
    await ada.press('Redesign')
    await ada.texts(tags).toHaveLength(2)
    expect(await ada.page.getByLabel('Due').inputValue()).toMatch(/^20\d\d-/)
    await ada.texts('.item label').toEqual(items)
    await ada.enter('Description', 'By Ada.')
    await expectToFit(ada.page)

    await bob.press('Redesign')
    await bob.shows('By Ada.')
    await bob.shows(/^Available offline/)
    await expect.poll(() => storedText(bob.page), PATIENCE).toContain('texts/3/')
    await bob.page.evaluate('navigator.serviceWorker.ready')
    await bob.browser.context.setOffline(true)
    await bob.page.reload()
    await bob.shows('By Ada.')
    await bob.enter('Add an item', 'Before the deletion')
    await bob.shows('Before the deletion')
    // Her own last words are no leftover.
    await ada.page.getByLabel('Description').pressSequentially('Obsolete')
    await ada.press('Delete task')
    await ada.texts('#doing strong').toEqual(['Interview five customers'])
    await bob.page.getByLabel('Description').pressSequentially('By Bob. ')
    await bob.enter('Add an item', long)
    await bob.page.getByLabel('Test on a phone', { exact: true }).click()
    await bob.page.getByLabel('Status').selectOption('done')
    await bob.press('Close')
    await bob.press('Interview')
    await bob.page.getByLabel('Priority').selectOption('2')
    await bob.press('Close')
    await ada.press('Interview')
    await ada.page.getByLabel('Priority').selectOption('0')
    await ada.press('Close')
    await ada.shows(/^Online$/)
    await ada.texts('[role=alert]').toEqual([])

    await bob.browser.context.setOffline(false)
    await bob.shows('Redesign the checkout was deleted while somebody wrote on it')
    await bob.shows('Your change to Redesign the checkout was refused: the task was deleted.')
    // The device has it all after a reload too.
    await bob.shows(/^Online$/)
    await bob.page.reload()
    await bob.shows(/^Online$/)
    const written: unknown[] = [
      expect.stringMatching(/^(?=.*By Ada)(?=.*By Bob)/s),
      long,
      'Before the deletion',
    ]
    const edits = ['Ticked', 'Status: Done', 'Priority: High']
    await bob.texts('q').toEqual(expect.arrayContaining([...written, ...edits]))
    await expectToFit(bob.page)
    for (const hasText of ['was refused', 'Copy what you need'])
      await bob.page.getByRole('alert').filter({ hasText }).getByText('Discard').click()
    await bob.press('OK')
    for (const { texts } of [ada, bob]) await texts('[role=alert]').toEqual([])
    await bob.shows(/^Online$/)
    const token = await ada.page.evaluate<string>('localStorage.token')
    const client = connected(link, { token })
    for (const kind of ['checklists', 'texts'])
      expect(await client.list(`teams/design/${kind}/3/*`)).toEqual([])

    await client.patch('teams/design/tasks/0', { due: '20277-01-01' })
    await ada.shows('20277-01-01')
    await checkLateDeletion(ada, bob, client)
    await checkRefusedDescription(dir, ada, bob)
    expect([...ada.browser.failures, ...bob.browser.failures]).toEqual([])
  },
)

type User = Awaited<ReturnType<typeof signedIn>>

/** The second tap hits neither the task that opens under the finger, nor the board once the task has closed. */
async function checkDoubleTapOnCard({ browser, page }: User) {
  // While animations stand still, any two taps are a double tap.
  const devTools = await browser.context.newCDPSession(page)
  async function tapTooSoon(button: Locator, appearing: Locator) {
    await button.click({ trial: true })
    await devTools.send('Animation.setPlaybackRate', { playbackRate: 0 })
    await button.tap()
    await page.locator('dialog').waitFor({ state: button === card ? 'visible' : 'detached' })
    const { x, y, width, height } = (await appearing.boundingBox())!
    await page.touchscreen.tap(x + width / 2, y + height / 2)
    await page.evaluate('new Promise(requestAnimationFrame)')
    await devTools.send('Animation.setPlaybackRate', { playbackRate: 1 })
  }
  const card = page.getByRole('button', { name: 'Redesign' })
  const item = page.getByLabel('Sketch the flow', { exact: true })
  await tapTooSoon(card, item)
  // Writes take effect in order, so a toggle would show before this one.
  const last = page.getByLabel('Test on a phone', { exact: true })
  for (const checked of [true, false]) {
    await last.click()
    await expect.poll(() => last.isChecked(), PATIENCE).toBe(checked)
  }
  expect(await item.isChecked()).toBe(true)
  await tapTooSoon(page.getByLabel('Close'), card)
  expect(await page.locator('dialog').count()).toBe(0)
}

/** A reload keeps the open task and what is being typed, and Back saves and closes the task. */
async function checkReloadAndBack({ page, press, texts }: User) {
  await page.getByLabel('Add a task').first().fill('Half a task')
  await page.reload()
  await texts('#todo strong').toContain('Call back')
  const inputs = await page.getByLabel('Add a task').all()
  expect(await Promise.all(inputs.map((input) => input.inputValue()))).toEqual([
    'Half a task',
    '',
    '',
  ])

  await press('Call back')
  await page.getByLabel('Title').fill('Call back today')
  await page.reload()
  await texts('#todo .card:not(.pending) strong').toContain('Call back today')
  await page.getByLabel('Title').fill('Call back soon')
  await page.goBack()
  await texts('#todo strong').toContain('Call back soon')
  expect(await page.locator('dialog').count()).toBe(0)
}

/** The team can read what was added to a description that an offline user has deleted. */
async function checkLateDeletion(ada: User, bob: User, client: ReturnType<typeof connected>) {
  await ada.page.getByRole('switch').click()
  await ada.shows(/^Available offline/)
  await ada.press('Interview')
  await ada.enter('Description', 'By Ada.')
  await ada.press('Close')
  await bob.press('Interview')
  await bob.shows('By Ada.')
  await ada.page.evaluate('navigator.serviceWorker.ready')
  await ada.browser.context.setOffline(true)
  await ada.page.reload()
  await ada.press('Interview')
  await ada.press('Delete task')
  await ada.texts('#doing strong').toEqual([])

  const countParts = async () => (await client.list('teams/design/texts/4/*')).length
  const parts = await countParts()
  await bob.page.getByLabel('Description').pressSequentially('By Bob.')
  await bob.press('Close')
  await expect.poll(countParts, PATIENCE).toBeGreaterThan(parts)
  await bob.shows(/^Online$/)
  await ada.browser.context.setOffline(false)
  await ada.shows('Your deletion has missed a newer change in Interview five customers.')
  await ada.page.reload()
  await ada.texts('q').toEqual([expect.stringContaining('By Bob.')])
  await expectToFit(ada.page)
}

/** A user who has lost their team can still read what they have added to a description offline. */
async function checkRefusedDescription(dir: string, ada: User, bob: User) {
  await ada.press('Pick a typeface')
  await ada.enter('Description', 'By Ada.')
  await bob.press('Pick a typeface')
  await bob.page.getByLabel('Description').getByText('By Ada.').waitFor()
  await expect.poll(() => storedText(bob.page), PATIENCE).toContain('texts/5/')
  await bob.browser.context.setOffline(true)
  await bob.page.reload()
  await bob.page.getByLabel('Description').getByText('By Ada.').waitFor()
  await bob.page.getByLabel('Description').pressSequentially('A serif, please.')
  await bob.press('Close')
  await bob.shows(/to send/)
  await skerry(
    dir,
    'person change bob --remove-role member:design --add-role member:support --token-file data/tokens.json',
  )
  const headers = {
    authorization: `Bearer ${await bob.page.evaluate<string>('localStorage.token')}`,
  }
  const task = new URL('/teams/design/tasks/5', bob.page.url())
  await expect
    .poll(async () => (await fetch(task, { method: 'HEAD', headers })).status, PATIENCE)
    .toBe(403)
  await bob.browser.context.setOffline(false)
  await bob.shows('was refused: you have no access')
  await bob.texts('q').toEqual(['Description: A serif, please.'])
  await expectToFit(bob.page)
}

test(
  'in Chromium: the steps of the manual add a team and a field, and the next user sees no such team',
  TIMEOUT,
  async () => {
    const guide = read('docs/start.md')
    const dir = await newBoard()
    const edits = [...guide.matchAll(/In \[(\S+)\]\S+ add this below `(.+?)`.*\n\n```\w+\n(.+)/g)]
    expect(edits).toHaveLength(3)
    for (const [, file = '', anchor = '', line] of edits) {
      const path = join(dir, file)
      writeFileSync(path, readFileSync(path, 'utf8').replace(anchor, `${anchor}\n${line}`))
    }
    await checkTypes(dir)
    const { link } = await start(dir, { PORT: '0' })
    const { browser, page, press, enter, shows, texts } = await signedIn(dir, link, 'ada')
    await texts('nav button').toEqual(['design', 'support'])
    await skerry(dir, /^npx skerry (.+)/m.exec(guide)![1]!)
    await press('sales')
    await enter('Add a task', 'Call back')
    await press('Call back')
    await enter('Owner', 'Cy', 'Escape')
    await texts('.card:not(.pending) b').toEqual(['Cy'])

    // The last words before a sign-out must reach the node.
    const second = await browser.visit(link)
    await second.getByText('Online').waitFor()
    for (const name of ['design', 'Redesign']) await press(name)
    await enter('Description', 'Back on Monday', 'Escape')
    await press('Sign out')
    await second.getByLabel('Password').waitFor()
    await signIn(page, 'bob', passwordIn(dir, 'bob'))
    await texts('nav button').toEqual(['design'])
    await press('Redesign')
    await shows('Back on Monday')

    await skerry(dir, 'person remove bob --token-file data/tokens.json')
    await shows('Your sign-in has ended')
    await signIn(page, 'ada', 'wrong')
    await shows('Not signed in')
    expect(await page.getByLabel('Your name').inputValue()).toBe('ada')
    await signIn(page, 'ada', passwordIn(dir, 'ada'))
    await texts('nav button').toHaveLength(3)
    expect(browser.failures).toEqual([])
  },
)

test(
  'in Chromium: an edit of a task that the node has lost waits, and has no Discard',
  TIMEOUT,
  async () => {
    const dir = await newBoard()
    const env = { PORT: String(await freePort()) }
    const [data, snapshot] = [join(dir, 'data'), join(dir, 'snapshot')]
    const first = await start(dir, env)
    const { page, press, enter, shows, texts } = await signedIn(dir, first.link, 'bob')
    await shows(/^Online$/)
    await first.kill()
    cpSync(data, snapshot, { recursive: true })
    const second = await start(dir, env)
    await page.reload()
    await enter('Add a task', 'Call back')
    await texts('.card:not(.pending) strong').toContain('Call back')
    await second.kill()
    await press('Call back')
    await enter('Title', 'Call back today', 'Escape')
    await shows('Call back today')
    rmSync(data, { recursive: true })
    cpSync(snapshot, data, { recursive: true })
    await start(dir, env)
    await page.reload()
    await shows('waits until the server has its lost data back')
    await texts('[role=alert] button').toEqual([])
  },
)

test(
  'in Chromium: Discard keeps the refused description of a task that the user still has',
  TIMEOUT,
  async () => {
    const dir = await newBoard()
    const access = join(dir, 'access.ts')
    writeFileSync(access, readFileSync(access, 'utf8').replace("'write', ", ''))
    const { link } = await start(dir, { PORT: '0' })
    const { press, enter, shows, texts } = await signedIn(dir, link, 'bob')
    await press('Redesign')
    await enter('Description', 'Back on Monday', 'Escape')
    await texts('[role=alert] button').toEqual(['Try again'])
    await press('Redesign')
    await enter('Title', 'Refused', 'Escape')
    await press('Discard')
    await texts('[role=alert] button').toEqual(['Try again'])
    await press('Redesign')
    await shows('Back on Monday')
  },
)

test(
  'in Chromium: a sign-out asks before it erases a task that the node has lost',
  TIMEOUT,
  async () => {
    const dir = await newBoard()
    const env = { PORT: String(await freePort()) }
    const { link, kill } = await start(dir, env)
    const { browser, page, press, enter, shows, texts } = await signedIn(dir, link, 'bob')
    await enter('Add a task', 'Made today')
    await texts('.card:not(.pending) strong').toContain('Made today')

    await kill()
    for (const lost of ['data/node', 'backups'])
      rmSync(join(dir, lost), { recursive: true, force: true })
    await start(dir, env)
    await page.reload()
    await signIn(page, 'bob', passwordIn(dir, 'bob'))
    await shows(/^Online$/)
    const question = page.waitForEvent('dialog')
    await press('Sign out')
    expect((await question).message()).toContain('exist only on this device')
    await page.getByLabel('Password').waitFor()
    expect(browser.failures).toEqual([])
  },
)
