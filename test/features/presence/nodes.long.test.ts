import { describe, expect, test } from 'vitest'
import { presence } from '../../../src/client.ts'
import { connected } from '../../client/connected.ts'
import { runningNode } from '../../server/running.ts'
import { serverOn } from '../postgres/nodes.ts'
import { newName, withPostgres } from '../postgres/scene.ts'
import { ROOM } from './scene.ts'

test('a room at a linked node is not complete', async () => {
  const leader = await runningNode()
  const follower = await runningNode({ leader: leader.url, keys: ['trips/**'] })
  const room = presence(connected(follower.url), ROOM, 1)
  await expect.poll(() => room.live).toBe(true)
  expect(room.complete).toBe(false)
})

describe('on PostgreSQL', () => {
  const postgres = withPostgres()

  test('a room at a server of a shared store is not complete', async () => {
    const { url } = await serverOn(postgres.url, { name: newName() })
    const room = presence(connected(url), ROOM, 1)
    await expect.poll(() => room.live).toBe(true)
    expect(room.complete).toBe(false)
  })
})

test('rooms count among the 1,000 subscriptions of a socket', async () => {
  const client = connected((await runningNode()).url)
  const rooms = Array.from({ length: 1001 }, (_, n) => presence(client, `rooms/${n}`))
  await expect.poll(() => rooms[1000]!.failure?.code).toBe('SKERRY_SUBSCRIPTIONS_FULL')
  await expect.poll(() => rooms[999]!.live).toBe(true)
})
