import { expect, test } from 'vitest'
import type { Reads } from '../../../src/core/reads.ts'
import type { AnyTask } from '../../../src/index.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { KEPT, openBilling } from '../../server/devices/recovery/billing.ts'
import { said } from '../../server/devices/recovery/scene.ts'
import { tokenOf } from '../files/scene.ts'
import { provider } from './scene.ts'
import { openShop, loseAfterRun, pay } from './losses-scene.ts'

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

test('a task whose writes a device has returned is in doubt, until a retry names it', async () => {
  const node = await loseAfterRun(pay)
  expect(await node.dataAt('seats/1')).toEqual({ paid: 1 })
  const { stdout } = await node.ask('task', 'list')
  expect(stdout).toMatch(/charges\/1: in doubt.*may have written 'seats\/1'/)
  expect(await node.status()).toContain('holds 1 scheduled task that may have run before a loss')

  await node.ask('task', 'retry', 'charges/*')
  await node.server.runDueTasks()
  expect(await node.dataAt('seats/1')).toEqual({ paid: 1 })
  await node.ask('task', 'retry', 'charges/1')
  await node.server.runDueTasks()
  expect(await node.dataAt('seats/1')).toEqual({ paid: 2 })
  expect(await node.state.keys('charges/*')).toEqual([])
})

test('a task does not create its returned entry again under the next number', async () => {
  const node = await loseAfterRun(async (read: Reads) => [
    { op: 'set', path: `seats/${(await read.count('seats/*')).count + 1}`, data: {} },
  ])
  expect(await node.state.keys('seats/*')).toEqual(['seats/1', 'seats/2'])
})

test('a task ends by itself if it changes nothing that has returned', async () => {
  const node = await loseAfterRun(() => [
    { op: 'patch', path: 'seats/1', data: { paid: 1 } },
    { op: 'push', path: 'seats/*', data: { paid: 0 } },
    { op: 'set', path: 'bills/1', data: { cents: 5 } },
  ])
  expect(await node.dataAt('bills/1')).toEqual({ cents: 5 })
  expect(await node.state.keys('seats/*')).toHaveLength(2)
  expect(await node.state.keys('charges/*')).toEqual([])
})

test('a task that runs again after a restore sets its tasks under their former keys', async () => {
  const bank = provider()
  const run = () => [
    { op: 'set', path: 'charges/ada', data: { dueAt: 0 } },
    { op: 'set', path: 'charges/bob', data: { dueAt: 0 } },
    { op: 'push', path: 'charges/*', data: { dueAt: 0 } },
  ]
  const tasks = { 'months/*': { run }, 'charges/*': { effect: bank.effect } }
  const node = await openBilling({ tasks })
  const bill = async () => {
    await node.state.patch('months/next', { dueAt: 0 })
    await node.server.runDueTasks()
    return [bank.tries.length, bank.keys().size]
  }
  await node.state.set('months/next', { dueAt: null })
  const restore = await node.backup()
  expect(await bill()).toEqual([3, 3])
  await restore()
  await node.ask('recover', '--resume', '--force')
  expect(await bill()).toEqual([6, 3])
  await node.state.set('months/next', { dueAt: null })
  expect(await bill()).toEqual([9, 6])
})

test.for<[string, AnyTask['run'], boolean]>([
  ['adds', pay, true],
  ['pushes', (_read, _data, { now }) => [{ op: 'push', path: 'seats/*', data: { now } }], true],
  [
    'sets a new path',
    (_read, _data, { now }) => [{ op: 'set', path: `seats/${now}`, data: {} }],
    true,
  ],
  ['only patches', () => [{ op: 'patch', path: 'seats/1', data: { paid: 1 } }], false],
])(
  'a copy that returns after a task that %s has run again doubles nothing',
  async ([, run, isConflict]) => {
    const { node, call } = await openShop(run)
    const ada = tablet({ keep: KEPT, token: tokenOf('ada') })
    await node.state.set('seats/1', { paid: 0 })
    // The task is in the backup, since its seal is on the late device.
    await node.state.set('charges/1', { dueAt: null })
    const restore = await node.backup()
    await call({ op: 'patch', id: '1', dueAt: 0 }, ada)
    await restore()
    await node.state.patch('charges/1', { dueAt: 0 })
    await node.ask('recover', '--resume', '--force')
    await node.server.runDueTasks()
    const listSeats = async () => (await node.state.list('seats/*')).map(({ data }) => data)
    const seats = await listSeats()
    await ada.visit(node)
    const { stdout } = await node.recover('--trust', 'ada')
    expect(await listSeats()).toEqual(seats)
    expect(stdout.includes('a scheduled task has run again')).toBe(isConflict)
  },
)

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
