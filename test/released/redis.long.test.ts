import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import type { ServerOptions } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { expectMovedWhole, frozenRedis, NAME_FLAGS } from '../cli/redis/frozen.ts'
import { startRedisCluster, startSentinel, startTls } from '../cluster/redis/kinds.ts'
import { newName, withPostgres } from '../features/postgres/scene.ts'
import { account, signedIn, statusWith, tokenFileWith } from '../features/users/fleet.ts'
import { runningNode } from '../server/running.ts'
import { RedisServer, whyNoRedis } from '../support/redis-server.ts'
import { releasedBuild } from './builds.ts'
import { listening } from './stored.ts'

// Moves the stores that releases kept on Redis into data directories.

beforeEach((context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
})

const EARLIER =
  '2a2224f 7deacef af1b43ed d35538e8 26987e77 f2f22282 5e9ff9c4 4de540a1 c3c8d1a7'.split(' ')

test.each(EARLIER)('the store of %s moves off Redis whole', expectMovedWhole)

/** Starts a server of 0.8.0 with its store on Redis. */
async function serverOn(redis: string, options: ServerOptions = {}) {
  const { createServer } = await releasedBuild('abd2df5e')
  const onRedis = { port: 0, redis, ...options }
  const server = await createServer(onRedis)
  onTestFinished(() => server.close())
  await server.listen()
  return server
}

async function plainRedis(): Promise<string> {
  const redis = await RedisServer.start()
  onTestFinished(() => redis.stop())
  return redis.url
}

/** Moves a store as soon as Redis has noticed that its servers are gone, and returns the data directory. */
async function moved(url: string, ...flags: string[]): Promise<string> {
  const data = scratchDir()
  const restore = () => run(['restore', url, '--data', data, ...flags])
  await expect.poll(restore).toMatchObject({ code: 0, stderr: '' })
  return data
}

test('an upgraded follower resumes at the moved node, and sends what it wrote meanwhile', async () => {
  const url = await plainRedis()
  const old = await serverOn(url)
  const { port } = new URL(old.url)
  const shopOptions = { port: 0, memory: false, data: scratchDir(), leader: old.url }
  const oldShop = await listening((await releasedBuild('abd2df5e')).createServer(shopOptions))
  await old.state.set('stock/lamp', { left: 10 })
  await old.state.add('stock/lamp', { left: -1 })
  await expect.poll(() => oldShop.state.get('stock/lamp')).toMatchObject({ data: { left: 9 } })
  const { epoch } = old.store
  await old.close()
  await oldShop.state.add('stock/lamp', { left: -2 })
  await oldShop.close()

  const office = await runningNode({ memory: false, data: await moved(url), port: Number(port) })
  const shop = await runningNode(shopOptions)
  await office.state.add('stock/lamp', { left: -3 })
  for (const { state } of [office, shop])
    await expect.poll(() => state.get('stock/lamp')).toMatchObject({ data: { left: 4 } })
  expect(office.id).toBe(old.id)
  expect(office.store.epoch).toBe(epoch)
})

test('users stay signed in', async () => {
  const url = await plainRedis()
  const { path: tokenFile } = await tokenFileWith({ people: [await account('ada')] })
  const old = await serverOn(url, { tokenFile })
  const token = await signedIn(old, 'ada')
  await old.close()
  const node = await runningNode({ memory: false, data: await moved(url), tokenFile })
  expect(await statusWith(node, token)).toBe(200)
})

test('a store of many pages, and of entries that exceed a page, moves whole', async () => {
  const url = await plainRedis()
  const old = await serverOn(url)
  for (let from = 0; from < 2500; from += 500) {
    const paths = Array.from({ length: 500 }, (_, at) => `small/${from + at}`)
    await old.state.batch(paths.map((path) => ({ op: 'set', path, data: { path } })))
  }
  for (let at = 0; at < 12; at++) await old.state.set(`large/${at}`, 'x'.repeat(900_000))
  await old.state.delete('small/1*')
  const byPath = { orderBy: '$path' } as const
  const before = await old.state.list('*/*', byPath)
  await old.close()
  const { state, store } = await runningNode({ memory: false, data: await moved(url) })
  expect(await state.list('*/*', byPath)).toEqual(before)
  expect((await store.digest('**')).count(0, 0)).toBe(2512)
})

/** Checks that a store is refused while its server runs, and moves afterwards. */
async function expectMovedAfterStop(url: string): Promise<void> {
  const old = await serverOn(url)
  await old.state.set('a', 1)
  const refused = await run(['restore', url, '--data', scratchDir()])
  expect(refused.stderr).toContain('SKERRY_REDIS_STORE_IN_USE')
  const unknown = await run(['restore', url, '--data', scratchDir(), '--name', 'other'])
  expect(unknown.stderr).toContain('it has these: --name default --prefix skerry')
  await old.close()
  const { state } = await runningNode({ memory: false, data: await moved(url) })
  expect(await state.get('a')).toMatchObject({ data: 1 })
}

test('a store moves off database 2', async () => expectMovedAfterStop(`${await plainRedis()}/2`))

test('a store moves off Redis Cluster', async () => {
  const kind = await startRedisCluster()
  onTestFinished(() => kind.stop())
  await expectMovedAfterStop(`redis+cluster://${kind.options.cluster!.join()}`)
})

test('a store moves off a master with sentinels', async () => {
  const kind = await startSentinel()
  onTestFinished(() => kind.stop())
  await expectMovedAfterStop(`redis+sentinel://${kind.options.sentinel!.nodes.join()}/main`)
})

test('a store moves over TLS, with the authority of --connection', async (context) => {
  const kind = await startTls()
  if (typeof kind === 'string') return context.skip(kind)
  onTestFinished(() => kind.stop())
  const old = await serverOn(kind.servers[0]!.url)
  await old.close()
  const file = join(scratchDir(), 'connection.json')
  writeFileSync(file, JSON.stringify({ tls: { ca: readFileSync(kind.certificate, 'utf8') } }))
  const data = await moved(kind.options.url!, '--connection', file)
  expect((await runningNode({ memory: false, data })).id).toBe(old.id)
})

describe('with PostgreSQL', () => {
  const postgres = withPostgres()

  test('the directory of a moved store moves on into PostgreSQL', async () => {
    const { url } = await frozenRedis('abd2df5e')
    const shared = { memory: false, postgres: postgres.url, postgresName: newName() }
    await runningNode({ ...shared, data: await moved(url, ...NAME_FLAGS) })
    const second = await runningNode({ ...shared, data: scratchDir() })
    expect(second.id).toBe('office')
    expect(await second.state.get('stock/lamp')).toMatchObject({ data: { left: 7 } })
    expect(second.store.withheldCount).toBe(1)
  })
})
