import { once } from 'node:events'

import { type AddressInfo, connect } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { pack, type Packable } from '../../src/core/codec.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import type { Logger } from '../../src/server/log.ts'
import { encodeFrame } from '../../src/sync/protocol/frame.ts'
import { decodeFrame } from '../../src/sim/frames.ts'
import type { Message } from '../../src/sync/protocol/messages.ts'
import { hello, pongAt, streamFrom } from '../sync/hand.ts'
import { surviving } from '../support/surviving.ts'
import { runningNode } from './running.ts'

const WIDE = '日本語'.repeat(30)
const DEEP = '['.repeat(200_000)

/** Texts that no client of ours would send. */
const texts: readonly string[] = [
  ...['', ' ', 'null', '[]', '"text"', '{', '{}', '\u0000', '{"id":1}', '{"id":"1","op":"get"}'],
  '{"日本語日本語日本語日本":日本語日本語日本語日本語}',
  `{"id":1,"op":"${WIDE}"}`,
  `{"${WIDE}":1,"id":${WIDE}}`,
  ...['{"id":1e999,"op":"get"}', '{"id":-1,"op":"get"}', '{"id":1,"op":"set","path":7}'],
  `{"id":1,"op":"set","path":"a","data":${DEEP}}`,
  '{"id":1,"op":"set","path":"a","commit":{"a":[]},"timeoutMs":{}}',
  '{"id":1,"op":"deliver","client":"","data":[1,null,{"kind":"set"}]}',
  ...['{"id":1,"op":"watch","path":"**/**"}', '{"id":1,"op":"unwatch"}', DEEP, WIDE],
]

const junk: readonly Packable[] = [null, 2n ** 63n, WIDE, [], [[7]], true]

/** A byte that begins no frame of a link. */
const noFrames = [new Uint8Array(), new Uint8Array([0xc1]), Buffer.from(WIDE), pack([]), pack([0])]

/** Each kind of frame that a link knows, and one more, with fields of each wrong sort. */
const wrongFields = Array.from({ length: 19 }, (_, kind) =>
  junk.map((field): Packable[] => [kind, ...Array<Packable>(10).fill(field)]),
).flat()

/** Bytes that are no WebSocket frames, or forbidden ones. */
const raw = [
  'ffffffff',
  '8180',
  '8f00',
  'c10161',
  '890a',
  `88${'82'}00000000ffff`,
  '81ffffffffffffffffff',
]

function opened(url: string, path: string): Promise<WebSocket> {
  const socket = new WebSocket(`${url.replace('http', 'ws')}/${path}`)
  socket.on('error', () => undefined)
  onTestFinished(() => socket.terminate())
  return once(socket, 'open').then(() => socket)
}

/** Sends one message on a socket of its own; resolves when the node has answered it, or closed the socket. */
async function say(url: string, path: string, message: string | Uint8Array): Promise<void> {
  const socket = await opened(url, path)
  const over = Promise.race([once(socket, 'pong'), once(socket, 'close')])
  socket.send(message)
  if (socket.readyState === socket.OPEN) socket.ping()
  await over
  socket.terminate()
}

/** Opens a link as a peer that has nothing, and then sends such a frame. */
async function sayLinked(url: string, fields: readonly Packable[]): Promise<void> {
  const socket = await opened(url, '_skerry/link')
  const closed = once(socket, 'close')
  let sent = 0
  const send = (message: Message): void => socket.send(encodeFrame(sent++, message))
  const agreed = new Promise<void>((resolve) => {
    socket.on('message', (bytes: Buffer) => {
      const { message } = decodeFrame(bytes)
      if (message.kind === 'ping') send(pongAt(machineEnv.now()))
      if (message.kind === 'stream') resolve()
    })
  })
  send(hello)
  send({ kind: 'resume', positions: [undefined] })
  send(streamFrom(0, true))
  await agreed
  socket.send(pack([sent, ...fields]))
  socket.ping()
  await Promise.race([once(socket, 'pong'), closed])
  socket.terminate()
}

async function sayRaw(url: string, path: string, hex: string): Promise<void> {
  const { hostname, port } = new URL(url)
  const socket = connect(Number(port), hostname)
  socket.on('error', () => undefined)
  const key = Buffer.alloc(16).toString('base64')
  socket.write(
    `GET /${path} HTTP/1.1\r\nhost: ${hostname}\r\nconnection: upgrade\r\nupgrade: websocket\r\n` +
      `sec-websocket-version: 13\r\nsec-websocket-key: ${key}\r\n\r\n`,
  )
  await once(socket, 'data')
  socket.end(Buffer.from(hex, 'hex')).resume()
  await once(socket, 'close')
}

test('no message crashes a node, on any kind of socket', async () => {
  const { url } = await runningNode({
    keys: ['users/*'],
    cluster: {},
    events: {},
  })
  const paths = ['_skerry/live?protocol=2', '_skerry/link', '', 'users/*', 'users/a']
  await surviving(async () => {
    for (const path of paths) {
      await Promise.all(texts.map((text) => say(url, path, text)))
      await Promise.all(noFrames.map((frame) => say(url, path, frame)))
      await Promise.all(raw.map((hex) => sayRaw(url, path, hex)))
    }
    for (const fields of wrongFields) await sayLinked(url, fields)
  })
  expect((await fetch(`${url}/healthz`)).status).toBe(200)
})

test('no response to a dial crashes a node', async () => {
  const peer = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  onTestFinished(() => peer.close())
  await once(peer, 'listening')
  const frames = wrongFields.map((fields) => pack([0, ...fields]))
  const answers = [...texts, ...noFrames, ...frames]
  const waiting = new Set(answers.keys())
  const allHeard = new Promise<void>((resolve) => {
    peer.on('connection', (socket, { url = '' }) => {
      const at = Number(url.split('/')[1])
      socket.on('error', () => undefined)
      socket.send(answers[at]!)
      socket.once('close', () => {
        waiting.delete(at)
        if (waiting.size === 0) resolve()
      })
    })
  })
  const { port } = peer.address() as AddressInfo
  await surviving(async () => {
    const peers = answers.map((_answer, at) => `ws://127.0.0.1:${port}/${at}`)
    const { url } = await runningNode({ peers })
    await allHeard
    expect((await fetch(`${url}/healthz`)).status).toBe(200)
  })
})

test('a listener that throws is logged, and does not crash the node', async () => {
  const faults: string[] = []
  const error = ({ err }: { err?: Error }): void => void faults.push(err!.message)
  const logger: Logger = { info: () => undefined, warn: error, error }
  const server = await runningNode({ cluster: {}, events: {}, logger })
  const broken = (name: string) => () => {
    throw new Error(name)
  }
  const rejecting =
    (name: string): (() => unknown) =>
    () =>
      Promise.reject(new Error(name))
  await surviving(async () => {
    server.store.watch(broken('store'))
    server.cluster.on('joined', broken('cluster'))
    server.cluster.on('joined', rejecting('cluster, later'))
    server.cluster.on('error', broken('cluster errors'))
    server.events.on('error', rejecting('event errors'))
    server.events.put(server.id, {}, broken('put'))
    await server.state.set('a', 1)
    const { port } = server.app.server.address() as AddressInfo
    await server.cluster.join({ id: 'other', address: '127.0.0.1', port })
    server.app.server.emit('error', new Error('accept EMFILE'))
    const all = ['store', 'cluster', 'cluster, later', 'cluster errors', 'put', 'accept EMFILE']
    await expect.poll(() => faults).toEqual(expect.arrayContaining(all))
  })
})
