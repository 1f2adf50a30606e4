import { Redis } from 'ioredis'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { RedisRegistry } from '../../src/cluster/redis/registry.ts'
import type { RedisOptions } from '../../src/cluster/redis/connection.ts'
import type { Registry } from '../../src/cluster/registry/registry.ts'
import { newMember } from '../../src/cluster/member.ts'
import { RedisServer, whyNoRedis } from '../support/redis-server.ts'
import { registrySuite } from '../../src/testing.ts'

let server: RedisServer
let client: Redis
const opened: Registry[] = []

beforeAll(async () => {
  if (whyNoRedis() === undefined) server = await RedisServer.start('--requirepass', 'open sesame')
})
beforeEach(async (context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
  client = new Redis({ port: server.port, password: 'open sesame' })
  await client.flushall()
})
afterEach(async () => {
  client?.disconnect()
  await Promise.all(opened.splice(0).map((registry) => registry.close()))
})
afterAll(() => server?.stop())

function newRegistry(options: RedisOptions = {}): Registry {
  const given = { url: server.url, password: 'open sesame', timeoutMs: 2_000, ...options }
  const registry = new RedisRegistry(given, 'skerry', 'test')
  opened.push(registry)
  return registry
}

describe('registry: Redis, with a password', () => {
  registrySuite({
    test,
    create: async () => ({
      registry: newRegistry(),
      other: newRegistry(),
    }),
  })
})

const elsewhere = { database: 5 }
describe('registry: Redis, another database', () => {
  registrySuite({
    test,
    create: async () => ({
      registry: newRegistry(elsewhere),
      other: newRegistry(elsewhere),
    }),
  })
})

describe('Redis only', () => {
  test('a restart begins a recovery: slot leases are reasserted, nothing is granted', async () => {
    const registry = newRegistry()
    await registry.open(4)
    const { leadership, run } = await registry.head()
    const term = (await registry.campaign('m1', leadership))!
    await registry.endRecovery(term, run)
    await registry.openSession('s1', 'a')
    await registry.openSession('s2', 'b')
    const claimed = await registry.claim('s1', 0, [0, 1])
    if (typeof claimed === 'string') throw new Error(claimed)

    await server.kill()
    await server.start()
    const again = newRegistry()
    await again.open(4)
    const head = await again.head()
    expect(head.run).not.toBe(run)
    expect(head).toMatchObject({ recovering: true, leadership: { monitor: 'm1', term } })
    expect(await again.beatSession('s1')).toBe('recovering')
    const mine = { session: 's1', worker: 'a' }
    expect(await again.reassert(mine, claimed.granted)).toEqual([0, 1])
    expect(await again.beatSession('s1')).toBe('held')
    // Whoever held a slot later, as its higher epoch shows, is believed.
    const later = [{ slot: 1, epoch: claimed.granted[1]!.epoch + 5 }]
    expect(await again.reassert({ session: 's2', worker: 'b' }, later)).toEqual([1])
    expect(await again.reassert(mine, claimed.granted)).toEqual([0])
    expect(await again.claim('s2', 0, [2])).toBe('recovering')
    await again.endRecovery(term, head.run)
    const granted = await again.claim('s2', 0, [0, 2])
    if (typeof granted === 'string') throw new Error(granted)
    expect(granted.granted.map(({ slot }) => slot)).toEqual([2])
    expect(granted.granted[0]!.epoch).toBeGreaterThan(later[0]!.epoch)
    expect(await again.reassert(mine, claimed.granted)).toBe('closed')
  })

  test('a registry that lost everything is restored, once, by who knows most', async () => {
    const registry = newRegistry()
    await registry.open(2)
    const { run } = await registry.head()
    const a = newMember({ id: 'a', address: 'x', port: 1 }, 1)
    const snapshot = { run, version: 7, members: [a], owners: ['a', 'a'], faults: [] }
    await registry.restore({ ...snapshot, run: 'another run' })
    expect((await registry.head()).version).toBe(0)
    await registry.restore(snapshot)
    await registry.restore({ ...snapshot, version: 6, members: [] })
    expect(await registry.read()).toMatchObject({ version: 7, members: [a], owners: ['a', 'a'] })
    const change = { members: [], left: ['a'], moves: [], owners: ['', ''] }
    expect(await registry.commit({ base: 7, ...change })).toBe('recovering')
  })

  test('a restore replaces all members and outdates older tables, unless somebody joined first', async () => {
    const registry = newRegistry()
    const [a, b] = ['a', 'b'].map((id) => newMember({ id, address: 'x', port: 1 }, 1))
    const restore = async (version: number, member = a!) => {
      const { run } = await registry.head()
      await registry.restore({ run, version, members: [member], owners: ['', ''], faults: [] })
      return (await registry.read()).members
    }
    await registry.open(2)
    expect([await restore(5), await restore(6, b), await restore(6)]).toEqual([[a], [b], [b]])
    const { run, life } = await registry.head()
    await registry.endRecovery(1, run)
    expect((await registry.head()).recovering).toBe(true)
    await registry.endRecovery(0, run)
    await registry.openSession('s', 'b')
    expect(await registry.claim('s', 5, [0])).toBe('stale')
    await client.del('skerry:test:members')
    expect((await registry.head()).life).not.toBe(life)
    await expect(newRegistry().open(3)).rejects.toMatchObject({ code: 'SKERRY_CLUSTER_MISMATCH' })
    await registry.commit({ base: 0, members: [b!], left: [], moves: [], owners: ['', ''] })
    expect(await restore(7)).toEqual([b])
  })

  test('one refused command fails its whole batch', async () => {
    const registry = newRegistry()
    await registry.open(2)
    await client.set('skerry:test:keys:1', 'no set')
    await expect(registry.keysIn([0, 1])).rejects.toThrow(/WRONGTYPE/)
  })

  test('a log with a gap or an unreadable record gives no changes', async () => {
    const registry = newRegistry()
    await registry.open(2)
    const { run } = await registry.head()
    for (const base of [0, 1])
      await registry.commit({ base, members: [], left: [], moves: [], owners: ['', ''] })
    await client.xdel('skerry:test:log', '1-1')
    expect(await registry.changesAfter(run, 0)).toBeUndefined()
    expect(await registry.changesAfter(run, 1)).toHaveLength(1)
    await client.multi().del('skerry:test:log').xadd('skerry:test:log', '2-1', 'change', '{').exec()
    expect(await registry.changesAfter(run, 1)).toBeUndefined()
  })

  test('slot leases, keys and checkpoints of more than one batch are all handled', async () => {
    const registry = newRegistry()
    const slots = Array.from({ length: 2500 }, (_, slot) => slot)
    await registry.open(slots.length)
    await registry.reassert(
      { session: 's', worker: 'a' },
      slots.map((slot) => ({ slot, epoch: 1 })),
    )
    expect(await registry.rights()).toEqual(new Map(slots.map((slot) => [slot, 's'])))
    const keys = new Map([[0, slots.map(String)]])
    expect(await registry.addKeys(keys)).toBe(2500)
    await client.hset('skerry:test:checkpoints', Object.fromEntries(slots.entries()))
    expect(await registry.removeKeys(keys)).toBe(2500)
    expect(await client.hlen('skerry:test:checkpoints')).toBe(0)
  })

  test('the database number counts, the braces of Redis Cluster keep keys together', async () => {
    const registry = newRegistry({ database: 5 })
    await registry.open(2)
    await registry.head()
    expect(await client.keys('*')).toEqual([])
    await client.select(5)
    expect(await client.keys('*')).toEqual(['skerry:test:head'])
  })

  test.each(['addKeys', 'removeKeys'] as const)(
    'workers learn of keys when %s is repeated after it failed halfway',
    async (verb) => {
      const registry = newRegistry()
      const keys = new Map([[0, ['a']]])
      await registry.open(2)
      if (verb === 'removeKeys') await registry.addKeys(keys)
      const { keysStamp } = await registry.head()
      await client.acl('SETUSER', 'default', '-hincrby')
      try {
        await expect(registry[verb](keys)).rejects.toThrow(/NOPERM/)
      } finally {
        await client.acl('SETUSER', 'default', '+hincrby')
      }
      expect(await registry[verb](keys)).toBe(0)
      expect((await registry.head()).keysStamp).not.toBe(keysStamp)
    },
  )

  test('a wrong password is said within the deadline', async () => {
    const registry = newRegistry({ password: 'wrong', timeoutMs: 500 })
    await expect(registry.open(2)).rejects.toMatchObject({
      code: 'SKERRY_REGISTRY_UNAVAILABLE',
      message: expect.stringContaining('WRONGPASS') as string,
    })
  })

  test('impossible options are refused, and no password is repeated', () => {
    expect(() => newRegistry({ url: 'http://:secret@host' })).toThrow(/give redis:/)
    expect(() => newRegistry({ url: 'http://:secret@host' })).not.toThrow(/secret/)
    expect(() => newRegistry({ database: -1 })).toThrow(/database/)
    expect(() => newRegistry({ cluster: ['nonsense'] })).toThrow(/host:port/)
    expect(() => newRegistry({ databse: 1 } as RedisOptions)).toThrow(/'databse' is not/)
    expect(() => newRegistry({ cluster: ['a:1'], database: 3 })).toThrow(/only number 0/)
  })
})
