import { expect, test } from 'vitest'
import { emptied } from './scene.ts'

test('an addition that waits for a recovery says so, until the copies are dropped', async () => {
  const { node, device } = await emptied({}, { n: 1 })
  const client = await device.visit(node)
  await expect(client.add('notes/1', { n: 1 })).rejects.toMatchObject({ held: true })
  await client.batch([
    { op: 'set', path: 'notes/2', data: 2 },
    { op: 'add', path: 'notes/1', data: { n: 1 } },
  ])
  const error = {
    code: 'SKERRY_NOT_FOUND',
    message: expect.stringContaining('skerry recover --devices') as string,
  }
  await expect.poll(() => client.sync.state.refused).toMatchObject([{ error }, { error }])
  await node.recover('--drop')
  const { sync } = await device.visit(node)
  expect(sync.state).toMatchObject({
    pending: 0,
    refused: [{ held: true }, { error: { message: "nothing is stored at 'notes/1'" } }],
  })
})
