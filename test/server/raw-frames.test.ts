// What `src/server/sockets/deflate.ts` relies on in `ws`, which documents none of it.
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { AGREE_ONLY, writeDeflated } from '../../src/server/sockets/deflate.ts'
import { Payload } from '../../src/server/sockets/fragments.ts'

test('frames that are compressed ahead keep their place among those that ws sends', async () => {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0, perMessageDeflate: AGREE_ONLY })
  onTestFinished(() => server.close())
  await once(server, 'listening')
  const client = new WebSocket(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`)
  const heard: string[] = []
  client.on('message', (data: Buffer) => heard.push(data.toString()))
  client.on('ping', () => heard.push('ping'))
  const [socket, request] = (await once(server, 'connection')) as [WebSocket, IncomingMessage]
  expect(socket.extensions).toBe('permessage-deflate')
  const raw = (text: string, isFirst = true, isLast = true) =>
    writeDeflated(request.socket, new Payload(text), { prefix: '', binary: false, isFirst, isLast })

  const long = 'x'.repeat(100_000)
  socket.send(long)
  raw('a')
  socket.send('b', { fin: false })
  socket.send(Buffer.from('c'), { binary: false })
  raw('d', true, false)
  socket.ping()
  raw('e', false, true)
  socket.send('f')
  socket.close()
  await once(client, 'close')
  expect(heard).toEqual([long, 'a', 'bc', 'ping', 'de', 'f'])
})
