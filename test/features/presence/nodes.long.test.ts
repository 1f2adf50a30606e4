import { expect, onTestFinished, test } from 'vitest'
import { Awareness } from 'y-protocols/awareness'
import * as Y from 'yjs'
import { presence } from '../../../src/client.ts'
import { Cutter } from '../../browser/cutter.ts'
import { connected } from '../../client/connected.ts'
import { open } from '../../client/yjs/editor.ts'
import { releasedBuild } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { RedisServer, whyNoRedis } from '../../support/redis-server.ts'
import { members, ROOM } from './scene.ts'

test('a node of 0.6.0 gives a clear error and keeps the socket, and the room opens after its upgrade', async () => {
  const old = await (await releasedBuild('4de540a1')).createServer({ port: 0, memory: true })
  onTestFinished(() => old.close())
  await old.listen()
  const port = Number(new URL(old.url).port)
  const cutter = await Cutter.open(port)
  const client = connected(cutter.host)
  const room = presence(client, ROOM, 1)
  await expect.poll(() => room.failure?.code).toBe('SKERRY_PRESENCE_UNSUPPORTED')
  room.set(2)
  presence(client, ROOM, 3).close()
  const doc = new Y.Doc()
  const editor = await open(client, { awareness: new Awareness(doc) }, doc)
  await editor.save('works')
  doc.destroy()
  await editor.provider.destroy()
  expect([editor.errors, cutter.passed]).toEqual([['SKERRY_PRESENCE_UNSUPPORTED'], 1])

  await old.close()
  const { url } = await runningNode({ port })
  await members(presence(connected(url), ROOM)).toEqual([['', 2]])
  expect(room.failure).toBeUndefined()
})

test('a room at a linked node is not complete', async () => {
  const leader = await runningNode()
  const follower = await runningNode({ leader: leader.url, keys: ['trips/**'] })
  const room = presence(connected(follower.url), ROOM, 1)
  await expect.poll(() => room.live).toBe(true)
  expect(room.complete).toBe(false)
})

test('a room at a server of a shared store is not complete', async (context) => {
  const why = whyNoRedis()
  if (why !== undefined) context.skip(why)
  const redis = await RedisServer.start()
  onTestFinished(() => redis.stop())
  const { url } = await runningNode({ memory: false, redis: redis.url, redisDurability: 'relaxed' })
  const room = presence(connected(url), ROOM, 1)
  await expect.poll(() => room.live).toBe(true)
  expect(room.complete).toBe(false)
})

test('rooms count among the 1,000 subscriptions of a socket', async () => {
  const client = connected((await runningNode()).url)
  const rooms = Array.from({ length: 1001 }, (_, n) => presence(client, `rooms/${n}`))
  await expect.poll(() => rooms[1000]!.failure?.code).toBe('SKERRY_SUBSCRIPTIONS_FULL')
  await expect.poll(() => rooms[999]!.live).toBe(true)
})
