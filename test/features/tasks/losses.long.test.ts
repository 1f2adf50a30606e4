import { expect, test } from 'vitest'
import { defineAction, runAction } from '../../../src/client.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { KEPT, openBilling } from '../../server/devices/recovery/billing.ts'
import { tokenOf } from '../files/scene.ts'
import { loseAfterRun, pay } from './losses-scene.ts'

test('a task stays in doubt when the returned entry is overwritten, and a new task does not', async () => {
  const node = await loseAfterRun(pay, ({ state }) => state.set('seats/1', { paid: 1, row: 2 }))
  expect(await node.dataAt('seats/1')).toEqual({ paid: 1, row: 2 })
  await node.state.set('charges/2', { dueAt: Date.now() - 86_400_000 })
  await node.server.runDueTasks()
  expect(await node.dataAt('seats/1')).toEqual({ paid: 2, row: 2 })
  expect(await node.state.keys('charges/*')).toEqual(['charges/1'])
})

test('a task is in doubt although an operator has held and released it', async () => {
  const node = await loseAfterRun(pay, async ({ state }) => {
    await state.patch('charges/1', { dueAt: null })
    await state.patch('charges/1', { dueAt: 0 })
  })
  expect(await node.dataAt('seats/1')).toEqual({ paid: 1 })
})

test('a task that is set again by a repeated one is in doubt too', async () => {
  const node = await loseAfterRun((read, data, task) =>
    task.path === 'charges/1'
      ? [{ op: 'set', path: 'charges/next', data: { dueAt: task.now } }]
      : pay(read, data, task),
  )
  expect(await node.dataAt('seats/1')).toEqual({ paid: 1 })
  expect(await node.state.keys('charges/*')).toEqual(['charges/next'])
})

test('a task does not push its returned entry again with other data', async () => {
  const node = await loseAfterRun((_read, _data, { now }) => [
    { op: 'push', path: 'seats/*', data: { now } },
  ])
  expect(await node.state.keys('seats/*')).toHaveLength(2)
  expect(await node.state.keys('charges/*')).toEqual(['charges/1'])
})

test('a task is not in doubt for the other writes of the call that has set it', async () => {
  const order = defineAction()({
    run: () => [
      { op: 'set', path: 'charges/1', data: { dueAt: 0 } },
      { op: 'set', path: 'bills/1', data: { paid: 0 } },
    ],
  })
  const run = () => [{ op: 'add', path: 'bills/1', data: { paid: 1 } }]
  const node = await openBilling({ actions: { 'sell/*': order }, tasks: { 'charges/*': { run } } })
  const ada = tablet({ keep: KEPT, token: tokenOf('ada') })
  const restore = await node.backup()
  const client = await ada.visit(node)
  await runAction(client, 'sell/*', order, {})
  await client.sync.caughtUp()
  await client.close()
  await restore()
  await ada.visit(node)
  await node.recover()
  await node.ask('recover', '--resume', '--force')
  await node.server.runDueTasks()
  expect(await node.dataAt('bills/1')).toEqual({ paid: 1 })
})
