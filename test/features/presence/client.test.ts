import { expect, test } from 'vitest'
import { presence } from '../../../src/client.ts'
import { Cutter } from '../../browser/cutter.ts'
import { connected, untilOnline } from '../../client/connected.ts'
import { pass, scriptedClient } from '../../client/scripted.ts'
import { runningNode } from '../../server/running.ts'
import { members, nodeWithUsers, ROOM } from './scene.ts'

test('members see each other while they are connected, and nothing is stored', async () => {
  const { node, as } = await nodeWithUsers()
  const cutter = await Cutter.open(Number(new URL(node.url).port))
  const phone = as('ada', cutter.host)
  const [ada, bob] = [presence(phone, ROOM, 0), presence(as('bob'), ROOM, '</b>"')]
  presence(as('cai'), 'trips/8/here', 1)
  await members(ada).toEqual([['bob', '</b>"']])
  await members(bob).toEqual([['ada', 0]])
  const { id } = bob.value[0]!
  expect([ada.live, ada.complete]).toEqual([true, true])

  cutter.cut()
  await untilOnline(phone, false)
  expect([ada.value, ada.live, ada.complete]).toEqual([[], false, false])
  await members(bob).toEqual([])
  ada.set(1)
  cutter.mend()
  await expect.poll(() => bob.value).toEqual([{ id, principal: 'ada', data: 1 }])

  ada.close()
  await members(bob).toEqual([])
  expect(node.store.seq).toBe(0)
})

test('too large a state hides its member until one fits', async () => {
  const client = connected((await runningNode()).url)
  const [room, watcher] = [presence(client, ROOM, 'x'), presence(client, ROOM)]
  await members(watcher).toEqual([['', 'x']])
  room.set('x'.repeat(2047))
  expect(room.refused?.code).toBe('SKERRY_PRESENCE_TOO_LARGE')
  await members(watcher).toEqual([])
  room.set('x'.repeat(2046))
  await members(watcher).toEqual([['', 'x'.repeat(2046)]])
  expect(room.refused).toBeUndefined()
})

test('a client has one state in flight, and joins again when the node has replaced it', async () => {
  const { client, socket } = await scriptedClient()
  await socket().greet()
  const room = presence(client, ROOM, 0)
  for (const n of [1, 2, 3]) room.set(n)
  await socket().say(1, { members: [], snapshot: true, refused: null })
  await socket().say(1, { ended: true })
  await pass(0)
  expect(
    socket()
      .all('presence')
      .map(({ path, data }) => [path, data]),
  ).toEqual([
    [ROOM, 0],
    [undefined, undefined],
    [undefined, 3],
    [ROOM, 3],
  ])
})

test('bad arguments are refused, and closing the client ends a loop over its room', async () => {
  const client = connected((await runningNode()).url)
  expect(() => presence(client, 'trips/*')).toThrow(/path/)
  expect(() => presence(client, undefined!)).toThrow(/path/)
  expect(() => presence(client, ROOM, 1n)).toThrow(/BigInt/)
  expect(() => presence(undefined!, ROOM)).toThrow(/connect/)
  for await (const others of presence(client, ROOM)) {
    expect(others).toEqual([])
    void client.close()
  }
})
