import { expect, test, type TestContext } from 'vitest'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { shareChromium } from '../../browser/chromium.ts'
import { Visitor } from '../../dashboard/page.ts'
import { builtNode } from '../../server/built-node.ts'
import { passwordOf, account, statusWith, tokenFileWith } from './fleet.ts'
import { HOUR_MS } from './renewal-scene.ts'

shareChromium()

async function scene(id?: string) {
  const { path } = await tokenFileWith({
    people: [{ ...(await account('ada', undefined, 'operator')), id }],
  })
  const ahead = { hours: 0 }
  const now = () => machineEnv.now() + BigInt(ahead.hours * HOUR_MS) * 1_000_000n
  return { tokenFile: path, ahead, env: { ...machineEnv, now } }
}

/** A dashboard that has renewed its first token, after seven hours without input. */
async function renewedDashboard(context: TestContext) {
  const visitor = await Visitor.open(context)
  const { tokenFile, ahead, env } = await scene('lovelace')
  const node = await builtNode({ tokenFile }, env)
  await node.state.set('sales/1', 'tea')
  await visitor.context.clock.install()
  const dashboard = await visitor.visit(node.url)
  const { page } = dashboard
  const kept = () => page.evaluate<string>("sessionStorage.getItem('skerry token')")
  await page.getByRole('textbox', { name: 'Name' }).fill('ada')
  await page.getByRole('textbox', { name: 'Password' }).fill(passwordOf('ada'))
  const firstRefresh = page.waitForEvent('requestfinished', (each) =>
    each.url().endsWith('/refresh'),
  )
  await dashboard.button('Sign in').click()
  await firstRefresh
  await dashboard.shows('as ada')
  const first = await kept()
  ahead.hours = 7
  await page.clock.fastForward(7 * HOUR_MS)
  await expect.poll(kept).not.toBe(first)
  return { node, ahead, dashboard, page, kept, first }
}

test('in Chromium: the dashboard signs out after twelve hours without input', async (context) => {
  const { ahead, dashboard, page, kept } = await renewedDashboard(context)
  expect(await kept()).not.toBeNull()
  ahead.hours = 13
  await page.clock.fastForward(6 * HOUR_MS)
  await dashboard.shows('can give you a password or a token.')
  expect(await kept()).toBeNull()
})

test('in Chromium: the dashboard works past the expiry of its first token', async (context) => {
  const { node, ahead, dashboard, page, kept, first } = await renewedDashboard(context)
  ahead.hours = 13
  expect(await statusWith(node, first)).toBe(401)
  await dashboard.open('sales/1')
  await expect.poll(() => dashboard.value.innerText()).toBe('"tea"')
  await page.reload()
  await dashboard.button('Sign out').click()
  await dashboard.shows('can give you a password or a token.')
  expect(await kept()).toBeNull()
})
