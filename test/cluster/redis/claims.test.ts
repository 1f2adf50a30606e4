import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { RedisRegistry } from '../../../src/cluster/redis/registry.ts'
import { RedisServer, whyNoRedis } from '../../support/redis-server.ts'

beforeEach((context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
})

async function registry() {
  const redis = await RedisServer.start()
  onTestFinished(() => redis.stop())
  const opened = new RedisRegistry({ url: redis.url }, 'skerry', 'test')
  onTestFinished(() => opened.close())
  await opened.open(1)
  return opened
}

test('a checkpoint needs the current claim on its slot, and leaves with its key', async () => {
  const opened = await registry()
  const { run, leadership } = await opened.head()
  await opened.endRecovery(leadership.term, run)
  for (const session of ['s', 't']) await opened.openSession(session, 'w')
  const { granted } = (await opened.claim('s', 0, [0])) as {
    granted: readonly { slot: number; epoch: number }[]
  }
  await opened.addKeys(new Map([[0, ['k']]]))
  const save = (session: string, lag = 0) =>
    opened.saveCheckpoint(
      session,
      { slot: 0, epoch: granted[0]!.epoch - lag },
      { key: 'k', text: `${session}${lag}` },
    )
  expect([await save('s'), await save('s', 1), await save('t'), await save('u')]).toEqual([
    'done',
    'moved',
    'moved',
    'unknown',
  ])
  expect(await opened.checkpoint('k')).toBe('s0')
  await opened.removeKeys(new Map([[0, ['k']]]))
  expect(await opened.checkpoint('k')).toBeUndefined()
})

test('a reasserted slot goes to the higher epoch, and only its holder releases it', async () => {
  const opened = await registry()
  const epoch = Date.now() * 2
  const reassert = (session: string, lead: number) =>
    opened.reassert({ session, worker: 'w' }, [{ slot: 0, epoch: epoch + lead }])
  expect([await reassert('a', 0), await reassert('b', 2), await reassert('c', 1)]).toEqual([
    [0],
    [0],
    [],
  ])
  await opened.endRecovery(0, 'another run')
  expect(await opened.claim('b', 0, [0])).toBe('recovering')
  await opened.endRecovery(0, (await opened.head()).run)
  await opened.release('a', 0, [0])
  expect([await reassert('a', 9), await opened.rights()]).toEqual(['closed', new Map([[0, 'b']])])
  expect(await opened.claim('b', 0, [0])).toEqual({ granted: [{ slot: 0, epoch: epoch + 3 }] })
})
