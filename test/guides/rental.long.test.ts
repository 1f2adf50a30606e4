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
import { background } from '../starters/project.ts'

shareChromium()

const PATIENT = { timeout: 30_000 }

async function start(cwd: string, PORT = '0') {
  const [, program = ''] = /^node (\S+)$/m.exec(read('docs/guides/business.md'))!
  const command = [process.execPath, join(root, program)]
  const { kill, output } = await background(command, /Open \S+\n/, { cwd, env: { PORT } })
  return { url: new URL(/Open (\S+)/.exec(output())![1]!), stop: () => kill('SIGINT'), output }
}

async function submit(page: Page, button: string, values: Record<string, string>) {
  const form = page.getByRole('form', { name: button })
  for (const [label, value] of Object.entries(values))
    if (/Customer|Item/.test(label)) await form.getByLabel(label).selectOption({ label: value })
    else await form.getByLabel(new RegExp(`^${label}`)).fill(value)
  await form.getByRole('button').click()
}

const book = (page: Page, Customer: string, from: string, to: string) =>
  submit(page, 'Book', { Customer, Item: 'Saw', 'First day': from, 'Last day': to })

const listOf = (page: Page, name: string) => page.getByRole('list', { name })

const lists = (page: Page, name: string, rows: string[]) =>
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

/** Starts the app with two customers and a saw. */
async function rental() {
  const dir = scratchDir()
  const node = await start(dir)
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
    restart: () => start(dir, node.url.port),
    failures: () => browsers.flatMap(({ failures }) => failures),
  }
}

test('the rental app compiles in strict mode', () => {
  const tsc = [join(root, 'node_modules/typescript-7/bin/tsc'), '-p', 'examples/rental']
  const { status, stdout } = spawnSync(process.execPath, tsc, { cwd: root, encoding: 'utf8' })
  expect({ status, stdout }).toEqual({ status: 0, stdout: '' })
})

test('two clerks book one item offline, and one is told why not', async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const { ada, signIn, stop, restart, failures } = await rental()
  const bob = await signIn('bob')
  await bob.getByRole('option', { name: 'Saw' }).waitFor({ state: 'attached' })
  await lists(bob, 'Customers', ['Kai: 0.00 invoiced', 'Mia: 0.00 invoiced'])
  await bob.evaluate('navigator.serviceWorker.ready')

  await stop()
  await book(ada, 'Kai', '2090-05-01', '2090-05-03')
  await book(bob, 'Mia', '2090-05-03', '2090-05-04')
  const ofAda = 'Saw for Kai, 2090-05-01 to 2090-05-03: 15.00'
  const ofBob = 'Saw for Mia, 2090-05-03 to 2090-05-04: 10.00'
  await lists(ada, 'Bookings', [ofAda])
  await lists(bob, 'Bookings', [ofBob])
  await bob.reload()
  await lists(bob, 'Bookings', [ofBob])
  await shows(bob, 'offline, 1 unsent')
  await lists(bob, 'Waiting calls', ['Waiting: Book Saw for Mia, 2090-05-03 to 2090-05-04'])

  // Bob's page is away meanwhile, so that Ada's booking arrives first.
  await bob.goto('about:blank')
  const { url } = await restart()
  await ada.reload()
  await shows(ada, 'online, 0 unsent')
  await bob.goto(url.href)
  await shows(
    bob,
    'Saw for Mia, 2090-05-03 to 2090-05-04: Saw is booked from 2090-05-01 to 2090-05-03',
  )
  for (const page of [ada, bob]) await lists(page, 'Bookings', [ofAda])
  await lists(bob, 'Waiting calls', [])
  expect(await ada.getByRole('alert').count()).toBe(0)
  await bob.getByRole('button', { name: 'Discard' }).click()
  await bob.getByRole('alert').waitFor({ state: 'detached' })
  expect(failures()).toEqual([])
}, 240_000)

test('a clerk invoices, cancels and removes, and the job invoices the rest', async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const { ada, dir, signIn, signInAt, stop, restart, failures } = await rental()
  await book(ada, 'Kai', '2020-01-02', '2020-01-01')
  await ada.getByText('Last daymust not be before the first day').waitFor()
  await submit(ada, 'Add item', { Name: ' ', 'Cents a day': '0' })
  for (const problem of ['Nameenter a name', 'Cents a dayenter a price']) await shows(ada, problem)
  await submit(ada, 'Add customer', { Name: ' ' })
  await ada.getByRole('form', { name: 'Add customer' }).getByText('enter a name').waitFor()
  expect(await ada.getByRole('alert').count()).toBe(0)
  await book(ada, 'Kai', '0027-01-01', '0027-01-01')
  await shows(ada, 'First dayenter a year from 2000 to 2099')
  await expectToFit(ada)

  for (const Name of ['Axe', 'Drill']) await submit(ada, 'Add item', { Name, 'Cents a day': '1' })
  const items = ['Drill: 0.01 a day', 'Saw: 5.00 a day']
  await lists(ada, 'Items', ['Axe: 0.01 a day', ...items])
  await doubleTap(buttonIn(ada, 'Items', 'Axe', 'Remove'), () => lists(ada, 'Items', items))
  await press(ada, 'Items', 'Drill', 'Edit')
  const long = 'W'.repeat(100)
  await expectToFit(ada)
  await submit(ada, 'Save', { Name: long, 'Cents a day': '250' })
  await lists(ada, 'Items', ['Saw: 5.00 a day', `${long}: 2.50 a day`])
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
  await shows(ada, 'the customer has bookings')
  await press(ada, 'Items', 'Saw', 'Remove')
  await shows(ada, 'the item has bookings')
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
  await submit(ada, 'Save', { Name: 'Noah' })
  await press(ada, 'Customers', 'Noah', 'Remove')
  await lists(ada, 'Customers', ['Kai: 5.00 invoiced'])
  await shows(ada, 'online, 0 unsent')

  await stop()
  const operator = await addOperator(dir)
  const { url, output } = await restart()
  // One booking was past, and one is cancelled.
  const listed = await run(['list', 'companies/*/reminders/*', '--url', url.href], operator)
  const [reminder = '', ...others] = listed.stdout.match(/companies\/north\/reminders\/[\w-]+/g)!
  expect(others).toEqual([])
  await runTask(reminder, url, operator)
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

test('a clerk is told which offline calls were refused, and loses none at a sign-out', async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const { ada, signIn, stop, restart, failures } = await rental()
  await book(ada, 'Kai', '2090-01-01', '2090-01-01')
  const ofKai = 'Saw for Kai, 2090-01-01 to 2090-01-01'
  const bob = await signIn('bob')
  await lists(bob, 'Bookings', [`${ofKai}: 5.00`])
  await bob.evaluate('navigator.serviceWorker.ready')

  await stop()
  for (const page of [ada, bob]) {
    await press(page, 'Bookings', 'Kai', 'Invoice')
    await lists(page, 'Bookings', [`${ofKai}: 5.00, invoice to come`])
    await shows(page, 'Invoiced in all: 5.00')
  }
  await press(ada, 'Customers', 'Mia', 'Remove')
  await book(bob, 'Mia', '2090-02-01', '2090-02-01')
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
  await shows(bob, 'offline, 4 unsent')
  await bob.getByRole('button', { name: 'Sign out' }).click()
  await shows(bob, 'some changes exist only on this device')

  await bob.goto('about:blank')
  const { url } = await restart()
  await ada.reload()
  await shows(ada, 'online, 0 unsent')
  await bob.goto(url.href)
  await shows(bob, `Refused: Invoice ${ofKai}: the booking was cancelled, or has an invoice`)
  await shows(bob, 'Refused: Book Saw for Mia, 2090-02-01 to 2090-02-01: there is no such customer')
  await shows(bob, 'Refused: Change Saw to Saw, 7.00 a day: a colleague has changed the item')
  await shows(bob, 'Refused: Rename Kai to Cai: a colleague has changed the customer')
  await expectToFit(bob)
  for (const page of [ada, bob]) {
    await lists(page, 'Bookings', [`${ofKai.replace('Kai', 'Kay')}: 5.00, invoice 1`])
    await lists(page, 'Customers', ['Kay: 5.00 invoiced'])
    await lists(page, 'Items', ['Saw: 6.00 a day'])
  }
  await bob.getByRole('button', { name: 'Sign out' }).click()
  await shows(bob, 'some changes exist only on this device')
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

test("a clerk sees each of their companies, a booking without a customer, and a colleague's unsent work", async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const { ada, dir, signInAt, stop, restart, failures } = await rental()
  await book(ada, 'Kai', '2090-01-01', '2090-01-01')
  await shows(ada, 'Saw for Kai')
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

  await restart()
  await ada.reload()
  const bob = await signInAt(ada, 'bob')
  await lists(bob, 'Bookings', ['Saw for (no customer), 2090-01-01 to 2090-01-01: 5.00'])
  expect(await bob.locator('h1').allTextContents()).toEqual(
    expect.arrayContaining(['north', 'south']),
  )
  await lists(bob, 'Customers', [])
  await shows(bob, '1 until ada signs in here')
  expect(failures()).toEqual([])
}, 240_000)
