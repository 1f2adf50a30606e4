import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { machineEnv } from '../../src/server/machine/env.ts'
import { AGREE_ONLY } from '../../src/server/sockets/deflate.ts'
import { createHolder, holdUnfinished, SocketMemory } from '../../src/server/sockets/memory.ts'
import { Outbox } from '../../src/server/sockets/outbox.ts'

const SHARE = 1_000_000
const PART = 'x'.repeat(600_000)

async function scene(perMessageDeflate = false) {
  const memory = new SocketMemory(SHARE)
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0, perMessageDeflate: AGREE_ONLY })
  onTestFinished(() => server.close())
  await once(server, 'listening')
  const url = `ws://127.0.0.1:${(server.address() as AddressInfo).port}`
  async function open(caller: string) {
    const client = new WebSocket(url, { perMessageDeflate })
    onTestFinished(() => client.terminate())
    client.on('error', () => undefined)
    const opened = once(client, 'open')
    const [socket, request] = (await once(server, 'connection')) as [WebSocket, IncomingMessage]
    const hold = createHolder(memory, caller, socket)
    holdUnfinished({ socket, stream: request.socket }, machineEnv, hold)
    await opened
    return { client, socket, outbox: new Outbox(socket, request.socket, hold, () => undefined) }
  }
  const hasRoom = (caller: string, bytes: number): boolean => {
    const release = memory.hold(caller, {}, bytes)
    release?.()
    return release !== undefined
  }
  return { open, hasRoom }
}

test.each([
  ['plain', false],
  ['compressed', true],
])("unfinished %s messages end at their caller's share", async (_, isCompressed) => {
  const { open, hasRoom } = await scene(isCompressed)
  const first = await open('eve')
  const second = await open('eve')
  const his = await open('bob')
  first.client.send(PART, { fin: false })
  await expect.poll(() => hasRoom('eve', SHARE - PART.length + 1)).toBe(false)
  his.client.send(PART, { fin: false })
  second.client.send(PART, { fin: false })
  await once(second.socket, 'close')
  his.client.send('')
  await once(his.socket, 'message')
  expect(hasRoom('bob', SHARE)).toBe(true)
  first.client.terminate()
  await expect.poll(() => hasRoom('eve', SHARE)).toBe(true)
})

test('a snapshot counts once for all sockets of a caller, until it is sent', async () => {
  const { open, hasRoom } = await scene()
  const first = await open('eve')
  const second = await open('eve')
  const third = await open('eve')
  const snapshot = { text: PART }
  first.outbox.send(snapshot)
  second.outbox.send(snapshot)
  third.outbox.send({ text: PART })
  expect(third.socket.readyState).not.toBe(WebSocket.OPEN)
  await Promise.all([once(first.client, 'message'), once(second.client, 'message')])
  expect(hasRoom('eve', SHARE)).toBe(true)
})
