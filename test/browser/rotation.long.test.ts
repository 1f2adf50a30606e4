import { expect, test } from 'vitest'
import { as, shop } from '../client/offline/rotation.ts'
import { lineTo } from '../client/offline/tablet.ts'
import { PageServer } from './bundle.ts'
import { Browser, shareChromium, whyNoChromium } from './chromium.ts'
import type { RotationDriver } from './pages/rotation.ts'

shareChromium()

test.for(['0.9.0', 'current'] as const)(
  'a token rotates beside a tab of %s: the writes of both arrive once, and an erase ends both',
  async (build, context) => {
    const why = whyNoChromium()
    if (why) context.skip(why)
    const { origin } = await PageServer.open('test/browser/pages/rotation.ts')
    const [{ node, arrived }, browser] = [await shop([origin]), await Browser.open()]
    await node.state.set('shared/stock', { left: 9 })
    const open = async () => {
      const page = await browser.visit(origin)
      return <N extends keyof RotationDriver>(name: N, ...given: Parameters<RotationDriver[N]>) =>
        page.evaluate(`driver.${name}(...${JSON.stringify(given)})`)
    }
    const [tab, other] = [await open(), await open()]
    const [line, otherLine] = [await lineTo(node), await lineTo(node)]
    await tab('connect', line.url, as('ada').token, 'current')
    await tab('caughtUp')
    line.cut()
    otherLine.cut()
    await tab('sell', 'sales/1')
    await tab('rotate', as('ada', 2).token)
    await tab('sell', 'sales/2')
    await other('connect', otherLine.url, as('ada', 2).token, build)
    await other('sell', 'sales/3')
    line.heal()
    await tab('caughtUp')
    expect(arrived).toEqual(['sales/1', 'sales/2', 'sales/3'])

    await other('sell', 'sales/4')
    otherLine.heal()
    await other('caughtUp')
    await tab('sell', 'sales/5')
    await tab('caughtUp')
    expect(arrived.slice(3)).toEqual(['sales/4', 'sales/5'])
    expect((await node.state.get('shared/stock'))?.data).toEqual({ left: 4 })
    await tab('erase')
    await expect.poll(() => other('lastError')).toBe('SKERRY_CLIENT_ERASED')
  },
)
