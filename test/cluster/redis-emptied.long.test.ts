import { Redis } from 'ioredis'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import type { Cluster } from '../../src/cluster.ts'
import { newMember } from '../../src/cluster/member.ts'
import { RedisRegistry } from '../../src/cluster/redis/registry.ts'
import { RedisServer, until, whyNoRedis } from '../support/redis-server.ts'
import { PacedEnv } from './leases.ts'

const SLOTS = 32

let server: RedisServer
let admin: Redis
const clusters: Cluster[] = []

beforeAll(async () => {
  if (whyNoRedis() === undefined) server = await RedisServer.start()
})
beforeEach(async (context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
  admin = new Redis({ port: server.port })
  await admin.flushall()
})
let time: PacedEnv
beforeEach(() => void (time = new PacedEnv()))
afterEach(async () => {
  await Promise.all(clusters.splice(0).map((cluster) => cluster.destroy()))
  admin?.disconnect()
})
afterAll(() => server?.stop())

async function start(): Promise<Cluster> {
  const cluster = time.cluster({ registry: server.url, slots: SLOTS, leaseMs: 400 })
  clusters.push(cluster)
  await cluster.start()
  return cluster
}

/** Two processes, each with a worker that holds its half. */
async function startWorking(): Promise<Cluster[]> {
  const both = [await start(), await start()]
  for (const [index, cluster] of both.entries()) {
    await cluster.join({ id: `node-${index}`, address: 'localhost', port: 1 })
  }
  for (const [index, cluster] of both.entries()) await cluster.worker(`node-${index}`).start()
  await until(() => heldBy(both).size === SLOTS, 'all rights')
  return both
}

/** Slot → epoch, over all workers; fails if two hold one. */
function heldBy(both: readonly Cluster[]): Map<number, number> {
  const rights = both.flatMap((cluster, index) => cluster.worker(`node-${index}`).rights())
  const held = new Map(rights.map(({ slot, epoch }) => [slot, epoch]))
  expect(held.size).toBe(rights.length)
  return held
}

const ownersOf = (cluster: Cluster) =>
  Array.from({ length: 100 }, (_, index) => cluster.getKeyNode(`key-${index}`))

const lifeOf = () => admin.hget('skerry:my-cluster:head', 'life')

/** The leader writes the empty text at the end, so it is not there before a recovery. */
const recovered = (both: readonly Cluster[]) =>
  until(async () => {
    const ended = (await admin.hget('skerry:my-cluster:head', 'recovering')) === ''
    return ended && heldBy(both).size === SLOTS
  }, 'the end of the recovery')

test.each([
  ['FLUSHALL', () => admin.flushall()],
  ['the eviction of its head', () => admin.del('skerry:my-cluster:head')],
  ['the eviction of its members', () => admin.del('skerry:my-cluster:members')],
  ['the eviction of its table', () => admin.del('skerry:my-cluster:table')],
])('after %s, members, owners and slot leases return', async (_, empty) => {
  const both = await startWorking()
  const [owners, rights] = [ownersOf(both[0]!), heldBy(both)]
  const life = await lifeOf()
  await empty()
  await until(async () => ![null, life].includes(await lifeOf()), 'the loss to be seen')
  await recovered(both)
  for (const cluster of both) {
    expect(cluster.members().map(({ id }) => id)).toEqual(['node-0', 'node-1'])
    expect(ownersOf(cluster)).toEqual(owners)
  }
  for (const [slot, epoch] of heldBy(both)) expect(epoch).toBeGreaterThanOrEqual(rights.get(slot)!)
  const late = await start()
  expect(ownersOf(late)).toEqual(owners)
  await late.join({ id: 'node-2', address: 'localhost', port: 1 })
  expect(late.members()).toHaveLength(3)
})

test('the first member to join an emptied registry does not displace the earlier ones', async () => {
  const both = await startWorking()
  const registry = new RedisRegistry({ url: server.url }, 'skerry', 'my-cluster')
  try {
    await registry.open(SLOTS)
    const members = [newMember({ id: 'early', address: 'localhost', port: 1 }, 1)]
    const owners = new Array<string>(SLOTS).fill('early')
    const moves = [{ from: '', to: 'early', slots: owners.map((_, slot) => slot) }]
    // The others may be faster, and then write back first.
    await until(async () => {
      await admin.flushall()
      const answer = await registry.commit({ base: 0, members, left: [], moves, owners })
      return answer === 'done'
    }, 'the early one to be the first')
  } finally {
    await registry.close()
  }
  await until(() => both.every((cluster) => cluster.members().length === 3), 'all three')
  // The early one has no worker.
  await until(() => !ownersOf(both[0]!).includes('early'), 'the owners')
  expect(new Set(ownersOf(both[0]!))).toEqual(new Set(['node-0', 'node-1']))
})
