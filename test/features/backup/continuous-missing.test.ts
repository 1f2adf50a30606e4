import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { releasedBuild } from '../../released/builds.ts'
import { SendingNode } from './continuous.ts'
import { HOUR_MS } from './scene.ts'
import { ALARM, startUnmounted } from './continuous-missing-scene.ts'

function listUrgent({ server }: SendingNode): string {
  const { findings = [] } = server.status().fleet.find(({ id }) => id === server.id)!
  return findings.flatMap(({ urgency, says }) => (urgency === 'now' ? says : [])).join()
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
