import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { chromium } from 'playwright-core'
import { COUCHDB } from '../lib/couchdb.ts'
import { pathOf } from '../lib/program.ts'
import { type Backend, couchDbBackend, skerryBackend } from '../till/backends.ts'
import { catalogueOf } from '../till/catalogue.ts'
import { playDay, type Times, WAITING } from '../till/day.ts'
import { openLine } from '../till/line.ts'
import { takeTurns, type Turns } from '../till/turns.ts'
import type { Row } from './row.ts'

export const CHROMIUM = pathOf('chromium-headless-shell') ?? pathOf('chromium')

const ARTICLES = 50_000
const FEW_ARTICLES = 20_000
const MANY_ARTICLES = 200_000
const BATCH = 1000

/** Only this benchmark needs these, so it installs them itself, apart from the project's dependencies. */
const PEER_PACKAGES = [
  ...['pouchdb@9.0.0', 'pouchdb-find@9.0.0', 'pouchdb-adapter-indexeddb@9.0.0', 'events@3.3.0'],
  ...['rxdb@17.6.0', 'rxjs@7.8.2'],
]
const PEER_FOLDER = fromRoot('node_modules/.cache/bench-peers')

/** The rows, each with the aim for our time divided by PouchDB's. */
const QUESTIONS: readonly [name: string, question: string, aim?: number][] = [
  ['firstSync', `first sync of ${ARTICLES.toLocaleString('en')} articles`, 0.2],
  ['reload', 'reload, until the first barcode is found', 1],
  ['reloadOfMany', `the same with ${MANY_ARTICLES.toLocaleString('en')} articles`],
  ['load', 'reload, until all is in memory and indexed'],
  ['startCpu', 'a start that catches up: processor'],
  ['startCpuOfFew', `the same with ${FEW_ARTICLES.toLocaleString('en')} articles`],
  ['startCpuOfMany', `the same with ${MANY_ARTICLES.toLocaleString('en')} articles`],
  ['startHeap', 'heap after that start'],
  ['startHeapOfFew', `the same with ${FEW_ARTICLES.toLocaleString('en')} articles`],
  ['startHeapOfMany', `the same with ${MANY_ARTICLES.toLocaleString('en')} articles`],
  ['earlyBarcode', 'a barcode, right after a reload', 1],
  ['barcode', 'a barcode, once memory has loaded', 0.5],
  ['firstSort', 'first page by name, once after a reload', 1],
  ['firstPage', 'first page by name, from then on', 1],
  ['keystroke', 'a keystroke of a prefix search', 0.5],
  ['sale', `a sale with ${WAITING.toLocaleString('en')} waiting`, 1.7],
  ['delivery', 'delivering those', 0.5],
  ['firstReconnect', 'first reconnect, after ten changes', 1],
  ['reconnect', 'the same, from then on', 1],
  ['afterRestart', 'the same, after the server has restarted', 0.5],
  ['block', 'longest block of the tab (0: under 50)'],
]

/** Measures what a till feels in Chromium: the offline client, beside PouchDB and RxDB with CouchDB. */
export async function* till(): AsyncGenerator<Row> {
  if (CHROMIUM === undefined) return
  const names = pathOf(COUCHDB) ? ['PouchDB', 'RxDB'] : []
  if (names.length > 0) {
    const flags = ['--prefix', PEER_FOLDER, '--ignore-scripts', '--no-audit', '--loglevel=error']
    execFileSync('npm', ['install', ...flags, ...PEER_PACKAGES])
  }
  const [many, few, own, ...peers] = await takeTurns([
    // The first sync of so many would take each peer several minutes.
    measure('skerry', skerryBackend, MANY_ARTICLES),
    measure('skerry', skerryBackend, FEW_ARTICLES),
    measure('skerry', skerryBackend),
    ...names.map((name) => measure(name.toLowerCase(), couchDbBackend)),
  ])
  const ours: Times = {
    ...own,
    reloadOfMany: many!['reload'],
    startCpuOfFew: few!['startCpu'],
    startCpuOfMany: many!['startCpu'],
    startHeapOfFew: few!['startHeap'],
    startHeapOfMany: many!['startHeap'],
  }
  for (const [key, question, aim] of QUESTIONS) {
    yield {
      ...{ section: 'till', question, ours: ours[key]! },
      unit: key.startsWith('startHeap') ? 'MB' : 'ms',
      peers: names.map((name, at) => ({ name, value: peers[at]![key] ?? NaN })),
      ...(aim !== undefined && peers.length > 0 && { goal: { bound: '≤', value: aim } }),
    }
  }
}

async function* measure(
  side: string,
  startBackend: () => Promise<Backend>,
  count = ARTICLES,
): Turns<Times> {
  const { outputFiles } = await build({
    entryPoints: [fromRoot(`bench/till/pages/${side}.js`)],
    alias: { 'skerry/client': fromRoot('dist/src/client.js') },
    nodePaths: [join(PEER_FOLDER, 'node_modules')],
    ...{ bundle: true, minify: true, write: false, globalName: 'side', logLevel: 'error' },
  })
  const [articles, backend] = [catalogueOf(count), await startBackend()]
  const line = await openLine(backend.port, outputFiles[0]!.text)
  // With a profile, IndexedDB is on the disk.
  const profile = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const browser = await chromium.launchPersistentContext(profile, {
    executablePath: CHROMIUM!,
    args: ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
  })
  try {
    for (let at = 0; at < count; at += BATCH) await backend.write(articles.slice(at, at + BATCH))
    const openTab = async () => {
      const page = await browser.newPage()
      await page.goto(line.url)
      return page
    }
    return yield* playDay({
      openTab,
      line,
      backend,
      articles,
      endsAfterReloads: count !== ARTICLES,
    })
  } finally {
    await browser.close()
    line.close()
    await backend.stop()
    rmSync(profile, { recursive: true })
  }
}

function fromRoot(path: string): string {
  return fileURLToPath(new URL(`../../${path}`, import.meta.url))
}
