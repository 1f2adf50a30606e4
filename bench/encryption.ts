/** Measures a device with 50,000 articles in Chromium, with and without `encryption`. The two take turns. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from 'esbuild'
import { chromium } from 'playwright-core'
import { createServer } from '../src/index.ts'
import { CHROMIUM } from './table/till.ts'

const ARTICLES = 50_000
const BATCH = 1000
const RELOADS = 7
const SALES = 40
const INDEXING_MS = 15_000

const PAGE = `
import { connect } from './src/client.ts'
const open = (url, side) => connect(url, {
  offline: side,
  keep: ['articles/*'],
  ...(side === 'encrypted' && { encryption: { key: () => new Uint8Array(32) } }),
})
const find = (client) => client.list('articles/*', { where: { barcode: '4000000000007' } })
globalThis.stockUp = async (side) => {
  const client = open(location.origin, side)
  await client.sync.caughtUp()
  await find(client)
  await new Promise((resolve) => setTimeout(resolve, ${INDEXING_MS}))
  await client.close()
}
globalThis.measure = async (side) => {
  const began = performance.now()
  const client = open('127.0.0.1:1', side)
  if ((await find(client)).length !== 1) throw new Error('the article is missing')
  const found = performance.now()
  await client.count('articles/*')
  const loaded = performance.now()
  for (let n = 0; n < ${SALES}; n++) await client.push('sales/*', { article: n, cents: 250 })
  const sold = performance.now()
  await client.close()
  return [found - began, loaded - began, (sold - loaded) / ${SALES}]
}`

if (CHROMIUM === undefined) throw new Error('Chromium is not on the PATH')
const folder = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
const app = join(folder, 'app')
const stdin = { contents: PAGE, resolveDir: process.cwd() }
await build({ stdin, bundle: true, minify: true, outfile: join(app, 'page.js') })
writeFileSync(join(app, 'index.html'), '<!doctype html><script src="page.js"></script>')
const node = await createServer({ memory: true, port: 0, app })
const browser = await chromium.launchPersistentContext(join(folder, 'profile'), {
  executablePath: CHROMIUM,
  args: ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
  serviceWorkers: 'block',
})
try {
  await node.listen()
  for (let first = 0; first < ARTICLES; first += BATCH)
    await node.state.batch(Array.from({ length: BATCH }, (_, n) => article(first + n)))
  const page = await browser.newPage()
  await page.goto(node.url)
  const runs = { plain: [] as number[][], encrypted: [] as number[][] }
  for (const side of Object.keys(runs)) await page.evaluate(`stockUp('${side}')`)
  for (let reload = 0; reload < RELOADS; reload++) {
    for (const [side, times] of Object.entries(runs)) {
      await page.reload()
      times.push(await page.evaluate(`measure('${side}')`))
    }
  }
  for (const [at, what] of ['reload to a barcode', 'reload to all in memory', 'a sale'].entries()) {
    const median = (times: number[][]) =>
      times.map((each) => each[at]!).sort((a, b) => a - b)[RELOADS >> 1]!
    const [plain, encrypted] = [median(runs.plain), median(runs.encrypted)]
    console.log(
      `${what}: ${plain.toFixed(1)} ms, encrypted ${encrypted.toFixed(1)} ms (${(encrypted / plain).toFixed(2)} times)`,
    )
  }
} finally {
  await browser.close()
  await node.close()
  rmSync(folder, { recursive: true })
}

function article(n: number) {
  const data = {
    barcode: String(4e12 + n),
    name: `Mild coffee no. ${n}`,
    cents: n % 5000,
    stock: n % 90,
  }
  return { op: 'set', path: `articles/${n}`, data } as const
}
