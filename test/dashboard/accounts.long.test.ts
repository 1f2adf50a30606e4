import { expect, test, type TestContext } from 'vitest'
import type * as betterAuth from '../../src/better-auth.ts'
import type * as skerry from '../../src/index.ts'
import { shareChromium } from '../browser/chromium.ts'
import { OPERATOR, ROLES, signUp, startApp, tokenFileWith } from '../features/accounts/scene.ts'
import { Visitor } from './page.ts'

shareChromium()

const MARKUP = '<img src=x onerror=alert(1)>'

/** An app as it is built, since one from the sources has no dashboard. */
async function builtApp(server: Parameters<typeof startApp>[1]) {
  const folder = new URL('../../dist/src', import.meta.url).href
  const { createServer } = (await import(`${folder}/index.js`)) as typeof skerry
  const { addAccounts } = (await import(`${folder}/better-auth.js`)) as typeof betterAuth
  return startApp({}, server, { createServer, addAccounts })
}

async function visitWith(context: TestContext, url: string, token: string) {
  const visitor = await Visitor.open(context)
  await visitor.context.addInitScript(`sessionStorage.setItem('skerry token', '${token}')`)
  return { visitor, dashboard: await visitor.visit(url, 'accounts') }
}

test('an operator finds the heaviest writer, suspends them with a reason, and resumes them', async (context) => {
  const app = await builtApp({ quota: { bytesPerDay: 2000 } })
  const [ada, bob] = [await signUp(app, 'ada'), await signUp(app, 'bob')]
  await bob.must('update-user', { name: `${MARKUP}\u202e${'x'.repeat(5000)}` })
  for (const user of [ada, bob, bob, bob]) await user.write()
  const { adapter } = await app.auth.$context
  for (let n = 0; n < 50; n++)
    await adapter.create({ model: 'user', data: { name: `user ${n}`, email: `${n}@example.org` } })
  const { visitor, dashboard } = await visitWith(context, app.url, OPERATOR)
  const { page } = dashboard
  const [rows, writers] = [page.locator('tbody tr'), page.locator('.writers li')]

  await dashboard.shows('52 accounts')
  await dashboard.button('Next').click()
  await expect.poll(() => rows.count()).toBe(2)
  await page.getByLabel('Search accounts').fill('ADA@')
  await expect.poll(() => rows.allTextContents()).toEqual([expect.stringContaining(ada.id)])
  await expect
    .poll(() => writers.allTextContents())
    .toEqual([
      expect.stringMatching(/^<img .+\\u202ex+….+2 writes delayed/),
      expect.stringMatching(/^ada/),
    ])

  await page.setViewportSize({ width: 360, height: 700 })
  await writers.first().getByRole('link').click()
  await rows.getByText(MARKUP).waitFor()
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)
  await dashboard.button('Suspend…').click()
  const reason = `${'The app writes in a loop. '.repeat(18)}Write to us.`
  await page.getByLabel('Reason').fill(reason)
  await dashboard.button('Suspend').click()
  await rows.getByText(reason).waitFor()
  expect([await bob.write(), await bob.tryPassword()]).toEqual([401, 403])

  await dashboard.moves('accounts?show=suspended')
  await dashboard.shows('1 suspended account')
  await dashboard.button('Resume…').click()
  await dashboard.button('Resume').click()
  await dashboard.shows('0 suspended accounts')

  await dashboard.tab('Rules').click()
  const holders = (role: string) =>
    expect.poll(() =>
      page
        .getByRole('row', { name: new RegExp(`^(Role )?${role} `) })
        .locator('td')
        .last()
        .innerText(),
    )
  await holders('user').toBe('every account')
  await holders('member').toBe('each owner of a team, each member of a team')
  await holders('reader').toBe('nobody')
  expect([await bob.tryPassword(), visitor.complaints]).toEqual([200, []])
})

test('the tab needs all the permissions of `skerry account`', async (context) => {
  const token = 'the-token-of-one-who-may-not-delete'
  const roles = { ...ROLES, nearly: [{ verbs: ['admin', 'read', 'write'], paths: ['**'] }] }
  const tokens = [{ name: 'nearly', token, roles: ['nearly'] }]
  const app = await builtApp({ tokenFile: tokenFileWith({ roles, tokens }) })
  const { dashboard } = await visitWith(context, app.url, token)
  await dashboard.tab('Rules').waitFor()
  await expect.poll(() => dashboard.tab('Accounts').count()).toBe(0)
})
