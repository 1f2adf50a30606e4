import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { PageServer } from '../browser/bundle.ts'
import { Browser, shareChromium, whyNoChromium } from '../browser/chromium.ts'
import type { Dump } from '../browser/pages/dump.ts'
import { tokenOf, unpacked } from './c3c8d1a7/setup.ts'
import { shopIn } from './c3c8d1a7/shop.ts'
import type { ShopDriver } from './pages/shop.ts'
import { dataAt } from './stored.ts'

shareChromium()

test('a browser of 0.7.0 delivers its writes and the typing of its closed pages, once', async (context) => {
  const why = whyNoChromium()
  if (why) context.skip(why)
  const { origin } = await PageServer.open('test/released/pages/shop.ts')
  const folder = await unpacked('shop')
  const dump = JSON.parse(readFileSync(join(folder, 'browser.json'), 'utf8')) as Dump
  const node = await shopIn(folder, { allowedOrigins: [origin] })
  const token = tokenOf('ada')
  const entries = async () => [await node.state.get('board'), await node.state.list('texts/*/*')]

  const deliverCopy = async () => {
    const browser = await Browser.open()
    await browser.context.clock.setSystemTime(Date.now())
    const page = await browser.visit(origin)
    const call = <N extends keyof ShopDriver>(name: N, ...given: Parameters<ShopDriver[N]>) =>
      page.evaluate(`driver.${name}(...${JSON.stringify(given)})`)
    await call('load', dump)
    for (const storage of ['counter', 'kitchen'])
      expect(await call('deliver', node.url, token, storage), storage).toBe(0)
    expect(await dataAt(node, 'board')).toEqual({ first: true, last: 2 })
    expect(await call('textAt', node.url, token, 'texts/menu')).toBe('soup with bread')
    expect(await call('textAt', node.url, token, 'texts/plan')).toBe('Fish soup')
    expect(browser.failures).toEqual([])
  }
  await deliverCopy()
  const delivered = await entries()
  await deliverCopy()
  expect(await entries()).toEqual(delivered)
})
