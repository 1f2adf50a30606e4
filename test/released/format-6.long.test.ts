import { readFileSync } from 'node:fs'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type Client, connect, sqliteStorage } from '../../src/client.ts'
import type { RevertPage } from '../../src/core/revert-report.ts'
import { createServer, type Server } from '../../src/index.ts'
import { postgresStore } from '../../src/postgres.ts'
import { run } from '../cli/in-process.ts'
import { sqlDatabase } from '../client/offline/sql-database.ts'
import { leaseMs, timeoutMs, withPostgres } from '../features/postgres/scene.ts'
import { freePort } from '../support/free-port.ts'
import { releasedClient } from './builds.ts'
import { delivered, expectStoredFile, opened } from './devices.ts'
import { countingDirectory, expected } from './directory.ts'
import {
  COMMON,
  createdBackThen,
  dataAt,
  dataIn,
  expectFile,
  listening,
  loaded,
  repeatSale,
  shopOn,
  textOf,
} from './stored.ts'

// Checks what 0.3.0 and 0.4.0 added to the data of format-5.long.test.ts, and the storages of their clients.

const COMMIT = 'f2f22282'

interface Requests {
  keyed: {
    key: string
    method: string
    path: string
    body?: object
    status: number
    index?: string
  }[]
  cursor: string
  revert: { since: string; until: string }
}

const fixture = <T>(name: string) =>
  JSON.parse(readFileSync(new URL(`${COMMIT}/${name}.json`, import.meta.url), 'utf8')) as T
const storedNode = async (create = createdBackThen, options = {}) =>
  shopOn(await countingDirectory('data', COMMIT), create, options)

/** Repeats the requests that the release has answered, and expects none to take effect again. */
async function expectRequestsRemembered(
  node: Server,
  { keyed, cursor, revert }: Requests,
  coffees: number,
) {
  const before = await textOf(node, 'export')
  await repeatSale(node, 'counts/coffee', '{"left":-1,"cash":0.1}')
  expect(await dataAt(node, 'counts/coffee')).toMatchObject({ left: coffees })

  for (const { key, method, path, body, status, index } of keyed) {
    const headers = { 'idempotency-key': key, ...(body && { 'content-type': 'application/json' }) }
    const answer = await fetch(`${node.url}/${path}`, {
      method,
      headers,
      body: JSON.stringify(body),
    })
    expect([answer.status, answer.headers.has('idempotent-replayed')], key).toEqual([status, true])
    if (index) expect(await answer.json()).toMatchObject({ index })
  }

  const feed: unknown = JSON.parse(await textOf(node, `feed/orders/*?after=${cursor}`))
  expect(feed).toMatchObject({ changes: [4, 1, 2].map((n) => ({ path: `orders/${n}` })) })

  const period = [`--since=${revert.since}`, `--until=${revert.until}`]
  const { stdout } = await run([
    'revert',
    '--yes',
    'docs/*',
    ...period,
    '--yes',
    '--json',
    `--url=${node.url}`,
  ])
  // The paths that the absent shop-2 may have written are listed, and the others counted.
  const { paths, alreadyReverted } = JSON.parse(stdout) as RevertPage
  expect(paths.filter(({ outcome }) => outcome === 'left').length + alreadyReverted).toBe(5)
  expect(await dataAt(node, 'docs/price-1')).toEqual({ price: 10, left: 18 })
  expect(await textOf(node, 'export')).toBe(before)
}

test('a directory of 0.4.0 keeps its idempotency keys, feed cursors, reverts and file names', async () => {
  const node = await storedNode()
  await expectRequestsRemembered(node, fixture('requests'), 3698)
  const history = await expected('-history-price.json', `${COMMIT}/`)
  expect(dataIn(await textOf(node, 'history/docs/price-1'))).toEqual(dataIn(history))
  const { headers } = await fetch(`${node.url}/_skerry/files/reports/named`)
  expect(decodeURIComponent(headers.get('content-disposition')!)).toContain('Zoë’s prices.csv')
})

describe('a PostgreSQL dump of 0.4.0', () => {
  const postgres = withPostgres()

  test('keeps its idempotency keys, feed cursors and reverts', async () => {
    const store = postgresStore(await loaded(postgres, COMMIT, 'store'), { leaseMs, timeoutMs })
    const node = await listening(createdBackThen({ ...COMMON, id: 'office', store }))
    await expectRequestsRemembered(node, fixture('requests-postgres'), 4399)
  })
})

test('a consumer of 0.4.0 resumes, and the event digests are those of that release', async () => {
  const node = await storedNode()
  const handled: unknown[] = []
  node.events.consume('billing', ({ event }) => void handled.push(event))
  await expect.poll(() => handled).toEqual([{ bill: 3 }, { bill: 4 }, { bill: 5 }])
  for (const [prefix, summary] of Object.entries(
    fixture<Record<string, string[]>>('expected-digests'),
  )) {
    const read = async () =>
      JSON.parse(await textOf(node, `events/replicas?summarize=${prefix}`)) as {
        summary?: string[]
      }
    await expect.poll(async () => (await read()).summary?.toSorted()).toEqual(summary.toSorted())
  }
})

test('a till of 0.3.0 works offline, and delivers its writes once', async () => {
  const port = await freePort()
  const open = async (by: typeof connect) =>
    opened(by, port, {
      offline: 'till',
      keep: ['menu/*'],
      directory: await countingDirectory('till', '26987e77'),
    })
  const first = await open(connect)
  expect(await first.list('menu/*')).toHaveLength(3)
  await expectStoredFile(first, 'menu/1')
  expect(first.sync.state).toMatchObject({
    pending: 4,
    refused: [{ write: { path: 'missing/2' } }],
    overruled: [{ write: { path: 'notes/door' } }],
  })

  const node = await storedNode(createServer, { port })
  for (const next of [() => first, async () => open((await releasedClient('c1dcbf44')).connect)]) {
    const till = await next()
    await delivered(till)
    expect(await till.get('menu/3')).toBeNull()
    expect(await dataAt(node, 'counts/coffee')).toMatchObject({ left: 1295 })
    expect(await node.state.list('receipts/*')).toHaveLength(1)
    expect(await node.state.get('notes/old')).toBeNull()
    await expectFile(node, 'reports/3')
  }
})

test.each(['directory', 'sqlite'])(
  'a phone of 0.4.0 with the storage %s works offline, and delivers once',
  async (kind) => {
    const port = await freePort()
    const open = async (build: {
      connect: typeof connect
      sqliteStorage: typeof sqliteStorage
    }) => {
      const folder = await countingDirectory('phones', COMMIT)
      const database = sqlDatabase(`${folder}/phone.sqlite`)
      onTestFinished(() => database.close())
      return opened(build.connect, port, {
        offline: 'phone',
        keep: [{ glob: 'jobs/*', where: { open: true } }, 'vans/*'],
        ...(kind === 'sqlite'
          ? { storage: build.sqliteStorage(database) }
          : { directory: `${folder}/directory` }),
      })
    }
    const openJobs = async (phone: Client) => {
      const jobs = await phone.list('jobs/*', { where: { open: true } })
      expect(jobs.complete).toBe(true)
      return jobs.map(({ index }) => Number(index)).toSorted((a, b) => a - b)
    }
    const first = await open({ connect, sqliteStorage })
    expect(await openJobs(first)).toEqual([1, 2, 3, 4])
    await expectStoredFile(first, 'jobs/1')
    expect(first.sync.state).toMatchObject({
      pending: 5,
      refused: [{ write: { path: `missing/${kind}` } }],
    })

    const node = await storedNode(createServer, { port })
    for (const next of [() => first, async () => open(await releasedClient('c1dcbf44'))]) {
      const phone = await next()
      await delivered(phone)
      expect(await openJobs(phone)).toEqual([1, 2, 4, 5])
      expect(await dataAt(node, `vans/${kind}`)).toMatchObject({ fuel: 44 })
      expect(await dataAt(node, `docs/price-${kind}`)).toMatchObject({ price: 31 })
      expect(await dataAt(node, 'jobs/2')).toMatchObject({ [kind]: 'done' })
      expect(await node.state.get(`drafts/${kind}`)).toBeNull()
      await expectFile(node, `proofs/${kind}`)
    }
  },
)
