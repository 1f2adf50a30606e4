import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { Client } from '../../../src/client/client.ts'
import type { Broadcast, Globals } from '../../../src/client/platform.ts'
import { system } from '../../../src/client/system.ts'
import { runningNode } from '../../server/running.ts'
import { NOWHERE } from './tablet.ts'

function deny(): never {
  throw new DOMException('The operation is insecure.', 'SecurityError')
}

/** Opens a tab of a browser that blocks site data. */
function blockedTab(url: string, BroadcastChannel: unknown): Client {
  const globals = {
    BroadcastChannel,
    navigator: { locks: { request: async () => deny() } },
    get indexedDB() {
      return deny()
    },
  } as Globals
  const client = new Client(url, { offline: 'app', WebSocket }, { ...system, globals })
  onTestFinished(async () => void (await client.close()))
  return client
}

test('a photo reaches the node although storage, locks and channels are refused', async () => {
  const { url } = await runningNode()
  const client = blockedTab(url, deny)
  const photo = await client.files.put(new Blob(['crack']))
  await client.set('notes/1', { photo })
  const download = async () =>
    (await fetch(`${url}/_skerry/files/notes/1?file=${photo.$file}`)).text()
  await expect.poll(download).toBe('crack')
  expect(client.sync.state.storage).toBe('memory')
})

test('a tab adopts no entries from one that has a storage of its own', async () => {
  const listeners: [string, (event: { data: unknown }) => void][] = []
  function Channel(name: string): Broadcast {
    let own: unknown
    return {
      addEventListener: (_, listener) => void listeners.push([name, (own = listener)]),
      postMessage(data) {
        for (const [to, listener] of listeners)
          if (to === name && listener !== own) listener({ data })
      },
      close: () => undefined,
    }
  }
  const { url, state } = await runningNode()
  await state.set('notes/1', 'private')
  const [ada, guest] = [blockedTab(url, Channel), blockedTab(NOWHERE, Channel)]
  await expect.poll(() => guest.sync.state.ready).toBe(true)
  await ada.get('notes/1')
  await ada.sync.caughtUp()
  await expect(guest.get('notes/1')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
})
