import { EventEmitter } from 'node:events'
import { rm, writeFile } from 'node:fs/promises'
import { PassThrough } from 'node:stream'
import { expect, test, vi } from 'vitest'
import type { WebSocket } from 'ws'
import { SocketChannel } from '../../src/server/sockets/channel.ts'
import { Heartbeat, whileReceiving } from '../../src/server/sockets/heartbeat.ts'
import { closeReason } from '../../src/server/sockets/reason.ts'
import { renewalIn, renewTokens } from '../../src/server/sockets/renewal.ts'
import { peerHeaders } from '../../src/server/trust/credentials.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { directory } from './directory.ts'

/** A WebSocket whose events and buffer the test decides. */
function scriptedSocket() {
  const socket = Object.assign(new EventEmitter(), {
    ...{ OPEN: 1, readyState: 1, bufferedAmount: 0 },
    ...{ ping: vi.fn(), terminate: vi.fn(), send: vi.fn(), close: vi.fn() },
    ...{ pause: vi.fn(), resume: vi.fn() },
  })
  return socket as typeof socket & WebSocket
}

test.each<[string, (socket: ReturnType<typeof scriptedSocket>) => unknown, boolean]>([
  ['answers', (socket) => socket.emit('pong'), false],
  ['sends something', (socket) => socket.emit('message'), false],
  ['takes bytes, however slowly', (socket) => socket.bufferedAmount--, false],
  ['does nothing', () => undefined, true],
])('a pinged client is dropped only if it shows no life: it %s', (_, act, isDropped) => {
  const [env, socket] = [new VirtualEnv(), scriptedSocket()]
  new Heartbeat(env).follow(socket)
  socket.bufferedAmount = 9
  env.advance(30_000)
  act(socket)
  env.advance(30_000)
  const counts = [socket.ping, socket.terminate].map(({ mock }) => mock.calls.length)
  expect(counts).toEqual(isDropped ? [1, 1] : [2, 0])
})

test.each([
  ['is spared until the node reads again', 0, [0, 0, 1]],
  ['is dropped if it leaves answers unread', 9, [2, 3, 4]],
])('a silent client whose socket the node has paused %s', (_, bufferedAmount, drops) => {
  const env = new VirtualEnv()
  const socket = Object.assign(scriptedSocket(), { isPaused: true, bufferedAmount })
  new Heartbeat(env).follow(socket)
  const dropsAfter = (ms: number) => (env.advance(ms), socket.terminate.mock.calls.length)
  const whilePaused = dropsAfter(90_000)
  Object.assign(socket, { isPaused: false })
  expect([whilePaused, dropsAfter(30_000), dropsAfter(30_000)]).toEqual(drops)
})

test('a client whose long message arrives slowly stays, and hears from the node meanwhile', () => {
  const [env, socket, stream, sign] = [
    new VirtualEnv(),
    scriptedSocket(),
    new PassThrough(),
    vi.fn(),
  ]
  new Heartbeat(env).follow(socket, stream)
  whileReceiving({ socket, stream }, env, sign)
  for (let second = 0; second < 200; second++) {
    stream.emit('data')
    if (second >= 100) socket.emit('message')
    env.advance(1000)
  }
  expect([socket.terminate.mock.calls.length, sign.mock.calls.length]).toEqual([0, 50])
})

test('sockets share a timer until the last one closes, and one that is closing gets no ping', () => {
  const env = new VirtualEnv()
  const [closed, closing, open] = [scriptedSocket(), scriptedSocket(), scriptedSocket()]
  const heartbeat = new Heartbeat(env)
  for (const socket of [closed, closing, open]) heartbeat.follow(socket)
  closed.emit('close')
  Object.assign(closing, { readyState: 2 })
  env.advance(30_000)
  const pings = [closed, closing, open].map((socket) => socket.ping.mock.calls.length)
  expect([pings, env.timers]).toEqual([[0, 0, 1], 1])
  for (const socket of [closing, open]) socket.emit('close')
  expect(env.timers).toBe(0)
})

test('a link sends each new token once, outlasts an unreadable file, and stops polling when it closes', () => {
  const [env, socket] = [new VirtualEnv(), scriptedSocket()]
  const found = ['Bearer old', 'Bearer new', 'Bearer new', 'unreadable', undefined, 'Bearer last']
  renewTokens(socket, env, 'Bearer old', () => {
    const next = found.shift()
    if (next === 'unreadable') throw new Error('half written')
    return next
  })
  env.advance(60_000)
  socket.emit('close')
  expect([socket.send.mock.calls, env.timers]).toEqual([[['bearer new'], ['bearer last']], 0])
})

test.each([
  ['bearer  abc\n', false, 'abc'],
  ['bearer abc', true, undefined],
  ['bearers', false, undefined],
])('the message %j (binary: %s) renews with %s', (text, isBinary, token) => {
  expect(renewalIn(Buffer.from(text), isBinary)).toBe(token)
})

test('the token for peers is read again after 5 s', async () => {
  const [env, tokenFile] = [new VirtualEnv(), `${await directory()}/token`]
  const headers = peerHeaders(env, { tokenFile, secrets: undefined })
  const after = (ms: number) => {
    env.advance(ms)
    return headers({ url: 'https://a:1', method: 'GET', path: '/' })['authorization']
  }
  await writeFile(tokenFile, 'old\n')
  expect(after(1)).toBe('Bearer old')
  await writeFile(tokenFile, 'new')
  expect([after(4999), after(1)]).toEqual(['Bearer old', 'Bearer new'])
  await rm(tokenFile)
  for (const ms of [5000, 0]) expect(() => after(ms)).toThrow('peerTokenFile')
})

test('a close reason is cut to 123 bytes, between characters', () => {
  expect([closeReason('x'.repeat(124)), closeReason('é'.repeat(62))]).toEqual([
    'x'.repeat(123),
    'é'.repeat(61),
  ])
})

function channelOn(stream: object = {}) {
  const [socket, listener] = [scriptedSocket(), { frame: vi.fn(), closed: vi.fn() }]
  const channel = new SocketChannel(socket, stream as never)
  expect([socket.pause.mock.calls.length, socket.resume.mock.calls.length]).toEqual([1, 0])
  channel.listen(listener)
  return { socket, listener, channel }
}

test.each([
  [undefined, 'going', 'going'],
  [undefined, '', 'the connection ended with code 1006'],
  ['too large', 'going', 'too large'],
])('a link that ends with the error %s and the reason "%s" says: %s', (error, reason, said) => {
  const { socket, listener } = channelOn()
  if (error !== undefined) socket.emit('error', new Error(error))
  socket.emit('close', 1006, Buffer.from(reason))
  expect(listener.closed.mock.calls).toEqual([[said]])
})

test('a link that is closed locally reports that once, and carries no more frames', () => {
  const { socket, listener, channel } = channelOn()
  channel.close('x'.repeat(200))
  Object.assign(socket, { readyState: 2 })
  channel.send(Uint8Array.of(1))
  socket.emit('message', Buffer.of(1), true)
  socket.emit('close', 1000, Buffer.of())
  expect(
    [listener.closed, listener.frame, socket.send, socket.close].map(({ mock }) => mock.calls),
  ).toEqual([[['x'.repeat(200)]], [], [], [[1000, 'x'.repeat(123)]]])
})

test.each([
  [{ remoteAddress: '::1', remotePort: 7, bytesRead: 3 }, ['[::1]:7', false, 3]],
  [{ remoteAddress: '192.0.2.1', remotePort: 7, bytesRead: 0 }, ['192.0.2.1:7', true, 0]],
  [{}, [undefined, false, undefined]],
])('a link on %j reports its address, whether it is remote, and its byte count', (stream, told) => {
  const { channel } = channelOn(stream)
  expect([channel.remoteAddress, channel.isRemote, channel.receivedBytes]).toEqual(told)
})
