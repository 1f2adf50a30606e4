import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { skerryError } from '../../src/core/errors.ts'
import { PeriodicTask } from '../../src/core/periodic-task.ts'
import { Heartbeat, PING_INTERVAL_MS } from '../../src/server/sockets/heartbeat.ts'
import { Backlog } from '../../src/core/backlog.ts'
import { CommitQueue } from '../../src/store/commit/queue.ts'
import { Commits } from '../../src/sync/commit-levels/commits.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

// A second use of a timer or a queue neither disturbs the first nor inherits its remains.

test('a periodic task that is woken early keeps one timer', async () => {
  const env = new VirtualEnv()
  const task = new PeriodicTask(env, 1000, () => Promise.resolve())
  await task.wake()
  await task.wake()
  expect(env.timers).toBe(1)
})

test('a failed store rejects the queued writes too, without running them', async () => {
  const begin = () => expect.fail('a group was begun')
  const queue = new CommitQueue(new VirtualEnv(), {
    begin,
    admit: () => undefined,
    commit: () => Promise.resolve(),
  })
  const queued = queue.submit(() => 'written')
  const failure = skerryError('STORE_FAILED', 'the disk is gone')
  queue.refuse(failure)
  await queue.close()
  await expect(queued).rejects.toBe(failure)
})

test('finished jobs no longer count towards the backlog of live views', async () => {
  const backlog = new Backlog(new VirtualEnv())
  const weights: number[] = []
  function* job(): Generator<void> {
    yield void weights.push(backlog.waiting)
  }
  backlog.add(job(), 5)
  await backlog.run((function* () {})())
  backlog.add(job(), 3)
  expect(weights).toEqual([0, 0])
})

test('an answered commit leaves no callback at its connection', async () => {
  const env = new VirtualEnv()
  const from = { caller: 'till', ended: new Set<() => void>() }
  const groups = [{ nodes: ['office'], changes: new Map([['a', 1]]) }]
  const answer = new Commits(env, () => false).wait({ level: 'ALL', timeoutMs: 10, from }, groups)
  expect(from.ended.size).toBe(1)
  env.advance(10)
  await answer
  expect(from.ended.size).toBe(0)
})

test('sockets are pinged again after a time without any socket', async () => {
  const env = new VirtualEnv()
  const heartbeat = new Heartbeat(env)
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  onTestFinished(() => server.close())
  await once(server, 'listening')
  for (let visit = 0; visit < 2; visit++) {
    const client = new WebSocket(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`)
    onTestFinished(() => client.terminate())
    const [socket] = (await once(server, 'connection')) as [WebSocket]
    heartbeat.follow(socket)
    expect(env.timers).toBe(1)
    env.advance(PING_INTERVAL_MS)
    await once(client, 'ping')
    client.terminate()
    await once(socket, 'close')
    expect(env.timers).toBe(0)
  }
})
