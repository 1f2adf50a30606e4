import type { Page } from 'playwright-core'
import { describe, expect, test } from 'vitest'
import { Browser, shareChromium, whyNoChromium } from '../browser/chromium.ts'
import { withPostgres } from '../features/postgres/scene.ts'
import { root } from '../repo/sources.ts'
import { FLEET_GUIDES, follow, type Reader } from './guide.ts'

shareChromium()

const TIMEOUT = { timeout: 120_000 }
const CHECKLIST = 'docs/guides/checklist.md'
const WORKERS = 'docs/guides/workers.md'
const METERS = 'docs/guides/meters.md'
const guides = FLEET_GUIDES.filter((path) => ![CHECKLIST, WORKERS, METERS].includes(path))

test.each(guides)('%s does what it says', TIMEOUT, (path) => follow(path))

describe('on PostgreSQL', () => {
  const database = withPostgres()
  test(`${WORKERS} does what it says`, TIMEOUT, () => follow(WORKERS, undefined, database.url))
  test(`${METERS} does what it says`, { timeout: 240_000 }, () =>
    follow(METERS, undefined, database.url),
  )
})

test(`${CHECKLIST} does what it says`, TIMEOUT, async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const browser = await Browser.open()
  const photo = `${root}docs/story.png`
  let phone: Page
  const status = () => phone.getByRole('status').textContent()
  const showsBoth = (page: Page) => {
    const both = `document.querySelector(':checked') && document.images[0].naturalWidth > 0`
    return expect.poll(() => page.evaluate(both)).toBe(true)
  }
  /** Actions in the browser, by the number of the command before them. */
  const does: Record<number, (reader: Reader) => Promise<void>> = {
    2: async ({ ports }) => {
      phone = await browser.visit(`http://127.0.0.1:${ports[1]}`)
      await phone.evaluate('navigator.serviceWorker.ready')
      await phone.getByLabel('Doors').waitFor()
    },
    3: async () => {
      await expect.poll(status).toBe('offline, 0 to send')
      await phone.getByLabel('Doors').click()
      await expect.poll(status).toBe('offline, 1 to send')
      await phone.getByLabel('Photo').setInputFiles(photo)
      await expect.poll(status).toBe('offline, 2 to send')
      await phone.reload()
      await showsBoth(phone)
    },
    4: async ({ ports }) => showsBoth(await browser.visit(`http://127.0.0.1:${ports[0]}`)),
    5: async ({ run }) => expect(await run(`cmp doors.jpg '${photo}' && echo same`)).toBe('same\n'),
  }
  await follow(CHECKLIST, async (step, reader) => does[step]?.(reader))
  expect(browser.failures).toEqual([])
})
