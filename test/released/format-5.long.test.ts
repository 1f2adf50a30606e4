import { once } from 'node:events'
import { describe, expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../src/client.ts'
import { createServer } from '../../src/index.ts'
import { postgresStore } from '../../src/postgres.ts'
import { PacedEnv } from '../cluster/leases.ts'
import { hashOfBlob } from '../features/files/scene.ts'
import { leaseMs, timeoutMs, withPostgres } from '../features/postgres/scene.ts'
import { sql } from '../features/postgres/server.ts'
import { freePort } from '../support/free-port.ts'
import { releasedBuild, releasedClient, releasedPostgres } from './builds.ts'
import { countingDirectory, expected, unzipped } from './directory.ts'
import {
  COMMON,
  dataAt,
  dataIn,
  expectFile,
  fileIn,
  lines,
  listening,
  loaded,
  parsed,
  repeatSale,
  restored,
  shopOn,
  textOf,
} from './stored.ts'

// Opens what 0.2.0 stored, the first release with SQLite, files and PostgreSQL: as it left the data, and after
// 0.3.0 and 0.4.0 have written on.

const COMMIT = 'd35538e8'
const COMMITS = [COMMIT, 'f2f22282'] as const
/** The expected files of 0.4.0 include the merge metadata. */
const EXPORTS = { d35538e8: 'export', f2f22282: 'export?members=true' }

test.each(
  COMMITS.flatMap(
    (commit) =>
      [
        ['directory', commit],
        ['backup', commit],
      ] as const,
  ),
)('a %s of %s opens with all that it stored', async (kind, commit) => {
  const expectedText = (name: string) => expected(name, `${commit}/`)
  const node = await shopOn(
    await (kind === 'backup' ? restored(commit) : countingDirectory('data', commit)),
  )
  const exported = await unzipped(`${commit}/expected.ndjson.gz`)
  expect(lines(await textOf(node, EXPORTS[commit]))).toEqual(lines(exported))
  expect(await textOf(node, 'events')).toBe(await expectedText('-events.ndjson'))

  const history = (path: string) => textOf(node, `history/${path}`)
  for (const name of ['plan', 'many', 'deleted']) {
    const held = await expectedText(`-history-${name}.json`)
    expect(dataIn(await history(`docs/${name}`))).toEqual(dataIn(held))
  }
  const { additions } = parsed(await expectedText('-history-lamp.json'))
  expect(parsed(await history('counts/lamp')).additions).toMatchObject(additions!)
  for (const writer of ['shop-1', 'shop-2', 'client.'])
    expect(await history('articles/1')).toContain(`"origin":"${writer}`)

  await repeatSale(node, 'counts/lamp', '{"left":-2,"cash":0.2}')
  expect(await dataAt(node, 'counts/lamp')).toEqual({ left: 86, cash: 0.9 })
  expect((await node.state.add('counts/chair', { left: -1 })).data).toEqual({ left: 38 })

  for (const path of ['articles/2', 'reports/1']) await expectFile(node, path)
  await expectFile(node, 'docs/plan', dataIn(await history('docs/plan')))

  const found = await node.state.list('articles/*', { where: { barcode: '4006007' } })
  expect(found.map(({ path }) => path)).toEqual(['articles/7'])
  const twin = node.state.set('users/twin', { email: 'ada@example.org' })
  await expect(twin).rejects.toMatchObject({ status: 409 })

  const withoutTimes = (text: string): unknown =>
    JSON.parse(text, (name, value: unknown) => (name.endsWith('Ms') ? undefined : value))
  const rollouts = withoutTimes(await expectedText('-rollout.json'))
  expect(withoutTimes(await textOf(node, 'rollout'))).toMatchObject(rollouts as object)
  await expect
    .poll(async () => (await node.cluster.getNodeKeys('shop-1')).toSorted())
    .toEqual(['feed-1', 'feed-2', 'feed-3'])
})

test.each(COMMITS)(
  'a till of d35538e8 works offline, and delivers its writes once to a node on the data of %s',
  async (storedBy) => {
    const port = await freePort()
    const open = async (by: typeof connect) => {
      const options = {
        offline: 'till',
        directory: await countingDirectory('till', COMMIT),
        keep: ['articles/*'],
      }
      const till = by(`http://127.0.0.1:${port}`, { WebSocket, ...options })
      onTestFinished(async () => void (await till.close()))
      return till
    }
    const first = await open(connect)
    expect(await first.list('articles/*')).toHaveLength(20)
    for (const path of ['articles/2', 'reports/2']) {
      const file = fileIn((await first.get(path))?.data)
      expect(await hashOfBlob(await first.files.get(path, file))).toBe(file.$file)
    }

    const node = await shopOn(await countingDirectory('data', storedBy), createServer, { port })
    for (const opened of [
      () => first,
      async () => open((await releasedClient('c1dcbf44')).connect),
    ]) {
      const till = await opened()
      await expect.poll(() => till.sync.state).toMatchObject({ online: true, pending: 0 })
      await till.sync.caughtUp()
      expect((await till.get('articles/3'))?.data).toMatchObject({ price: 11 })
      expect(await till.get('articles/19')).toBeNull()
      expect(till.sync.state.refused).toMatchObject([{ write: { path: 'missing/1' } }])

      expect(await dataAt(node, 'counts/lamp')).toMatchObject({ left: 76 })
      expect(await dataAt(node, 'counts/table')).toEqual({ left: 47 })
      expect(await dataAt(node, 'counts/nails')).toEqual({ left: 3000 })
      expect(await dataAt(node, 'counts/shirt')).toMatchObject({ sizes: { s: 9 } })
      expect(await node.state.list('sales/*')).toHaveLength(1)
      expect(await dataAt(node, 'boats/1')).toMatchObject({
        checks: { engine: 'new', radio: 'ok' },
      })
      expect(await node.state.get('stock/49')).toBeNull()
      await expectFile(node, 'reports/2')
    }
  },
)

describe.each(COMMITS)('a PostgreSQL dump of %s', (commit) => {
  const expectedText = (name: string) => expected(name, `${commit}/`)
  const postgres = withPostgres()

  test('opens together with its store, which a server of 0.9.0 can share', async () => {
    const url = await loaded(postgres, commit, 'store')
    const serve = (create: typeof createServer, store: typeof postgresStore) =>
      listening(create({ ...COMMON, id: 'office', store: store(url, { leaseMs, timeoutMs }) }))
    const { createServer: createOld } = await releasedBuild('c1dcbf44')
    const node = await serve(createServer, postgresStore)
    const old = await serve(createOld, (await releasedPostgres()).postgresStore)
    const exported = await expectedText('-postgres.ndjson')
    expect(lines(await textOf(node, EXPORTS[commit]))).toEqual(lines(exported))
    expect(dataIn(await textOf(node, 'history/docs/plan'))).toHaveLength(4)
    await expectFile(node, 'reports/1')
    await repeatSale(node, 'counts/shirt', '{"sizes":{"m":-1}}')
    expect(await dataAt(node, 'counts/shirt')).toMatchObject({ sizes: { m: 7 } })
    const total =
      "SELECT sum((data->>'total')::float) FROM skerry.entries WHERE path LIKE 'sales/%'"
    expect(await sql(url, total)).toEqual([{ sum: 50 }])

    for (const { state } of [node, old]) await state.add('counts/shirt', { sizes: { m: -1 } })
    for (const each of [node, old])
      expect(await dataAt(each, 'counts/shirt')).toMatchObject({ sizes: { m: 5 } })
  })

  test('opens with its registry, whose jobs go on from their checkpoints', async () => {
    const cluster = new PacedEnv().cluster({
      ...{
        name: 'feeds',
        slots: 64,
        leaseMs: 4000,
        registry: await loaded(postgres, commit, 'registry'),
      },
      probe: { fetch: () => Promise.resolve({ status: 200 }) },
    })
    onTestFinished(() => cluster.destroy())
    await cluster.start()
    type Jobs = Record<string, { epoch: number; checkpoint: unknown }>
    const saved = JSON.parse(await expectedText('-registry.json')) as Jobs
    const started: Jobs = {}
    await cluster.worker('worker-1').run(async (key, { epoch, checkpoint, signal }) => {
      started[key] = { epoch, checkpoint: await checkpoint.get() }
      if (!signal.aborted) await once(signal, 'abort')
    })
    await expect.poll(() => Object.keys(started).toSorted()).toEqual(Object.keys(saved).toSorted())
    for (const [key, { epoch, checkpoint }] of Object.entries(saved)) {
      expect(started[key]!.checkpoint).toEqual(checkpoint)
      expect(started[key]!.epoch).toBeGreaterThan(epoch)
    }
  })
})
