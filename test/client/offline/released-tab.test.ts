import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import * as current from '../../../src/client.ts'
import { arrives, photo } from '../../features/files/scene.ts'
import { releasedClient } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { NOWHERE } from './tablet.ts'
import { LastingEngine } from './lasting.ts'

test.each([
  ['0.9.0', 'this version'],
  ['this version', '0.9.0'],
])(
  'a write that a tab of %s stores offline is shown and delivered by a tab of %s, and erased by it',
  async (...names) => {
    const [writer, sender] = await Promise.all(
      names.map(async (name) => (name === 'this version' ? current : releasedClient('c1dcbf44'))),
    )
    const engines = new Map<string, LastingEngine>()
    const storage = async (name: string) =>
      engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
    const open = (build: typeof writer, url: string) => {
      const client = build!.connect(url, {
        WebSocket,
        offline: 'two releases',
        storage,
        keep: ['stock/*'],
      })
      onTestFinished(async () => void (await client.close()))
      return client
    }
    const node = await runningNode({
      filters: {
        'prices/*': {
          write: () => {
            throw new Error('closed')
          },
        },
      },
    })
    await node.state.set('stock/lamp', { left: 5 })
    const [offline, online] = [open(writer, NOWHERE), open(sender, node.url)]
    await online.sync.caughtUp()
    await expect.poll(() => offline.get('stock/lamp')).toMatchObject({ data: { left: 5 } })

    const file = await offline.files.put(photo(3000).blob)
    await offline.batch([
      { op: 'set', path: 'checks/1', data: file },
      { op: 'add', path: 'stock/lamp', data: { left: -1 } },
    ])
    await offline.set('prices/lamp', 1)
    await arrives(node, 'checks/1', file)
    for (const { sync } of [offline, online])
      await expect
        .poll(() => sync.state)
        .toMatchObject({ pending: 0, refused: [{}], files: { unsent: 0 } })
    expect(await node.state.get('stock/lamp')).toMatchObject({ data: { left: 4 } })
    await expect.poll(() => offline.get('stock/lamp')).toMatchObject({ data: { left: 4 } })

    await online.erase({ unsent: true })
    await expect(offline.set('checks/2', 1)).rejects.toMatchObject({
      code: expect.stringMatching(/ERASED|CLOSED/) as string,
    })
  },
)
