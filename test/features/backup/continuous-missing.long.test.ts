import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { restoreFrom, SendingNode } from './continuous.ts'
import { ALARM, startUnmounted } from './continuous-missing-scene.ts'

test.for(['runs', 'is stopped'])(
  'a disk that is mounted while the node %s ends the alarm, and gets the writes that it lacks',
  async (when) => {
    const { node, mount } = await startUnmounted()
    if (when === 'is stopped') await node.server.close()
    mount()
    if (when === 'is stopped') await node.start()
    await expect.poll(() => (node.clock.skip(60_000), node.bases)).toHaveLength(2)
    await node.sent()
    expect(node.findings()).not.toContain(ALARM)
    expect(await (await restoreFrom(node.to)).read('price')).toBe(2)
  },
)

test('a new target raises no alarm', async () => {
  const node = await (await new SendingNode().start()).sent()
  await (await node.start({ to: scratchDir() })).sent()
  expect(node.findings()).toBe('')
})

test('a node that is restored from a dated backup does not miss the backup of its earlier machine', async () => {
  const node = await (await new SendingNode().start()).sent()
  const dated = join(scratchDir(), 'monday')
  await node.server.backupTo(dated)
  await node.server.close()
  rmSync(node.to, { recursive: true })
  node.data = (await restoreFrom(dated)).data
  await (await node.start()).sent()
  expect(node.findings()).toBe('')
})
