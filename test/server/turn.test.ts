import { once } from 'node:events'
import { WebSocket } from 'ws'
import { expect, onTestFinished, test } from 'vitest'
import { parseRequest } from '../../src/core/protocol/requests-parser.ts'
import { createServer } from '../../src/index.ts'
import { EVERYONE } from '../../src/server/access/access.ts'
import { Capacity } from '../../src/server/access/capacity.ts'
import { perform } from '../../src/server/sockets/operations.ts'
import { unslicedNode } from './running.ts'

const CALLER = {
  ...{ principal: EVERYONE, connection: { caller: 'one', ended: new Set<() => void>() } },
  ...{ capacity: new Capacity() },
  isAlone: true,
  room: () => Promise.resolve(),
}

test('writes that arrive in one turn of the event loop share a group commit', async () => {
  const { app, store } = await unslicedNode()
  const groups: number[] = []
  store.watch(({ changes }) => groups.push(changes.length))
  const answers = await Promise.all([
    ...Array.from({ length: 10 }, (_, n) => {
      return app.inject({ method: 'POST', url: `/box/${n}`, payload: `${n}` })
    }),
    app.inject({ method: 'POST', url: '/box/*', payload: '11' }),
  ])
  expect(answers.map(({ statusCode }) => statusCode)).toEqual(Array(11).fill(200))
  expect(groups).toEqual([11])
})

test('reads that arrive in one turn of the event loop are answered together, at its end', async () => {
  const order: string[] = []
  const server = await createServer({ port: 0, memory: true })
  onTestFinished(() => server.close())
  const { app } = server
  app.addHook('onRequest', (_request, _reply, done) => {
    order.push('asked')
    done()
  })
  app.addHook('onSend', (_request, _reply, payload, done) => {
    order.push('answered')
    done(null, payload)
  })
  await app.inject({ method: 'POST', url: '/box/1', payload: '1' })
  order.length = 0
  const read = () => app.inject({ method: 'GET', url: '/box/1' })
  const answers = await Promise.all([read(), read(), read()])
  expect(answers.map(({ statusCode }) => statusCode)).toEqual([200, 200, 200])
  expect(order.join()).toBe('asked,asked,asked,answered,answered,answered')
})

test('writes of one client to one path, or to one glob, share a group and take effect in their order', async () => {
  const { state, store } = await unslicedNode()
  const groups: string[][] = []
  store.watch(({ changes }) => groups.push(changes.map(({ entry }) => entry.data!)))
  const write = (op: string, path: string, n: number): Promise<string> => {
    const request = parseRequest(`{"id":${n},"op":"${op}","path":"${path}","data":${n}}`)
    return perform(request, { ...CALLER, state: state.text, store })
  }
  await Promise.all([
    ...[1, 2, 3].map((n) => write('set', 'box/1', n)),
    ...[4, 5, 6].map((n) => write('push', 'log/*', n)),
  ])
  expect(groups).toEqual([['1', '2', '3', '4', '5', '6']])
  expect((await state.text.get('box/1'))?.data).toBe('3')
  expect((await state.text.list('log/*')).map(({ data }) => data)).toEqual(['6', '5', '4'])
})

test('the messages of a socket that arrive in one turn share a group commit too', async () => {
  const { url, store } = await unslicedNode()
  const groups: number[] = []
  store.watch(({ changes }) => groups.push(changes.length))
  const socket = new WebSocket(`${url.replace('http', 'ws')}/_skerry/live?protocol=2`)
  onTestFinished(() => socket.terminate())
  await once(socket, 'message')
  for (let n = 0; n < 10; n++) socket.send(`{"id":${n},"op":"set","path":"box/${n}","data":${n}}`)
  await expect.poll(() => groups).toEqual([10])
})
