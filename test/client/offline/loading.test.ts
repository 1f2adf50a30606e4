import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { Client } from '../../../src/client.ts'
import type { Platform } from '../../../src/client/platform.ts'
import { system } from '../../../src/client/system.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'

const UNLOADED = { code: 'SKERRY_CLIENT_LOAD_FAILED' }

test.each(['a write', 'the timer'])(
  'offline mode starts by %s once its code can be loaded',
  async (how) => {
    const node = await runningNode()
    await node.state.set('articles/lamp', 1)
    let isDown = true
    const load: Platform['load'] = (importer, name) =>
      system.load(() => (isDown ? Promise.reject(new TypeError('Load failed')) : importer()), name)
    const options = { WebSocket, offline: true, directory: scratchDir() }
    const client = new Client(node.url, options, { ...system, load })
    onTestFinished(async () => void (await client.close()))
    const watch = client.watch('articles/*')
    await expect.poll(() => client.node).toBeDefined()
    for (const call of [() => client.set('sales/1', 1), () => client.files.put(new Blob(['a']))])
      await expect(call()).rejects.toMatchObject(UNLOADED)
    expect(client.sync.state).toMatchObject({ online: false, ready: false, lastError: UNLOADED })
    isDown = false
    if (how === 'a write') await client.set('sales/2', await client.files.put(new Blob(['a'])))
    await client.sync.caughtUp()
    await expect.poll(() => watch.value).toMatchObject([{ data: 1 }])
    expect(await node.state.keys('sales/*')).toEqual(how === 'a write' ? ['sales/2'] : [])
  },
)
