import { beforeEach, expect, onTestFinished, test } from 'vitest'
import type { FileReference } from '../../src/client.ts'
import { Line } from '../features/files/line.ts'
import { arrives } from '../features/files/scene.ts'
import { runningNode } from '../server/running.ts'
import { PageServer } from './bundle.ts'
import { whyNoChromium } from './chromium.ts'
import { type FreezableTab, launchFreezable } from './freezable.ts'

const why = whyNoChromium()
beforeEach((context) => {
  if (why !== undefined) context.skip(why)
})

async function openShop() {
  const { origin } = await PageServer.open('test/browser/pages/photo.ts')
  const node = await runningNode({ allowedOrigins: [origin] })
  const line = await Line.to(node, onTestFinished)
  const openTab = await launchFreezable()
  const open = async () => {
    const tab = await openTab(`${origin}/#${line.url}`, 'client')
    await tab.run('client.sync.caughtUp().then(() => {})')
    return tab
  }
  return { node, line, open }
}

const addPhoto = (tab: FreezableTab, path: string, size: number) =>
  tab.run(`(async () => {
    const photo = await client.files.put(new Blob([new Uint8Array(${size}).map(() => Math.random() * 256)]))
    await client.set('${path}', { photo })
    return photo
  })()`) as Promise<FileReference>

const listLocks = (tab: FreezableTab) =>
  tab.run('navigator.locks.query().then(({ held }) => held.map(({ name }) => name).join())')

test('a tab that is frozen while it writes blocks no other, and loses no write', async () => {
  const { node, open } = await openShop()
  const behind = await open()
  const front = await open()
  await behind.run(`written = 0; isImporting = true; void (imported = (async () => {
    while (isImporting) await client.set('imports/' + written, written).then(() => written++)
  })())`)
  for (let turn = 0; turn < 5; turn++) {
    const before = (await behind.run('written')) as number
    await expect.poll(() => behind.run('written')).toBeGreaterThan(before)
    await behind.freeze()
    await front.run(`client.set('sales/${turn}', 450).then(() => {})`)
    await behind.resume()
    expect(await behind.run(`client.get('sales/${turn}').then(({ data }) => data)`)).toBe(450)
  }
  const written = await behind.run('isImporting = false; imported.then(() => written)')
  await expect.poll(() => node.state.keys('imports/*')).toHaveLength(written as number)
})

test('a tab that is frozen during an upload gives its lock up, and holds back no photo', async () => {
  const { node, line, open } = await openShop()
  const behind = await open()
  line.bytesPerSecond = 20_000
  const large = await addPhoto(behind, 'sales/1', 2_000_000)
  await expect.poll(() => listLocks(behind)).toContain('files')
  await behind.freeze()
  line.bytesPerSecond = Infinity
  const front = await open()
  await arrives(node, 'sales/2', await addPhoto(front, 'sales/2', 1000))
  await arrives(node, 'sales/1', large)
  await behind.resume()
  await arrives(node, 'sales/3', await addPhoto(behind, 'sales/3', 1000))
  await expect.poll(() => listLocks(front)).toBe('')
})

test.each([true, false])(
  'a frozen holder loses its lock, and knows that when it resumes (gets the event: %s)',
  async (getsEvent) => {
    const { origin } = await PageServer.open('test/browser/pages/lock.ts')
    const openTab = await launchFreezable()
    const behind = await openTab(origin, 'hold')
    const front = await openTab(origin, 'hold')
    await behind.run('hold()')
    if (!getsEvent)
      await behind.run(`addEventListener('freeze', (event) => event.stopPropagation(), true)`)
    await behind.freeze()
    // Without the event, only a tab that waits can end the hold.
    await expect.poll(() => listLocks(front)).toBe(getsEvent ? '' : 'files')
    await front.run('hold()')
    await behind.resume()
    await expect.poll(() => behind.run('isLost()')).toBe(true)
    expect(await front.run('isLost()')).toBe(false)
  },
)
