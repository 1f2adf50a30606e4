import { expect, test } from 'vitest'
import { CappedNode, PATIENCE, type Plain } from './node.ts'

const repeated = (count: number, request: (at: number) => Plain) =>
  Array.from({ length: count }, (_, at) => request(at))

test('pipelined requests share the event loop', PATIENCE, async () => {
  const node = await CappedNode.start({ entries: 1 })
  const statuses = await node.pipeline(repeated(30_000, () => ['GET', 'small/0']))
  expect(statuses).toEqual(Array(30_000).fill(200))
  await node.assertShared('pipelined reads', 150)
})

test('pipelined requests wait in their connection, and not in the heap', PATIENCE, async () => {
  const node = await CappedNode.start()
  const statuses = await node.pipeline(repeated(150_000, () => ['GET', 'healthz']))
  expect(statuses).toHaveLength(150_000)
})

test(
  'pipelined writes keep their order, also with bodies that take several reads',
  PATIENCE,
  async () => {
    const node = await CappedNode.start()
    const padding = (at: number) => (at % 100 === 50 ? ' '.repeat(60_000) : '')
    const writes = repeated(1000, (at) => ['POST', 'a', `${at}${padding(at)}`])
    expect(await node.pipeline(writes)).toEqual(Array(1000).fill(200))
    expect(JSON.parse((await node.send('GET', 'a')).text)).toMatchObject({ data: 999 })
  },
)
