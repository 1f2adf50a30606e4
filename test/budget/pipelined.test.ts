import { connect } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import { CappedNode, PATIENCE, pipeline, type Plain } from './node.ts'

const repeated = (count: number, request: (at: number) => Plain) =>
  Array.from({ length: count }, (_, at) => request(at))

test('pipelined requests share the event loop', PATIENCE, async () => {
  const node = await CappedNode.start({ entries: 1 })
  const statuses = await pipeline(
    node.url,
    repeated(30_000, () => ['GET', 'small/0']),
  )
  expect(statuses).toEqual(Array(30_000).fill(200))
  await node.assertShared('pipelined reads', 150)
})

test('a connection runs at most 32 pipelined requests at once', async () => {
  const server = await createServer({ memory: true, port: 0 })
  onTestFinished(() => server.close())
  let [running, most] = [0, 0]
  server.app.get('/slow', async () => {
    most = Math.max(most, ++running)
    for (let turn = 0; turn < 200; turn++) await new Promise(setImmediate)
    return `${running--}`
  })
  await server.listen()
  const statuses = await pipeline(
    server.url,
    repeated(200, () => ['GET', 'slow']),
  )
  // The first request of a connection is no pipelined one.
  expect([statuses, most]).toEqual([Array(200).fill(200), 33])
})

test('pipelined responses end with their connection', async () => {
  const server = await createServer({ memory: true, port: 0 })
  onTestFinished(() => server.close())
  const open = new Set<unknown>()
  server.app.get('/never', (_request, { raw }) => {
    open.add(raw.once('close', () => open.delete(raw)))
  })
  await server.listen()
  const socket = connect(Number(new URL(server.url).port), '127.0.0.1')
  socket.write('GET /never HTTP/1.1\r\nhost: localhost\r\n\r\n'.repeat(5))
  await expect.poll(() => open.size).toBe(5)
  socket.destroy()
  await expect.poll(() => open.size).toBe(0)
})

test('pipelined requests wait in their connection, and not in the heap', PATIENCE, async () => {
  const node = await CappedNode.start()
  const statuses = await pipeline(
    node.url,
    repeated(150_000, () => ['GET', 'healthz']),
  )
  expect(statuses).toHaveLength(150_000)
})

test(
  'pipelined writes keep their order, also with bodies that take several reads',
  PATIENCE,
  async () => {
    const node = await CappedNode.start()
    const padding = (at: number) => (at % 100 === 50 ? ' '.repeat(60_000) : '')
    const writes = repeated(1000, (at) => ['POST', 'a', `${at}${padding(at)}`])
    expect(await pipeline(node.url, writes)).toEqual(Array(1000).fill(200))
    expect(JSON.parse((await node.send('GET', 'a')).text)).toMatchObject({ data: 999 })
  },
)
