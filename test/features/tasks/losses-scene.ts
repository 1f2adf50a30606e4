import { expect } from 'vitest'
import { defineAction, runAction } from '../../../src/client.ts'
import type { AnyTask } from '../../../src/index.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { KEPT, openBilling } from '../../server/devices/recovery/billing.ts'
import { type LoneNode, said } from '../../server/devices/recovery/scene.ts'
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

export async function openShop(run?: AnyTask['run']) {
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

/** Loses a task that has run, and resumes once Ada's device has returned what it has seen of `seats/*`. */
export async function loseAfterRun(
  run: AnyTask['run'],
  beforeResume?: (node: LoneNode) => unknown,
) {
  const { node, call } = await openShop(run)
  const ada = tablet({ keep: KEPT, token: tokenOf('ada') })
  await node.state.set('seats/1', { paid: 0 })
  const restore = await node.backup()
  await call({ op: 'set', id: '1', dueAt: 0 }, ada)
  await restore()
  await ada.visit(node)
  expect(await node.recover('--trust', 'ada')).toMatchObject(said(1, /by a scheduled task/))
  await beforeResume?.(node)
  await node.ask('recover', '--resume', '--force')
  await node.server.runDueTasks()
  return node
}

export const pay: NonNullable<AnyTask['run']> = () => [
  { op: 'add', path: 'seats/1', data: { paid: 1 } },
]
