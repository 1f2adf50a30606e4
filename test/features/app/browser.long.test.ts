import type { Page } from 'playwright-core'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { createServer } from '../../../src/index.ts'
import { folderWith } from '../../server/app-folder.ts'
import { runningNode } from '../../server/running.ts'
import { Browser, shareChromium, whyNoChromium } from '../../browser/chromium.ts'

shareChromium()

beforeEach((context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
})

const PATIENCE = { timeout: 60_000 }

/** An app whose page, script and late-loaded part each tell their version. */
function filesOf(version: string) {
  return {
    'index.html': `<title>${version}</title><input aria-label="Cart"><script src="main.js"></script>`,
    'main.js': `self.main = '${version}'; addEventListener('skerry:update', () => (self.isOutdated = true))`,
    'receipt.js': `export default '${version}'`,
  }
}

function versionsIn(page: Page): Promise<string> {
  return page.evaluate(`import('/receipt.js').then((late) => document.title + main + late.default)`)
}

async function openShop() {
  const app = folderWith(filesOf('1'))
  const node = await createServer({ memory: true, port: 0, app })
  onTestFinished(() => node.close())
  const receipt: { answer?: readonly [number, string] | undefined } = {}
  node.app.addHook('onRequest', ({ url }, reply, done) => {
    if (receipt.answer === undefined || !url.includes('receipt.js')) return done()
    void reply.code(receipt.answer[0]).send(receipt.answer[1])
  })
  await node.listen()
  const browser = await Browser.open()
  const page = await browser.visit(node.url)
  await page.waitForFunction('navigator.serviceWorker.controller')
  const deploy = async (version: string) => {
    const before = node.status().app!.version
    folderWith(filesOf(version), app)
    await expect.poll(() => node.status().app!.version, PATIENCE).not.toBe(before)
  }
  return { node, browser, page, deploy, receipt }
}

async function untilUpdated(page: Page): Promise<void> {
  const look = () => page.evaluate(`self.isOutdated || !dispatchEvent(new Event('focus'))`)
  await expect.poll(look, { ...PATIENCE, interval: 500 }).toBe(true)
}

test('in Chromium: a page keeps its version in the middle of a sale, and the next start has the new one whole', async () => {
  const { node, browser, page: first, deploy } = await openShop()
  const { url } = node
  const second = await browser.visit(url)
  await first.getByLabel('Cart').fill('a lamp')
  await deploy('2')
  await untilUpdated(first)
  await node.close()
  expect(await versionsIn(await browser.visit(url))).toBe('222')
  expect(await first.getByLabel('Cart').inputValue()).toBe('a lamp')
  expect(await versionsIn(first)).toBe('111')
  await first.reload()
  expect(await versionsIn(first)).toBe('222')
  expect(await versionsIn(second)).toBe('111')
  expect(browser.failures).toEqual([])
})

test('in Chromium: an update with a file missing or altered is not used until it is whole', async () => {
  const { page, deploy, receipt } = await openShop()
  receipt.answer = [404, '']
  await deploy('2')
  for (const answer of [receipt.answer, [200, filesOf('1')['receipt.js']] as const]) {
    receipt.answer = answer
    const outcome =
      await page.evaluate(`navigator.serviceWorker.ready.then(async (registration) => {
      const { installing } = await registration.update()
      return new Promise((resolve) => (installing.onstatechange = () => resolve(installing.state)))
    })`)
    expect(outcome).toBe('redundant')
  }
  await page.reload()
  expect(await versionsIn(page)).toBe('111')
  receipt.answer = undefined
  await untilUpdated(page)
  await page.reload()
  expect(await versionsIn(page)).toBe('222')
})

test('in Chromium: data and the pages of the node bypass the worker, which is removed once the node has no app', async () => {
  const { node, page } = await openShop()
  await node.state.set('prices/lamp', 12)
  const get = (path: string) => page.evaluate(`fetch('${path}').then((answer) => answer.json())`)
  expect(await get('/prices/lamp')).toMatchObject({ data: 12 })
  expect(await get('/?api=keys')).toMatchObject({ keys: ['prices/lamp'] })
  const port = Number(new URL(node.url).port)
  await node.close()
  await runningNode({ port })
  await page.reload()
  const workers = () => page.evaluate('navigator.serviceWorker.getRegistrations()')
  await expect.poll(workers, PATIENCE).toEqual([])
})

test('in Chromium: a single-page app with a base opens its routes without the node, and gets ranges', async () => {
  const app = folderWith({
    'index.html':
      '<!doctype html><title>Café</title><base href="/static/"><script src="main.js"></script>',
    'static/main.js': 'document.title += location.pathname',
    'static/a.mp4': '0123456789',
  })
  const node = await runningNode({ app, appFallback: true })
  const { url } = node
  const page = await (await Browser.open()).visit(`${url}/orders/42`)
  await page.waitForFunction('navigator.serviceWorker.controller')
  await node.close()
  await page.goto(`${url}/orders/43/lines`)
  expect(await page.title()).toBe('Café/orders/43/lines')
  // The added script has run, so the page learns of updates.
  expect(await page.evaluate('typeof navigator.serviceWorker.onmessage')).toBe('function')
  const parts = await page.evaluate(`Promise.all(['2-4', '8-', '-1', '10-'].map(async (range) => {
    const answer = await fetch('a.mp4', { headers: { range: 'bytes=' + range } })
    return [answer.status, answer.headers.get('content-range'), await answer.text()].join()
  }))`)
  expect(parts).toEqual([
    '206,bytes 2-4/10,234',
    '206,bytes 8-9/10,89',
    '206,bytes 9-9/10,9',
    '416,bytes */10,',
  ])
})
