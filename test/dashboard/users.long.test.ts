import type { Page } from 'playwright-core'
import { expect, test, type TestContext } from 'vitest'
import { machineEnv } from '../../src/server/machine/env.ts'
import { Browser, shareChromium } from '../browser/chromium.ts'
import {
  followerOf,
  passwordOf,
  account,
  ROLES,
  statusWith,
  TEAM_ROLES,
  tokenFileWith,
  trySignIn,
} from '../features/users/fleet.ts'
import { AdminApi, TOKENS } from '../features/users/managed.ts'
import { builtNode } from '../server/built-node.ts'
import { DashboardPage, Visitor } from './page.ts'

shareChromium()

const HOUR_MS = 3_600_000

async function signIn(page: Page, name: string): Promise<void> {
  await page.getByLabel('Name').fill(name)
  await page.getByLabel('Password').fill(passwordOf(name))
  await page.keyboard.press('Enter')
}

async function setPassword(page: Page, password: string, repeated = password): Promise<void> {
  await page.getByLabel('New password').fill(password)
  await page.getByLabel('Repeat it').fill(repeated)
  await page.getByRole('button', { name: 'Set password' }).click()
}

/** An office whose manager has opened the Users page. */
async function usersPage(context: TestContext, roles = ROLES) {
  const visitor = await Visitor.open(context)
  const users = [await account('mia', undefined, 'operator'), await account('<b>sam', 'north/*')]
  const { path: tokenFile } = await tokenFileWith({ roles, people: users, tokens: TOKENS })
  const office = await builtNode({ id: 'office', tokenFile, managePeople: true })
  const manager = await visitor.visit(office.url)
  await signIn(manager.page, 'mia')
  await manager.tab('Users').click()
  return { office, manager, page: manager.page, api: new AdminApi(office) }
}

/** A node with a sale and a secret, where each user has the role of the given name. */
async function officeOf(roleByUser: Record<string, string>, roles = ROLES) {
  const people = await Promise.all(
    Object.entries(roleByUser).map(([name, role]) => account(name, undefined, role)),
  )
  const { path: tokenFile } = await tokenFileWith({ roles, people, tokens: TOKENS })
  const office = await builtNode({ tokenFile, managePeople: true })
  await office.state.set('sales/1', { total: 1 })
  await office.state.set('wages/1', { note: 'secret' })
  return { url: office.url, api: new AdminApi(office) }
}

test("an invited user sets a password, and works at a disconnected shop past the first token's expiry", async (context) => {
  const { office, manager, page, api } = await usersPage(context)
  let passedMs = 0
  const env = { ...machineEnv, now: () => machineEnv.now() + BigInt(passedMs) * 1_000_000n }
  const { line, options } = await followerOf(office, 'depot')
  const shop = await builtNode(options, env)
  await shop.state.set('sales/1', { total: 1 })

  await manager.button('Add user').click()
  await page.getByLabel('Name', { exact: true }).fill('Zoë')
  await page.getByLabel('cashier').check()
  await manager.button('Add and invite').click()
  await manager.shows('Choose at least one place')
  await page.getByLabel('all in north').check()
  await manager.button('Add and invite').click()
  const link = await page.getByLabel('Invitation link').inputValue()
  await manager.button('Done').click()

  const phone = await (await Browser.open()).visit(link)
  expect(await phone.getByLabel('You sign in as').inputValue()).toBe('Zoë')
  await setPassword(phone, passwordOf('Zoë'), 'a slip of the finger')
  await phone.getByText('The two passwords differ').waitFor()
  await setPassword(phone, passwordOf('Zoë'))
  await phone.getByText('Your password is set').waitFor()
  await phone.reload()
  await phone.getByText('already used').waitFor()
  await api.delivered()
  await page.getByRole('row', { name: /Zoë.*password set/ }).waitFor()
  await manager.shows('up to date')
  line.cut()

  const browser = await Browser.open()
  await browser.context.clock.install()
  const till = new DashboardPage(await browser.visit(`${shop.url}/#data?open=sales/1`))
  await signIn(till.page, 'Zoë')
  await till.button('Edit').waitFor()
  const token = () => till.page.evaluate<string>("sessionStorage.getItem('skerry token')")
  const first = await token()
  while (passedMs < 12 * HOUR_MS) {
    const before = await token()
    await till.page.keyboard.press('Shift')
    passedMs += 7 * HOUR_MS
    await browser.context.clock.fastForward(7 * HOUR_MS)
    await expect.poll(token).not.toBe(before)
  }
  expect(await statusWith(shop, first)).toBe(401)
  await (await till.editJson()).fill('{"total":2}')
  await till.button('Save').click()
  await expect.poll(() => shop.state.get('sales/1')).toMatchObject({ data: { total: 2 } })
  expect([shop.status().people!.list!.current, browser.failures]).toEqual([false, []])

  await manager.button('Manage Zoë').click()
  await manager.button('Remove…').click()
  await manager.button('Remove').click()
  await page.getByRole('list', { name: 'Nodes' }).getByText('lacks a change').waitFor()
})

test("a manager edits, unlocks and invites a user, and does not overwrite a colleague's change", async (context) => {
  const { manager, page, api } = await usersPage(context)
  const open = () => manager.button('Manage <b>sam').click()
  await open()
  await api.call('PATCH', 'people/<b>sam', { at: ['north/depot'] })
  await manager.button('Save').click()
  await manager.shows('somebody else has just edited')
  await page.keyboard.press('Escape')
  await page.getByRole('row', { name: /<b>sam.*north\/depot/ }).waitFor()

  await open()
  await manager.button('Unlock').click()
  await manager.shows('Unlocked <b>sam.')
  await open()
  await page.getByLabel('Revoke the current password now').check()
  await manager.button('Invite').click()
  await manager.button('Done').click()

  await open()
  await page.getByLabel('Name', { exact: true }).fill('sam')
  await page.getByLabel('cashier').uncheck()
  await page.getByLabel('reader').check()
  // A poll must not reset the form.
  await page.waitForResponse(/_skerry\/people/)
  await manager.button('Save').click()
  await manager.shows('Saved sam.')
  expect((await api.list('search=sam')).people).toMatchObject([
    { id: '<b>sam', name: 'sam', roles: ['reader'], at: ['north/depot'], credential: 'none' },
  ])
})

test('without a link, the password page takes the old password or a typed code', async (context) => {
  const { office, page, api } = await usersPage(context)
  await page.goto(`${office.url}/_skerry/password`)
  await page.getByText('know my password').click()
  await page.getByLabel('Name').fill('mia')
  await page.getByLabel('Current password').fill(passwordOf('mia'))
  await setPassword(page, 'a better one')
  await page.getByText('Your password is set').waitFor()
  expect((await trySignIn(office, 'mia', 'a better one')).status).toBe(200)

  await page.reload()
  await page.getByLabel('Invitation code').fill(` ${await api.invite('mia')} `)
  await page.keyboard.press('Enter')
  expect(await page.getByLabel('You sign in as').inputValue()).toBe('mia')
})

test('the Users page adds and removes teams, and saves the others as they are spelt', async (context) => {
  const { manager, page, api } = await usersPage(context, TEAM_ROLES)
  const kept = ['cashier', 'editor: a, b:c', 'viewer:blue']
  await api.call('POST', 'people', { name: 'ada', roles: [...kept, 'editor:red'] })
  await page.getByLabel('Manage ada').click()
  await page.getByLabel('red', { exact: true }).uncheck()
  await page.getByLabel('Add teams for viewer').fill('*')
  await manager.button('Save').click()
  await manager.shows('a team is one path segment')
  await page.getByLabel('Add teams for viewer').fill(' green \n\nblue\nred')
  await manager.button('Save').click()
  await manager.shows('Saved ada')
  expect((await api.list('search=ada')).people[0]!.roles).toEqual([
    ...kept,
    'viewer:green',
    'viewer:red',
  ])
})

test('a draft waits for its user after their session has ended, and no other user sees it', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, api } = await officeOf({ mia: 'operator', sam: 'cashier' })
  await visitor.context.clock.install()
  const dashboard = await visitor.visit(url, 'data?filter=total&open=sales/1')
  const { page } = dashboard
  const expectNoSearchOrPath = () => expect.poll(() => new URL(page.url()).hash).toBe('#data')
  const expectNoDraftForSam = async () => {
    await expectNoSearchOrPath()
    await signIn(page, 'sam')
    await expect.poll(() => dashboard.keys.count()).toBe(1)
    expect(await page.getByText('Not saved').count()).toBe(0)
    expect(await page.getByRole('searchbox').inputValue()).toBe('')
    await dashboard.open('sales/1')
    await dashboard.button('Edit').click()
    expect(await page.getByLabel('total', { exact: true }).inputValue()).toBe('1')
  }
  await signIn(page, 'mia')
  await dashboard.button('Edit').click()
  await page.getByLabel('total', { exact: true }).fill('77')
  await visitor.context.clock.fastForward(13 * HOUR_MS)
  await expectNoDraftForSam()

  await dashboard.button('Sign out').click()
  await expectNoSearchOrPath()
  await signIn(page, 'mia')
  await dashboard.shows('Not saved')
  await dashboard.open('sales/1')
  expect(await page.getByLabel('total', { exact: true }).inputValue()).toBe('77')
  await api.call('DELETE', 'people/mia')
  await dashboard.shows('Your session has ended')
  await expectNoDraftForSam()
})

test('a user whose role allows no view is told so, and can sign out', async (context) => {
  const visitor = await Visitor.open(context)
  const { url } = await officeOf(
    { ada: 'carer', bob: 'sensor' },
    {
      ...ROLES,
      carer: [{ verbs: ['read', 'write'], paths: ['visits/*'], where: { carer: '{sub}' } }],
      sensor: [{ verbs: ['write'], paths: ['readings/*'] }],
    },
  )
  const dashboard = await visitor.visit(url)
  for (const name of ['ada', 'bob']) {
    await signIn(dashboard.page, name)
    await dashboard.shows('You are signed in, but')
    await dashboard.shows(`as ${name}`)
    await dashboard.button('Sign out').click()
    await dashboard.shows('can give you a password')
  }
})

test('the page stops asking for permissions once the session has ended', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, api } = await officeOf({ sam: 'reader' })
  await visitor.context.clock.install()
  const dashboard = await visitor.visit(url)
  await signIn(dashboard.page, 'sam')
  await dashboard.shows('as sam')
  await api.call('DELETE', 'people/sam')
  await dashboard.shows('Your session has ended')
  const asked: string[] = []
  dashboard.page.on('request', (request) => void asked.push(request.url()))
  const countHealthChecks = async () => {
    await visitor.context.clock.fastForward(10_000)
    return asked.filter((each) => each.endsWith('/healthz')).length
  }
  await expect.poll(countHealthChecks).toBeGreaterThan(2)
  expect(asked).not.toContain(`${url}/?api=rights`)
})

test('a forbidden entry leaves the screen also where a proxy blocks WebSockets', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, api } = await officeOf({ sam: 'operator' })
  await visitor.context.routeWebSocket(/./, (socket) => socket.close())
  const dashboard = await visitor.visit(url, 'data?open=wages/1')
  await signIn(dashboard.page, 'sam')
  await dashboard.value.getByText('secret').waitFor()
  await api.call('PATCH', 'people/sam', { roles: ['reader'] })
  await expect.poll(() => dashboard.page.getByText('secret').count()).toBe(0)
})

test('a change of roles reaches the buttons, the tabs and the open entry without a reload', async (context) => {
  const visitor = await Visitor.open(context)
  const { url, api } = await officeOf({ sam: 'reader' })
  const become = (role: string) => api.call('PATCH', 'people/sam', { roles: [role] })
  const dashboard = await visitor.visit(url, 'data?open=sales/1')
  const { page, entry } = dashboard
  await signIn(page, 'sam')
  await dashboard.value.waitFor()
  await become('operator')
  await dashboard.tab('Users').waitFor()
  await dashboard.button('Edit').click()
  await page.getByLabel('total', { exact: true }).fill('77')
  await dashboard.open('wages/1')
  await entry.getByText('secret').first().waitFor()

  await become('reader')
  await entry.getByText('SKERRY_FORBIDDEN').first().waitFor()
  await dashboard.tab('Users').waitFor({ state: 'detached' })
  await expect.poll(() => page.getByText('secret').count()).toBe(0)
  await dashboard.open('sales/1')
  await dashboard.shows('You may no longer change this entry')
  expect(await page.getByLabel('total', { exact: true }).inputValue()).toBe('77')
  expect(await dashboard.button('Save').isDisabled()).toBe(true)
})

test('after a lost answer, the edit of a user is not blamed on somebody else', async (context) => {
  const { manager, page } = await usersPage(context)
  await page.getByRole('button', { name: /sam/ }).click()
  await page.getByLabel('Name', { exact: true }).fill('samuel')
  await page.route('**/_skerry/people/*', (route) => route.fetch().then(() => route.abort()), {
    times: 1,
  })
  await manager.button('Save').click()
  await manager.shows('Not known to be done')
  await manager.button('Save').click()
  await manager.shows('Your earlier try may have been stored after all')
})
