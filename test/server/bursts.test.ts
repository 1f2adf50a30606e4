import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { runningNode } from './running.ts'

test('the bursts of many sockets share one limit in each turn', async () => {
  const inTurns = new Map<unknown, number>()
  const beforeRead = () => void inTurns.set(turnEnd(), (inTurns.get(turnEnd()) ?? 0) + 1)
  const node = await runningNode({ filters: { a: { beforeRead } } })
  const url = `${node.url.replace('http', 'ws')}/_skerry/live?protocol=2`
  const sockets = Array.from({ length: 10 }, () => new WebSocket(url))
  onTestFinished(() => sockets.forEach((socket) => socket.terminate()))
  await Promise.all(sockets.map((socket) => once(socket, 'message')))
  for (const socket of sockets) {
    for (let id = 1; id <= 1000; id++) socket.send(`{"id":${id},"op":"get","path":"a"}`)
  }
  await expect.poll(() => [...inTurns.values()].reduce((a, b) => a + b, 0)).toBe(10_000)
  expect(Math.max(...inTurns.values())).toBeLessThanOrEqual(1024 + 10 * 16)
})
