import { expect, test } from 'vitest'
import { defineAction, runAction } from '../../../src/client.ts'
import type { AnyTask } from '../../../src/index.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { KEPT, openBilling } from '../../server/devices/recovery/billing.ts'
import { said } from '../../server/devices/recovery/scene.ts'
import { tokenOf } from '../files/scene.ts'
import { provider } from './scene.ts'

interface Asked {
  readonly op: 'set' | 'patch' | 'delete'
  readonly id: string
  readonly dueAt?: number | null
}

const schedule = defineAction()({
  run: (_read, { op, id, dueAt }: Asked) => [
    { op, path: `charges/${id}`, ...(op !== 'delete' && { data: { dueAt } }) },
  ],
})

async function openShop(run?: AnyTask['run']) {
  const bank = provider()
  const tasks = { 'charges/*': { effect: bank.effect, run } }
  const node = await openBilling({ actions: { 'sell/*': schedule }, tasks })
  const devices = ['ada', 'bob'].map((user) => tablet({ keep: KEPT, token: tokenOf(user) }))
  async function call(asked: Asked, device = devices[0]!) {
    const client = await device.visit(node)
    await runAction(client, 'sell/*', schedule, asked)
    await node.server.runDueTasks()
    await client.sync.caughtUp()
    await client.close()
    // The device witnesses all that the node has decided so far.
    await (await device.visit(node)).close()
  }
  return { node, bank, devices, call }
}

test('a restored node runs no task until it is resumed, and then under the same key', async () => {
  const { node, bank } = await openShop()
  await node.state.set('charges/1', { dueAt: Date.now() + 86_400_000 })
  bank.isDown = true
  await node.state.set('charges/2', { dueAt: 0 })
  await node.server.runDueTasks()
  const restore = await node.backup()
  await restore()
  const before = bank.tries.length
  bank.isDown = false
  await node.state.patch('charges/2', { dueAt: 0 })
  await expect(node.server.runDueTasks()).rejects.toMatchObject({ code: 'SKERRY_ACTIONS_PAUSED' })
  expect(await node.status()).toContain("will run 1 scheduled task under 'charges/*' once")
  expect(bank.tries).toHaveLength(before)
  expect(await node.ask('recover', '--resume')).toMatchObject(said(0, /1 scheduled task will run/))
  await node.server.runDueTasks()
  expect(bank.tries).toHaveLength(before + 1)
  expect(bank.keys().size).toBe(1)
})

test('a charge that had run before the loss returns by its seal, with its key', async () => {
  const { node, bank, devices, call } = await openShop(() => [
    { op: 'add', path: 'totals/all', data: { sold: 1 } },
  ])
  await node.state.set('totals/all', { sold: 0 })
  const restore = await node.backup()
  await call({ op: 'set', id: '1', dueAt: null })
  await call({ op: 'patch', id: '1', dueAt: 0 })
  await restore()
  await devices[0]!.visit(node)
  await node.recover()
  // The run has written, so it is a lost decision without a seal.
  expect((await node.ask('recover', '--resume')).stderr).toContain('1 lost call')
  await node.ask('recover', '--resume', '--force')
  await node.server.runDueTasks()
  expect(bank.tries).toHaveLength(2)
  expect(bank.keys().size).toBe(1)
  expect(await node.dataAt('totals/all')).toEqual({ sold: 1 })
})

test('the status says that a task would repeat the writes that a device has returned', async () => {
  const { node, call } = await openShop(() => [{ op: 'add', path: 'seats/1', data: { paid: 1 } }])
  const ada = tablet({ keep: KEPT, token: tokenOf('ada') })
  await node.state.set('seats/1', { paid: 0 })
  const restore = await node.backup()
  await call({ op: 'set', id: '1', dueAt: 0 }, ada)
  await restore()
  await ada.visit(node)
  expect(await node.recover('--trust', 'ada')).toMatchObject(said(1, /by a scheduled task/))
  expect(await node.status()).toContain('makes its writes again, so delete it')
  await node.state.delete('charges/1')
  await node.ask('recover', '--resume', '--force')
  await node.server.runDueTasks()
  expect(await node.dataAt('seats/1')).toEqual({ paid: 1 })
})

test('the loss of tries, and of ends without writes, needs no force', async () => {
  const { node, bank, devices, call } = await openShop(() => [])
  const restore = await node.backup()
  await call({ op: 'set', id: '1', dueAt: 0 })
  await restore()
  await devices[0]!.visit(node)
  await node.recover()
  expect(await node.ask('recover', '--resume')).toMatchObject({ code: 0 })
  await node.server.runDueTasks()
  expect([bank.tries.length, bank.keys().size]).toEqual([2, 1])
})

test.for([
  [0, 1],
  [1, 0],
])('a cancel returns by its seal, whichever device comes first (%j)', async (order) => {
  const { node, devices, call } = await openShop()
  const dueAt = Date.now() + 86_400_000
  await call({ op: 'set', id: 'old', dueAt })
  const restore = await node.backup()
  await call({ op: 'set', id: 'new', dueAt })
  await call({ op: 'set', id: 'stays', dueAt })
  for (const id of ['old', 'new']) await call({ op: 'delete', id }, devices[1])
  await restore()
  for (const at of order) {
    await devices[at]!.visit(node)
    await node.recover()
  }
  await node.recover()
  expect(await node.state.keys('charges/*')).toEqual(['charges/stays'])
})
