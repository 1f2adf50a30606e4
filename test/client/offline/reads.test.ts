import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Client } from '../../../src/client.ts'
import { PATH } from '../../../src/core/query/key.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { entry, NOW_MS, pass, scriptedClient, snapshot } from '../scripted.ts'
import { OutboxStore } from '../../../src/client/offline/outbox/outbox-store.ts'
import { SavedEntries } from '../../../src/client/offline/replica/saved-entries.ts'
import { HELLO } from '../greeting.ts'

const NOW = NOW_MS * 1e6

/** An offline client that is connected. `back` connects it again, with this greeting. */
async function online(options: Parameters<typeof scriptedClient>[0] = {}, hello: object = {}) {
  const scene = await scriptedClient({ offline: true, ...options })
  const { socket } = scene
  await socket().greet(hello)
  const answer = async (op: string, body: object) => {
    await pass()
    await socket().say(socket().all(op).at(-1)!.id, body)
  }
  const back = async (next: object = {}) => {
    await socket().end()
    await pass(250)
    await socket().greet(next)
  }
  return { ...scene, answer, back }
}

const read = (client: Client, path: string) =>
  client.get(path).then(
    (found) => found?.data,
    ({ code }: { code: string }) => code,
  )

describe('the device', () => {
  test('gives a new watch its value before the node does', async () => {
    const { client, socket, answer } = await online()
    const first = client.watch('a')
    await answer('watch', snapshot(entry('a', 1)))
    first.close()
    const reading = client.get('a')
    await answer('get', { result: entry('a', 1) })
    await reading
    const second = client.watch('a')
    await pass()
    expect([second.value?.data, second.live]).toEqual([1, false])
    expect(socket().all('watch')).toHaveLength(2)
  })

  test('has a watched value as soon as the connection is lost', async () => {
    const { client, socket, answer } = await online()
    const watch = client.watch('a')
    await answer('watch', snapshot(entry('a', 1)))
    watch.close()
    await socket().end()
    expect(await read(client, 'a')).toBe(1)
  })

  test('answers lists and counts from a watch, as the device, with pending writes', async () => {
    const { client, socket, answer } = await online()
    client.watch('a/*')
    await answer('watch', snapshot([entry('a/1', { n: 1 })]))
    await socket().end()
    await client.set('a/2', { n: 2 })
    const list = await client.list('a/*', { where: { n: 2 } })
    expect([list.map(({ path }) => path), list.source]).toEqual([['a/2'], 'device'])
    expect(await client.count('a/*', { sum: 'n' })).toEqual({ count: 2, sum: 3, source: 'device' })
    await expect(client.count('b/*')).rejects.toThrow("'b/*' is not fully stored on this device")
  })

  test('shows a pending write over what the node answers, as it was when it was made', async () => {
    const { client, answer } = await online()
    const data = { n: 1 }
    void client.set('a', data)
    data.n = 2
    await pass()
    const reading = client.get('a')
    await answer('get', { result: entry('a', 'old') })
    expect(await reading).toMatchObject({ data: { n: 1 }, pending: true })
  })

  test('lets a patch bring an entry into a watched query, from the watch of its glob', async () => {
    const { client, socket, answer } = await online()
    client.watch('a/*')
    await answer('watch', snapshot([entry('a/1', { n: 1 })]))
    const query = client.watch('a/*', { where: { n: 2 } })
    await answer('watch', snapshot([]))
    await socket().end()
    await client.patch('a/1', { n: 2 })
    expect(query.value).toMatchObject([{ path: 'a/1', pending: true }])
  })

  test('shows a pending write in the watch of a path that it knows nothing of', async () => {
    const { client } = await scriptedClient({ offline: true })
    const watches = [client.watch('a/1'), client.watch('a/2')]
    await client.set('a/1', 1)
    expect(watches.map(({ value }) => value)).toMatchObject([{ data: 1 }, undefined])
  })

  test.each([
    ['an older version', [entry('a/1', 'old')]],
    ['no entry', []],
  ])('asks again if a late list has %s', async (_, late) => {
    const { client, answer } = await online()
    const [list, newer] = [client.list('a/*'), { result: entry('a/1', 'new', 2) }]
    void client.get('a/1')
    await answer('get', newer)
    await answer('list', { result: late })
    await answer('get', newer)
    expect(await list).toMatchObject([{ data: 'new' }])
  })

  test('sorts a query by path', async () => {
    const { client } = await scriptedClient({ offline: true })
    for (const path of ['a/2', 'a/1', 'a/3']) await client.set(path, 1)
    const list = await client.list('a/*', { orderBy: PATH, order: 'asc' })
    expect(list.map(({ index }) => index)).toEqual(['1', '2', '3'])
  })

  test('fails a read of uncached data as soon as the first connection fails', async () => {
    const { client, socket } = await scriptedClient({ offline: true })
    const reading = read(client, 'a')
    await pass()
    await socket().end()
    expect(await reading).toBe('SKERRY_OFFLINE')
  })

  test('fails a watch with bad options, and not the write that it would show', async () => {
    const { client } = await scriptedClient({ offline: true })
    const watch = client.watch('a/*', { limit: -1 })
    await pass()
    expect(await client.set('a/1', 1)).toMatchObject({ outcome: 'pending' })
    expect(watch.failure?.code).toBe('SKERRY_CLIENT_OPTION_INVALID')
  })
})

describe('a write', () => {
  test.each(['get', 'watch'])('is later than an entry from a %s with a fast clock', async (op) => {
    const { client, socket, answer } = await online()
    const ahead = entry('a/1', 1, NOW + 30e9)
    if (op === 'get') void client.get('a/1')
    else client.watch('a/*')
    await answer(op, op === 'get' ? { result: ahead } : snapshot([entry('a/2', 1), ahead]))
    void client.set('a/1', 2)
    await pass()
    const [{ stamp }] = socket().all('deliver')[0]!.data as [{ stamp: number }]
    expect(stamp).toBeGreaterThan(NOW + 29e9)
  })

  test('is refused with a commit level', async () => {
    const { client } = await online()
    await expect(client.set('a', 1, { commit: 'ONE' })).rejects.toThrow(/'commit'/)
  })

  test.each(['close', 'erase'] as const)('is delivered first by %s', async (end) => {
    const { client, answer } = await online()
    void client.set('a', 1)
    await pass()
    const ended = client[end]()
    await answer('deliver', { result: [{ outcome: 'written' }] })
    expect(await ended).toBe(end === 'close' ? 0 : undefined)
    expect(vi.getTimerCount()).toBe(0)
  })

  test('that is retried keeps the report of its refusal until it is delivered', async () => {
    const { client, socket, answer } = await online()
    const counts = () =>
      socket().sent.flatMap(({ op, path, data }) => (op === 'ping' && !path && data ? [data] : []))
    void client.set('a', 1).catch(String)
    await answer('deliver', { result: [{ error: { code: 'SKERRY_X', status: 400, message: '' } }] })
    await client.sync.retry()
    await pass()
    expect(counts()).toMatchObject([{ count: 1 }])
    await answer('deliver', { result: [{ outcome: 'written' }] })
    expect(counts()).toMatchObject([{ count: 1 }, { count: 0 }])
  })
})

describe('the storage of a user', () => {
  const jwt = (claims: object) => `h.${Buffer.from(JSON.stringify(claims)).toString('base64url')}.s`
  // In base64url, this name has both `-` and `_`.
  const sub = '>>>>>>??????'

  test.each([
    ['a renewed JWT', jwt({ sub, exp: 1 }), jwt({ sub, exp: 2 }), 1],
    ['the JWT of another subject', jwt({ sub }), jwt({ sub: 'bob' }), 'SKERRY_OFFLINE'],
    ['another JWT without a subject', jwt({ exp: 1 }), jwt({ exp: 2 }), 'SKERRY_OFFLINE'],
    ['a token with the same letters', 'ab', 'ba', 'SKERRY_OFFLINE'],
    ['no token at all', 'ab', undefined, 1],
  ])('is chosen without a node, for %s', async (_, first, second, found) => {
    const token = vi.fn(() => second ?? Promise.reject(new Error('no network')))
    const { client, socket } = await scriptedClient({
      offline: true,
      token: token.mockReturnValueOnce(first),
    })
    await client.set('a', 1)
    await socket().end()
    await pass(250)
    expect(await read(client, 'a')).toBe(found)
  })

  test('stays closed while the token of a user is slow, and the client can still close', async () => {
    const { client } = await scriptedClient({ offline: true, token: () => new Promise(vi.fn()) })
    const reading = client.get('a').catch((error: unknown) => error)
    await pass(60_000)
    expect(client.sync.state).toMatchObject({ ready: false, storage: undefined })
    const closing = client.close()
    await pass(5000)
    expect([await closing, await reading]).toMatchObject([0, { code: 'SKERRY_CLIENT_CLOSED' }])
  })

  test('opens after 2 s without the token of a device', async () => {
    const token = () => new Promise<string>(vi.fn())
    const { client } = await scriptedClient({ offline: true, device: true, token })
    await pass(1999)
    expect(client.sync.state).toMatchObject({ ready: false, storage: undefined })
    await pass(1)
    expect(client.sync.state).toMatchObject({ ready: true, storage: 'lasting' })
  })

  test('warns if it is only in memory', async () => {
    const warn = vi.spyOn(console, 'warn').mockImplementation(() => undefined)
    onTestFinished(() => warn.mockRestore())
    await scriptedClient({ offline: true, storage: undefined })
    await pass(1)
    expect(warn.mock.calls).toEqual([[expect.stringContaining('writes need a connection')]])
  })

  test('follows a new token once the writes made with it are delivered', async () => {
    let token = 'first'
    const scene = await online({ token: () => token }, { principal: 'ada' })
    const { client, socket, answer } = scene
    const reading = client.get('own')
    await answer('get', { result: entry('own', 'of Ada') })
    await reading
    token = 'second'
    await socket().end()
    await pass(250)
    await client.set('a', 1)
    expect(await read(client, 'own')).toBe('SKERRY_OFFLINE')
    await socket().greet({ principal: 'ada' })
    const asked = client.get('seen')
    await answer('get', { result: entry('seen', 'meanwhile') })
    await asked
    await answer('deliver', { result: [{ outcome: 'written' }] })
    await answer('ping', { result: null })
    await socket().end()
    expect(await read(client, 'own')).toBe('of Ada')
    token = 'of a stranger'
    await pass(250)
    expect(await read(client, 'seen')).toBe('SKERRY_OFFLINE')
  })

  test('is not used while an expired token makes the connection anonymous, and is used again afterwards', async () => {
    const { client, socket, back } = await online({ token: 't' }, { principal: 'ada' })
    await socket().end()
    await client.set('a', 1)
    await back({ principal: '' })
    expect([client.sync.state.pending, socket().all('deliver')]).toEqual([0, []])
    await back({ principal: 'ada' })
    expect([client.sync.state.pending, socket().all('deliver').length]).toEqual([1, 1])
  })

  test('is not used online by a connection that ends before the node has sent its time', async () => {
    const { client, socket } = await scriptedClient({ offline: true })
    await socket().say(0, { hello: { ...HELLO, stops: true, maxClockDriftMs: 1 }, time: NOW })
    expect(client.sync.state.online).toBe(false)
    await socket().end()
    expect(await client.set('a', 1)).toMatchObject({ outcome: 'pending' })
    expect(client.sync.state.online).toBe(false)
  })
})

describe('a storage that fails', () => {
  const FAILED = { code: 'SKERRY_STORAGE_FAILED' }

  function fail(step: 'save' | 'outgoing' | 'erase') {
    const owners = { save: SavedEntries, outgoing: OutboxStore, erase: Storage }
    const prototype = owners[step].prototype as unknown as Record<typeof step, () => Promise<void>>
    const spy = vi.spyOn(prototype, step).mockRejectedValue(new Error('gone'))
    onTestFinished(() => spy.mockRestore())
  }

  test.each([
    ['save', 'watch'],
    ['save', 'get'],
  ] as const)(
    'at %s is reported as lastError, and a %s has its value all the same',
    async (step, op) => {
      const { client, answer } = await online()
      fail(step)
      const asked = client[op]('a')
      await answer(op, op === 'get' ? { result: entry('a', 1) } : snapshot(entry('a', 1)))
      await pass(500)
      expect('value' in asked ? asked.value : await asked).toMatchObject({ data: 1 })
      expect(client.sync.state.lastError).toMatchObject(FAILED)
    },
  )

  test.each(['outgoing', 'erase'] as const)('at %s fails the erasing', async (step) => {
    const { client } = await online()
    fail(step)
    await expect(client.erase()).rejects.toMatchObject(FAILED)
  })
})
