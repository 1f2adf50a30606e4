import { expect, test } from 'vitest'
import type { TaskPage } from '../../../src/features/tasks/operator-api.ts'
import type { AnyTask } from '../../../src/index.ts'
import { serverOn } from '../postgres/nodes.ts'
import { newName, withPostgres } from '../postgres/scene.ts'
import { controlledEffect } from './scene.ts'

const postgres = withPostgres()

const run: AnyTask['run'] = (_read, _data, { outcome }) => [
  { op: 'push', path: 'receipts/*', data: outcome as unknown },
]

test('of two servers on PostgreSQL, the leader runs the tasks, and the other takes over', async () => {
  const name = newName()
  const first = controlledEffect()
  const second = controlledEffect()
  const open = ({ effect }: typeof first) =>
    serverOn(postgres.url, { name }, { tasks: { 'charges/*': { effect, run } } })
  const leader = await open(first)
  await expect.poll(() => leader.status().leads).toBe(true)
  const standby = await open(second)
  await standby.state.set('charges/1', { dueAt: 0 })
  ;(await first.next()).resolve('first')
  await expect.poll(() => standby.state.keys('receipts/*')).toHaveLength(1)

  await standby.state.set('charges/2', { dueAt: 0 })
  const failed = await first.next(2)
  expect(second.tries).toEqual([])
  const list = async () =>
    (await (await fetch(`${standby.url}/_skerry/tasks/list`)).json()) as TaskPage
  expect((await list()).tasks).toMatchObject([{ failed: 0 }])
  const closed = leader.close()
  await expect.poll(() => leader.app.server.listening).toBe(false)
  failed.reject(new Error('the provider is down'))
  await closed
  const repeated = await second.next()
  expect(repeated).toMatchObject({ key: failed.key, attempt: 2 })
  expect(await list()).toMatchObject({
    tasks: [{ failed: 1 }],
    rows: [{ path: 'charges/2', error: 'the provider is down' }],
  })
  repeated.resolve('second')
  await standby.runDueTasks()
  expect(await standby.state.list('receipts/*')).toMatchObject([
    { data: 'second' },
    { data: 'first' },
  ])
  expect(await standby.state.keys('charges/*')).toEqual([])
})
