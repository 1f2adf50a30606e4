import { once } from 'node:events'
import { ServerResponse } from 'node:http'
import { PassThrough } from 'node:stream'
import type { FastifyReply } from 'fastify'
import { expect, test, vi } from 'vitest'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { EVERYONE } from '../../src/server/access/access.ts'
import { Streams } from '../../src/cluster/server/streams.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

/** A real response on a connection that is read only on request. */
function response(ip = '127.0.0.1') {
  const socket = new PassThrough()
  const raw = new ServerResponse({
    method: 'GET',
    httpVersionMajor: 1,
    httpVersionMinor: 0,
    headers: {},
  } as never)
  raw.assignSocket(socket as never)
  const request = { principal: EVERYONE, ip }
  const reply = { raw, request, hijack: vi.fn(), getHeaders: () => ({ vary: 'origin' }) }
  const leave = () => once(socket.destroy(), 'close')
  return { socket, raw, leave, reply: reply as unknown as FastifyReply, hijack: reply.hijack }
}

function scene() {
  const env = new VirtualEnv()
  return { env, streams: new Streams(env), over: vi.fn() }
}

test('a stream has its lines, an empty one at once and every 5 s, and leaves nothing when its reader goes', async () => {
  const { env, streams, over } = scene()
  const { socket, reply, leave, hijack } = response()
  const stream = streams.begin(reply, over)
  stream.send('{}')
  await turnEnd()
  const [head, body] = String(socket.read(socket.readableLength)).split('\r\n\r\n')
  for (const header of ['vary: origin', 'x-ndjson', 'no-store', 'x-accel-buffering: no'])
    expect(head).toContain(header)
  expect([body, stream.open, streams.size, hijack.mock.calls]).toEqual(['\n{}\n', true, 1, [[]]])
  env.advance(9999)
  await turnEnd()
  expect(String(socket.read(socket.readableLength))).toBe('\n')
  await leave()
  expect([stream.open, streams.size, env.timers, over.mock.calls]).toEqual([false, 0, 0, [[]]])
})

test('a reader that is gone before its stream begins keeps no place and no timer', async () => {
  const { env, streams, over } = scene()
  const { reply, leave } = response()
  await leave()
  const stream = streams.begin(reply, over)
  await turnEnd()
  expect([stream.open, streams.size, env.timers, over.mock.calls]).toEqual([false, 0, 0, [[]]])
})

test('a caller has 64 streams and a node 256, and a place that is given back is free', async () => {
  const { streams, over } = scene()
  const begin = (ip: string) => {
    const made = response(ip)
    streams.begin(made.reply, over)
    return made
  }
  const fill = (ip: string) => Array.from({ length: 64 }, () => begin(ip))
  const refusal = (code: string) => expect.objectContaining({ code }) as Error
  const [first] = fill('a')
  expect(() => begin('a')).toThrow(refusal('SKERRY_CLIENT_SOCKETS_FULL'))
  await first!.leave()
  begin('a')
  for (const ip of ['b', 'c', 'd']) fill(ip)
  expect(() => begin('e')).toThrow(refusal('SKERRY_SOCKETS_FULL'))
})

test('a writer waits for a slow reader until it reads or disconnects', async () => {
  const { streams, over } = scene()
  const { socket, raw, reply, leave } = response()
  const stream = streams.begin(reply, over)
  await stream.drained()
  for (const release of [() => raw.emit('drain'), leave]) {
    stream.send('x'.repeat(200_000))
    const drained = vi.fn()
    const waiting = stream.drained().then(drained)
    await turnEnd()
    expect([socket.writableNeedDrain, drained.mock.calls]).toEqual([true, []])
    await release()
    await waiting
    expect(raw.listenerCount('drain')).toBe(0)
  }
  await stream.drained()
})

test('a reader that leaves more than 4 MiB unread is disconnected by the next line, but not by a pulse', () => {
  const { env, streams, over } = scene()
  const stream = streams.begin(response().reply, over)
  stream.send('x'.repeat(4 * 1024 * 1024 - 1000))
  stream.send('x'.repeat(2000))
  env.advance(5000)
  expect(stream.open).toBe(true)
  stream.send('x')
  expect(stream.open).toBe(false)
})

test('a shutdown ends the streams, drops later lines and refuses new streams', async () => {
  const { streams, over } = scene()
  const { raw, reply } = response()
  const stream = streams.begin(reply, over)
  streams.close()
  stream.send('late')
  await turnEnd()
  expect([stream.open, raw.writableEnded, raw.destroyed]).toEqual([false, true, false])
  expect(() => streams.begin(response().reply, over)).toThrow(
    expect.objectContaining({ code: 'SKERRY_NOT_READY' }),
  )
})
