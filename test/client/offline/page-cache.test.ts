import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { Client } from '../../../src/client/client.ts'
import { PageCache } from '../../../src/client/offline/page-cache.ts'
import type { Engine } from '../../../src/client/offline/storage/engine.ts'
import { IndexedEngine } from '../../../src/client/offline/storage/indexeddb.ts'
import { STORAGE_MAP_KEY } from '../../../src/client/offline/storage/schema.ts'
import { withLock } from '../../../src/client/offline/tabs.ts'
import type { Globals } from '../../../src/client/platform.ts'
import { system } from '../../../src/client/system.ts'
import { NOWHERE } from './tablet.ts'
import { LastingEngine } from './lasting.ts'

/** A window without channels to other tabs. */
function cachingWindow() {
  const events = new EventTarget()
  const document = new EventTarget()
  const globals: Globals = {
    document: document as never,
    addEventListener: (type, listener) => events.addEventListener(type, listener),
    removeEventListener: (type, listener) => events.removeEventListener(type, listener),
  }
  const fire = (type: string, persisted = true) =>
    (/freeze|resume/.test(type) ? document : events).dispatchEvent(
      Object.assign(new Event(type), { persisted }),
    )
  return { globals, fire }
}

function openPage(storage: (name: string) => Promise<Engine>, user?: { token: string }) {
  const { globals, fire } = cachingWindow()
  const options = { offline: 'app', WebSocket, storage, ...user }
  const client = new Client(NOWHERE, options, { ...system, globals })
  return { client, fire }
}

describe('a page that returns from the back/forward cache', () => {
  async function twoPages() {
    const engines = new Map<string, LastingEngine>()
    const storage = async (name: string) =>
      engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
    const first = openPage(storage)
    await first.client.set('notes/1', 'private')
    first.fire('pagehide')
    const second = openPage(storage)
    onTestFinished(
      async () => void (await Promise.all([first.client.close(), second.client.close()])),
    )
    return { first, second: second.client, engines }
  }

  test("reads the next page's write at once", async () => {
    const { first, second } = await twoPages()
    await second.set('notes/2', 'later')
    // The app's own listener may come before the client's.
    const read = first.client.get('notes/2')
    first.fire('pageshow')
    expect(await read).toMatchObject({ data: 'later' })
    expect(first.client.sync.state.pending).toBe(2)
  })

  test('reads nothing that a sign-out has erased', async () => {
    const { first, second } = await twoPages()
    await second.erase({ unsent: true })
    first.fire('pageshow')
    await expect(first.client.get('notes/1')).rejects.toMatchObject({
      code: 'SKERRY_CLIENT_ERASED',
    })
  })

  test('restores no erased write into a database that the browser has closed meanwhile', async () => {
    const { first, second, engines } = await twoPages()
    await second.erase({ unsent: true })
    const engine = engines.get('skerry app')!
    vi.spyOn(engine, 'read').mockRejectedValueOnce(new DOMException('closed', 'InvalidStateError'))
    first.fire('pageshow')
    await expect(first.client.get('notes/1')).rejects.toMatchObject({
      code: 'SKERRY_CLIENT_ERASED',
    })
    expect(await engine.read(['outbox'], ({ outbox }) => outbox.all())).toEqual([])
  })
})

test('a page that was left while it chose its storage passes no write to the next user', async () => {
  const engines = new Map<string, LastingEngine>()
  const storage = async (name: string) =>
    engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
  const engine = await storage('skerry app')
  const change = engine.change.bind(engine)
  let wake: (() => void) | undefined
  // The page stops once the map names its user, before it opens their storage.
  vi.spyOn(engine, 'change').mockImplementation(async (names, step) => {
    const map = await change(['record'], ({ record }) => record.get(STORAGE_MAP_KEY))
    if (map && !wake) await new Promise<void>((resolve) => (wake = resolve))
    return change(names, step)
  })
  const first = openPage(storage, { token: 'ada' })
  const written = first.client.set('notes/1', 'private')
  await expect.poll(() => wake).toBeDefined()
  first.fire('pagehide')
  await openPage(storage, { token: 'ada' }).client.erase()
  first.fire('pageshow')
  wake!()
  await written
  await first.client.close()

  const { client: next } = openPage(storage, { token: 'sue' })
  await expect(next.get('notes/1')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  expect(await next.close()).toBe(0)
  const { client: again } = openPage(storage, { token: 'ada' })
  expect(await again.get('notes/1')).toMatchObject({ data: 'private' })
  await again.close()
})

describe('a transaction of a page that is left', () => {
  function openTransaction({ isCommitting = false } = {}) {
    const { globals, fire } = cachingWindow()
    const begun: { oncomplete(): void; onabort(): void }[] = []
    const transaction = () => {
      const made = {
        oncomplete() {},
        onabort() {},
        abort() {
          if (isCommitting) throw new DOMException('finished', 'InvalidStateError')
          made.onabort()
        },
      }
      begun.push(made)
      return made
    }
    const engine = new IndexedEngine({ transaction } as never, { page: PageCache.of(globals) })
    const done = engine.change([], async () => begun.length)
    return { engine, fire, begun, done }
  }

  test.each([
    ['pagehide', 'pageshow'],
    ['freeze', 'resume'],
  ])('is aborted at %s, and runs again at %s; new ones wait for that', async (leave, back) => {
    const { engine, fire, begun, done } = openTransaction()
    fire(leave)
    const read = engine.read([], async () => 'read')
    await new Promise(setImmediate)
    expect(begun).toHaveLength(1)
    fire(back)
    expect(await read).toBe('read')
    await expect.poll(() => begun).toHaveLength(3)
    for (const transaction of begun.slice(1)) transaction.oncomplete()
    expect(await done).toBeGreaterThan(1)
  })

  test('is not repeated if it was being committed', async () => {
    const { fire, begun, done } = openTransaction({ isCommitting: true })
    fire('pagehide')
    fire('pageshow')
    begun[0]!.onabort()
    await expect(done).rejects.toThrow('given up')
    expect(begun).toHaveLength(1)
  })

  test('goes on if the page is not cached', async () => {
    const { fire, begun, done } = openTransaction()
    fire('pagehide', false)
    begun[0]!.oncomplete()
    expect(await done).toBe(1)
  })
})

test('a task that loses its lock runs once, and decides the result', async () => {
  const request = (_name: string, _options: object, run: () => Promise<unknown>) => {
    run().catch(() => undefined)
    return Promise.reject(new DOMException('lost', 'AbortError'))
  }
  const platform = { ...system, globals: { navigator: { locks: { request } } } }
  const { signal } = new AbortController()
  const task = vi.fn(async () => undefined)
  await withLock(platform, 'lock', signal, task)
  expect(task).toHaveBeenCalledOnce()
  const failing = () => Promise.reject(new Error('of the task'))
  await expect(withLock(platform, 'lock', signal, failing)).rejects.toThrow('of the task')
})
