import type { Locator } from 'playwright-core'
import { expect, test } from 'vitest'
import { shareChromium } from '../browser/chromium.ts'
import { builtNode } from '../server/built-node.ts'
import { type DashboardPage, Visitor } from './page.ts'
import { HOUR_MS, Shops } from './shops.ts'

shareChromium()

const MAX_CLICKS = 3

const OPTIONS = { history: { '**': 10 } }

/**
 * A fleet after a night with an outage, a conflict and a restart. Shop 3 is disconnected, and 700 customers are
 * deleted.
 */
async function officeMorning(): Promise<Shops> {
  const shops = new Shops(builtNode, 10 * HOUR_MS)
  const { state } = await shops.open('office', OPTIONS)
  await state.set('prices/coffee', { name: 'Dark coffee', price: 8.12 })
  await state.set('prices/tea', { name: 'Green tea', price: 3, unit: 'box' })
  await state.set('prices/jam', { name: 'Plum jam', price: 2.5 })
  await state.set('orders/17', { total: 12, note: 'No Walnuts in the cake, please' })
  const shop = await shops.openShop('shop3', OPTIONS)
  await shops.cut('shop3')
  await state.patch('prices/jam', { price: 2.75, offer: '2 for 5' })
  await shops.pass(2 * HOUR_MS)
  await shop.state.set('prices/jam', { name: 'Plum jam', price: 2.6 })
  await shops.mend('shop3')
  await shops.pass(5 * HOUR_MS)
  await shops.restart('office')
  const { office } = shops
  await office.state.batch(
    Array.from({ length: 700 }, (_, n) => ({
      op: 'set' as const,
      path: `customers/${n}`,
      data: { name: `Guest no${n}.` },
    })),
  )
  await office.state.delete('customers/*')
  await shops.inStep('shop3')
  await expect.poll(() => office.status().fleet[1]?.url).toBe(shop.url)
  await shops.pass(HOUR_MS)
  await shops.cut('shop3')
  await shops.pass(2 * HOUR_MS)
  await office.state.patch('prices/coffee', { price: 8.45 })
  await shop.state.patch('prices/coffee', { price: 5.25 })
  return shops
}

/** Somebody at the office's first page. A click into the search box counts too. */
interface Clerk {
  readonly dashboard: DashboardPage
  readonly shops: Shops
  readonly width: number
  readonly click: (role: 'link' | 'button', name: string) => Promise<void>
  readonly find: (words: string) => Promise<void>
  readonly sees: (text: string | RegExp) => Promise<void>
}

const TASKS: Readonly<Record<string, (clerk: Clerk) => Promise<void>>> = {
  async 'find why a price differs in shop 3'({ find, click, sees }) {
    await find('coffee dark')
    await sees(/shop3 has been away since .*\d\d:\d\d and lacks this change.*price 8\.12 → 8\.45/)
    await click('link', 'Open it on shop3')
    await sees(/Disconnected from office since .*\d\d:\d\d; 1 change waits here/)
    await sees('price 8.12 → 5.25')
    await click('link', 'See which')
    await sees('office is missing 1 change of this node.')
  },
  async 'restore one of 700 deleted customers'({ find, click, sees, shops, width }) {
    const n = width / 10
    await find(`guest no${n}.`)
    await click('link', '1 deleted entry matches')
    await click('button', `Restore customers/${n}`)
    await sees(`customers/${n} is restored.`)
    expect((await shops.office.state.get(`customers/${n}`))?.data).toEqual({
      name: `Guest no${n}.`,
    })
  },
  async 'see which shop is gone, and since when'({ sees }) {
    await sees(/shop3 has been away for 2\sh/)
    await sees(/\d\d:\d\d\s*shop3 went out of reach/)
  },
  async 'change a price while somebody else does'({ find, click, sees, shops, dashboard, width }) {
    await find('green tea')
    await click('button', 'Edit')
    await dashboard.editor.getByLabel('price', { exact: true }).fill(String(width))
    await shops.office.state.patch('prices/tea', { price: width + 1 })
    await sees(/office changed this at .*, while you were editing/)
    await click('button', 'Keep mine only')
    await sees(`price ${width + 1} → ${width}`)
  },
  async 'find an entry by a part of its text'({ find, sees, dashboard }) {
    await find('walnut')
    await sees('"note": "No Walnuts in the cake, please"')
    expect(await dashboard.page.locator('.found mark').textContent()).toBe('Walnut')
  },
  async 'see whether last night was quiet'({ click, sees }) {
    await sees(/\d outages, 1 restart and 1 conflict/)
    await sees(/shop3 was away for 2 h/)
    await click('link', '1 conflict')
    await sees(/offer\s*not there\s*"2 for 5"/)
  },
  async 'see who changed this'({ find, sees }) {
    await find('jam')
    await sees('Changed by shop3')
    await sees('offer added: "2 for 5"')
  },
}

test('in Chromium: the seven tasks of an office day take three clicks at most, on a desk and on a phone', async (context) => {
  const visitor = await Visitor.open(context)
  const shops = await officeMorning()
  const dashboard = await visitor.visit(shops.office.url)
  const { page } = dashboard
  for (const width of [1440, 390]) {
    await page.setViewportSize({ width, height: 850 })
    for (const [name, task] of Object.entries(TASKS)) {
      await page.goto(`${shops.office.url}/#fleet`)
      let clicks = 0
      const click = (target: Locator): Promise<void> => (clicks++, target.click())
      await task({
        ...{ dashboard, shops, width },
        click: (role, label) => click(page.getByRole(role, { name: label, exact: true })),
        async find(words) {
          await click(page.getByRole('searchbox', { name: 'Find an entry' }))
          await page.keyboard.insertText(words)
          await page.keyboard.press('Enter')
        },
        async sees(text) {
          await page.getByText(text).first().waitFor()
          expect(
            await page.evaluate('document.documentElement.scrollWidth'),
            name,
          ).toBeLessThanOrEqual(width)
        },
      })
      expect(clicks, name).toBeLessThanOrEqual(MAX_CLICKS)
    }
  }

  await dashboard.moves('fleet')
  await page.locator('.uptime a.away').first().click()
  await page.locator('.past').getByText('shop3 was away for 2 h').last().waitFor()
  await page.getByRole('heading', { name: /^Around / }).waitFor()
  await dashboard.moves('data?show=conflicts')
  await dashboard.button('Restore the overruled value of prices/jam').click()
  await dashboard.shows('restored; ')
  expect((await shops.office.state.get('prices/jam'))?.data).toMatchObject({ offer: '2 for 5' })
  expect(visitor.complaints).toEqual([])
}, 300_000)
