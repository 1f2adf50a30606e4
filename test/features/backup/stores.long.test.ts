import { describe, expect, test } from 'vitest'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { postgresStore } from '../../../src/postgres.ts'
import { lastBackupMs } from '../../../src/server/backup/last.ts'
import { datedBackups } from '../../../src/features/backup/server/rotation.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { dataOf, serverOn, started } from '../postgres/nodes.ts'
import { newName, withPostgres } from '../postgres/scene.ts'
import { SkippingClock } from '../../state/feed/scene.ts'
import { findingsOf, HOUR_MS } from './scene.ts'

describe('on PostgreSQL', () => {
  const postgres = withPostgres()

  test('the server that runs the links takes the backups, and its successor goes on', async () => {
    const [name, dir, otherDir, data] = [newName(), scratchDir(), scratchDir(), scratchDir()]
    const first = await serverOn(postgres.url, { name }, { backup: { dir } })
    const second = await serverOn(postgres.url, { name }, { backup: { dir: otherDir } })
    await expect.poll(() => datedBackups(dir)).toHaveLength(1)
    await first.state.set('a/1', 1)
    expect(await datedBackups(otherDir)).toEqual([])
    expect(await run(['backup', '--now', '--url', second.url])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('another server of its store takes them') as string,
    })
    await first.close()
    await expect.poll(() => datedBackups(otherDir)).toHaveLength(1)
    expect(findingsOf(second)).toBe('')
    await restoreBackup(`${otherDir}/${(await datedBackups(otherDir))[0]!.name}`, data)
    expect(await dataOf(await started({ data }), 'a/*')).toEqual({ 'a/1': 1 })
  })

  test('a new store is refused beside backups, each time, but a new copy is not', async () => {
    const name = newName()
    const backup = { dir: scratchDir() }
    const first = await serverOn(postgres.url, { name }, { backup })
    await expect.poll(() => datedBackups(backup.dir)).toHaveLength(1)
    await first.close()
    await (await serverOn(postgres.url, { name, data: scratchDir() }, { backup })).close()
    const lost = { name: newName(), data: scratchDir() }
    for (let starts = 0; starts < 2; starts++)
      await expect(serverOn(postgres.url, lost, { backup })).rejects.toMatchObject({
        code: 'SKERRY_EMPTY_START',
      })
  })

  test('a standby reports that the leading server takes no backups, until one is taken', async () => {
    const [name, clock] = [newName(), new SkippingClock()]
    const patient = { name, leaseMs: HOUR_MS, timeoutMs: 2 * HOUR_MS }
    const leader = await started({ store: postgresStore(postgres.url, patient) }, clock.env)
    const backup = { dir: scratchDir(), every: '5m' }
    const standby = await started(
      { store: postgresStore(postgres.url, patient), backup },
      clock.env,
    )
    expect(findingsOf(standby)).toBe('')
    clock.skip(180_000)
    expect(findingsOf(standby)).toContain('has stored no scheduled backup for 3 min')
    await leader.backupTo(scratchDir())
    await expect.poll(() => lastBackupMs(standby.store)).toBeDefined()
    clock.skip(60_000)
    await expect.poll(() => findingsOf(standby)).toBe('')
    expect(await datedBackups(backup.dir)).toEqual([])
  })
})
