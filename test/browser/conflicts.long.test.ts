import { expect, test } from 'vitest'
import { Visitor } from '../dashboard/page.ts'
import { builtNode } from '../server/built-node.ts'
import { Application } from './application.ts'
import { PageServer } from './bundle.ts'
import { Browser, shareChromium } from './chromium.ts'
import { Cutter } from './cutter.ts'

shareChromium()

test('in Chromium: of two profiles that edit a note offline, the later gets the replaced text, and the dashboard restores it', async (context) => {
  const visitor = await Visitor.open(context)
  const pages = await PageServer.open('test/browser/pages/client.ts')
  const node = await builtNode({ allowedOrigins: [pages.origin] })
  await node.state.set('tasks/1', { title: 'Roof', note: 'Draft' })
  async function editOffline(changes: object) {
    const [browser, cutter] = [
      await Browser.open(),
      await Cutter.open(Number(new URL(node.url).port)),
    ]
    const openTab = async () => {
      const tab = new Application(await browser.visit(pages.origin))
      await tab.call('connect', cutter.host, true)
      return tab
    }
    const tab = await openTab()
    await tab.until({ online: true })
    await tab.call('get', 'tasks/1')
    cutter.cut()
    await tab.until({ online: false })
    await tab.call('patch', 'tasks/1', changes)
    return { browser, cutter, tab, openTab }
  }
  const ada = await editOffline({ note: 'By Ada' })
  const bob = await editOffline({ note: 'By Bob', title: 'Door' })
  for (const { cutter, tab } of [ada, bob]) {
    cutter.mend()
    await tab.page.evaluate("window.dispatchEvent(new Event('online'))")
    await tab.until({ online: true, pending: 0 })
  }
  const report = { path: 'tasks/1', fields: ['note'], replaced: { note: 'By Ada' } }
  expect([await ada.tab.call('conflicts'), await bob.tab.call('conflicts')]).toEqual([[], [report]])
  const second = await bob.openTab()
  await expect.poll(() => second.call('conflicts')).toEqual([report])
  await second.call('dismissConflicts')
  await expect.poll(() => bob.tab.call('conflicts')).toEqual([])

  const dashboard = await visitor.visit(node.url)
  await dashboard.moves('data')
  await dashboard.page.getByRole('link', { name: 'Conflicts', exact: true }).click()
  await dashboard.shows('By Ada')
  await dashboard.button('Restore the overruled value of tasks/1').click()
  await dashboard.shows('restored; ')
  expect((await node.state.get('tasks/1'))?.data).toEqual({ title: 'Door', note: 'By Ada' })
  expect([...ada.browser.failures, ...bob.browser.failures, ...visitor.complaints]).toEqual([])
})
