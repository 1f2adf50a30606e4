import { expect, test } from 'vitest'
import { Caller, tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { backfilled } from './scene.ts'
import { NEW_VERSION, storeOldOrders } from './drop-scene.ts'

test('an entry keeps a dropped field until its next write, and no condition may rely on it', async () => {
  const node = await runningNode({ ...NEW_VERSION, ...(await storeOldOrders(1)) })
  await backfilled(node)
  expect((await node.state.get('orders/1'))?.data).toEqual({ note: '', hours: 0, mileage: 5 })
  const deleting = node.state.delete('orders/*', { where: { mileage: { ne: 1 } } })
  await expect(deleting).rejects.toThrow('that is dropped')
})

test('a user who may write only other fields can edit an entry that has a dropped one', async () => {
  const tokenFile = await tokenFileOf({
    ada: [{ verbs: ['read'] }, { verbs: ['write'], paths: ['orders/*'], fields: ['note'] }],
  })
  const node = await runningNode({ ...NEW_VERSION, ...(await storeOldOrders(1)), tokenFile })
  await new Caller(node, 'ada').ask('PATCH', '/orders/1', '{"note":"a"}')
  expect((await node.state.get('orders/1'))?.data).toEqual({ note: 'a', hours: 0 })
})
