// Follows docs/guides/business.md.
import { spawnSync } from 'node:child_process'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import { Browser, shareChromium, whyNoChromium } from '../browser/chromium.ts'
import { answerDialogs, doubleTap, expectToFit, PHONE } from '../browser/phone.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { read, root } from '../repo/sources.ts'
import { containing } from '../server/logbook.ts'
import { background } from '../starters/project.ts'

shareChromium()

const PATIENT = { timeout: 30_000 }

/** @param now the time at which the node's clock starts */
async function start(cwd: string, PORT = '0', now?: string) {
  const [, program = ''] = /^node (\S+)$/m.exec(read('docs/guides/business.md'))!
  const shiftMs = now === undefined ? 0 : Date.parse(now) - Date.now()
  const clock = `data:text/javascript,const { now } = Date; Date.now = () => now() + ${shiftMs}`
  const command = [process.execPath, '--import', clock, join(root, program)]
  const { kill, output } = await background(command, /Open \S+\n/, { cwd, env: { PORT } })
  return { url: new URL(/Open (\S+)/.exec(output())![1]!), stop: () => kill('SIGINT'), output }
}

async function submit(page: Page, button: string, values: Record<string, string>) {
  const form = page.getByRole('form', { name: button })
  for (const [label, value] of Object.entries(values))
    if (/Customer|Item/.test(label)) {
      const option = form.getByLabel(label).getByRole('option', { name: value })
      await form.getByLabel(label).selectOption(await option.getAttribute('value'))
    } else await form.getByLabel(new RegExp(`^${label}`)).fill(value)
  await form.getByRole('button').click()
}

const book = (page: Page, Customer: string, from: string, to: string) =>
  submit(page, 'Book', { Customer, Item: 'Saw', 'First day': from, 'Last day': to })

const listOf = (page: Page, name: string) => page.getByRole('list', { name })

const lists = (page: Page, name: string, rows: unknown[]) =>
  expect.poll(() => listOf(page, name).locator('span').allTextContents(), PATIENT).toEqual(rows)

const buttonIn = (page: Page, list: string, hasText: string, name: string) =>
  listOf(page, list).getByRole('listitem').filter({ hasText }).getByRole('button', { name })

const press = (...where: Parameters<typeof buttonIn>) => buttonIn(...where).click()

const shows = (page: Page, text: string) => page.getByText(text).first().waitFor(PATIENT)

/** Adds an operator to the token file of a stopped app, and returns their environment. */
async function addOperator(dir: string) {
  const tokenFile = join(dir, 'rental/tokens.json')
  const everything = ['--admin', '--read', '**', '--write', '**', '--delete', '**']
  const added = await run(['token', 'add', 'operator', ...everything, '--token-file', tokenFile])
  return { SKERRY_TOKEN: added.stdout.trim() }
}

/** Runs a scheduled task now, once the node has set its entry. */
const runTask = (path: string, url: URL, operator: Record<string, string>) =>
  expect
    .poll(() => run(['task', 'retry', path, '--url', url.href], operator))
    .toMatchObject({ code: 0 })

/** Waits until one reminder is left, and returns it. */
async function findOnlyReminder(url: URL, operator: Record<string, string>) {
  const list = async () => {
    const { stdout } = await run(
      ['list', 'companies/*/reminders/*', '--json', '--url', url.href],
      operator,
    )
    return JSON.parse(stdout) as { path: string; data: { dueAt: number } }[]
  }
  await expect.poll(list, PATIENT).toHaveLength(1)
  return (await list())[0]!
}

/** Starts the app with two customers and a saw. */
async function rental(now?: string) {
  const dir = scratchDir()
  const node = await start(dir, '0', now)
  const browsers: Browser[] = []
  async function signIn(name: string): Promise<Page> {
    const browser = await Browser.open(PHONE)
    browsers.push(browser)
    const page = await browser.visit(node.url.href)
    answerDialogs(page, browser.failures)
    return signInAt(page, name)
  }
  async function signInAt(page: Page, name: string): Promise<Page> {
    const [, Password = ''] = new RegExp(`^${name} .* (\\S+)$`, 'm').exec(node.output())!
    await submit(page, 'Sign in', { Name: name, Password })
    await shows(page, 'online, 0 unsent')
    return page
  }
  const ada = await signIn('ada')
  await submit(ada, 'Add customer', { Name: 'Kai' })
  await submit(ada, 'Add customer', { Name: 'Mia' })
  await submit(ada, 'Add item', { Name: 'Saw', 'Cents a day': '500' })
  return {
    ada,
    dir,
    signIn,
    signInAt,
    stop: node.stop,
    output: node.output,
    restart: (then?: string) => start(dir, node.url.port, then),
    /** Waits for an alert. */
    alerts: (text: string) =>
      expect
        .poll(() => browsers.flatMap(({ failures }) => failures.splice(0)), PATIENT)
        .toEqual([containing(text)]),
    failures: () => browsers.flatMap(({ failures }) => failures),
  }
}

test('the rental app compiles in strict mode', () => {
  const tsc = [join(root, 'node_modules/typescript-7/bin/tsc'), '-p', 'examples/rental']
  const { status, stdout } = spawnSync(process.execPath, tsc, { cwd: root, encoding: 'utf8' })
  expect({ status, stdout }).toEqual({ status: 0, stdout: '' })
})

test('a clerk invoices, cancels and removes, and the job invoices the rest', async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const { ada, dir, signIn, signInAt, stop, restart, alerts, failures } = await rental()
  await book(ada, 'Kai', '2020-01-02', '2020-01-01')
  await ada.getByText('Last daymust not be before the first day').waitFor()
  await ada.getByLabel(/^First day/).fill('2020-01-01')
  await ada.getByText('must not be before').waitFor({ state: 'detached' })
  await submit(ada, 'Add item', { Name: 'W'.repeat(101), 'Cents a day': '1000000000' })
  for (const problem of ['enter at most 100 characters', 'enter a lower price'])
    await shows(ada, problem)
  await submit(ada, 'Add item', { Name: ' ', 'Cents a day': '0' })
  for (const problem of ['Nameenter a name', 'Cents a dayenter a price']) await shows(ada, problem)
  await submit(ada, 'Add customer', { Name: ' ' })
  await ada.getByRole('form', { name: 'Add customer' }).getByText('enter a name').waitFor()
  expect(await ada.getByRole('alert').count()).toBe(0)
  await book(ada, 'Kai', '0027-01-01', '0027-01-01')
  await shows(ada, 'First dayenter a year from 2000 to 2099')
  for (const button of await ada.getByRole('button').all())
    expect((await button.boundingBox())!.height).toBeGreaterThanOrEqual(44)
  await expectToFit(ada)

  for (const Name of ['Axe', 'Drill']) await submit(ada, 'Add item', { Name, 'Cents a day': '1' })
  const items = ['Drill: 0.01 a day', 'Saw: 5.00 a day']
  await lists(ada, 'Items', ['Axe: 0.01 a day', ...items])
  await doubleTap(buttonIn(ada, 'Items', 'Axe', 'Remove'), () => lists(ada, 'Items', items))
  const choice = ada.getByRole('form', { name: 'Book' }).getByLabel('Item')
  await choice.selectOption({ label: 'Drill, 0.01 a day' })
  await press(ada, 'Items', 'Drill', 'Edit')
  const long = 'W'.repeat(100)
  await expectToFit(ada)
  await submit(ada, 'Save', { Name: long, 'Cents a day': '250' })
  await lists(ada, 'Items', ['Saw: 5.00 a day', `${long}: 2.50 a day`])
  // The clerk has chosen the item at its former price.
  expect(await choice.inputValue()).toBe('')
  await expectToFit(ada)

  const bookings = [
    ['Kai', '2020-01-01', 'Saw for Kai, 2020-01-01 to 2020-01-01: 5.00'],
    ['Kai', '2090-01-01', 'Saw for Kai, 2090-01-01 to 2090-01-01: 5.00'],
    ['Mia', '2091-01-01', 'Saw for Mia, 2091-01-01 to 2091-01-01: 5.00'],
  ] as const
  for (const [customer, day, row] of bookings) {
    await book(ada, customer, day, day)
    await shows(ada, row)
  }
  await press(ada, 'Customers', 'Mia', 'Remove')
  await alerts('the customer has bookings')
  await press(ada, 'Items', 'Saw', 'Remove')
  await alerts('the item has bookings')
  await expectToFit(ada)
  await doubleTap(buttonIn(ada, 'Bookings', 'Mia', 'Cancel'), () =>
    lists(ada, 'Bookings', [bookings[1][2], bookings[0][2]]),
  )
  await press(ada, 'Bookings', '2090', 'Invoice')
  await lists(ada, 'Bookings', [`${bookings[1][2]}, invoice 1`, bookings[0][2]])
  await submit(ada, 'Add customer', { Name: 'Noa' })
  await shows(ada, 'Noa: 0.00')
  const customers = ['Kai: 5.00 invoiced', 'Noa: 0.00 invoiced']
  await doubleTap(buttonIn(ada, 'Customers', 'Mia', 'Remove'), () =>
    lists(ada, 'Customers', customers),
  )
  await press(ada, 'Customers', 'Noa', 'Edit')
  await submit(ada, 'Save', { Name: 'Kai' })
  await shows(ada, 'Kai (1): 5.00 invoiced')
  await shows(ada, 'Saw for Kai (1), 2090')
  await ada.getByRole('option', { name: 'Kai (2)' }).waitFor({ state: 'attached' })
  await press(ada, 'Customers', 'Kai (2)', 'Remove')
  await lists(ada, 'Customers', ['Kai: 5.00 invoiced'])
  await shows(ada, 'online, 0 unsent')

  await stop()
  const operator = await addOperator(dir)
  const { url, output } = await restart()
  // One booking was past, and one is cancelled.
  const reminder = await findOnlyReminder(url, operator)
  await runTask(reminder.path, url, operator)
  await expect.poll(output).toContain('Dear Kai, your booking begins on 2090-01-01.')
  await runTask('jobs/invoices', url, operator)
  await ada.reload()
  await lists(ada, 'Bookings', [`${bookings[1][2]}, invoice 1`, `${bookings[0][2]}, invoice 2`])
  await lists(ada, 'Customers', ['Kai: 10.00 invoiced'])
  await shows(ada, 'Invoiced in all: 10.00')

  const cleo = await signIn('cleo')
  await submit(cleo, 'Add customer', { Name: 'Zoe' })
  await lists(cleo, 'Customers', ['Zoe: 0.00 invoiced'])
  await lists(cleo, 'Bookings', [])
  const secondTab = await ada.context().newPage()
  await secondTab.goto(ada.url())
  await shows(secondTab, 'Kai: 10.00 invoiced')
  await ada.getByRole('button', { name: 'Sign out' }).click()
  await ada.getByRole('form', { name: 'Sign in' }).waitFor()
  await signInAt(secondTab, 'cleo')
  await lists(secondTab, 'Customers', ['Zoe: 0.00 invoiced'])
  expect(failures()).toEqual([])
}, 240_000)

test('two clerks work offline, and one is told which calls were refused, and loses none at a sign-out', async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const { ada, signIn, stop, restart, alerts, failures } = await rental()
  await book(ada, 'Kai', '2090-01-01', '2090-01-01')
  const ofKai = 'Saw for Kai, 2090-01-01 to 2090-01-01'
  const bob = await signIn('bob')
  await lists(bob, 'Bookings', [`${ofKai}: 5.00`])
  await bob.getByRole('option', { name: 'Saw, 5.00 a day' }).waitFor({ state: 'attached' })
  await lists(bob, 'Customers', ['Kai: 0.00 invoiced', 'Mia: 0.00 invoiced'])
  await bob.evaluate('navigator.serviceWorker.ready')

  await stop()
  await book(ada, 'Kai', '2089-05-01', '2089-05-03')
  await book(bob, 'Kai', '2089-05-03', '2089-05-04')
  const ofAda = 'Saw for Kai, 2089-05-01 to 2089-05-03: 15.00'
  const ofBob = 'Saw for Kai, 2089-05-03 to 2089-05-04: 10.00'
  await lists(bob, 'Bookings', [`${ofKai}: 5.00`, ofBob])
  await bob.reload()
  await shows(bob, 'offline, 1 unsent')
  await lists(bob, 'Waiting calls', ['Waiting: Book Saw for Kai, 2089-05-03 to 2089-05-04'])
  for (const [page, own] of [
    [ada, ofAda],
    [bob, ofBob],
  ] as const) {
    await press(page, 'Bookings', ofKai, 'Invoice')
    await lists(page, 'Bookings', [`${ofKai}: 5.00, invoice to come`, own])
    await shows(page, 'Invoiced in all: 5.00')
  }
  await press(ada, 'Customers', 'Mia', 'Remove')
  await book(bob, 'Mia', '2090-02-01', '2090-02-01')
  await book(bob, 'Kai', '2090-03-01', '2090-03-01')
  await shows(bob, 'Saw for Kai, 2090-03-01 to 2090-03-01: 5.00')
  await submit(bob, 'Add item', { Name: 'Axe' })
  await shows(bob, 'enter a price')
  for (const [page, price] of [
    [ada, '6'],
    [bob, '7'],
  ] as const) {
    await press(page, 'Items', 'Saw', 'Edit')
    await submit(page, 'Save', { 'Cents a day': `${price}00` })
    await lists(page, 'Items', [`Saw: ${price}.00 a day`])
    await press(page, 'Customers', 'Kai', 'Edit')
    await submit(page, 'Save', { Name: page === ada ? 'Kay' : 'Cai' })
  }
  await shows(bob, 'offline, 6 unsent')
  await bob.getByRole('button', { name: 'Sign out' }).click()
  await alerts('some changes exist only on this device')

  // Bob's page is away meanwhile, so that Ada's calls arrive first.
  await bob.goto('about:blank')
  const { url } = await restart()
  await ada.reload()
  await shows(ada, 'online, 0 unsent')
  await bob.goto(url.href)
  await shows(bob, `Refused: Invoice ${ofKai}: the booking was cancelled, or has an invoice`)
  await shows(bob, 'Refused: Book Saw for Mia, 2090-02-01 to 2090-02-01: there is no such customer')
  await shows(bob, '2090-03-01: the price is now 6.00 a day, not 5.00')
  await shows(bob, 'Refused: Change Saw to Saw, 7.00 a day: a colleague has changed the item')
  await shows(bob, 'Refused: Rename Kai to Cai: a colleague has changed the customer')
  await shows(bob, '2089-05-03 to 2089-05-04: Saw is booked from 2089-05-01 to 2089-05-03')
  await expectToFit(bob)
  for (const page of [ada, bob]) {
    await lists(
      page,
      'Bookings',
      [`${ofKai}: 5.00, invoice 1`, ofAda].map((row) => row.replace('Kai', 'Kay')),
    )
    await lists(page, 'Customers', ['Kay: 5.00 invoiced'])
    await lists(page, 'Items', ['Saw: 6.00 a day'])
  }
  await lists(bob, 'Waiting calls', [])
  expect(await ada.getByRole('alert').count()).toBe(0)
  const clash = bob.getByRole('alert').filter({ hasText: 'is booked' })
  await clash.getByRole('button', { name: 'Discard' }).click()
  await clash.waitFor({ state: 'detached' })
  await bob.getByRole('button', { name: 'Sign out' }).click()
  await alerts('some changes exist only on this device')
  expect(failures()).toEqual([])
}, 240_000)

test('a restored node gives out no invoice number until its operator resumes', async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const { ada, dir, signInAt, stop, restart, failures } = await rental()
  const ended = 'Saw for Kai, 2020-01-01 to 2020-01-01'
  const coming = 'Saw for Mia, 2090-01-01 to 2090-01-01'
  await book(ada, 'Kai', '2020-01-01', '2020-01-01')
  await shows(ada, ended)
  await book(ada, 'Mia', '2090-01-01', '2090-01-01')
  await shows(ada, coming)
  await shows(ada, 'online, 0 unsent')

  await stop()
  const data = join(dir, 'rental/data')
  const backup = join(dir, 'backup')
  await run(['backup', backup, '--data', data])
  rmSync(data, { recursive: true })
  await run(['restore', backup, '--data', data])
  const operator = await addOperator(dir)
  const paused = await restart()
  await ada.reload()
  await signInAt(ada, 'ada')
  await press(ada, 'Bookings', 'Mia', 'Invoice')
  await shows(ada, 'online, 1 unsent')
  await lists(ada, 'Bookings', [`${coming}: 5.00, invoice to come`, `${ended}: 5.00`])

  // Without a page, the job is first after the resume.
  await ada.goto('about:blank')
  const resume = ['recover', '--resume', '--url', paused.url.href]
  expect(await run(resume, operator)).toMatchObject({ code: 0 })
  await runTask('jobs/invoices', paused.url, operator)
  const invoices = ['list', 'companies/*/invoices/*', '--url', paused.url.href]
  await expect.poll(async () => (await run(invoices, operator)).stdout).toContain('number')
  await ada.goto(paused.url.href)
  await lists(ada, 'Bookings', [`${coming}: 5.00, invoice 2`, `${ended}: 5.00, invoice 1`])
  expect(failures()).toEqual([])
}, 240_000)

test("after a downtime, reminders and invoices go by the company's date, and a clerk sees each of their companies, a booking without a customer, and a colleague's unsent work", async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const yesterday = Temporal.Now.plainDateISO('UTC').subtract({ days: 1 })
  const next = yesterday.add({ days: 1 }).toString()
  const later = yesterday.add({ days: 3 }).toString()
  const { ada, dir, signInAt, stop, restart, output, failures } = await rental(
    `${yesterday.toString()}T12:00Z`,
  )
  const days = ['2090-01-01', later, next]
  for (const day of days) {
    await book(ada, 'Kai', day, day)
    await shows(ada, `Saw for Kai, ${day}`)
  }
  await expect.poll(output, PATIENT).toContain(`Dear Kai, your booking begins on ${next}.`)
  await shows(ada, 'online, 0 unsent')
  await stop()
  await submit(ada, 'Add customer', { Name: 'Noa' })
  await shows(ada, 'offline, 1 unsent')

  // The operator deletes the customers, removes Ada, and gives Bob a second company.
  const node = await createServer({ data: join(dir, 'rental/data') })
  await node.state.delete('companies/north/customers/*')
  await node.close()
  const tokenFile = join(dir, 'rental/tokens.json')
  const tokens = JSON.parse(readFileSync(tokenFile, 'utf8')) as { people: { roles: string[] }[] }
  tokens.people.shift()
  tokens.people[0]!.roles.unshift('clerk:south')
  writeFileSync(tokenFile, JSON.stringify(tokens))
  const operator = await addOperator(dir)

  // In Oslo, this is the day after the later booking.
  const restarted = await restart(`${later}T23:30Z`)
  const reminder = await findOnlyReminder(restarted.url, operator)
  expect(reminder.data.dueAt).toBe(Date.parse('2089-12-31T09:00+01:00'))
  expect(restarted.output()).not.toContain('Dear')
  await ada.reload()
  const bob = await signInAt(ada, 'bob')
  await lists(bob, 'Bookings', [
    'Saw for (no customer), 2090-01-01 to 2090-01-01: 5.00',
    ...[later, next].map((day) => containing(`${day}: 5.00, invoice`)),
  ])
  expect(await bob.locator('h1').allTextContents()).toEqual(
    expect.arrayContaining(['north', 'south']),
  )
  await lists(bob, 'Customers', [])
  await shows(bob, '1 until ada signs in here')
  expect(failures()).toEqual([])
}, 240_000)
