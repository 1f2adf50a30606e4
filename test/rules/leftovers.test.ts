import { getEventListeners } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { expect, test, vi } from 'vitest'
import type { Env } from '../../src/core/env.ts'
import type { ServerOptions } from '../../src/index.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { scriptedClient } from '../client/scripted.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'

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
  await expect.poll(left, { timeout: 10_000 }).toEqual([])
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
