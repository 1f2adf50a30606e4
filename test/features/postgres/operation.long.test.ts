import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { createCluster } from '../../../src/cluster.ts'
import { read } from '../../repo/sources.ts'
import { Line } from './line.ts'
import { answerOf, dataOf, ready, serverOn } from './nodes.ts'
import { newName, withPostgres } from './scene.ts'
import { PostgresServer, sql } from './server.ts'
import { scratchDir } from '../../cli/command.ts'

const postgres = withPostgres()
const PAGE = read('docs/features/postgres.md')
const upload = (node: { url: string }, text: string) => answerOf(node, '_skerry/files', text)

/** Makes a database of its own, and resolves to its address. */
async function database(name = newName()): Promise<string> {
  await sql(postgres.server.url, `CREATE DATABASE ${name}`)
  return postgres.server.url.replace(/postgres$/, name)
}

async function clusterOn(registry: string) {
  const cluster = createCluster({ registry, slots: 16 })
  onTestFinished(() => cluster.destroy())
  const errors: string[] = []
  cluster.on('error', ({ error }) => void errors.push(error.message))
  await cluster.start()
  return {
    errors,
    works: () =>
      cluster.distribute([newName()]).then(
        () => true,
        () => false,
      ),
  }
}

test('after a switchover, store, files and registry find the primary among two hosts or behind a moved address', async () => {
  const old = await PostgresServer.start()
  const next = await old.replica()
  onTestFinished(async () => void (await Promise.all([old.stop(), next.stop()])))
  const line = await Line.to(old.url)
  const both = old.url.replace('@', `@127.0.0.1:${next.port},`) + '?target_session_attrs=read-write'
  const nodes = await Promise.all([both, line.url].map((url) => serverOn(url, { name: newName() })))
  const clusters = await Promise.all([both, line.url].map(clusterOn))
  const work = async (path: string) => {
    for (const node of nodes) {
      await expect.poll(() => answerOf(node, path, '1')).toBe('200')
      await expect.poll(() => upload(node, path)).toBe('200')
    }
    for (const { works } of clusters) await expect.poll(works).toBe(true)
  }
  await work('p/1')
  await old.handOverTo(next)
  await expect.poll(() => nodes[1]!.status().diskError).toContain('it is a standby')
  line.port = next.port
  await work('p/2')
  for (const node of nodes) expect(await dataOf(node, 'p/*')).toEqual({ 'p/1': 1, 'p/2': 1 })
})

test('a dump is restored beside running processes, and files work though it had none', async () => {
  const { server } = postgres
  const [url, store] = [await database('company'), { name: 'stopped', data: scratchDir() }]
  await (await serverOn(url, store)).close()
  const [node, cluster] = [await serverOn(url, {}), await clusterOn(url)]
  await node.state.set('p/1', 1)
  await sql(url, 'DROP TABLE IF EXISTS skerry.files')
  await server.run('pg_dump', '--format=custom', '--file=dump', url)
  expect(await upload(node, 'a photo')).toBe('200')

  await sql(server.url, 'DROP DATABASE company WITH (FORCE)')
  await database('company')
  await expect
    .poll(async () => (await cluster.works()) || cluster.errors.join())
    .toMatch('skerry is gone')
  expect(await upload(node, 'a second photo')).toMatch(/^503/)
  await expect(serverOn(url, store)).rejects.toThrow('the database does not have')
  await server.run('pg_restore', '--single-transaction', `--dbname=${url}`, 'dump')

  await expect.poll(() => dataOf(node, 'p/*')).toEqual({ 'p/1': 1 })
  await expect.poll(() => upload(node, 'a third photo')).toBe('200')
  await expect.poll(cluster.works).toBe(true)
})

test('a server with files needs no more connections than the manual says', async () => {
  const url = await database()
  expect(PAGE).toContain('up to five connections')
  await sql(url, 'CREATE USER few CONNECTION LIMIT 5; CREATE SCHEMA skerry AUTHORIZATION few')
  const node = await serverOn(url.replace('postgres@', 'few@'), {})
  await upload(node, 'the first photo')
  const calls = Array.from({ length: 8 }, (_, n) => [
    upload(node, `${n}`),
    answerOf(node, `p/${n}`, '1'),
  ])
  expect(new Set(await Promise.all(calls.flat()))).toEqual(new Set(['200']))
})

test('beside a long snapshot, a write passes no more old rows after 300 commits than before', async () => {
  const url = await database()
  const node = await serverOn(url, {})
  const report = new pg.Client(url)
  await report.connect()
  onTestFinished(() => report.end())
  await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1')
  for (let n = 0; n < 300; n++) await node.state.set(`p/${n}`, n)
  await node.close()
  const others =
    "SELECT FROM pg_stat_activity WHERE application_name = 'skerry' AND datname = current_database()"
  await expect.poll(() => sql(url, others)).toEqual([])
  // Each look-up of a row that every commit replaces would read 150 versions on average, on 3 pages or more.
  const used = await sql<{ pages: number }>(
    url,
    `SELECT (heap_blks_hit + heap_blks_read)::float8 / (idx_scan + n_tup_ins + n_tup_upd + n_tup_del) AS pages
    FROM pg_statio_user_tables JOIN pg_stat_user_tables USING (relid, relname) WHERE relname IN ('stores', 'records')`,
  )
  expect(Math.max(...used.map(({ pages }) => pages))).toBeLessThan(2.5)
  expect(await sql(url, "SELECT FROM skerry.records WHERE key ~ '^.clock'")).toHaveLength(1)
})

test('tables with the key of an earlier release are changed, and a copy gets the newest clock', async () => {
  const url = await database()
  const first = await serverOn(url, {})
  await first.state.set('p/1', 1)
  await first.close()
  await sql(
    url,
    `ALTER TABLE skerry.stores DROP CONSTRAINT stores_by_version, ADD PRIMARY KEY (store);
    UPDATE skerry.records SET key = 'mclock' WHERE key LIKE '!clock%'`,
  )
  const second = await serverOn(url, {})
  await second.state.set('p/2', 2)
  const third = await serverOn(url, {})
  await ready(third)
  expect([third.store.seq, await dataOf(third, 'p/*')]).toEqual([2, { 'p/1': 1, 'p/2': 2 }])
  expect(await sql(url, "SELECT indexname FROM pg_indexes WHERE tablename = 'stores'")).toEqual([
    { indexname: 'stores_by_version' },
  ])
})
