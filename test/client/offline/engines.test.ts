import { appendFile, readdir, readFile, stat } from 'node:fs/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { PendingWrite } from '../../../src/client/writes.ts'
import { storageOf } from '../../../src/client/offline/storage/open.ts'
import { diskEngine } from '../../../src/client/offline/storage/disk.ts'
import { type Engine, MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { IndexedEngine } from '../../../src/client/offline/storage/indexeddb.ts'
import { lock } from '../../../src/client/offline/storage/lock.ts'
import { turnEnd } from '../../../src/runtime/event-loop.ts'
import { scratchDir } from '../../cli/command.ts'
import { system } from '../../../src/client/system.ts'
import { OutboxStore } from '../../../src/client/offline/outbox/outbox-store.ts'
import { Storages } from '../../../src/client/offline/session/storages.ts'
import type { OfflineHost } from '../../../src/client/offline/host.ts'
import { storageError } from '../../../src/client/offline/error.ts'
import { BrowserDatabases } from '../../../src/client/offline/storage/browser.ts'

const set = (path: string, stamp: bigint, data: unknown = 1): PendingWrite => {
  return { kind: 'set', path, stamp, data }
}

describe('the file of a storage', () => {
  const put = (engine: Engine, key: string, text = '') =>
    engine.change(['record'], async ({ record }) => record.put({ key, text }))
  const keysIn = async (engine: Engine) =>
    (await engine.read(['record'], ({ record }) => record.all())).map(
      (row) => (row as { key: string }).key,
    )
  async function open(directory: string, name = 'till') {
    const engine = await diskEngine(directory, name)
    onTestFinished(() => engine.close())
    return engine
  }

  test('is private, and has a name that every system accepts', async () => {
    const directory = `${scratchDir()}/new/till`
    await open(directory, 'a/*')
    const modes = [directory, `${directory}/a%2F%2A.log`].map(
      async (path) => (await stat(path)).mode,
    )
    expect((await Promise.all(modes)).map((mode) => mode & 0o777)).toEqual([0o700, 0o600])
  })

  test('accepts new rows after a torn end, which does not count as damage', async () => {
    const directory = scratchDir()
    for (const key of ['a', 'b']) {
      const engine = await diskEngine(directory, 'till')
      await put(engine, key)
      engine.close()
      await appendFile(`${directory}/till.log`, 'deadbeef [["rec')
    }
    expect(await keysIn(await open(directory))).toEqual(['a', 'b'])
    expect((await readdir(directory)).join()).not.toContain('damaged')
  })

  test('is compacted at 1 MiB, and then once it has doubled', async () => {
    const directory = scratchDir()
    const engine = await open(directory)
    const lines: number[] = []
    for (const kib of [400, 400, 400, 700, 300, 300, 300]) {
      await put(engine, 'a', 'x'.repeat(kib * 1024))
      lines.push((await readFile(`${directory}/till.log`, 'utf8')).split('\n').length - 1)
    }
    expect(lines).toEqual([1, 2, 1, 1, 2, 3, 1])
  })

  test('is shared within a process, and stays open until its last user closes it', async () => {
    const directory = scratchDir()
    const [first, second] = [
      await diskEngine(directory, 'till'),
      await diskEngine(directory, 'till'),
    ]
    await put(first, 'a')
    first.close()
    await put(second, 'b')
    expect(await keysIn(second)).toEqual(['a', 'b'])
    second.close()
    await expect(put(second, 'c')).rejects.toMatchObject({ name: 'InvalidStateError' })
    await expect.poll(() => readdir(directory), { interval: 1 }).toEqual(['till.log'])
  })
})

describe('IndexedDB that fails to open', () => {
  async function opened(error: Error, browser = new BrowserDatabases(system)) {
    vi.useFakeTimers({ toFake: ['setTimeout'] })
    vi.stubGlobal('indexedDB', {})
    const connect = vi.spyOn(IndexedEngine, 'connect').mockRejectedValue(error)
    onTestFinished(() => {
      connect.mockRestore()
      vi.unstubAllGlobals().useRealTimers()
    })
    const opening = storageOf(system, 'till', '', { browser }).open()
    const result = opening.then(
      (lasts) => (lasts ? 'lasting' : 'memory'),
      (failure) => storageError(failure).message,
    )
    await vi.advanceTimersByTimeAsync(2000)
    return result
  }

  test.each([
    ['SecurityError', 'access is not allowed', /^memory$/],
    ['InvalidStateError', 'the database does not allow mutations', /^memory$/],
    ['UnknownError', 'The user denied permission to access the database.', /^memory$/],
    [
      'UnknownError',
      'Connection to Indexed Database server lost.',
      /reload the app if it keeps failing$/,
    ],
    ['QuotaExceededError', '', /free some space and try again$/],
  ])('with %s (%s) gives %s', async (name, message, expected) => {
    expect(await opened(new DOMException(message, name))).toMatch(expected)
  })

  test("does not fall back to memory for the next user if the first user's storage was durable", async () => {
    const browser = new BrowserDatabases({ ...system, globals: { indexedDB: {} } })
    vi.spyOn(IndexedEngine, 'connect').mockResolvedValueOnce(new MemoryEngine() as never)
    await storageOf(system, 'first', '', { browser }).open()
    expect(await opened(new DOMException('closing', 'InvalidStateError'), browser)).toMatch(
      'failed',
    )
  })
})

describe('a database that the browser has closed and emptied', () => {
  /** A storage with one pending write, whose database is closed. */
  async function closed(isErased = false) {
    vi.useFakeTimers({ toFake: ['setTimeout'] })
    const persist = vi.fn(() => Promise.resolve(true))
    vi.stubGlobal('indexedDB', {}).stubGlobal('navigator', { storage: { persist } })
    const first = new MemoryEngine()
    const connect = vi.spyOn(IndexedEngine, 'connect').mockResolvedValueOnce(first as never)
    onTestFinished(() => {
      connect.mockRestore()
      vi.unstubAllGlobals().useRealTimers()
    })
    const storage = new OutboxStore(storageOf(system, 'till', ''))
    await storage.append((record) => [record, set('a', 7n)])
    expect(persist).toHaveBeenCalledOnce()
    if (isErased) await storage.storage.erase()
    vi.spyOn(first, 'change').mockRejectedValue(new DOMException('closed', 'InvalidStateError'))
    connect.mockClear().mockRejectedValue(new Error('busy'))
    return { storage, connect }
  }

  test('gets its pending writes back, and later timestamps than theirs', async () => {
    const { storage, connect } = await closed()
    connect.mockRejectedValueOnce(new Error('busy')).mockResolvedValue(new MemoryEngine() as never)
    const appended = storage.append((record) => [record, set('b', record.mark + 1n)])
    await vi.advanceTimersByTimeAsync(200)
    await appended
    expect((await storage.outgoing()).writes).toMatchObject([{ stamp: 7n }, { stamp: 8n }])
  })

  test('is tried five times in 2 s, and never replaced by memory', async () => {
    const { storage, connect } = await closed()
    const read = storage.outgoing().catch(String)
    await vi.advanceTimersByTimeAsync(1999)
    expect(connect).toHaveBeenCalledTimes(4)
    await vi.advanceTimersByTimeAsync(1)
    expect(await read).toBe('Error: busy')
  })

  test('is not opened again after the close of its storage', async () => {
    const { storage } = await closed()
    await storage.storage.close()
    await expect(storage.outgoing()).rejects.toThrow('closed')
  })

  test('does not get erased writes back', async () => {
    const { storage, connect } = await closed(true)
    connect.mockResolvedValue(new MemoryEngine() as never)
    expect((await storage.outgoing()).writes).toEqual([])
  })
})

test('users get numbered storages, but no new one if the choice can not be saved', async () => {
  const keep = vi.fn(() => Promise.resolve())
  const storage = async () => Object.assign(new MemoryEngine(), { keep, lasts: true })
  const host = { platform: system, name: 's', storage } as unknown as OfflineHost
  const storages = new Storages(host, (write) => write())
  const choose = async (key: string) => (await storages.select({ base: 's', key })).name
  const names = []
  for (const key of ['ta', 'tb', 'tc', 'tb']) names.push(await choose(key))
  keep.mockClear().mockRejectedValue(new Error('full'))
  expect([await choose('tb'), keep.mock.calls]).toEqual(['s 2', []])
  expect([...names, await choose('tc')]).toEqual(['s', 's 2', 's 3', 's 2', 's 3'])
  // Only the map is refused, and the storage itself could be made.
  keep.mockResolvedValue().mockRejectedValueOnce(new Error('full'))
  await expect(choose('td')).rejects.toThrow('full')
})

test('a lock waits for its holder to release it', async () => {
  const path = `${scratchDir()}/till.log`
  const unlock = await lock(path)
  const paused = vi.spyOn(globalThis, 'setTimeout')
  onTestFinished(() => paused.mockRestore())
  const locked = vi.fn((release: () => Promise<void>) => release())
  const waiting = lock(path).then(locked)
  while (!paused.mock.calls.some(([, ms]) => ms === 100) && locked.mock.calls.length === 0)
    await turnEnd()
  expect(locked).not.toHaveBeenCalled()
  await unlock()
  await waiting
})

test('IndexedDB transactions use strict durability unless the change is repeatable, and abort on failure', async () => {
  const transaction = { abort: vi.fn(), oncomplete: () => {} }
  const database = { transaction: vi.fn(() => transaction), close: vi.fn(), onversionchange() {} }
  const engine = new IndexedEngine(database as never)
  for (const isRepeatable of [undefined, true])
    await engine.change([], async () => transaction.oncomplete(), isRepeatable)
  await expect(engine.change([], () => Promise.reject(new Error('bad')))).rejects.toThrow('bad')
  expect(database.transaction.mock.calls.slice(0, 2)).toEqual(
    ['strict', 'relaxed'].map((durability) => [[], 'readwrite', { durability }]),
  )
  expect(transaction.abort).toHaveBeenCalledOnce()
  // An open database would block the upgrade by a newer page.
  database.onversionchange()
  engine.close()
  expect(database.close).toHaveBeenCalledTimes(2)
})
