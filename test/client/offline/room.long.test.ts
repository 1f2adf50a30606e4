import { expect, test } from 'vitest'
import { PageServer } from '../../browser/bundle.ts'
import { launchOnDisk, whyNoChromium } from '../../browser/chromium.ts'
import { scratchDir } from '../../cli/command.ts'
import { arrives, PATIENT, stored } from '../../features/files/scene.ts'
import type { FileReference } from '../../../src/client.ts'
import { runningNode } from '../../server/running.ts'

const SELL = `client.push('sales/*', [...crypto.getRandomValues(new Uint16Array(1000))])`
const TAKE_PHOTO = `client.files.put(new Blob(Array(50).fill(crypto.getRandomValues(new Uint8Array(60_000)))))`

test(
  'in Chromium, a till in Vue sells and takes a photo beside more pictures than fit',
  { timeout: 180_000 },
  async (context) => {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    const { origin } = await PageServer.open('test/browser/pages/vue.ts')
    const node = await runningNode({ allowedOrigins: [origin] })
    const browser = await launchOnDisk(scratchDir())
    const page = await browser.newPage()
    const session = await browser.newCDPSession(page)
    // The quota includes LevelDB's log, which grows to about 1 MB here. No delete shrinks it before it has 4 MiB.
    await session.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: 6_000_000 })
    // Chromium stores small values in another way than large ones.
    for (let n = 0; n < 40; n++)
      await stored(node, `articles/${n}`, n % 5 === 0 ? 1_000_000 : 30_000)
    await page.goto(`${origin}/#${node.url}`)
    await expect.poll(() => page.textContent('p'), PATIENT).toBe('files')
    await expect.poll(() => page.getAttribute('a', 'href'), PATIENT).toMatch(/^blob:/)

    for (let n = 0; n < 10; n++) await page.evaluate(SELL)
    const photo = await page.evaluate<FileReference>(TAKE_PHOTO)
    await page.evaluate(`client.set('checks/1', ${JSON.stringify(photo)})`)
    await arrives(node, 'checks/1', photo)
    expect(await node.state.keys('sales/*')).toHaveLength(10)
    await expect.poll(() => page.textContent('output'), PATIENT).toBe('10')
    expect(await page.textContent('p')).toBe('files')
  },
)
