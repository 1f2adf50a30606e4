import { once } from 'node:events'
import { connect } from 'node:net'
import { text as readAll } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { turnEnd } from '../../src/server/http/turn.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'
import { members, PATIENCE } from './node.ts'

type Write = readonly [op: string, path: string, data: string]

const times = (count: number, make: (at: number) => Write) =>
  Array.from({ length: count }, (_, at) => make(at))

/** Starts a node. `send` pipelines writes, and resolves to the number of writes in the largest commit. */
async function scene() {
  const node = await runningNode({
    memory: false,
    data: await directory(),
    merge: ['merged'],
    filters: { 'checked/*': { schema: { type: 'object' } } },
  })
  const socket = new WebSocket(`${node.url.replace('http', 'ws')}/_skerry/live`)
  onTestFinished(() => socket.terminate())
  await once(socket, 'open')
  const answers: string[] = []
  socket.on('message', (data: Buffer) => {
    if (/^[1-9]/.test(data.toString())) answers.push(data.toString())
  })
  let most = 0
  node.store.watch(({ changes }) => (most = Math.max(most, changes.length)))
  const send = async (writes: Write[]): Promise<number> => {
    answers.length = most = 0
    for (const [at, [op, path, data]] of writes.entries()) {
      socket.send(`{"id":${at + 1},"op":"${op}","path":"${path}","data":${data}}`)
    }
    await expect.poll(() => answers.length, PATIENCE).toBe(writes.length)
    expect(answers.filter((answer) => !answer.includes('"result"'))).toEqual([])
    return most
  }
  const read = async (path: string) => JSON.parse((await node.store.read(path))!.data!) as object
  /** Sends concurrent POSTs on separate connections. Resolves to the most writes in one commit. */
  const herd = async (
    path: (at: number) => string,
    body: (at: number) => string,
    count: number,
  ) => {
    const sockets = Array.from({ length: count }, () =>
      connect(Number(new URL(node.url).port), '127.0.0.1'),
    )
    // Let the node accept all connections first, since it takes only one in each turn.
    for (const one of sockets) one.write('HEAD /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n')
    await Promise.all(sockets.map((one) => once(one, 'data')))
    most = 0
    const answered = sockets.map((one, at) => {
      const headers = `host: localhost\r\nconnection: close\r\ncontent-length: ${body(at).length}`
      one.write(`POST /${path(at)} HTTP/1.1\r\n${headers}\r\n\r\n${body(at)}`)
      return readAll(one)
    })
    for (const answer of await Promise.all(answered)) expect(answer).toMatch(/^HTTP\/1.1 200/)
    return most
  }
  return { send, herd, read }
}

test.for([
  ['additions', 'add', 'a'],
  ['patches that merge by member', 'patch', 'merged'],
] as const)('%s that widen their entry share a commit with few others', async ([, op, path]) => {
  const { send, read } = await scene()
  await send([['set', path, '{}']])
  expect(await send(times(200, (at) => [op, path, `{"n${at}":1}`]))).toBeLessThanOrEqual(64)
  expect(Object.keys(await read(path))).toHaveLength(200)
})

test.for([
  ['a wide set', 'set', 5000, 'patch', 1],
  ['a wide addition', 'add', 400, 'add', 50],
] as const)('patches behind %s count its size, and keep their order', async (row) => {
  const [, first, width, op, last] = row
  const { send, read } = await scene()
  await send([['set', 'a', '{}']])
  const patches = times(50, (at) => [op, 'a', `{"n":${op === 'add' ? 1 : 50 - at}}`])
  expect(await send([[first, 'a', members(width)], ...patches])).toBeLessThanOrEqual(8)
  expect(await read('a')).toEqual({ ...(JSON.parse(members(width)) as object), n: last })
})

test.for(['set', 'delete'])(
  'a small %s of an entry with many counters shares a commit with few others',
  async (op) => {
    const { send } = await scene()
    await send(times(80, (at) => ['set', `a/${at}`, '{}']))
    await send(times(80, (at) => ['add', `a/${at}`, members(600)]))
    expect(await send(times(80, (at) => [op, `a/${at}`, '1']))).toBeLessThanOrEqual(24)
  },
)

test('batches that widen one entry share a commit with few others', async () => {
  const { send, herd, read } = await scene()
  await send([['set', 'a', '{}']])
  const batch = (at: number) => `[{"op":"patch","form":"add","path":"a","data":{"n${at}":1}}]`
  expect(await herd(() => '_skerry/batch', batch, 200)).toBeLessThanOrEqual(64)
  expect(Object.keys(await read('a'))).toHaveLength(200)
})

test('writes that a schema checks share a commit with few others', async () => {
  const { herd } = await scene()
  const data = members(3000)
  expect(
    await herd(
      (at) => `checked/${at}`,
      () => data,
      30,
    ),
  ).toBeLessThanOrEqual(8)
})

test('a few additions to one small entry still share a commit', async () => {
  const { send, read } = await scene()
  await send([['set', 'a', '{}']])
  expect(await send(times(32, () => ['add', 'a', '{"n":1}']))).toBeGreaterThan(1)
  expect(await read('a')).toEqual({ n: 32 })
})

test('the bursts of many sockets share one limit in each turn', async () => {
  const inTurns = new Map<unknown, number>()
  const beforeRead = () => void inTurns.set(turnEnd(), (inTurns.get(turnEnd()) ?? 0) + 1)
  const node = await runningNode({ filters: { a: { beforeRead } } })
  const url = `${node.url.replace('http', 'ws')}/_skerry/live`
  const sockets = Array.from({ length: 10 }, () => new WebSocket(url))
  onTestFinished(() => sockets.forEach((socket) => socket.terminate()))
  await Promise.all(sockets.map((socket) => once(socket, 'message')))
  for (const socket of sockets) {
    for (let id = 1; id <= 1000; id++) socket.send(`{"id":${id},"op":"get","path":"a"}`)
  }
  await expect.poll(() => [...inTurns.values()].reduce((a, b) => a + b, 0), PATIENCE).toBe(10_000)
  expect(Math.max(...inTurns.values())).toBeLessThanOrEqual(1024 + 10 * 16)
})
