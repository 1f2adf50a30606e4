import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { runningNode } from '../server/running.ts'
import { PageServer } from './bundle.ts'
import { Browser, shareChromium, whyNoChromium } from './chromium.ts'
import { Cutter } from './cutter.ts'

shareChromium()

const until = (page: Page, condition: string) =>
  expect.poll(() => page.evaluate(condition)).toBe(true)
const shows = (page: Page, text: string) =>
  expect.poll(() => page.textContent('.cm-content')).toBe(text)

async function type(page: Page, at: 'Home' | 'End', words: string): Promise<void> {
  await page.click('.cm-content')
  await page.keyboard.press(at)
  await page.keyboard.type(words)
}

test('in Chromium: CodeMirror in two profiles and a second tab keeps all offline edits across a reload', async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const pages = await PageServer.open('test/browser/pages/editor.ts')
  const node = await runningNode({ allowedOrigins: [pages.origin] })
  const cutter = await Cutter.open(Number(new URL(node.url).port))
  const profiles = [await Browser.open(), await Browser.open()] as const
  const visit = (profile: Browser, saveMs = 50) =>
    profile.visit(`${pages.origin}/?node=${cutter.host}&saveMs=${saveMs}`)
  const [ada, bob] = [await visit(profiles[0]), await visit(profiles[1])]
  await type(ada, 'Home', 'fish ')
  await shows(bob, 'fish soup')

  cutter.cut()
  for (const page of [ada, bob]) await until(page, '!client.sync.state.online')
  await type(ada, 'Home', 'hot ')
  await type(bob, 'End', ' with bread')
  const second = await visit(profiles[0], 60_000)
  await shows(second, 'hot fish soup')
  await type(second, 'Home', 'Very ')
  // This tab saves only when it is hidden.
  await second.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
  await shows(ada, 'Very hot fish soup')
  for (const page of [ada, bob]) {
    await until(page, '!provider.unsaved')
    await page.reload()
  }
  await shows(ada, 'Very hot fish soup')
  await shows(bob, 'fish soup with bread')
  await type(bob, 'End', '!')

  cutter.mend()
  for (const page of [ada, bob, second])
    await page.evaluate("window.dispatchEvent(new Event('online'))")
  for (const page of [ada, bob, second]) {
    await shows(page, 'Very hot fish soup with bread!')
    await until(page, 'provider.synced && provider.complete && client.sync.state.pending === 0')
    expect(await page.evaluate('client.sync.state.conflicts')).toEqual([])
  }
  expect(profiles.flatMap(({ failures }) => failures)).toEqual([])
})

test.for(['plain', 'encrypted'])(
  'in Chromium: a reload keeps the unsaved typing of two documents: %s',
  async (kind, context) => {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    const pages = await PageServer.open('test/browser/pages/editor.ts')
    const node = await runningNode({ allowedOrigins: [pages.origin] })
    const page = await (
      await Browser.open()
    ).visit(`${pages.origin}/?node=${node.url}&saveMs=60000&${kind}`)
    let typed = ''
    for (const letter of 'abc') {
      await until(page, 'provider.synced && title.synced')
      await page.evaluate('client.sync.caughtUp()')
      await type(page, 'End', letter)
      await page.evaluate(`title.doc.getText().insert(${typed.length}, '${letter}')`)
      typed += letter
      await page.reload()
      await shows(page, `soup${typed}`)
      await until(page, `title.doc.getText().toString() === '${typed}'`)
    }
    await page.evaluate('client.sync.caughtUp()')
    expect((await node.state.list('texts/title/*')).length).toBeGreaterThanOrEqual(3)
  },
)

/** Begins a transaction that lasts as long as the page, in each database. */
const HOLD_DATABASES = `indexedDB.databases().then((all) => Promise.all(all.map(({ name }) => new Promise((held) => {
  indexedDB.open(name).onsuccess = ({ target }) => {
    const store = target.result.transaction('record', 'readwrite').objectStore('record')
    const read = () => (store.get('').onsuccess = () => held(void read()))
    read()
  }
}))))`

test.for(['plain', 'encrypted'])(
  'in Chromium: typing outlasts a page whose database is busy, but not an erase: %s',
  async (kind, context) => {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    const pages = await PageServer.open('test/browser/pages/editor.ts')
    const node = await runningNode({ allowedOrigins: [pages.origin] })
    const browser = await Browser.open()
    const visit = () => browser.visit(`${pages.origin}/?node=${node.url}&saveMs=60000&${kind}`)
    let page = await visit()
    const typeWhileBusy = async (text: string) => {
      await until(page, 'provider.synced')
      await page.evaluate('client.sync.caughtUp()')
      await page.evaluate(HOLD_DATABASES)
      await type(page, 'End', text)
    }
    await typeWhileBusy('a')
    await page.reload()
    await shows(page, 'soupa')
    await typeWhileBusy('b')
    await page.close()
    page = await visit()
    await shows(page, 'soupab')
    await until(page, 'localStorage.length === 0')

    const other = await visit()
    await shows(other, 'soupab')
    await typeWhileBusy('c')
    await page.evaluate("dispatchEvent(new Event('pagehide'))")
    await until(other, 'localStorage.length === 1')
    const copy = await other.evaluate<string>('JSON.stringify(localStorage)')
    expect(copy.includes('texts/menu')).toBe(kind === 'plain')
    await page.close()
    await other.evaluate('client.erase({ unsent: true })')
    expect(await other.evaluate('localStorage.length')).toBe(0)
  },
)
