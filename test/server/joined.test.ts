import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { separated } from '../../src/core/protocol/joined.ts'
import { connected, untilOnline } from '../client/connected.ts'
import { runningNode, unslicedNode } from './running.ts'

const WRITES = 64

/** Messages that a client of Node sends and gets from now on. */
class Counting extends WebSocket {
  static sent = 0
  static received = 0

  override send(data: string): void {
    Counting.sent++
    super.send(data)
  }

  constructor(address: string, protocols?: string[]) {
    super(address, protocols)
    this.on('message', () => Counting.received++)
  }
}

test("a client's requests of one event loop turn share a message, and so do the answers of one turn", async () => {
  const server = await unslicedNode()
  const client = connected(server.url, { WebSocket: Counting })
  await untilOnline(client)
  // The client sends a ping as it connects, whose answer must not be counted.
  await client.list('box/*')
  Counting.sent = 0
  Counting.received = 0
  await Promise.all(Array.from({ length: WRITES }, (_, n) => client.set(`box/${n}`, { n })))
  expect(await server.state.list('box/*')).toHaveLength(WRITES)
  expect(Counting.sent).toBe(1)
  expect(Counting.received).toBe(1)
})

test('a client that sends each request by itself gets each answer by itself', async () => {
  const server = await runningNode()
  const socket = new WebSocket(`${server.url.replace('http', 'ws')}/_skerry/live?protocol=2`)
  onTestFinished(() => socket.terminate())
  const messages: string[] = []
  socket.on('message', (data: Buffer) => messages.push(data.toString()))
  await once(socket, 'message')
  socket.send('{"id":1,"op":"ping"}')
  socket.send('{"id":2,"op":"ping"}')
  await expect.poll(() => messages.slice(1)).toEqual(['1\n{"result":null}', '2\n{"result":null}'])
})

test('joined answers keep their place among the frames of subscriptions', async () => {
  const server = await runningNode()
  const socket = new WebSocket(`${server.url.replace('http', 'ws')}/_skerry/live?protocol=2`)
  onTestFinished(() => socket.terminate())
  const texts: string[] = []
  socket.on('message', (data: Buffer) => texts.push(...separated(data.toString())))
  await once(socket, 'message')
  const [watch, ping] = ['{"id":1,"op":"watch","path":"box/a"}', '{"id":2,"op":"ping"}']
  socket.send(`${watch.length} ${ping.length}\n${watch}${ping}`)
  await expect.poll(() => texts).toHaveLength(4)
  expect(texts.slice(1).map((text) => text.split('\n')[0])).toEqual(['1', '2', '1'])
  expect(texts[1]).toBe('1\n{"result":null}')
})
