import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, type TestContext } from 'vitest'
import { Browser, shareChromium, whyNoChromium } from '../browser/chromium.ts'
import { read, root } from '../repo/sources.ts'
import { runningNode } from '../server/running.ts'

shareChromium()

const SITE = join(root, 'site/dist')

/** The best result for some words that readers search for. */
const BEST_RESULTS = {
  backup: 'operate/backup.html#backup-and-restore',
  offline: 'offline.html#offline-first-clients',
  permissions: 'access.html#',
  transaction: 'guides/actions.html#',
  join: 'queries.html#joins',
}

/** Opens the built site, and notes each request that fails or would leave its host. */
async function visit(context: TestContext, path: string, width: number) {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  if (!existsSync(SITE)) context.skip('the site is not built: npm run docs:site')
  const origin = `${(await runningNode({ app: SITE })).url}/`
  const browser = await Browser.open({ viewport: { width, height: 800 }, serviceWorkers: 'block' })
  await browser.context.route(
    (url) => !url.href.startsWith(origin),
    (route) => {
      browser.failures.push(route.request().url())
      return route.abort()
    },
  )
  browser.context.on('response', (response) => {
    if (response.status() >= 400) browser.failures.push(response.url())
  })
  return { page: await browser.visit(origin + path), failures: browser.failures }
}

test("the site's search finds the right pages, and loads nothing from other hosts", async (context) => {
  const { page, failures } = await visit(context, '', 1280)
  await page.locator('.VPHero').getByRole('link', { name: 'Get started' }).click()
  await page.getByRole('heading', { level: 1, name: 'Getting started' }).waitFor()
  await page.getByRole('button', { name: 'Search' }).click()
  for (const [words, target] of Object.entries(BEST_RESULTS)) {
    await page.getByRole('searchbox').fill(words)
    const best = page.getByRole('option').first().getByRole('link').first()
    await expect.poll(() => best.getAttribute('href')).toContain(`/docs/${target}`)
  }
  expect(failures).toEqual([])
})

test('on a phone, the menu leads to a page, and a link to the listing of a file', async (context) => {
  const { page, failures } = await visit(context, 'docs/data.html', 375)
  await page.getByRole('button', { name: 'Menu' }).click()
  await page.locator('.VPSidebar').getByRole('link', { name: 'Getting started' }).click()
  await page.getByRole('link', { name: 'session.ts' }).first().click()
  await page.getByText('localStorage').first().waitFor()
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(375)
  expect(failures).toEqual([])
})

test('llms.txt leads a coding agent to the Markdown of each page', async (context) => {
  if (!existsSync(SITE)) context.skip('the site is not built: npm run docs:site')
  const { url } = await runningNode({ app: SITE })
  const download = async (path: string) => (await fetch(url + path)).text()
  const links = (await download('/llms.txt')).matchAll(/^- \[(.+)\]\((.+)\)$/gm)
  const pages = Array.from(links, ([, title, path]) => ({ title: title!, path: path! }))
  expect(pages).toHaveLength(read('docs/README.md').match(/^- \[/gm)!.length)
  for (const { title, path } of pages) expect(await download(path)).toContain(`\n# ${title}\n`)
})
