import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { addArticles, article } from '../../bench/lib/articles.ts'
import { run, SkerryCommand } from '../cli/command.ts'
import {
  bearer,
  linkToken,
  officeWith,
  passwordOf,
  account,
  shopOf,
  tokenFileWith,
  trySignIn,
} from '../features/users/fleet.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { runningNode } from '../server/running.ts'
import { freePort } from '../support/free-port.ts'
import { folderWith } from '../server/app-folder.ts'
import { Browser, shareChromium, whyNoChromium } from '../browser/chromium.ts'
import { expectToFit, PHONE } from '../browser/phone.ts'
import { checkTypes, imitateSafari, newProject, signIn, start } from './project.ts'

shareChromium()

const TIMEOUT = { timeout: 300_000 }
const PATIENCE = { timeout: 90_000 }

/** Counts the complete files in IndexedDB, since the till does not show `sync.state.files`. */
function countStoredFiles(page: Page): Promise<number> {
  return page.evaluate(`(async () => {
    const resultOf = (request) => new Promise((resolve, reject) => {
      request.onsuccess = () => resolve(request.result)
      request.onerror = () => reject(request.error)
    })
    let count = 0
    for (const { name } of await indexedDB.databases()) {
      if (!name.startsWith('skerry ')) continue
      const database = await resultOf(indexedDB.open(name))
      const keys = await resultOf(database.transaction('record').objectStore('record').getAllKeys())
      database.close()
      count += keys.filter((key) => String(key).startsWith('file ')).length
    }
    return count
  })()`)
}

/** Lets the starter build its page, for tests with nodes of their own. */
async function builtPage(): Promise<string> {
  const dir = await newProject('till')
  await (await start(dir, { SHOP_PORT: '0', OFFICE_PORT: '0' })).kill()
  return join(dir, 'dist')
}

test(
  'in Chromium: a user of the office signs in at a cut-off shop, sells, and is locked out once the removal arrives',
  TIMEOUT,
  async (context) => {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    const paths = ['articles/*', 'stock/*', 'sales/*']
    const { path: tokenFile } = await tokenFileWith({
      roles: { cashier: [{ verbs: ['read', 'write'], paths }] },
      tokens: [{ ...linkToken('shop', 'north/shop'), rights: [{ verbs: ['admin'] }] }],
    })
    const skerry = async (words: string, stdin?: string) => {
      const command = new SkerryCommand([...words.split(' '), '--token-file', tokenFile], {}, stdin)
      expect(await command.ending()).toMatchObject({ code: 0 })
    }
    await skerry('person add ada --role cashier --at north/* --password-stdin', passwordOf('ada'))
    const office = await runningNode({ id: 'office', tokenFile, history: { 'sales/*': 1 } })
    await office.state.set('articles/tea', { name: `Tea${'a'.repeat(80)}`, cents: 280 })
    await office.state.set('stock/tea', { left: 20 })
    const { shop, line } = await shopOf(office, 'shop', { app: await builtPage() })
    await expect.poll(() => shop.state.list('*/tea')).toHaveLength(2)
    line.cut()
    await skerry('person remove ada')
    await expect.poll(() => office.status().people?.followers).toMatchObject([{ outdated: true }])

    const browser = await Browser.open(PHONE)
    const page = await browser.visit(shop.url)
    const shows = (text: string) => page.getByText(text).waitFor(PATIENCE)
    await signIn(page, 'ada')
    await shows('No news from the office')
    await page.getByRole('button', { name: 'Tea' }).click()
    await expectToFit(page)
    await page.getByRole('button', { name: 'Pay' }).click()
    await expect.poll(() => shop.state.list('sales/*')).toHaveLength(1)

    line.heal()
    await shows('Your sign-in has ended')
    await signIn(page, 'ada')
    await shows('the name or the password is wrong')
    await expect.poll(() => office.state.list('sales/*')).toHaveLength(1)
    const [sale] = await office.state.list('sales/*')
    expect((await office.state.history(sale!.path)).versions).toMatchObject([{ by: 'ada' }])
    expect(browser.failures).toEqual([])
  },
)

test(
  'in Chromium: a new till sells with its node dead and reloaded, and delivers once when it is back',
  TIMEOUT,
  async (context) => {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    const dir = await newProject('till')
    await checkTypes(dir)
    const ports = { SHOP_PORT: String(await freePort()), OFFICE_PORT: String(await freePort()) }
    const { link, kill } = await start(dir, ports)
    const browser = await Browser.open()
    const page = await browser.visit(link)
    const press = (name: string) => page.getByRole('button', { name }).click()
    const shows = (text: string) => page.getByText(text, { exact: true }).waitFor(PATIENCE)
    const sell = async () => {
      for (const button of ['Tea', 'Tea', 'Pay']) await press(button)
    }
    const [, ada, , manager] = readFileSync(join(dir, 'data/passwords.txt'), 'utf8').split(/\s/)
    await signIn(page, 'ada', ada)
    await sell()
    await shows('18 left')
    await shows('Online')
    await page.waitForFunction('navigator.serviceWorker.controller')
    // A picture on the screen may have come straight from the node, before the device has stored it.
    await expect.poll(() => countStoredFiles(page), PATIENCE).toBe(4)

    await kill()
    await shows('Offline')
    const warning = await imitateSafari(page)
    await page.reload()
    await shows('18 left')
    expect(await warning.count()).toBe(0)
    await sell()
    await shows('Offline, 1 to send')
    await warning.waitFor(PATIENCE)
    await page.reload()
    await shows('16 left')
    const countPictures = () =>
      page.evaluate('[...document.images].filter((image) => image.naturalWidth).length')
    await expect.poll(countPictures, PATIENCE).toBe(4)

    await start(dir, ports)
    await page.reload()
    await shows('Online')
    const url = `http://127.0.0.1:${ports.OFFICE_PORT}`
    const { token } = (await (await trySignIn({ url }, 'manager', manager)).json()) as {
      token: string
    }
    const atOffice = async (path: string) =>
      (await fetch(`${url}/${path}`, { headers: bearer(token) })).json()
    const sales = ['ada', 'ada'].map((cashier) => ({ data: { cashier, cents: 560 } }))
    await expect.poll(() => atOffice('sales/*'), PATIENCE).toMatchObject(sales)
    await expect.poll(() => atOffice('stock/tea'), PATIENCE).toMatchObject({ data: { left: 16 } })
    await shows('16 left')
    expect(browser.failures).toEqual([])
  },
)

test(
  'in Chromium: two tabs find one of 50,000 articles after a reload without a network',
  TIMEOUT,
  async (context) => {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    const users = [await account('ada', undefined, 'operator')]
    const { office: shop } = await officeWith({ people: users }, { app: await builtPage() })
    await addArticles(shop, 50_000)
    const { url } = shop
    const browser = await Browser.open()
    const first = await browser.visit(url)
    await signIn(first, 'ada')
    await first.getByText('Online').waitFor(PATIENCE)
    await first.getByText('not on this till yet').waitFor({ state: 'hidden', ...PATIENCE })
    await first.waitForFunction('navigator.serviceWorker.controller')
    await browser.context.setOffline(true)
    await shop.close()
    await first.reload()
    for (const tab of [first, await browser.visit(url)]) {
      const found = () => tab.locator('.articles strong').allTextContents()
      await tab.getByLabel('Name or barcode').fill(article(31_337).barcode)
      await expect.poll(found, PATIENCE).toEqual(['Lamp no. 31337'])
      await tab.getByLabel('Name or barcode').fill('49999 afe')
      await expect.poll(found, PATIENCE).toEqual(['Café no. 49999'])
      expect(await tab.getByText('not on this till yet').count()).toBe(0)
    }
    expect(
      await first.evaluate("fetch('till.webmanifest').then((got) => got.json())"),
    ).toMatchObject({ display: 'standalone' })
    expect(browser.failures).toEqual([])
  },
)

test(
  'in Chromium: a shift is renewed, keeps its cart when it ends, has one name, and ends in all tabs',
  TIMEOUT,
  async (context) => {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    let hours = 0n
    const env = { ...machineEnv, now: () => machineEnv.now() + hours * 3_600_000_000_000n }
    const users = [await account('Ada', undefined, 'operator')]
    const { office: shop } = await officeWith({ people: users }, { app: await builtPage() }, env)
    await shop.state.set('articles/tea', { name: 'Tea', cents: 280 })
    await shop.state.set('stock/tea', { left: 20 })
    const browser = await Browser.open()
    const page = await browser.visit(shop.url)
    const press = (name: string) => page.getByRole('button', { name }).click()
    const cashiers = async () =>
      (await shop.state.list<{ cashier: string }>('sales/*')).map(({ data }) => data.cashier)
    const saved = () => page.evaluate('localStorage.shift')
    await signIn(page, 'ada', passwordOf('Ada'))
    await page.getByText('Online').waitFor(PATIENCE)

    const first = await saved()
    hours = 7n
    await page.reload()
    await expect.poll(saved, PATIENCE).not.toBe(first)
    const renewed = await saved()
    hours = 13n
    await page.reload()
    await expect.poll(saved, PATIENCE).not.toBe(renewed)
    for (const name of ['Tea', 'Pay', 'Tea', 'Tea']) await press(name)
    await expect.poll(cashiers, PATIENCE).toEqual(['Ada'])

    hours = 30n
    await page.getByText('Your sign-in has ended').waitFor(PATIENCE)
    await signIn(page, 'ADA', passwordOf('Ada'))
    await press('Pay €5.60')
    await expect.poll(cashiers, PATIENCE).toEqual(['Ada', 'Ada'])

    const second = await browser.visit(shop.url)
    for (const tab of [page, second]) await tab.getByText('Online').waitFor(PATIENCE)
    await press('Sign out Ada')
    await second.getByLabel('Password').waitFor(PATIENCE)
    expect([await saved(), browser.failures]).toEqual(['null', []])
  },
)

test('new leaves a folder alone that is not empty', async () => {
  const dir = folderWith({ 'package.json': '{}' })
  expect((await run(['new', 'till', dir])).stderr).toContain('not empty')
  expect(readdirSync(dir)).toEqual(['package.json'])
})
