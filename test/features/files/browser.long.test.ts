import { readdirSync } from 'node:fs'
import type { Page } from 'playwright-core'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { startNode } from '../../../bench/lib/node.ts'
import type { FileReference } from '../../../src/client.ts'
import { PageServer } from '../../browser/bundle.ts'
import { Browser, shareChromium, whyNoChromium } from '../../browser/chromium.ts'
import { builtNode } from '../../server/built-node.ts'
import { runningNode } from '../../server/running.ts'
import { Line } from './line.ts'
import { arrives, outcome, PATIENT } from './scene.ts'

shareChromium()
beforeEach((context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
})

const PAGE = 'test/browser/pages/photo.ts'

const TAKE_PHOTO = `(async () => {
  const canvas = new OffscreenCanvas(600, 600)
  const noise = new Uint8ClampedArray(600 * 600 * 4).map(() => Math.random() * 256)
  canvas.getContext('2d').putImageData(new ImageData(noise, 600), 0, 0)
  const photo = await client.files.put(await canvas.convertToBlob())
  await client.set('checks/1', { photo })
  return photo
})()`

const shows = (page: Page, width: number) =>
  expect
    .poll(() => page.evaluate('[...document.images].map((image) => image.naturalWidth)'), PATIENT)
    .toContain(width)

test(
  'a photo taken offline survives a reload, disconnects and a killed node, and does not delay a later write',
  { timeout: 600_000 },
  async () => {
    const { origin } = await PageServer.open(PAGE)
    const office = await runningNode()
    const [uplink, downlink] = [
      await Line.to(office, onTestFinished),
      await Line.to(office, onTestFinished),
    ]
    const second = await runningNode({ leader: downlink.url, allowedOrigins: [origin] })
    let shop = await startNode('--leader', uplink.url, '--allowed-origin', origin)
    onTestFinished(() => shop.stop())
    const air = await Line.to(shop, onTestFinished)
    air.down()
    const browser = await Browser.open()
    const page = await browser.visit(`${origin}/#${air.url}`)
    const photo = await page.evaluate<FileReference>(TAKE_PHOTO)
    await page.reload()
    await shows(page, 600)
    const unsentBytes = () => page.evaluate<number>('client.sync.state.files.unsentBytes')
    expect(await unsentBytes()).toBe(photo.size)

    Object.assign(air, { bytesPerSecond: 10_000, downFrom: 900_000, cuts: [500_000] })
    await expect.poll(unsentBytes, PATIENT).toBeLessThan(photo.size)
    await page.evaluate(`client.set('sales/1', 1)`)
    await expect.poll(() => office.state.get('sales/1'), PATIENT).toBeTruthy()
    expect(await outcome(shop, 'checks/1', photo)).toBe('FILE_NOT_HERE')
    const elsewhere = await browser.visit(`${origin}/#${second.url}`)

    // Kill the shop while it takes the photo, and again while it sends it on.
    air.bytesPerSecond = Infinity
    uplink.downFrom = 600_000
    downlink.cuts = [600_000]
    for (const line of [air, uplink]) {
      await expect.poll(() => line.bytes >= line.downFrom, PATIENT).toBe(true)
      expect(readdirSync(`${shop.dir}/files`).includes(photo.$file)).toBe(line === uplink)
      shop = await shop.restart('SIGKILL')
      air.target = shop.url
      line.up()
    }
    await shows(elsewhere, 600)
    for (const node of [office, second]) await arrives(node, 'checks/1', photo)
    await expect.poll(() => page.evaluate('client.sync.state.files.unsent'), PATIENT).toBe(0)
    expect(browser.failures).toEqual([])
  },
)

test('the dashboard shows an SVG, and no address runs an uploaded script', PATIENT, async () => {
  const { origin } = await PageServer.open(PAGE)
  const node = await builtNode({ allowedOrigins: [origin] })
  const text = `<svg xmlns="http://www.w3.org/2000/svg" width="77" height="77"><script>localStorage.ran = 1</script></svg>`
  const svg = await node.putFile(new Blob([text], { type: 'image/svg+xml' }))
  const browser = await Browser.open()
  const page = await browser.visit(`${origin}/#${node.url}`)
  for (const photo of [{ ...svg, type: 'text/html' }, svg]) {
    await node.state.set('checks/1', { photo })
    const open = async (url: string) => {
      const downloaded = page.waitForEvent('download')
      await page.evaluate(`location.href = '${url}'`)
      await downloaded
    }
    await open(`${node.url}/_skerry/files/checks/1`)
    const url = await page.evaluate<string>(
      `client.files.url('checks/1', ${JSON.stringify(photo)})`,
    )
    if (photo === svg) expect(url).toMatch(/^data:/)
    else await open(url)
  }
  const dashboard = await browser.visit(`${node.url}/#data?open=checks/1`)
  await shows(dashboard, 77)
  for (const each of [page, dashboard])
    expect(await each.evaluate('localStorage.ran')).toBeUndefined()
})
