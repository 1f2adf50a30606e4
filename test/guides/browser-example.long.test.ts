import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Page } from 'playwright-core'
import { expect, onTestFinished, test } from 'vitest'
import { Browser, shareChromium, whyNoChromium } from '../browser/chromium.ts'
import { answerDialogs, doubleTap, expectToFit, PHONE } from '../browser/phone.ts'
import { scratchDir } from '../cli/command.ts'
import { root } from '../repo/sources.ts'

shareChromium()

async function start(cwd: string, port: string) {
  const child = spawn(process.execPath, [`${root}examples/browser/server.js`], {
    cwd,
    env: { ...process.env, PORT: port },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const exited = once(child, 'exit')
  const stop = async () => {
    child.kill('SIGINT')
    expect(await exited).toEqual([0, null])
  }
  onTestFinished(stop)
  for await (const line of createInterface(child.stdout))
    return { url: new URL(line.replace('Open ', '')), stop }
  throw new Error('the example printed no address')
}

const shows = (tab: Page, text: string) => tab.getByText(text).waitFor({ timeout: 60_000 })
const press = (tab: Page, name: string) => tab.getByRole('button', { name }).click()

test('examples/browser merges offline changes', { timeout: 180_000 }, async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const dir = scratchDir()
  const { url, stop } = await start(dir, '0')
  const browsers = [await Browser.open(), await Browser.open(PHONE)] as const
  const [ada, bob] = [await browsers[0].visit(url.href), await browsers[1].visit(url.href)]
  await ada.evaluate('navigator.serviceWorker.ready')
  await ada.getByLabel('New item').fill('<b>Tea')
  await press(ada, 'Add')
  await shows(bob, '1 × <b>Tea')
  await shows(ada, 'online, 0 unsent')

  await stop()
  for (const tab of [ada, bob]) {
    await press(tab, '+1')
    await shows(tab, 'offline, 1 unsent')
  }
  await ada.getByLabel('2 × <b>Tea').click()
  await shows(ada, 'offline, 2 unsent')
  await ada.reload()
  await shows(ada, '2 × <b>Tea')

  await start(dir, url.port)
  for (const tab of [ada, bob]) {
    await shows(tab, '3 × <b>Tea')
    await tab.getByRole('checkbox', { checked: true }).waitFor()
  }
  answerDialogs(bob, browsers[1].failures)
  const long = 'W'.repeat(80)
  for (const name of [' ', 'Jam 1', 'Jam 2', long]) {
    await bob.getByLabel('New item').fill(name)
    await press(bob, 'Add')
    if (name.trim()) await shows(bob, name)
  }
  await shows(ada, long)
  await expectToFit(bob)
  const rows = bob.getByRole('listitem')
  expect(await rows.count()).toBe(4)
  await doubleTap(rows.filter({ hasText: 'Jam 2' }).getByText('Remove'), () =>
    rows.nth(3).waitFor({ state: 'detached' }),
  )
  await rows.filter({ hasText: 'Jam 1' }).getByText('+1').click()
  await shows(ada, '2 × Jam 1')
  expect(await ada.getByRole('listitem').count()).toBe(3)
  expect(browsers.flatMap(({ failures }) => failures)).toEqual([])
})
