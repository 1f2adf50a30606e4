import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startTestNode } from 'skerry/testing'
import { roles, users } from './access.ts'
import { addTask, keepTeam, model } from './page/tasks.ts'

test('offline edits merge, and only members can write', { timeout: 60_000 }, async () => {
  await using world = await startTestNode({ model, roles }, { users })
  const { ada, bob } = world.users
  const { path } = await addTask(ada.client, 'design', 'Draw a logo', 'todo')
  await keepTeam(bob.client, 'design')

  await bob.disconnect()
  await ada.client.patch(path, { status: 'doing', tags: { brand: true } })
  await bob.client.patch(path, { status: 'done', tags: { urgent: true } })
  const forbidden = await addTask(bob.client, 'support', 'Not my team', 'todo')
  await bob.reconnect()

  const { conflicts, refused } = bob.client.sync.state
  assert.deepEqual((await ada.client.get(path))?.data.tags, { brand: true, urgent: true })
  assert.deepEqual(conflicts?.[0].replaced, { status: 'doing' })
  assert.equal(refused[0].write.path, forbidden.path)
})
