import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { Client } from '../../../src/client/client.ts'
import type { Locks } from '../../../src/client/platform.ts'
import { system } from '../../../src/client/system.ts'
import { Deferred } from '../../../src/core/deferred.ts'
import { arrives, outcome } from '../../features/files/scene.ts'
import { runningNode } from '../../server/running.ts'
import { LastingEngine } from './lasting.ts'
import { NOWHERE } from './tablet.ts'

/** Prepares unsent work, and opens a tab from which another steals a lock as soon as it is granted. */
async function loseLock(stolen: string) {
  const engines = new Map<string, LastingEngine>()
  const storage = async (name: string) =>
    engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
  const options = { offline: 'app', WebSocket, storage }
  const earlier = new Client(NOWHERE, options)
  const photo = await earlier.files.put(new Blob(['crack']))
  await earlier.set('notes/1', { photo })
  await earlier.close()

  const askedAgain = new Deferred<void>()
  const released = new Deferred<void>()
  let isStolen = false
  const request: Locks['request'] = async (name, _options, run) => {
    if (name !== stolen) return run()
    if (!isStolen) {
      isStolen = true
      void run()
      throw new DOMException('stolen', 'AbortError')
    }
    askedAgain.resolve()
    await released.promise
    return run()
  }
  const node = await runningNode()
  const globals = { navigator: { locks: { request } } }
  const client = new Client(node.url, options, { ...system, globals })
  onTestFinished(async () => void (await client.close()))
  await askedAgain.promise
  return { node, photo, release: () => released.resolve() }
}

test('a tab that has lost the lock on writes sends none until it has it again', async () => {
  const { node, release } = await loseLock('skerry app')
  expect(await node.state.keys('notes/*')).toEqual([])
  release()
  await expect.poll(() => node.state.keys('notes/*')).toHaveLength(1)
})

test('a tab that has lost the lock on files sends none until it has it again', async () => {
  const { node, photo, release } = await loseLock('skerry app files')
  await expect.poll(() => node.state.keys('notes/*')).toHaveLength(1)
  expect(await outcome(node, 'notes/1', photo)).toBe('FILE_NOT_HERE')
  release()
  await arrives(node, 'notes/1', photo)
})
