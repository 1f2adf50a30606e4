import { expect, test } from 'vitest'
import { ARTICLES, browserOn, KEPT } from '../../../client/offline/catalogue.ts'
import { FROZEN_AT_MS, loadFrozen } from '../../../client/offline/frozen.ts'
import { releasedClient } from '../../../released/builds.ts'
import { startClockAt } from '../../../released/clock.ts'
import { countingDirectory } from '../../../released/directory.ts'
import { LoneNode } from './scene.ts'

test('two open tabs give back a catalogue that 0.5.0 has stored, beside a tab of 0.9.0', async () => {
  startClockAt(FROZEN_AT_MS)
  const node = new LoneNode()
  await node.start(await countingDirectory('catalogue', '5e9ff9c4'))
  const browser = browserOn(undefined, { offline: 'app' })
  await loadFrozen('5e9ff9c4', 'catalogue', async () => browser.engine)
  const offline = browser.open()
  expect(await offline.list(KEPT)).toHaveLength(ARTICLES)
  await offline.close()
  const tabs = [browser.open(node.url), browser.open(node.url)]
  const watches = tabs.map((tab) => tab.watch(KEPT))
  const bothShow = (shown: number, setAside: number) =>
    expect
      .poll(() => tabs.flatMap(({ sync }, at) => [watches[at]!.value?.length, sync.state.setAside]))
      .toEqual([shown, setAside, shown, setAside])
  for (const tab of tabs) await tab.sync.caughtUp()
  await bothShow(ARTICLES, 0)

  await node.startEmpty({ port: Number(new URL(node.url).port) })
  await bothShow(0, ARTICLES)
  const old = browser.open(node.url, await releasedClient('c1dcbf44'))
  await old.sync.caughtUp()
  await old.close()
  expect((await node.recover()).stdout).toContain(`${ARTICLES} added.`)
  await bothShow(ARTICLES, 0)
  expect(await node.status()).toContain('All is well')
})
