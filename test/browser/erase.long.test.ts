import { expect, test, type TestContext } from 'vitest'
import { NOWHERE } from '../client/offline/tablet.ts'
import { PageServer } from './bundle.ts'
import { Browser, shareChromium, whyNoChromium } from './chromium.ts'
import type { EraseDriver } from './pages/erase.ts'

shareChromium()

async function twoTabs(context: TestContext) {
  const why = whyNoChromium()
  if (why) context.skip(why)
  const { origin } = await PageServer.open('test/browser/pages/erase.ts')
  const browser = await Browser.open()
  const tab = async () => {
    const page = await browser.visit(origin)
    return <N extends keyof EraseDriver>(name: N, ...given: Parameters<EraseDriver[N]>) =>
      page.evaluate(`driver.${name}(...${JSON.stringify(given)})`)
  }
  return Promise.all([tab(), tab()])
}

test.for([
  { key: 0, allUsers: false, next: 'ann', nextKey: 0 },
  { key: 0, allUsers: true, next: 'bob', nextKey: 0 },
  { key: 1, allUsers: false, next: 'ann', nextKey: 1 },
  { key: 1, allUsers: false, next: 'bob', nextKey: 2 },
  { key: 1, allUsers: true, next: 'ann', nextKey: 2 },
  { key: 1, allUsers: true, next: 'bob', nextKey: 0 },
])(
  'a tab with closed databases neither undoes an erase nor blocks the next sign-in: %j',
  async ({ key, allUsers, next, nextKey }, context) => {
    const [idle, active] = await twoTabs(context)
    await active('signIn', NOWHERE, 'ann', key)
    expect(await idle('signIn', NOWHERE, 'ann', key)).toBe(2)
    await idle('closeDatabases')
    await active('erase', allUsers)
    await expect.poll(() => idle('lastError')).toBe('SKERRY_CLIENT_ERASED')
    expect(await active('signIn', NOWHERE, next, nextKey)).toBe(1)
    expect(await idle('signIn', NOWHERE, next, nextKey)).toBe(2)
  },
)

test('the conversion to encryption ends a plain tab with closed databases, and keeps its write', async (context) => {
  const [idle, active] = await twoTabs(context)
  await idle('signIn', NOWHERE, 'ann', 0)
  await idle('closeDatabases')
  expect(await active('signIn', NOWHERE, 'ann', 1)).toBe(2)
  await expect.poll(() => idle('lastError')).toBe('SKERRY_CLIENT_ERASED')
  expect(await idle('signIn', NOWHERE, 'ann', 1)).toBe(3)
})

test.for([0, 1])(
  'after an erase and a new sign-in, a wipe loses no write, with key %i',
  async (key, context) => {
    const [idle, active] = await twoTabs(context)
    for (const tab of [active, idle]) await tab('signIn', NOWHERE, 'ann', key)
    await active('erase', false)
    await expect.poll(() => idle('lastError')).toBe('SKERRY_CLIENT_ERASED')
    await idle('signIn', NOWHERE, 'ann', key)
    await idle('closeDatabases')
    await idle('wipe')
    await idle('write')
    expect(await active('signIn', NOWHERE, 'ann', key)).toBe(3)
  },
)
