import { describe, expect, test, vi } from 'vitest'
import type { Entry } from '../../../src/core/entry.ts'
import type { RedisStore } from '../../../src/features/redis/store/store.ts'
import { set, version } from '../../../src/testing/store/scene.ts'
import { HOUR_MS, sharedRedis, soon } from './scene.ts'

const { open } = sharedRedis()

const LONG = `"${'x'.repeat(300_000)}"`
const lengths = (entries: Iterable<Entry>) =>
  Object.fromEntries(Array.from(entries, ({ path, data }) => [path, data?.length]))

async function byCreation(store: RedisStore): Promise<Entry[]> {
  const entries: Entry[] = []
  for await (const entry of store.creations.entries('a/*', {})) entries.push(entry)
  return entries
}

async function byHash(store: RedisStore): Promise<Entry[]> {
  const entries: Entry[] = []
  for (let from = ''; from !== 'g';) {
    const page = await store.hashed('a/*', from, 'g', 9)
    entries.push(...page.entries.map(({ entry }) => entry))
    from = page.upTo
  }
  return entries
}

type Server = Awaited<ReturnType<typeof open>>

describe.each<[string, (server: Server) => Promise<readonly Entry[]>]>([
  ['a list', async ({ store }) => (await store.list('a/*')).entries],
  ['a list by creation', ({ store }) => byCreation(store)],
  ['the pages by hash', ({ store }) => byHash(store)],
  [
    'the feed',
    async ({ keyspace }) => (await keyspace.changes(0, Infinity)).changes.map(({ entry }) => entry),
  ],
])('%s', (_, read) => {
  async function filled() {
    const server = await open()
    await set(server.store, 'a/short', '1')
    await set(server.store, 'a/löng', LONG)
    return server
  }

  test('has its long records, though no script returns them', async () => {
    const server = await filled()
    const scripts = vi.spyOn(server.keyspace, 'binaryScript')
    expect(lengths(await read(server))).toEqual({ 'a/short': 1, 'a/löng': LONG.length })
    const replies = scripts.mock.settledResults.map(({ value }) => value as Buffer[]).flat(2)
    expect(Math.max(...replies.map((item) => String(item).length))).toBeLessThan(1000)
  })

  test('shows one moment if a long record changes before it is fetched', async () => {
    const [server, other] = [await filled(), await open()]
    const record = vi.spyOn(server.keyspace, 'record').mockImplementationOnce(async (path) => {
      await set(other.store, 'a/short', '22')
      await set(other.store, 'a/löng', '333')
      record.mockRestore()
      return server.keyspace.record(path)
    })
    expect(lengths(await read(server))).toEqual({ 'a/short': 2, 'a/löng': 3 })
  })
})

test('large records are read a few at a time, and a small read goes before them', async () => {
  const { store, keyspace } = await open()
  await set(store, 'large', `"${'x'.repeat(1_500_000)}"`)
  await set(store, 'small', '1')
  const record = keyspace.record.bind(keyspace)
  let [reading, most] = [0, 0]
  // Hold the large reads, since they have a connection of their own and could win by chance.
  let release!: () => void
  const released = new Promise<void>((resolve) => (release = resolve))
  vi.spyOn(keyspace, 'record').mockImplementation(async (...given) => {
    most = Math.max(most, ++reading)
    await released
    return record(...given).finally(() => reading--)
  })
  const arrived: unknown[] = []
  const read = async (path: string) => arrived.push((await store.read(path))?.data?.length)
  const large = Promise.all(Array<string>(8).fill('large').map(read))
  await read('small')
  release()
  await large
  expect([most, arrived]).toEqual([2, [1, ...Array<number>(8).fill(1_500_002)]])
})

test('a page counts the release of a long deferred version if it shows that version', async () => {
  const { store, keyspace, env } = await open()
  await store.merge([version('a', 2 * HOUR_MS, LONG)], { peer: 'p' })
  const reply = vi.spyOn(keyspace, 'binaryScript').mockImplementationOnce(async (name, given) => {
    reply.mockRestore()
    const page = await keyspace.binaryScript(name, given)
    env.advance(3 * HOUR_MS)
    await soon(async () => (await keyspace.head())?.released).toBe(1)
    return page
  })
  const { released, changes } = await keyspace.changes(0, Infinity)
  expect([released, changes.map((stored) => 'visibleEntry' in stored)]).toEqual([1, [false]])
})
