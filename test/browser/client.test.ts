import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { chunksOf, weightOf } from './bundle.ts'
import { shareChromium } from './chromium.ts'
import { Scene } from './client-scene.ts'

shareChromium()

/** The most that the client may weigh for who uses it online, compressed, in bytes. */
const MAX_BUNDLE_BYTES = 36_900

test('the client weighs about 37 kB, and offline mode is loaded only where it is used', async () => {
  const weight = await weightOf('src/client.ts')
  expect(weight).toBeLessThanOrEqual(MAX_BUNDLE_BYTES)
  expect(await weightOf('src/client/offline/session/device.ts')).toBeGreaterThan(4000)
  expect(weight).toBeGreaterThan(4000)
})

test('an app that imports neither actions nor presence does not download them', async () => {
  expect(await weightOf('src/client/connect.ts')).toBeLessThan(30_600)
})

test('an offline app downloads about 137 kB, and 163 kB with all optional parts', async () => {
  const offline = await weightOf('src/client.ts', 'src/client/offline/session/device.ts')
  const chunks = [...(await chunksOf('src/client.ts')).values()]
  const all = chunks.reduce((sum, text) => sum + gzipSync(text, { level: 9 }).length, 0)
  expect(offline).toBeLessThan(136_800)
  expect(all).toBeLessThan(162_900)
})

test('in Chromium: what is written offline survives a reload offline, and is delivered once', async (context) => {
  const scene = await Scene.open(context)
  await scene.server.state.text.set('box/a', '"of the node"')
  const before = await scene.visit()
  await before.call('watch', 'box/*')
  await before.shows('box/*', ['of the node'])
  await before.until({ online: true, pending: 0 })
  scene.cutter.cut()
  await before.until({ online: false })
  const pushed = await before.call('push', 'box/*', 'of the device')
  expect(pushed.outcome).toBe('pending')
  await before.shows('box/*', ['of the device', 'of the node'])
  const [own] = (await before.call('value', 'box/*'))!
  await before.page.close()

  const after = await scene.visit()
  await after.call('watch', 'box/*')
  await after.shows('box/*', ['of the device', 'of the node'])
  await after.until({ online: false, pending: 1 })
  expect((await after.call('value', 'box/*'))![0]).toEqual({ ...own, pending: true })
  scene.cutter.mend()
  // As a browser does when the network is back: by itself the client may wait for half a minute.
  await after.page.evaluate("window.dispatchEvent(new Event('online'))")
  await after.until({ online: true, pending: 0 })
  await expect
    .poll(async () => (await after.call('value', 'box/*'))![0])
    .toEqual({ ...own, pending: false })
  const stored = await scene.server.state.text.list('box/*')
  expect(stored.map(({ path, created }) => [path, `${created}`])[0]).toEqual([
    own!.path,
    own!.created,
  ])
  expect(scene.browser.failures).toEqual([])
})
