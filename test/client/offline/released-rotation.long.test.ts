import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import type { ClientOptions } from '../../../src/client.ts'
import type { Server } from '../../../src/index.ts'
import { releasedClient } from '../../released/builds.ts'
import { startClockAt } from '../../released/clock.ts'
import { countingDirectory } from '../../released/directory.ts'
import { FROZEN_AT_MS, loadFrozen } from './frozen.ts'
import { Quota } from './quota.ts'
import { as, sharedByTabs, shop, stalling } from './rotation.ts'
import { lineTo, NOWHERE, tablet } from './tablet.ts'

/** A device on which a tab of 0.9.0 has learnt who Ada is. */
async function knownDevice() {
  const { node, arrived } = await shop()
  const { connect } = await releasedClient('c1dcbf44')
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

test('a storage that 0.9.0 has left half delivered opens whole', async () => {
  const { node, arrived, quota, old } = await knownDevice()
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

  await expectRestDelivered(node, quota)
  expect(arrived.toSorted()).toEqual(['sales/1', 'sales/2', 'sales/3'])
})

// These were frozen after the same steps.
test.for([
  ['5e9ff9c4', ['sales/1', 'sales/2', 'sales/3']],
  ['abd2df5e', ['sales/2', 'sales/3']],
] as const)('a storage that %s has left half delivered opens whole', async ([commit, unsent]) => {
  startClockAt(FROZEN_AT_MS)
  const data = await countingDirectory('half-delivered', commit)
  const { node, arrived } = await shop([], { memory: false, data })
  const quota = new Quota(Infinity)
  await loadFrozen(commit, 'half delivered', quota.storage)
  await expectRestDelivered(node, quota)
  expect(arrived.toSorted()).toEqual(unsent)
})

async function expectRestDelivered(node: Server, quota: Quota): Promise<void> {
  const client = await tablet({ storage: sharedByTabs(quota) }).visit(node, as('ada', 2))
  expect(await node.state.keys('sales/*')).toEqual(['sales/1', 'sales/2', 'sales/3'])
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
}

test('a tab of 0.9.0 that misses a move writes on, and loses nothing when another user signs in', async () => {
  const { node, arrived, old, device } = await knownDevice()
  const muted = vi.spyOn(BroadcastChannel.prototype, 'postMessage').mockReturnValue()
  onTestFinished(() => muted.mockRestore())
  const tab = old(NOWHERE, as('ada', 2))
  for (const path of ['sales/1', 'sales/2']) {
    await tab.set(path, 1)
    await device.visit(node, as('ada', 2))
  }
  const bob = await device.visit(node, as('bob'))
  await tab.set('sales/3', 1)
  await bob.set('sales/4', 1)
  expect(arrived).toEqual(['sales/1', 'sales/2', 'sales/4'])
  await device.visit(node, as('ada', 2))
  expect(arrived.slice(3)).toEqual(['sales/3'])
})
