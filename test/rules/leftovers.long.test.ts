import { getEventListeners } from 'node:events'
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Env } from '../../src/core/env.ts'
import { createServer, type ServerOptions } from '../../src/index.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { DATABASE } from '../../src/store/sqlite/schema.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { scriptedClient } from '../client/scripted.ts'
import { directory } from '../server/directory.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { openVolume } from '../support/volume.ts'

/** Holds the stack of each thing that has begun and not ended. */
function ledger() {
  const open = new Set<Error>()
  const begin = (what: string) => {
    const origin = new Error(what)
    open.add(origin)
    return () => open.delete(origin)
  }
  const setTimer: Env['setTimer'] = (delayMs, callback) => {
    const end = begin(`a timer of ${delayMs} ms`)
    const cancel = machineEnv.setTimer(delayMs, () => end() && callback())
    return () => end() && cancel()
  }
  const store: ServerOptions['store'] = {
    openVolume,
    async open(env, options) {
      const opened = await LocalStore.open(new MemoryEngine(), env, options)
      const watch = opened.watch.bind(opened)
      opened.watch = (listener) => {
        const [end, unwatch] = [begin('a watch of the store'), watch(listener)]
        return () => end() && unwatch()
      }
      return opened
    },
  }
  return { open, store, env: { ...machineEnv, setTimer } }
}

test('a node with files, indexes and pages in use leaves no timer and no watch of its store', async () => {
  const [dir, { open, store, env }] = [await directory(), ledger()]
  const [app, tokenFile, secretFile] = [`${dir}/app`, `${dir}/tokens.json`, `${dir}/secret`]
  const anonymous = [{ verbs: ['read', 'write', 'monitor'], paths: ['**'] }]
  await mkdir(app)
  await writeFile(tokenFile, JSON.stringify({ tokens: [], anonymous }))
  await writeFile(secretFile, 's'.repeat(32))
  const filters = { 'a/*': { limit: { count: 9, maxAgeMs: 3_600_000 } } }
  const options = { memory: undefined, keys: ['a/*'], store, filters, app, tokenFile, secretFile }
  const node = await runningNode({ ...options, index: { 'a/*': ['n'] } }, env)
  await node.state.set('a/1', { n: 1 })
  for (const target of [
    'a/*?where=n:1',
    '?api=browse',
    '?api=journal',
    'metrics',
    '_skerry/status',
  ])
    expect([target, (await fetch(`${node.url}/${target}`)).status]).toEqual([target, 200])
  expect(open.size).toBeGreaterThan(10)
  await node.close()
  // Indexes follow the store until it closes, since links still write after the features have stopped.
  const left = () =>
    [...open].map(({ stack }) => stack).filter((at) => !at?.includes('new Indexes'))
  await expect.poll(left).toEqual([])
})

/** The databases of a node with all features, by their folder in its data directory. */
const DATABASES = ['.', 'cluster', 'events', 'hints']

async function withAllDatabases() {
  return { id: 'a', port: 0, memory: false, data: await directory(), cluster: {}, events: {} }
}

/** Opens and closes each database; fails if one is still locked. */
async function expectUnlocked(data: string): Promise<void> {
  for (const name of DATABASES) await (await openEngine(join(data, name))).close()
}

// A locked `cluster` fails no start: the node keeps trying to join in the background.
test.each(['.', 'events', 'hints'])(
  'a start that fails at the database in %s unlocks the others, and leaves no timer',
  async (name) => {
    const options = await withAllDatabases()
    const taken = await openEngine(join(options.data, name))
    const { open, env } = ledger()
    const started = createServer(options, env)
    await expect(started).rejects.toMatchObject({ code: 'SKERRY_DATA_DIR_IN_USE' })
    expect([...open].map(({ stack }) => stack)).toEqual([])
    await taken.close()
    await expectUnlocked(options.data)
  },
)

test('a start that fails at the last feature leaves no database locked once it is closed', async () => {
  const options = await withAllDatabases()
  const node = await createServer(options)
  node.use({ name: 'broken', start: () => Promise.reject(new Error('no paper')) })
  await expect(node.listen()).rejects.toThrow(/no paper/)
  await node.close()
  await expectUnlocked(options.data)
})

test('a stop closes each database after its last write, even a put on its way to a peer', async () => {
  const events = { ...PATIENT_EVENTS, replicationFactor: 2 }
  const options = { ...(await withAllDatabases()), events }
  const { generateKey } = await import('../../src/events.ts')
  const [node, key] = [await createServer(options), generateKey()]
  onTestFinished(() => node.close())
  let put: Promise<unknown> | undefined
  node.use({
    name: 'last writer',
    async stop() {
      await node.state.set('last', 1)
      await node.cluster.distribute(['last'])
      put = node.events.put(key, 1, 'ALL').catch((error: unknown) => error)
    },
  })
  await node.listen()
  const peer = await runningNode({ id: 'b', cluster: { registry: node.url }, events })
  await expect.poll(() => node.events.status().peers).toBe(1)
  await node.close()
  expect(await put).toMatchObject({ replicas: { length: 2 } })
  const files = await readdir(options.data, { recursive: true })
  const databases = files.filter((file) => file.endsWith(DATABASE)).map((file) => dirname(file))
  expect(databases.sort()).toEqual(DATABASES)
  await expectUnlocked(options.data)
  expect((await fetch(`${peer.url}/_skerry/events/replicas/${key}`)).status).toBe(200)
})

test.each([false, true])(
  'a closed client leaves no timer, socket or listener in its page (offline: %s)',
  async (offline) => {
    const { client, page, socket } = await scriptedClient({ offline })
    await socket().greet()
    client.watch('a/*')
    const listeners = () => [
      ...getEventListeners(page.window, 'online'),
      ...getEventListeners(page.document, 'visibilitychange'),
    ]
    expect(listeners()).toHaveLength(2)
    await client.close()
    expect([listeners(), vi.getTimerCount(), socket().readyState]).toEqual([[], 0, 3])
  },
)
