import { describe, expect, onTestFinished, test } from 'vitest'
import { createServer, restoreBackup } from '../../../src/index.ts'
import { datedBackups } from '../../../src/server/backup/rotation.ts'
import { scratchDir } from '../../cli/command.ts'
import { dataOf, serverOn, started } from '../../features/postgres/nodes.ts'
import { newName, withPostgres } from '../../features/postgres/scene.ts'
import { RedisServer, whyNoRedis } from '../../support/redis-server.ts'
import { findingsOf } from './scene.ts'

describe('on PostgreSQL', () => {
  const postgres = withPostgres()

  test('the server that runs the links takes the backups, and its successor goes on', async () => {
    const [name, dir, otherDir, data] = [newName(), scratchDir(), scratchDir(), scratchDir()]
    const first = await serverOn(postgres.url, { name }, { backup: { dir } })
    const second = await serverOn(postgres.url, { name }, { backup: { dir: otherDir } })
    await expect.poll(() => datedBackups(dir)).toHaveLength(1)
    await first.state.set('a/1', 1)
    expect(await datedBackups(otherDir)).toEqual([])
    await first.close()
    await expect.poll(() => datedBackups(otherDir)).toHaveLength(1)
    expect(findingsOf(second)).toBe('')
    await restoreBackup(`${otherDir}/${(await datedBackups(otherDir))[0]!.name}`, data)
    expect(await dataOf(await started({ data }), 'a/*')).toEqual({ 'a/1': 1 })
  })
})

test('a schedule on Redis is refused at the start', async (context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
  const redis = await RedisServer.start()
  onTestFinished(() => redis.stop())
  const created = createServer({ port: 0, redis: redis.url, backup: { dir: scratchDir() } })
  await expect(created).rejects.toThrow('this store has no backups')
})
