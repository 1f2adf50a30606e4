import { expect, test } from 'vitest'
import { runningNode } from '../../server/running.ts'
import { awayFrom, TASK, untilLater } from './conflict-scene.ts'

const NOT_FOUND = { code: 'SKERRY_NOT_FOUND' }

test('a node without peers refuses an addition to an entry that never existed', async () => {
  const node = await runningNode()
  const client = await (await awayFrom(node)).visit(node)
  await expect(client.add(TASK, { votes: 1 })).rejects.toMatchObject({ ...NOT_FOUND, held: true })
  expect(await node.state.get(TASK)).toBeNull()
})

test('a batch that adds to a missing entry is pending, and its other writes are made', async () => {
  const node = await runningNode()
  const client = await (await awayFrom(node)).visit(node)
  const results = await client.batch([
    { op: 'add', path: TASK, data: { votes: 2 } },
    { op: 'set', path: 'votes/1', data: 2 },
  ])
  expect(results).toMatchObject([{ outcome: 'pending' }, { outcome: 'pending' }])
  await expect.poll(() => client.sync.state.refused).toMatchObject([{ write: { path: TASK } }])
  expect((await node.state.get('votes/1'))?.data).toBe(2)
})

test('an addition to a missing entry waits on its device, and counts once another device delivers the entry', async () => {
  const node = await runningNode()
  const ada = await awayFrom(node)
  const bob = await awayFrom(node)
  await ada.client.set(TASK, { votes: 10 })
  const { created } = (await ada.client.get(TASK))!
  await expect
    .poll(async () => {
      await bob.client.set('clock', 0)
      const clock = (await bob.client.get('clock'))!
      return (clock.updated || clock.created) > created
    })
    .toBe(true)
  await bob.client.add(TASK, { votes: 1 })
  await bob.client.batch([
    { op: 'set', path: 'votes/1', data: 2 },
    { op: 'add', path: TASK, data: { votes: 2 } },
  ])
  expect((await bob.visit(node)).sync.state.refused).toMatchObject([
    { error: NOT_FOUND },
    { error: NOT_FOUND },
  ])
  expect((await node.state.get('votes/1'))?.data).toBe(2)
  await ada.visit(node)
  expect((await bob.visit(node)).sync.state.refused).toEqual([])
  expect((await node.state.get(TASK))?.data).toEqual({ votes: 13 })
})

test('an addition to a deleted entry is overruled, and not left on the device', async () => {
  const node = await runningNode()
  await node.state.set(TASK, { votes: 10 })
  const { client, visit } = await awayFrom(node)
  await untilLater(node, client)
  await node.state.delete(TASK)
  await client.add(TASK, { votes: 1 })
  expect((await visit(node)).sync.state).toMatchObject({
    refused: [],
    overruled: [{ write: { path: TASK } }],
  })
})
