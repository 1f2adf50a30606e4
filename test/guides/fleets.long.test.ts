import { describe, expect, test } from 'vitest'
import { Browser, shareChromium, storedText, whyNoChromium } from '../browser/chromium.ts'
import { withPostgres } from '../features/postgres/scene.ts'
import { FLEET_GUIDES, follow } from './guide.ts'

shareChromium()

const TIMEOUT = { timeout: 120_000 }
const OWN_PROJECT = 'docs/guides/own-project.md'
const WORKERS = 'docs/guides/workers.md'
const METERS = 'docs/guides/meters.md'
const guides = FLEET_GUIDES.filter((path) => ![OWN_PROJECT, WORKERS, METERS].includes(path))

test.each(guides)('%s does what it says', TIMEOUT, (path) => follow(path))

describe('on PostgreSQL', () => {
  const database = withPostgres()
  test(`${WORKERS} does what it says`, TIMEOUT, () => follow(WORKERS, undefined, database.url))
  test(`${METERS} does what it says`, { timeout: 240_000 }, () =>
    follow(METERS, undefined, database.url),
  )
})

test(`${OWN_PROJECT} does what it says`, TIMEOUT, async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const browsers = [await Browser.open(), await Browser.open()]
  await follow(OWN_PROJECT, async (step, { ports, run }) => {
    if (step !== 1) return
    const url = `http://127.0.0.1:${ports[0]}`
    await expect.poll(async () => (await fetch(url)).ok).toBe(true)
    const pages = await Promise.all(browsers.map((each) => each.visit(url)))
    const shown = (role: 'status' | 'alert' | 'listitem') =>
      Promise.all(pages.map(async (page) => (await page.getByRole(role).allInnerTexts()).join()))
    const titles = ['Logo', 'Poster']
    for (const [index, page] of pages.entries()) {
      await page.evaluate('navigator.serviceWorker.ready')
      await page.getByLabel('New task').fill(titles[index]!)
      await page.getByRole('button', { name: 'Add' }).click()
    }
    const waiting = 'Poster: todo Start,Logo: todo Start'
    await expect.poll(() => shown('listitem')).toEqual([waiting, waiting])
    await expect.poll(() => shown('status')).toEqual(['online, 0 unsent', 'online, 0 unsent'])
    // A device saves the entries of others a moment after it shows them.
    for (const page of pages)
      for (const title of titles) await expect.poll(() => storedText(page)).toContain(title)

    await run('kill -INT $!; wait')
    for (const [index, page] of pages.entries()) {
      await page.reload()
      await page.getByText(titles[index]!).getByRole('button').click()
    }
    const guesses = [
      'Poster: todo Start,Logo: doing Finish',
      'Poster: doing Finish,Logo: todo Start',
    ]
    await expect.poll(() => shown('listitem')).toEqual(guesses)
    await expect.poll(() => shown('status')).toEqual(['offline, 1 unsent', 'offline, 1 unsent'])

    await run('node server.js &')
    await expect
      .poll(async () => (await shown('alert')).join(''))
      .toBe('another task is in progress')
    const winner = guesses[(await shown('alert')).indexOf('')]
    await expect.poll(() => shown('listitem')).toEqual([winner, winner])
  })
  expect(browsers.flatMap(({ failures }) => failures)).toEqual([])
})
