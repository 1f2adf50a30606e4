import { renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { ScheduledNode } from './scene.ts'

const ALARM = 'has found none of its earlier backups'
const MINUTE_MS = 60_000

async function isAlarmed({ server }: ScheduledNode): Promise<boolean> {
  const { stdout } = await run(['status', '--url', server.url])
  return stdout.replace(/\s+/g, ' ').includes(ALARM)
}

test('without its disk, a node goes on with an alarm that outlasts a restart, and ends with the mount', async () => {
  const node = await new ScheduledNode().start()
  await node.next()
  await node.start()
  expect(await isAlarmed(node)).toBe(false)
  await node.server.close()
  renameSync(node.dir, `${node.dir}.disk`)
  await (await node.start()).next()
  expect(await isAlarmed(node)).toBe(true)
  expect(await isAlarmed(await node.start())).toBe(true)
  rmSync(node.dir, { recursive: true })
  renameSync(`${node.dir}.disk`, node.dir)
  expect(await isAlarmed(node)).toBe(false)
})

test.each(['status', 'the schedule', '--now'])(
  'the deletion of all backups is noticed by %s, and the operator ends the alarm',
  async (way) => {
    const node = await new ScheduledNode().start()
    rmSync(await node.next(), { recursive: true })
    if (way === 'status') expect(await isAlarmed(node)).toBe(true)
    if (way === '--now') await run(['backup', '--now', '--url', node.server.url])
    await node.next(way === '--now' ? 0 : MINUTE_MS)
    expect(await isAlarmed(node)).toBe(true)
    rmSync(join(node.dir, 'EARLIER-BACKUPS-MISSING.txt'))
    expect(await isAlarmed(node)).toBe(false)
  },
)

test('a folder that is emptied again during the alarm gets a backup within a minute', async () => {
  const node = await new ScheduledNode().start()
  rmSync(await node.next(), { recursive: true })
  await node.next(MINUTE_MS)
  rmSync(node.dir, { recursive: true })
  await node.next(MINUTE_MS)
  rmSync(join(node.dir, 'EARLIER-BACKUPS-MISSING.txt'))
  expect(await isAlarmed(node)).toBe(false)
})

test('neither a new folder nor a restore on a new machine raises the alarm', async () => {
  const node = await new ScheduledNode().start({ dir: scratchDir() })
  await node.next()
  await (await node.start()).next()
  expect(await isAlarmed(node)).toBe(false)
  const backup = scratchDir()
  await node.server.backupTo(backup)
  await node.server.close()
  rmSync(node.dir, { recursive: true })
  await restoreBackup(backup, (node.data = scratchDir()))
  await (await node.start()).next()
  expect(await isAlarmed(node)).toBe(false)
})
