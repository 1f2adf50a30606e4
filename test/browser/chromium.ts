import { AsyncLocalStorage } from 'node:async_hooks'
import {
  type Browser as Chromium,
  type BrowserContext,
  type BrowserContextOptions,
  chromium,
  type Page,
} from 'playwright-core'
import { afterAll, onTestFinished, vi } from 'vitest'
import { pathOf, whyMissing } from '../support/packages.ts'

/** A browser that does what the page does, and nothing of its own. */
export const FLAGS = [
  '--headless',
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
]

/** Chromium without its user interface. It opens a page in a fifth of the processor time. */
const SHELL = 'chromium-headless-shell'

export function command(): string {
  return whyMissing(SHELL) === undefined ? SHELL : 'chromium'
}

/** Why the tests that need Chromium must be skipped; undefined if they need not. */
export function whyNoChromium(): string | undefined {
  return whyMissing(command())
}

export function launchChromium(): Promise<Chromium> {
  return chromium.launch({ executablePath: pathOf(command()), headless: true, args: FLAGS })
}

/**
 * Starts Chromium for one test, with a profile on the disk. Other contexts keep their storage in memory, and account
 * for it otherwise.
 */
export async function launchOnDisk(profile: string): Promise<BrowserContext> {
  const options = { executablePath: pathOf(command()), headless: true, args: FLAGS }
  const browser = await chromium.launchPersistentContext(profile, options)
  onTestFinished(() => closeWithHooks(browser))
  return browser
}

let shared: Promise<Chromium> | undefined

/** Has the tests of a file share one process of Chromium, which takes seconds to start; call it at its top. */
export function shareChromium(): void {
  afterAll(async () => {
    const browser = await shared
    shared = undefined
    if (browser !== undefined) await closeWithHooks(browser)
  })
}

/**
 * Closes Chromium, and turns off Playwright's `AsyncLocalStorage` until its next use. Otherwise Node would track every
 * promise, timer and socket of all later test files in this process, which slows them down.
 */
async function closeWithHooks(browser: Chromium | BrowserContext): Promise<void> {
  const run = vi.spyOn(AsyncLocalStorage.prototype, 'run')
  try {
    await browser.close()
    for (const storage of new Set(run.mock.contexts))
      (storage as AsyncLocalStorage<never>).disable()
  } finally {
    run.mockRestore()
  }
}

/** A browser as a test sees it, with a fresh profile that is gone when the test ends. */
export class Browser {
  readonly context: BrowserContext
  /** What pages complained of: uncaught errors. */
  readonly failures: string[] = []

  constructor(context: BrowserContext) {
    this.context = context
  }

  static async open(options?: BrowserContextOptions): Promise<Browser> {
    shared ??= launchChromium()
    const context = await (await shared).newContext(options)
    onTestFinished(() => context.close())
    return new Browser(context)
  }

  async visit(url: string): Promise<Page> {
    const page = await this.context.newPage()
    page.on('pageerror', (error) => this.failures.push(String(error.stack ?? error.message)))
    await page.goto(url)
    return page
  }

  /**
   * Tells a page that it is frozen, or awake again, as a browser tells a tab in the background. The page
   * goes on running, since Playwright keeps it visible. `freezable.ts` has tabs that really stop.
   */
  async tell(page: Page, event: 'freeze' | 'resume'): Promise<void> {
    await page.evaluate(`document.dispatchEvent(new Event('${event}'))`)
  }
}

/** Reads all that the page has in IndexedDB. */
export const storedText = (page: Page) =>
  page.evaluate<string>(`(async () => {
    const result = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)))
    const found = []
    for (const { name } of await indexedDB.databases()) {
      const database = await result(indexedDB.open(name))
      for (const table of database.objectStoreNames)
        for (const read of ['getAllKeys', 'getAll'])
          found.push(await result(database.transaction(table).objectStore(table)[read]()))
      database.close()
    }
    return JSON.stringify(found, (_, value) => (typeof value === 'bigint' ? '' : value))
  })()`)
