import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import type { ClientOptions } from '../../../src/client.ts'
import { releasedClient } from '../../released/builds.ts'
import { Quota } from './quota.ts'
import { as, sharedByTabs, shop, stalling } from './rotation.ts'
import { lineTo, NOWHERE, tablet } from './tablet.ts'

const RELEASES = ['5e9ff9c4', 'abd2df5e'] as const

async function deviceOf(release: (typeof RELEASES)[number]) {
  const [{ node, arrived }, { connect }] = [await shop(), await releasedClient(release)]
  const quota = new Quota(Infinity)
  const storage = sharedByTabs(quota)
  const old = (url: string, options: ClientOptions) => {
    const client = connect(url, { offline: 'app', storage, WebSocket, ...options })
    onTestFinished(async () => void (await client.close()))
    return client
  }
  const first = old(node.url, as('ada'))
  await first.sync.caughtUp()
  await first.close()
  return { node, arrived, quota, old, device: tablet({ storage }) }
}

test.for(RELEASES)('a storage that %s has left half delivered opens whole', async (release) => {
  const { node, arrived, quota, old, device } = await deviceOf(release)
  await node.state.set('shared/stock', { left: 9 })
  const former = old(NOWHERE, as('ada'))
  await former.set('sales/1', 1)
  await former.close()
  const offline = old(NOWHERE, as('ada', 2))
  await offline.set('refunds/1', 1)
  await offline.set('shared/price', 1)
  await offline.add('shared/stock', { left: -1 })
  // This write is too large to share a delivery.
  await offline.set('sales/2', 'x'.repeat(140_000))
  await offline.set('sales/3', { photo: await offline.files.put(new Blob(['a photo'])) })
  await offline.close()
  await node.state.set('shared/price', 2)
  const [{ held, WebSocket }, line] = [stalling(), await lineTo(node)]
  const interrupted = old(line.url, { ...as('ada', 2), WebSocket })
  await expect.poll(() => held).toHaveLength(1)
  held[0]!()
  await expect.poll(() => held).toHaveLength(2)
  line.cut()
  await interrupted.close()

  const client = await device.visit(node, as('ada', 2))
  expect(arrived.toSorted()).toEqual(['sales/1', 'sales/2', 'sales/3'])
  expect((await client.get('shared/stock'))?.data).toEqual({ left: 8 })
  await expect
    .poll(() => client.sync.state)
    .toMatchObject({
      refused: [{ write: { path: 'refunds/1' } }],
      overruled: [{ write: { path: 'shared/price' } }],
      files: { unsent: 0 },
    })
  const reader = await tablet().visit(node, as('bob'))
  const { photo } = (await reader.get('sales/3'))!.data as { photo: never }
  expect(await (await reader.files.get('sales/3', photo)).text()).toBe('a photo')
  await client.erase({ unsent: true })
  expect(quota.rows.filter((row) => /hada|sales|refunds/.test(row))).toEqual([])
})

test('a tab of 0.5.0 that misses a move writes on, until its storage is reused', async () => {
  const { node, arrived, old, device } = await deviceOf('5e9ff9c4')
  const muted = vi.spyOn(BroadcastChannel.prototype, 'postMessage').mockReturnValue()
  onTestFinished(() => muted.mockRestore())
  const tab = old(NOWHERE, as('ada', 2))
  for (const path of ['sales/1', 'sales/2']) {
    await tab.set(path, 1)
    await device.visit(node, as('ada', 2))
  }
  const bob = await device.visit(node, as('bob'))
  await expect(tab.set('sales/3', 1)).rejects.toMatchObject({ code: 'SKERRY_CLIENT_ERASED' })
  await bob.set('sales/4', 1)
  expect(arrived).toEqual(['sales/1', 'sales/2', 'sales/4'])
})
