import { expect, test } from 'vitest'
import { Browser, whyNoChromium } from '../browser/chromium.ts'
import { follow } from './guide.ts'

const GUIDE = 'docs/guides/vite-sign-up.md'
const PATIENT = { timeout: 60_000 }

test(`${GUIDE} does what it says`, { timeout: 240_000 }, async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  await follow(GUIDE, async (step, { ports, run }) => {
    if (step !== 2) return
    const url = `http://127.0.0.1:${ports[1]}`
    await expect.poll(async () => (await fetch(url)).ok, PATIENT).toBe(true)
    const page = await (await Browser.open()).visit(url)
    const alerts: string[] = []
    page.on('dialog', (dialog) => {
      alerts.push(dialog.message())
      void dialog.dismiss()
    })
    async function enter(button: string) {
      await page.getByPlaceholder('E-mail').fill('ada@example.com', PATIENT)
      await page.getByPlaceholder('Password').fill('a long password')
      await page.getByRole('button', { name: button }).click()
    }
    async function add(text: string) {
      await page.getByLabel('New note').fill(text, PATIENT)
      await page.keyboard.press('Enter')
    }
    const lists = (notes: string[]) =>
      expect.poll(() => page.locator('p').allInnerTexts(), PATIENT).toEqual(notes)

    await enter('Sign up')
    await expect.poll(() => alerts, PATIENT).toEqual([expect.stringContaining('Open the link')])
    // Without its cookies, this is another browser.
    await page.context().clearCookies()
    await page.goto((await run('grep verify-email server.log')).trim())
    await page.getByPlaceholder('Choose a password').fill('a long password', PATIENT)
    await page.getByRole('button', { name: 'Save' }).click()
    await enter('Sign in')
    await add('Logo')
    await lists(['1. Logo'])

    await run('kill -INT %1; wait %1 || true')
    await add('Poster')
    await lists(['2. Poster', '1. Logo'])
    await page.reload()
    await lists(['2. Poster', '1. Logo'])
  })
})
