import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { addArticles, article } from '../../bench/lib/articles.ts'
import { createServer } from '../../src/index.ts'
import { run, scratchDir } from '../cli/command.ts'
import { freePort } from '../free-port.ts'
import { root } from '../repo/sources.ts'
import { folderWith } from '../server/app-folder.ts'
import { Browser, shareChromium, whyNoChromium } from '../browser/chromium.ts'

shareChromium()

const TIMEOUT = { timeout: 300_000 }
const PATIENCE = { timeout: 90_000 }

/** A new till with the packages of this repository. `.ci/smoke` installs one by npm, and runs its own test. */
async function newTill(): Promise<string> {
  const dir = scratchDir()
  expect((await run(['new', 'till', dir])).stdout).toContain('npm start')
  mkdirSync(join(dir, 'node_modules'))
  for (const name of readdirSync(join(root, 'node_modules'))) {
    symlinkSync(join(root, 'node_modules', name), join(dir, 'node_modules', name))
  }
  symlinkSync(join(dir, 'vendor/skerry'), join(dir, 'node_modules/skerry'))
  return dir
}

async function start(cwd: string, ports: Record<string, string>) {
  const child = spawn(process.execPath, ['--import', 'tsx', 'start.ts'], {
    cwd,
    // In a group of its own, so that the bundler's process dies with it.
    detached: true,
    env: { ...process.env, ...ports },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const ended = once(child, 'exit')
  const kill = async (): Promise<void> => {
    if ((child.exitCode ?? child.signalCode) === null) process.kill(-child.pid!, 'SIGKILL')
    await ended
  }
  onTestFinished(kill)
  for await (const line of createInterface(child.stdout))
    return { link: line.split(/ +/)[1]!, kill }
  throw new Error('the nodes did not start')
}

test(
  'in Chromium: a new till sells with its node dead and reloaded, and delivers once when it is back',
  TIMEOUT,
  async (context) => {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    const dir = await newTill()
    await promisify(execFile)(process.execPath, ['node_modules/typescript-7/bin/tsc'], { cwd: dir })
    const ports = { SHOP_PORT: String(await freePort()), OFFICE_PORT: String(await freePort()) }
    const { link, kill } = await start(dir, ports)
    const browser = await Browser.open()
    const page = await browser.visit(link)
    const press = (name: string) => page.getByRole('button', { name }).click()
    const shows = (text: string) => page.getByText(text, { exact: true }).waitFor(PATIENCE)
    const sellAs = async (cashier: string) => {
      await page.getByLabel('Your name').fill(cashier)
      for (const button of ['Sign in', 'Tea', 'Tea', 'Pay']) await press(button)
    }
    await sellAs('Ada')
    await shows('18 left')
    await shows('Online')
    await page.waitForFunction('navigator.serviceWorker.controller')

    await page.waitForFunction('[...document.images].every((image) => image.naturalWidth)')

    await kill()
    await shows('Offline')
    await press('Sign out')
    await page.reload()
    await sellAs('Bob')
    await shows('Offline, 1 to send')
    await page.reload()
    await shows('16 left')
    await page.waitForFunction(
      '[...document.images].filter((image) => image.naturalWidth).length === 4',
    )

    await start(dir, ports)
    await page.reload()
    await shows('Online')
    const atOffice = async (path: string) =>
      (await fetch(`http://127.0.0.1:${ports.OFFICE_PORT}/${path}`)).json()
    const sales = ['Bob', 'Ada'].map((cashier) => ({ data: { cashier, cents: 560 } }))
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
    const dir = await newTill()
    // Let the starter build its page, and serve that from memory, which spares two disks and a link.
    await (await start(dir, { SHOP_PORT: '0', OFFICE_PORT: '0' })).kill()
    const shop = await createServer({ memory: true, port: 0, app: join(dir, 'dist') })
    onTestFinished(() => shop.close())
    await shop.listen()
    await addArticles(shop, 50_000)
    const { url } = shop
    const browser = await Browser.open()
    const first = await browser.visit(`${url}/#token=any`)
    await first.getByLabel('Your name').fill('Ada')
    await first.getByRole('button', { name: 'Sign in' }).click()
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
      await tab.getByLabel('Name or barcode').fill('afe no. 49999')
      await expect.poll(found, PATIENCE).toEqual(['Café no. 49999'])
      expect(await tab.getByText('not on this till yet').count()).toBe(0)
    }
    expect(
      await first.evaluate("fetch('till.webmanifest').then((got) => got.json())"),
    ).toMatchObject({ display: 'standalone' })
    expect(browser.failures).toEqual([])
  },
)

test('new leaves a folder alone that is not empty', async () => {
  const dir = folderWith({ 'package.json': '{}' })
  expect((await run(['new', 'till', dir])).stderr).toContain('not empty')
  expect(readdirSync(dir)).toEqual(['package.json'])
})
