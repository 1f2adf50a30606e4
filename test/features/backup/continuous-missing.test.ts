import { cpSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { releasedBuild } from '../../released/builds.ts'
import { restoreFrom, SendingNode } from './continuous.ts'
import { HOUR_MS } from './scene.ts'

const ALARM = 'has not found its earlier backup'

function listUrgent({ server }: SendingNode): string {
  const { findings = [] } = server.status().fleet.find(({ id }) => id === server.id)!
  return findings.flatMap(({ urgency, says }) => (urgency === 'now' ? says : [])).join()
}

/** Starts a node whose backup has one write, on a disk that is not mounted. */
async function startUnmounted() {
  const node = await new SendingNode().start()
  await node.save('price', 1)
  await node.server.close()
  const disk = `${node.to}-disk`
  renameSync(node.to, disk)
  await (await node.start()).save('price', 2)
  const mount = () => {
    rmSync(node.to, { recursive: true })
    renameSync(disk, node.to)
  }
  return { node, disk, mount }
}

test('a missing backup is urgent through restarts and hours, until the operator accepts it', async () => {
  const { node } = await startUnmounted()
  expect(listUrgent(node)).toContain(ALARM)
  await (await node.start()).sent()
  node.clock.skip(2 * HOUR_MS)
  await node.takeBase()
  expect(listUrgent(node)).toContain(ALARM)

  rmSync(join(node.to, 'EARLIER-BACKUPS-MISSING.txt'))
  await expect.poll(() => (node.clock.skip(60_000), node.findings())).toBe('')
  await (await node.start()).sent()
  expect(node.findings()).toBe('')
})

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

test('a backup that is copied back ends the alarm', async () => {
  const { node, disk } = await startUnmounted()
  cpSync(disk, node.to, { recursive: true })
  await node.takeBase()
  expect([node.findings(), node.objects(/MISSING/)]).toEqual(['', []])
})

test('a backup that is emptied while the node runs is urgent after the hourly check', async () => {
  const node = await (await new SendingNode().start()).sent()
  rmSync(node.to, { recursive: true })
  await expect.poll(() => (node.clock.skip(HOUR_MS), listUrgent(node))).toContain(ALARM)
})

test('the first start after an upgrade misses the backup of 0.9.0', async () => {
  const node = new SendingNode()
  const options = { data: node.data, port: 0, backup: { to: node.to } }
  const old = await (await releasedBuild('c1dcbf44')).createServer(options, node.clock.env)
  await old.listen()
  await expect.poll(() => (node.clock.skip(500), old.status().backupState!.behindMs)).toBe(0)
  await old.close()
  rmSync(node.to, { recursive: true })
  await (await node.start()).sent()
  expect(listUrgent(node)).toContain(ALARM)
})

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
