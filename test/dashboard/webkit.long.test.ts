import { expect, test } from 'vitest'
import { webKit } from '../browser/engines.ts'
import { WebKitPage } from '../browser/webdriver.ts'
import { account, passwordOf, tokenFileWith } from '../features/users/fleet.ts'
import { builtNode } from '../server/built-node.ts'

const whyMissing = webKit.whyMissing()

const button = (text: string) => `//button[.="${text}"]`
const field = (name: string) => `//*[@id=//label[.="${name}"]/@for]`

test('in WebKit: a user signs in, edits an entry, sees the change of another, and signs out', async (context) => {
  if (whyMissing !== undefined) context.skip(whyMissing)
  const { path: tokenFile } = await tokenFileWith({ people: [await account('sam')] })
  const { url, state } = await builtNode({ tokenFile })
  await state.set('sales/1', { note: 'lamp', total: 1 })
  const page = await WebKitPage.open(`${url}/#data?open=sales/1`)
  await page.type('//input[@name="name"]', 'sam')
  await page.type('//input[@name="password"]', passwordOf('sam'))
  await page.click(button('Sign in'))

  await page.click(button('Edit'))
  await page.type(field('total'), '2.5')
  await page.type(field('note'), 's')
  await page.click(button('Save'))
  await page.find(button('Edit'))
  expect((await state.get('sales/1'))?.data).toEqual({ note: 'lamps', total: 12.5 })

  await state.patch('sales/1', { note: 'desk' })
  await page.find('//pre[contains(., "desk")]')
  await page.click(button('Sign out'))
  await page.find(button('Sign in'))
})
