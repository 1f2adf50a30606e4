import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import type { StoreOpener } from '../../src/store/opener.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { Client } from './client.ts'
import { runningNode } from './running.ts'
import { openVolume } from '../support/volume.ts'

/** A connection that is read as text. */
function connected(url: string): { socket: Socket; told: () => string } {
  const { hostname, port } = new URL(url)
  const socket = connect(Number(port), hostname)
  let told = ''
  socket.setEncoding('utf8').on('data', (text: string) => (told += text))
  socket.on('error', () => undefined)
  onTestFinished(() => void socket.destroy())
  return { socket, told: () => told }
}

test('a stop answers a slow body, and closes idle connections and open sockets', async () => {
  const server = await runningNode()
  const watching = await Client.open(server.url, 'notes/*')
  await watching.watcher.frames(1)
  const idle = connected(server.url)
  idle.socket.write('GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n')
  await expect.poll(idle.told).toMatch(/^HTTP\/1\.1 200 /)
  const slow = connected(server.url)
  const begun = once(server.app.server, 'request')
  slow.socket.write('POST /notes/a HTTP/1.1\r\nhost: localhost\r\ncontent-length: 5\r\n\r\n12')
  await begun
  const gone = [idle.socket, slow.socket].map((socket) => once(socket, 'close'))
  const stopped = server.close()
  slow.socket.write('345')
  await stopped
  await Promise.all(gone)
  expect(slow.told()).toMatch(/^HTTP\/1\.1 200 /)
  expect(slow.told()).toContain('{"index":"a"}')
  expect(await watching.closed).toBe(1001)
  await watching.watcher.frames(2)
})

test('a stop waits for an answer that was given at once and is not read yet', async () => {
  const server = await runningNode()
  const text = `"${'x'.repeat(8 * 1024 * 1024)}"`
  await server.state.text.set('large', text)
  const slow = connected(server.url)
  const handled = once(server.app.server, 'request')
  slow.socket.pause()
  slow.socket.write('GET /large HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n')
  await handled
  const ended = once(slow.socket, 'close')
  const stopped = server.close()
  slow.socket.resume()
  await Promise.all([stopped, ended])
  expect(slow.told().length).toBeGreaterThan(text.length)
  expect(slow.told().endsWith('x"}')).toBe(true)
})

test('a stop takes at most 10 s, whatever hangs', async () => {
  const store: StoreOpener = {
    openVolume,
    async open(env, options) {
      const opened = await LocalStore.open(new MemoryEngine(), env, options)
      return Object.assign(opened, { close: () => new Promise<void>(() => undefined) })
    },
  }
  const env = new VirtualEnv(1)
  const server = await runningNode({ store, memory: false }, env)
  const slow = connected(server.url)
  const begun = once(server.app.server, 'request')
  slow.socket.write('POST /notes/a HTTP/1.1\r\nhost: localhost\r\ncontent-length: 5\r\n\r\n12')
  await begun
  const beganMs = env.monotonicMs()
  let stopped = false
  void server.close().then(() => (stopped = true))
  while (!stopped) {
    await new Promise((resolve) => setImmediate(resolve))
    env.advance(100)
  }
  expect(env.monotonicMs() - beganMs).toBeLessThanOrEqual(10_100)
})

test('a node that drains answers requests, and tells load balancers to go elsewhere', async () => {
  const env = new VirtualEnv(1)
  const server = await runningNode({}, env)
  let drained = false
  const draining = server.drain(5000).then(() => (drained = true))
  expect((await fetch(`${server.url}/readyz`)).status).toBe(503)
  expect((await fetch(`${server.url}/healthz`)).status).toBe(200)
  const written = await fetch(`${server.url}/notes/a`, { method: 'POST', body: '1' })
  expect([written.status, written.headers.get('connection')]).toEqual([200, 'close'])
  expect(drained).toBe(false)
  env.advance(5000)
  await draining
})

test('hooks run at each phase of the stop, and one that fails holds up nothing', async () => {
  const node = await runningNode()
  const seen: string[] = []
  node.onClose('stopping', () => Promise.reject(new Error('broken')))
  for (const phase of ['stopped', 'drained', 'stopping'] as const) {
    node.onClose(phase, async () => {
      const [{ status }] = await Promise.allSettled([node.state.set('last', phase)])
      seen.push(`${phase}: ${status}`)
    })
  }
  expect(() => node.onClose('later' as never, () => 0)).toThrow('stopping, drained, stopped')
  await node.close()
  expect(seen).toEqual(['stopping: fulfilled', 'drained: fulfilled', 'stopped: rejected'])
})
