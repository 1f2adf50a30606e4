import { PassThrough } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { WebSocket } from 'ws'
import { TURN_MS } from '../../src/core/time-slice.ts'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { acceptsDeflate, isWorthDeflating } from '../../src/server/sockets/deflate.ts'
import { createHolder, SocketMemory } from '../../src/server/sockets/memory.ts'
import { Outbox } from '../../src/server/sockets/outbox.ts'

/** An outbox whose socket records each fragment and writes it to a stream that nobody reads. */
function scene() {
  const [stream, sent] = [new PassThrough({ highWaterMark: 8 }), [] as string[]]
  const socket = {
    ...{ OPEN: 1, readyState: 1, bufferedAmount: 0, extensions: '' },
    send(data: Buffer | string, { fin = true, binary = false } = {}) {
      sent.push(`${String(data).slice(0, 12)}${fin ? '.' : '…'}${binary ? 'b' : 't'}`)
      stream.write(data)
    },
  }
  const hold = createHolder(new SocketMemory(Infinity), 'ada', socket as unknown as WebSocket)
  const outbox = new Outbox(socket as unknown as WebSocket, stream, hold, () => undefined)
  return { stream, socket, sent, outbox }
}

const inParts = (...texts: string[]) => ({ text: '', parts: texts.map((text) => ({ text })) })

test('a long message goes out one fragment a turn, and what follows waits and counts as buffered', async () => {
  const { outbox, socket, sent, stream } = scene()
  stream.resume()
  socket.bufferedAmount = 1000
  outbox.sendAs(7, inParts('a', 'bb', 'ccc'))
  outbox.answer(8, 'dd')
  outbox.send(inParts('e', 'ff'))
  expect([sent, outbox.bufferedBytes]).toEqual([['7\n…t', 'a…t'], 1012])
  await expect.poll(() => sent.length, { interval: 1 }).toBe(7)
  expect([sent.slice(2), outbox.bufferedBytes]).toEqual([
    ['bb…t', 'ccc.t', '8\ndd.t', 'e…b', 'ff.b'],
    1000,
  ])
})

test('the next fragment waits for the reader, and none goes to a socket that is closing', async () => {
  const { outbox, socket, sent, stream } = scene()
  const slice = async () => {
    for (let times = 0; times < 4; times++) await turnEnd()
  }
  outbox.send(inParts('a'.repeat(100), 'b', 'c'))
  await slice()
  expect(sent).toHaveLength(1)
  socket.readyState = 2
  stream.resume()
  await slice()
  const other = scene()
  other.socket.readyState = 2
  other.outbox.send({ text: 'late' })
  expect([sent.length, other.sent]).toEqual([1, []])
})

test('more than 64 KiB are written before the turn ends, and the stream is uncorked at its end', async () => {
  const { outbox, stream } = scene()
  outbox.send({ text: 'x'.repeat(64 * 1024) })
  expect(stream.readableLength).toBe(0)
  outbox.send({ text: 'x' })
  expect([stream.readableLength > 0, stream.writableCorked]).toEqual([true, 1])
  await turnEnd()
  await turnEnd()
  expect(stream.writableCorked).toBe(0)
})

test.each([
  ['a patch', (outbox: Outbox, text: string) => outbox.send({ text })],
  ['a snapshot', (outbox: Outbox, text: string) => outbox.send(inParts(text))],
  ['an answer', (outbox: Outbox, text: string) => outbox.answer(1, text.slice(2))],
])('%s of one long text goes out in fragments, which split no character', async (_, send) => {
  const { outbox, socket } = scene()
  const fragments: Buffer[] = []
  socket.send = (data) => void fragments.push(Buffer.from(data))
  const text = `1\nx${'😀'.repeat(600_000)}`
  send(outbox, text)
  expect(fragments).toHaveLength(1)
  await expect.poll(() => outbox.bufferedBytes).toBe(0)
  expect([fragments.length, Buffer.concat(fragments).toString() === text]).toEqual([10, true])
})

test('the fragments of several sockets share one slice in each turn', async () => {
  let nowMs = performance.now()
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  onTestFinished(() => clock.mockRestore())
  const scenes = [scene(), scene(), scene()]
  let sent = 0
  for (const { outbox, socket } of scenes) {
    // Let each fragment take a whole slice.
    socket.send = () => void ((nowMs += TURN_MS), sent++)
    outbox.send(inParts('a', 'b', 'c'))
  }
  const sentInTurns: number[] = []
  while (scenes.some(({ outbox }) => outbox.bufferedBytes > 0)) {
    sent = 0
    await turnEnd()
    sentInTurns.push(sent)
  }
  expect(sentInTurns.filter((count) => count > 0)).toEqual([1, 1, 1, 1, 1, 1])
})

test('joined answers that wait behind a long message count as buffered', () => {
  const { outbox } = scene()
  outbox.joins = true
  outbox.send(inParts('a', 'b'))
  outbox.answer(1, 'x'.repeat(100_000))
  expect(outbox.bufferedBytes).toBe(100_003)
})

test('messages from 1 KiB are compressed, by default for clients on other machines', () => {
  const sizes = [1023, 1024]
  expect(sizes.map(isWorthDeflating)).toEqual([false, true])
  expect(
    acceptsDeflate('auto', { headers: {}, socket: { remoteAddress: '192.0.2.1' } } as never),
  ).toBe(true)
})
