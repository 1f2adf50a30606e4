import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { Client } from '../../../src/client/client.ts'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { system } from '../../../src/client/system.ts'
import { stored as storedPhoto } from '../../features/files/scene.ts'
import { runningNode } from '../../server/running.ts'
import { tablet } from './tablet.ts'

test.each([
  ['globs', (project: string) => `${project}/*`],
  ['conditions', (project: string) => ({ glob: '*/*', where: { project } })],
])(
  "tabs that keep different %s leave each other's files until their entries go",
  async (_, listOf) => {
    const node = await runningNode()
    const engines = new Map<string, MemoryEngine>()
    const storage = async (name: string) =>
      engines.get(name) ?? engines.set(name, new MemoryEngine()).get(name)!
    const stored = async () => {
      const rows = await (
        await storage('skerry board')
      ).read(['record'], ({ record }) => record.all())
      return (rows as { key: unknown }[])
        .map(({ key }) => String(key))
        .filter((key) => key.startsWith('file '))
    }
    let downloads = 0
    const fetch: typeof system.fetch = (...given) => (downloads++, system.fetch(...given))
    const keys: string[] = []
    for (const project of ['launch', 'web']) {
      const photo = await node.putFile(new Blob([project]))
      await node.state.set(`${project}/1`, { project, photo })
      const options = { offline: 'board', storage, WebSocket, keep: [listOf(project)] }
      const tab = new Client(node.url, options, { ...system, fetch })
      onTestFinished(async () => void (await tab.close()))
      await tab.sync.caughtUp()
      keys.push(`file ${photo.$file}`)
      await expect.poll(stored).toContain(keys.at(-1))
    }
    // This makes the second tab look for unused files.
    await node.state.delete('web/1')
    await expect.poll(stored).not.toContain(keys[1])
    expect([await stored(), downloads]).toEqual([[keys[0]], 2])
  },
)

test('a copied reference at the start of a backlog ceases to count as unsent', async () => {
  const node = await runningNode()
  const photo = await storedPhoto(node, 'articles/1')
  const device = tablet()
  const offline = await device.start()
  await offline.set('sales/first', { photo })
  await Promise.all(Array.from({ length: 900 }, (_, n) => offline.set(`sales/${n}`, n)))
  expect(offline.sync.state.files.unsent).toBe(1)
  const online = await device.start(node)
  await expect.poll(() => online.sync.state).toMatchObject({ online: true, pending: 0 })
  await expect.poll(() => online.sync.state.files.unsent).toBe(0)
})
