import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { writeFile } from 'node:fs/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createServer } from '../../src/index.ts'
import { CloseHooks } from '../../src/server/close-hooks.ts'
import { TimeBudget } from '../../src/server/http/budget.ts'
import { faultsTo } from '../../src/server/log.ts'
import { guarded, machineEnv } from '../../src/server/machine/env.ts'
import { ClusterSecrets } from '../../src/server/trust/secrets.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'
import { Client } from './client.ts'
import { directory } from './directory.ts'
import { containing, logbook } from './logbook.ts'
import { runningNode } from './running.ts'
import { openVolume } from '../support/volume.ts'

test('a node that is closed while it binds its port starts nothing, and keeps no port', async () => {
  const [env, start] = [new VirtualEnv(), vi.fn()]
  const node = (await createServer({ memory: true, port: 0 }, env)).use({ name: 'mine', start })
  await Promise.all([node.listen(), node.close()])
  expect([start.mock.calls, node.status().ready, node.app.server.listening, env.timers]).toEqual([
    [],
    false,
    false,
    0,
  ])
})

test('a node that is closed while one feature starts does not start the next', async () => {
  const [node, start] = [await createServer({ memory: true, port: 0 }), vi.fn()]
  await node
    .use({ name: 'first', start: () => node.close() })
    .use({ name: 'next', start })
    .listen()
  expect(start).not.toHaveBeenCalled()
})

test('a shutdown cuts the drain short, and runs its hooks once', async () => {
  const [env, hook] = [new VirtualEnv(), vi.fn()]
  const node = await runningNode({}, env)
  node.onClose('stopped', hook)
  await Promise.all([node.drain(60_000), node.close(), node.close()])
  expect([hook.mock.calls.length, env.timers]).toEqual([1, 0])
})

test('the hooks of the application run first and in order, then those of features in reverse', async () => {
  const [hooks, ran] = [new CloseHooks(), [] as string[]]
  for (const [name, feature] of [['a', 'a'], ['1'], ['b', 'b'], ['2']])
    hooks.add('drained', () => ran.push(name!), feature)
  await hooks.run('drained', new TimeBudget(new VirtualEnv(), 1), logbook().logger)
  expect(ran).toEqual(['1', '2', 'b', 'a'])
})

test('the status and the report to peers include the age, version and address of a node', async () => {
  const env = new VirtualEnv()
  env.advance(500)
  const startedMs = Number(env.now() / 1_000_000n)
  const node = await runningNode({ advertise: 'shop.example:80' }, env)
  node.state.watch('a/*', () => undefined)
  env.advance(1200.4)
  const { uptimeMs, watched, version, fleet } = node.status()
  expect([uptimeMs, watched, version]).toEqual([1200, 1, expect.stringMatching(/^\d+\.\d+\.\d+/)])
  expect(fleet).toMatchObject([{ version, startedMs, url: 'http://shop.example:80' }])
})

test('a start that fails stops watching the files that it has read', async () => {
  const [env, secretFile] = [new VirtualEnv(), `${await directory()}/secret`]
  await writeFile(secretFile, 's'.repeat(32))
  const store = { openVolume, open: () => Promise.reject(new Error('no store')) }
  await expect(createServer({ secretFile, store }, env)).rejects.toThrow('no store')
  expect(env.timers).toBe(0)
})

test('a secret that cannot be read stops the watch of the tokens', async () => {
  const [env, tokenFile] = [new VirtualEnv(), `${await directory()}/tokens.json`]
  await writeFile(tokenFile, '{"tokens":[]}')
  const started = createServer({ memory: true, tokenFile, secretFile: await directory() }, env)
  await expect(started).rejects.toThrow('EISDIR')
  expect(env.timers).toBe(0)
})

test('a watched file is read again once for each change, and not after the watch has ended', async () => {
  const [env, file, { logger, lines }] = [
    new VirtualEnv(),
    `${await directory()}/secret`,
    logbook(),
  ]
  await writeFile(file, 'a'.repeat(32), { mode: 0o600 })
  const secrets = await ClusterSecrets.open(file, env, logger)
  const look = async () => {
    env.advance(1000)
    await expect.poll(() => env.timers, { interval: 2 }).toBe(1)
  }
  await look()
  await writeFile(file, 'b'.repeat(33))
  await look()
  await look()
  expect(lines).toEqual([['info', containing('read again'), {}]])
  secrets.close()
  expect(env.timers).toBe(0)
})

test('the error of a timer is logged, or without a logger is a warning of the process', () => {
  const [env, { logger, lines }, err] = [new VirtualEnv(), logbook(), new Error('jam')]
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  for (const to of [logger, undefined]) {
    guarded(env, faultsTo(to)).setTimer(1, () => {
      throw err
    })
  }
  env.advance(1)
  expect([lines, warn.mock.calls]).toEqual([
    [['error', containing('timer failed'), { err }]],
    [[err]],
  ])
})

test('sleep time and uptime are passed through unchanged, and a very long timer does not fire at once', async () => {
  const uptime = { boot: 'b', ms: 5 }
  const env = guarded({ ...machineEnv, sleptMs: () => 7, uptime: () => uptime }, vi.fn())
  expect([env.sleptMs!(), env.uptime!()]).toEqual([7, uptime])
  const far = vi.fn()
  onTestFinished(env.setTimer(2 ** 40, far))
  await new Promise<void>((resolve) => env.setTimer(2, resolve))
  expect(far).not.toHaveBeenCalled()
})

test.each([
  [{ filters: { 'a/*': { limit: { count: 1 } } } }, []],
  [{ actions: { 'a/*': { run: () => [] } }, peers: ['127.0.0.1:1'] }, ['hold only on this node']],
  [{ openRead: ['a/*'], static: true }, []],
] as const)('the options %j get the warnings %j', async (options, parts) => {
  const { logger, lines } = logbook()
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  for (const more of [{ logger }, {}])
    await (await createServer({ memory: true, ...options, ...more })).close()
  expect(lines).toMatchObject(parts.map((part) => ['warn', containing(part), {}]))
  expect(warn.mock.calls).toEqual(
    parts.map((part) => [containing(part), { code: 'SKERRY_WARNING' }]),
  )
})

test('a shutdown refuses new sockets, and cuts off one that does not answer its closing', async () => {
  const env = new VirtualEnv()
  const node = await runningNode({}, env)
  const deaf = await Client.open(node.url, 'a')
  deaf.socket.pause()
  const stopped = vi.fn()
  void node.close().then(stopped)
  await passTime(env, 1900, 100)
  expect([node.status().sockets, stopped.mock.calls.length]).toEqual([1, 0])
  const late = new PassThrough()
  node.app.server.emit('upgrade', { url: '/a', headers: {} }, late, Buffer.of())
  expect(String(await once(late, 'data'))).toContain('SKERRY_NOT_READY')
  await expect.poll(() => (env.advance(100), stopped.mock.calls.length), { interval: 2 }).toBe(1)
  await expect.poll(() => node.status().sockets, { interval: 2 }).toBe(0)
})

test('a node whose store is out of reach is not ready, and a listener that throws is logged with its path', async () => {
  const { logger, lines } = logbook()
  const node = await runningNode({ logger })
  node.state.watch('a', () => {
    throw new Error('jam')
  })
  await expect
    .poll(() => lines, { interval: 2 })
    .toMatchObject([['warn', containing('listener'), { path: 'a' }]])
  Object.defineProperty(node.store, 'available', { value: false })
  expect((await node.app.inject('/readyz')).json()).toMatchObject({ code: 'SKERRY_NOT_READY' })
})

test('a failed disk makes a node unready without revealing why, and a failed count of the lag is logged', async () => {
  const [engine, { logger, lines }, err] = [new MemoryEngine(), logbook(), new Error('EIO')]
  const node = await runningNode({
    logger,
    memory: false,
    store: { openVolume, open: (env, given) => LocalStore.open(engine, env, given) },
  })
  vi.spyOn(node.store, 'aside').mockRejectedValue(err)
  expect((await node.app.inject('/_skerry/status')).statusCode).toBe(200)
  await expect
    .poll(() => lines, { interval: 2 })
    .toEqual([['warn', containing('not counted'), { err }]])
  Object.assign(engine, { trouble: { kind: 'failed', why: '/private/file' } })
  const { body } = await node.app.inject('/readyz')
  expect([body.includes('SKERRY_STORE_FAILED'), body.includes('private')]).toEqual([true, false])
})

test('a data directory whose store does not open is unlocked again', async () => {
  const data = await directory()
  const open = vi.spyOn(LocalStore, 'open').mockRejectedValueOnce(new Error('unreadable'))
  onTestFinished(() => open.mockRestore())
  await expect(createServer({ data })).rejects.toThrow('unreadable')
  await (await createServer({ data })).close()
})
