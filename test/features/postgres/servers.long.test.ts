import { once } from 'node:events'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { openPostgresEngine } from '../../../src/features/postgres/store/engine.ts'
import { resolveSettings } from '../../../src/features/postgres/store/options.ts'
import { Tables } from '../../../src/features/postgres/store/tables.ts'
import { type NodeStatus, openStore, type Server } from '../../../src/index.ts'
import { postgresStore } from '../../../src/postgres.ts'
import { LINK_PATH } from '../../../src/server/http/address.ts'
import { LinkPacer } from '../../../src/server/links/pacer.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { rangeDeleteOp } from '../../../src/store/range-delete.ts'
import { connect } from '../../../src/store/sqlite/driver.ts'
import { scratchDir } from '../../cli/command.ts'
import { expectFoldsKept } from '../../core/merge/fleet.ts'
import { runningNode } from '../../server/running.ts'
import { arrives, stored } from '../files/scene.ts'
import { Line } from './line.ts'
import { answerOf, dataOf, type Options, ready, serverOn, started } from './nodes.ts'
import { copyStore, leaseMs, newName, timeoutMs, withPostgres } from './scene.ts'
import { sql } from './server.ts'

const postgres = withPostgres()
const UNAVAILABLE = '503 SKERRY_POSTGRES_UNAVAILABLE'

/** For a server that must take over from one that is gone. */
const IMPATIENT = { leaseMs: 1000 }

/** Two servers of one store. The first runs the links, and reaches the database by `line`. */
async function pair(options: Options = {}) {
  const [name, line] = [newName(), await Line.to(postgres.url)]
  const a = await serverOn(line.url, { name }, options)
  return { line, a, b: await serverOn(postgres.url, { name }, options) }
}

function watched(node: Server, glob: string): () => string[] | undefined {
  let paths: string[] | undefined
  node.state.watch(
    glob,
    (entries) =>
      (paths = [entries]
        .flat()
        .map((one) => one!.path)
        .sort()),
  )
  return () => paths
}

const many = (folder: string, length: number) =>
  Array.from({ length }, (_, n) => ({ op: 'set' as const, path: `${folder}/${n}`, data: n }))

describe('servers of one store', () => {
  test('share idempotency keys and folded rows', async () => {
    const { a, b } = await pair()
    await expectFoldsKept(a, () => b)
  })

  test('leave the verdict on a fleet to the one that runs the links', async () => {
    const { a, b, line } = await pair()
    const kindsAt = async ({ url }: Server) => {
      const { fleet } = (await (await fetch(`${url}/_skerry/status`)).json()) as NodeStatus
      return fleet[0]!.findings!.map(({ kind }) => kind)
    }
    await expect.poll(() => kindsAt(b)).toEqual([])
    await runningNode({ leader: a.url })
    await expect.poll(() => kindsAt(b)).toEqual(['standby'])
    expect(await kindsAt(a)).toEqual([])
    // Without its database, a server can't know whether another one runs the links.
    line.cut()
    await expect.poll(() => answerOf(a, 'readyz')).toBe(UNAVAILABLE)
    expect(await kindsAt(a)).not.toContain('standby')
  })

  test('are one node, and each way to read shows what another has just acknowledged', async () => {
    const { a, b } = await pair({
      index: { 'p/*': ['n'] },
      textIndex: { 'p/*': ['n'] },
      history: { 'p/*': 5 },
    })
    expect([b.id, b.store.epoch, b.store.run]).toEqual([a.id, a.store.epoch, a.store.run])
    expect([await answerOf(a, 'readyz?leads'), await answerOf(b, 'readyz?leads')]).toEqual([
      '200',
      '503 SKERRY_LEASE_LOST',
    ])
    const text = async (path: string) => (await fetch(`${b.url}/${path}`)).text()
    const reads: Record<string, (n: string) => Promise<unknown>> = {
      get: async (n) => (await b.state.get(`p/${n}`))?.data,
      list: () => dataOf(b, 'p/*'),
      keys: () => b.state.keys('p/*'),
      index: async (n) => (await b.state.list('p/*', { where: { n } }))[0]?.data,
      search: async (text) =>
        (await b.state.list('p/*', { search: { text, fields: ['n'] } }))[0]?.data,
      count: () => b.state.count('p/*', { groupBy: 'n' }),
      history: (n) => b.state.history(`p/${n}`),
      watch: () => new Promise((resolve, reject) => b.state.watch('p/*', resolve, reject)),
      query: () =>
        new Promise((resolve, reject) => b.state.watch('p/*', { limit: 3 }, resolve, reject)),
      subscription: () =>
        new Promise((frame, ended) =>
          b.state.text.watch('p/*', { bufferedBytes: 0, frame, ended }),
        ),
      rest: () => text('p/*'),
      export: () => text('_skerry/export'),
    }
    for (const round of [1, 2, 3]) {
      for (const [way, read] of Object.entries(reads)) {
        const n = `${way}-${round}`
        await a.state.set(`p/${n}`, { n })
        const shown = JSON.stringify(await read(n), (_, value: unknown) =>
          typeof value === 'bigint' ? 0 : value,
        )
        expect(shown).toContain(way === 'history' ? `{"n":"${n}"}` : n)
      }
    }
  })

  test('decide each write on the newest data: counts, unique values and deletes by glob', async () => {
    const { a, b } = await pair({ unique: { 'u/*': ['mail'] }, merge: ['stock'] })
    await a.state.set('stock', { left: 0 })
    for (let n = 0; n < 10; n++) {
      await Promise.all([a, b].map((one) => one.state.add('stock', { left: 1 })))
      await Promise.allSettled([a, b].map((one, at) => one.state.set(`u/${n}-${at}`, { mail: n })))
      await a.state.set(`g/${n}`, { n })
      if (n % 3 === 0) await b.state.batch([{ op: 'delete', path: 'g/*' }])
      else await b.state.delete('g/*', n % 3 === 1 ? {} : { where: { n } })
      expect(await a.state.keys('g/*')).toEqual([])
    }
    expect((await b.state.get('stock'))!.data).toEqual({ left: 20 })
    expect(await a.state.keys('u/*')).toHaveLength(10)
  })

  test('list a later push as the newest, though the clock of its server is behind', async () => {
    const name = newName()
    const ahead = { ...machineEnv, now: () => machineEnv.now() + 50_000_000_000n }
    const store = postgresStore(postgres.url, { name, leaseMs, timeoutMs })
    const [a, b] = [await started({ store }, ahead), await serverOn(postgres.url, { name })]
    await a.state.push('p/*', 'first')
    await b.state.push('p/*', 'second')
    expect((await b.state.list('p/*')).map(({ data }) => data)).toEqual(['second', 'first'])
  })

  test('show a write of another, though an earlier answer of the database is still on its way', async () => {
    const [name, line] = [newName(), await Line.to(postgres.url)]
    const a = await serverOn(postgres.url, { name })
    const b = await serverOn(line.url, { name })
    const answer = await line.holdAnswer('FROM skerry.stores s')
    await a.state.set('p/1', 1)
    const read = b.state.get('p/1')
    setImmediate(() => answer.pass())
    expect(await read).toMatchObject({ data: 1 })
  })

  test('keep the lease by their commits while their poll of the database is held up', async () => {
    const [name, line] = [newName(), await Line.to(postgres.url)]
    const a = await serverOn(line.url, { name, ...IMPATIENT })
    const look = await line.holdAnswer('LIMIT 1\0')
    const beats = async () => {
      await a.store.saveNotes([{ name: 'note', value: Uint8Array.of(1) }])
      const [row] = await sql(
        postgres.url,
        `SELECT beat FROM skerry.stores WHERE store = '${name}'`,
      )
      return Number(row!['beat'])
    }
    const before = await beats()
    await expect.poll(beats).toBeGreaterThan(before + 2)
    look.pass()
  })

  test('renew the lease by each commit of its holder, and by no other', async () => {
    const name = newName()
    const [a, b] = [await serverOn(postgres.url, { name }), await serverOn(postgres.url, { name })]
    const renewals = vi.spyOn(Tables.prototype, 'beat').mockResolvedValue()
    onTestFinished(() => renewals.mockRestore())
    const beatAfter = async (server: Server, path: string) => {
      await server.state.set(path, 1)
      return Number(
        (await sql(postgres.url, `SELECT beat FROM skerry.stores WHERE store = '${name}'`))[0]![
          'beat'
        ],
      )
    }
    const first = await beatAfter(a, 'p/1')
    const second = await beatAfter(a, 'p/2')
    expect(second).toBeGreaterThan(first)
    expect(await beatAfter(b, 'p/3')).toBe(second)
  })

  test('renew the lease while the answers to their polls are late', async () => {
    const name = newName()
    await serverOn(postgres.url, { name, leaseMs: 1000 })
    let answer = (): void => undefined
    const late = new Promise<void>((resolve) => (answer = resolve))
    const polls = vi.spyOn(Tables.prototype, 'head').mockImplementation(function (this: Tables) {
      return late.then(() => this.head())
    })
    try {
      await expect.poll(() => polls.mock.calls.length).toBeGreaterThan(0)
      const beat = async () => {
        const [row] = await sql(
          postgres.url,
          `SELECT beat FROM skerry.stores WHERE store = '${name}'`,
        )
        return Number(row!['beat'])
      }
      // One renewal may have begun before.
      const before = await beat()
      await expect.poll(beat).toBeGreaterThan(before + 1)
    } finally {
      polls.mockRestore()
      answer()
    }
  })

  test('refuse a follower at once if another server runs the links', async () => {
    const { b } = await pair()
    const shop = await started({ memory: true, leader: b.url })
    await expect.poll(() => shop.status().sync.waiting[0]?.lastError).toContain('another server')
  })

  test('are refused from the second on if they keep events', async () => {
    const [name, options] = [newName(), { events: { replicationFactor: 1 } }]
    const first = await serverOn(postgres.url, { name, data: scratchDir() }, options)
    const second = () => serverOn(postgres.url, { name, data: scratchDir() }, options)
    await expect(second()).rejects.toThrow('servers share no events')
    await first.close()
    await second()
  })

  test('show a large delete of another to subscribers and links', async () => {
    const { a, b } = await pair()
    const shop = await started({ memory: true, leader: [a.url, b.url] })
    const paths = watched(a, 'p/*')
    await b.state.batch(many('p', 900))
    await expect.poll(paths).toHaveLength(900)
    await expect.poll(() => shop.state.keys('p/*')).toHaveLength(900)
    await b.state.delete('p/*')
    await b.state.set('p/899', 'again')
    expect(await dataOf(a, 'p/*')).toEqual({ 'p/899': 'again' })
    await expect.poll(paths).toEqual(['p/899'])
    await expect.poll(() => dataOf(shop, 'p/*')).toEqual({ 'p/899': 'again' })
  })

  test('know what another knows of peers, tombstones and withheld versions', async () => {
    const { a, b } = await pair()
    const known = async ({ store }: Server) => [
      ...[store.epoch, store.seq, store.checkpoint('p', 'k/*'), store.acknowledged('p', 'k/*')],
      ...[
        store.horizons().find(({ key }) => key === 'k/*'),
        store.withheldCount,
        await store.digest('k/*'),
      ],
    ]
    const [ownEpoch, position] = [a.store.epoch, { epoch: 'e', run: 'r', seq: 7 }]
    const old = { path: 'k/old', created: 1n, updated: 0n, origin: 'p', data: '1' }
    for (const step of [
      () => a.store.saveCheckpoints([{ peer: 'p', key: 'k/*', position, ownEpoch }]),
      () =>
        a.store.saveAcknowledgements([
          { peer: 'p', key: 'k/*', epoch: 'e', seq: 1, ever: 1, ownEpoch },
        ]),
      () => a.store.raiseHorizons([{ key: 'k/*', stamp: 9n }]),
      () => a.store.merge([old], { peer: 'p', doubted: new Set([old.path]) }),
      () => a.store.resolveWithheld([old.path], 'release'),
      () => a.store.renewEpoch(),
    ]) {
      const before = await known(b)
      await step()
      await b.store.catchUp!()
      expect(await known(b)).toEqual(await known(a))
      expect(await known(b)).not.toEqual(before)
    }
  })

  test('show a version from the future when it is due, though the server that accepted it is gone', async () => {
    const { a, b } = await pair()
    const hour = 3_600_000_000_000n
    const early = {
      path: 'p/1',
      created: a.store.time() + hour,
      updated: 0n,
      origin: 'p',
      data: '1',
    }
    await a.store.merge([early], { peer: 'p' })
    await a.close()
    const paths = watched(b, 'p/*')
    await expect.poll(paths).toEqual([])
    await expect.poll(() => b.status().leads).toBe(true)
    b.store.correctClock(hour)
    await expect.poll(paths).toEqual(['p/1'])
  })

  test('let links in a few at a time, and free the turn of each that opens or ends', async () => {
    const office = await serverOn(postgres.url, { name: newName() })
    const turns = vi.spyOn(LinkPacer.prototype, 'turn')
    onTestFinished(() => turns.mockRestore())
    const ends = new Set<unknown>()
    turns.mockImplementation(async () => {
      const end = () => void ends.add(end)
      return end
    })
    const silent = new WebSocket(`${office.url}/${LINK_PATH}`)
    await once(silent, 'open')
    expect([turns.mock.calls.length, ends.size]).toEqual([1, 0])
    silent.terminate()
    await expect.poll(() => ends.size).toBe(1)
    await started({ memory: true, leader: office.url })
    await expect.poll(() => office.status().sync.links).toMatchObject([{ open: true }])
    expect([turns.mock.calls.length, ends.size]).toEqual([2, 2])

    turns.mockRestore()
    await Promise.all(
      Array.from({ length: 12 }, () => started({ memory: true, leader: office.url })),
    )
    await expect.poll(() => office.status().sync.links.filter(({ open }) => open)).toHaveLength(13)
  })

  test('hand the links over, and a follower resumes in the same epoch', async () => {
    const { a, b } = await pair()
    const { epoch } = a.store
    const shop = await started({ memory: true, leader: [a.url, b.url] })
    await b.state.set('p/1', 1)
    await expect.poll(() => dataOf(shop, 'p/*')).toEqual({ 'p/1': 1 })
    await a.close()
    await shop.state.set('p/2', 2)
    await expect.poll(() => dataOf(b, 'p/*')).toEqual({ 'p/1': 1, 'p/2': 2 })
    expect(b.status()).toMatchObject({ leads: true, epoch })
  })
})

describe('a broken database connection', () => {
  test('at a commit gives the true outcome, or says that it is unknown', async () => {
    const { a, b, line } = await pair()
    const write = async (n: number, fault: Promise<unknown>) =>
      (await Promise.all([answerOf(a, `p/${n}`, `${n}`), fault]))[0]
    expect(await write(1, line.atCommitOf('p/1', 'answer lost'))).toBe('200')
    expect(await write(2, line.atCommitOf('p/2', 'request lost'))).toBe(UNAVAILABLE)
    const cut = line.atCommitOf('p/3', 'answer lost').then(() => line.cut())
    expect(await write(3, cut)).toBe('503 SKERRY_WRITE_UNSETTLED')
    line.heal()
    await ready(a)
    for (const one of [a, b]) expect(await dataOf(one, 'p/*')).toEqual({ 'p/1': 1, 'p/3': 3 })
  })

  test('at a commit that the log no longer has says that the outcome is unknown', async () => {
    const [name, line] = [newName(), await Line.to(postgres.url)]
    const b = await serverOn(postgres.url, { name, logBytes: 1 })
    const a = await serverOn(line.url, { name })
    const held = line.holdAnswer('p/1', 'COMMIT\0')
    const answer = answerOf(a, 'p/1', '1')
    const commit = await held
    await b.state.set('p/2', 2)
    await expect
      .poll(() => sql(postgres.url, `SELECT FROM skerry.commits WHERE store = '${name}'`))
      .toEqual([])
    commit.drop()
    expect(await answer).toBe('503 SKERRY_WRITE_UNSETTLED')
    expect(await dataOf(b, 'p/*')).toEqual({ 'p/1': 1, 'p/2': 2 })
  })

  test('that stalls in a commit does not stop the other servers', async () => {
    const [name, line] = [newName(), await Line.to(postgres.url)]
    const b = await serverOn(postgres.url, { name, ...IMPATIENT })
    const a = await serverOn(line.url, { name })
    const stalled = line.atCommitOf('p/1', 'stalled')
    const answer = answerOf(a, 'p/1', '1')
    // On a slow machine, the other server may end the transaction even before its commit.
    await Promise.race([stalled, answer])
    await b.state.set('p/2', 2)
    expect(await answer).toBe(UNAVAILABLE)
    await expect.poll(() => dataOf(a, 'p/*')).toEqual({ 'p/2': 2 })
  })

  test('gives 503, and the server returns although the log has moved on', async () => {
    const [name, line] = [newName(), await Line.to(postgres.url)]
    const options = { index: { 'p/*': ['n'] } }
    const a = await serverOn(line.url, { name }, options)
    await a.state.set('p/old', { n: 1 })
    await a.state.set('price', 1)
    const [paths, { epoch }] = [watched(a, 'p/*'), a.store]
    await expect.poll(paths).toEqual(['p/old'])
    line.cut()
    expect(await answerOf(a, 'p/old')).toBe(UNAVAILABLE)
    expect(await answerOf(a, 'p/refused', '1')).toBe(UNAVAILABLE)
    expect(await answerOf(a, 'readyz')).toBe(UNAVAILABLE)
    expect([await answerOf(a, 'healthz'), await answerOf(a, '_skerry/status')]).toEqual([
      '200',
      '200',
    ])
    expect(a.status()).toMatchObject({ leads: false, disk: 'failed' })
    await expect(
      new Promise((resolve, reject) => a.state.watch('p/*', resolve, reject)),
    ).rejects.toMatchObject({ code: 'SKERRY_WATCH_FAILED' })
    const b = await serverOn(postgres.url, { name, logBytes: 2000, ...IMPATIENT }, options)
    await b.state.delete('p/old')
    await b.state.set('price', 2)
    await b.state.set('p/new', { n: 1, long: 'x'.repeat(5000) })
    const long = `SELECT FROM skerry.commits WHERE store = '${name}' AND length(items) > 5000`
    await expect.poll(() => sql(postgres.url, long)).toEqual([])
    line.heal()
    await ready(a)
    await expect.poll(paths).toEqual(['p/new'])
    expect(await a.state.list('p/*', { where: { n: 1 } })).toMatchObject([{ path: 'p/new' }])
    expect(await a.state.get('price')).toMatchObject({ data: 2 })
    expect(a.store.epoch).toBe(epoch)
  })
})

describe('a copy', () => {
  test('is filled while another server writes', async () => {
    const name = newName()
    const a = await serverOn(postgres.url, { name })
    for (const n of [1, 3, 5, 7]) await a.state.set(`p/${n}`, 'x'.repeat(1_100_000))
    let b: Server | undefined
    const starting = serverOn(postgres.url, { name }).then((node) => (b = node))
    for (let n = 0; !b; n++)
      await a.state.batch([
        { op: 'set', path: `p/0-${n}`, data: n },
        { op: 'delete', path: `p/0-${n >> 1}` },
      ])
    expect(await dataOf(await starting, 'p/*')).toEqual(await dataOf(a, 'p/*'))
  })

  test('that is damaged is rebuilt, and its entry never counts as missing', async () => {
    const store = { name: newName(), data: scratchDir() }
    const first = await serverOn(postgres.url, store)
    await first.state.set('p/1', 1)
    await first.close()
    const file = connect(join(store.data, 'data.sqlite'))
    file.run("UPDATE versions SET data = '2'")
    file.close()
    const again = await serverOn(postgres.url, store)
    expect(await answerOf(again, 'p/1')).not.toMatch(/^404/)
    await expect.poll(() => dataOf(again, 'p/*')).toEqual({ 'p/1': 1 })
  })

  test('that is damaged fails a count, until it is rebuilt', async () => {
    const store = { name: newName(), data: scratchDir() }
    const server = await serverOn(postgres.url, store)
    await server.state.set('p/1', 1)
    expect(await server.state.count('p/*')).toMatchObject({ count: 1 })
    const file = connect(join(store.data, 'data.sqlite'))
    file.run("UPDATE versions SET data = '2'")
    file.close()
    await expect(server.state.count('p/*')).rejects.toMatchObject({ status: 503 })
    await expect.poll(() => server.state.count('p/*')).toMatchObject({ count: 1 })
  })

  test('is refused without its database, and can then go back to it', async () => {
    const store = { name: newName(), data: scratchDir() }
    await (await serverOn(postgres.url, store)).close()
    const refusal = { code: 'SKERRY_POSTGRES_COPY' }
    await expect(started({ data: store.data })).rejects.toMatchObject(refusal)
    await expect(openStore(store.data)).rejects.toMatchObject(refusal)
    await ready(await serverOn(postgres.url, store))
  })

  test.for([0, 1])('warns of files that stay behind when it moves out: %i', async (files) => {
    const store = { name: newName(), data: scratchDir() }
    const server = await serverOn(postgres.url, store)
    if (files > 0) await stored(server, 'checks/1')
    await server.close()
    const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
    await started({ data: store.data, leavePostgres: true, logger })
    const warnings = logger.warn.mock.calls.filter(([, text]) => /stay behind/.test(String(text)))
    expect(warnings).toHaveLength(files)
  })

  test('is never mistaken for another store, nor is a directory of its own overwritten', async () => {
    const [name, other, data] = [newName(), newName(), scratchDir()]
    const refused = (given: string) =>
      expect(serverOn(postgres.url, { name: given, data })).rejects.toMatchObject({
        code: 'SKERRY_POSTGRES_OTHER_STORE',
      })
    await (await serverOn(postgres.url, { name, data })).close()
    await refused(other)
    await serverOn(postgres.url, { name: other })
    await refused(other)
    const alone = await started({ data, leavePostgres: true })
    await alone.state.set('p/1', 1)
    await alone.close()
    await refused(name)
    expect(await dataOf(await started({ data }), 'p/*')).toEqual({ 'p/1': 1 })
  })
})

test.for(['running', 'stopped', 'replaced'])(
  'a database that is restored under a %s server begins a new epoch, and a follower resends the lost entries',
  async (how) => {
    const [name, backup, data] = [newName(), newName(), scratchDir()]
    let office = await serverOn(postgres.url, { name, data })
    const [{ epoch }, port] = [office.store, Number(new URL(office.url).port)]
    const shop = await started({ data: scratchDir(), leader: office.url })
    await office.state.set('p/1', 1)
    await copyStore(postgres.url, name, backup)
    await office.state.set('p/2', 2)
    await shop.state.set('p/3', 3)
    const all = { 'p/1': 1, 'p/2': 2, 'p/3': 3 }
    for (const one of [shop, office]) await expect.poll(() => dataOf(one, 'p/*')).toEqual(all)
    if (how !== 'running') await office.close()
    await copyStore(postgres.url, backup, name)
    if (how !== 'running')
      office = await serverOn(
        postgres.url,
        { name, ...IMPATIENT, ...(how === 'stopped' && { data }) },
        { port },
      )
    await expect.poll(() => office.store.epoch).not.toBe(epoch)
    await expect.poll(() => dataOf(office, 'p/*')).toEqual(all)
    if (how === 'replaced') return
    const kept = join(
      data,
      readdirSync(data).find((file) => file.startsWith('ahead-'))!,
    )
    expect(office.status().lostWrites).toContain(kept)
    const restart = async () => {
      await office.close()
      office = await serverOn(postgres.url, { name, data })
      return office.status().fleet[0]!.findings!.filter(({ kind }) => kind === 'lost-writes')
    }
    expect(await restart()).toMatchObject([
      {
        says: expect.stringContaining(kept) as string,
        advice: expect.stringContaining('--leave-postgres') as string,
      },
    ])
    const rescuer = await started({ data: kept, leavePostgres: true })
    expect(await dataOf(rescuer, 'p/*')).toEqual(all)
    await rescuer.close()
    rmSync(kept, { recursive: true })
    expect(await restart()).toEqual([])
  },
)

test('a file that a failover has lost is reported, also if a follower has changed its entry since', async () => {
  const [name, backup] = [newName(), newName()]
  const office = await serverOn(postgres.url, { name, data: scratchDir() })
  const shop = await started({ data: scratchDir(), leader: office.url })
  await copyStore(postgres.url, name, backup)
  for (const path of ['articles/lamp', 'articles/desk']) await stored(office, path)
  await expect.poll(() => shop.state.list('articles/*')).toHaveLength(2)
  await shop.state.patch('articles/desk', { sold: true })
  const door = await stored(shop, 'checks/door')
  await arrives(office, 'checks/door', door)
  await sql(postgres.url, `DELETE FROM skerry.files WHERE store = '${name}'`)
  await copyStore(postgres.url, backup, name)
  const named = () => office.status().fleet[0]!.findings!.find(({ kind }) => kind === 'lost-files')
  await expect.poll(() => named()?.paths).toEqual(['articles/desk', 'articles/lamp'])
  await arrives(office, 'checks/door', door)
})

describe('the view skerry.entries', () => {
  const shown = (...names: string[]) =>
    sql(
      postgres.url,
      `SELECT * FROM skerry.entries WHERE store IN ('${names.join("', '")}') ORDER BY store, path`,
    )

  test('shows the entries of all stores, and no deleted one', async () => {
    const rows = []
    for (const store of ['north', 'south']) {
      const node = await started({
        postgres: postgres.url,
        postgresName: store,
        data: scratchDir(),
      })
      const { created } = await node.state.text.set('sales/1', `{"in":"${store}"}`)
      await node.state.set('sales/2', 2)
      await node.state.delete('sales/2')
      rows.push({
        store,
        path: 'sales/1',
        created: `${created}`,
        updated: '0',
        origin: node.id,
        data: { in: store },
      })
    }
    expect(await shown('north', 'south')).toEqual(rows)
  })

  test("accepts JSON that jsonb can't hold and the longest paths, and the store keeps them exactly", async () => {
    const long = Array.from({ length: 1000 }, (_, n) =>
      String.fromCharCode(0x4e00 + ((n * 7919) % 20_000)),
    ).join('')
    const cases: [path: string, text: string, inView: unknown][] = [
      ['p/1', String.raw`{"a":"x\u0000", "n":1}`, { a: 'x\ufffd', n: 1 }],
      [
        'p/2',
        String.raw`["\ud800","\uDC00","\ud83d\ude00","\\u0000"]`,
        ['\ufffd', '\ufffd', '😀', '\\u0000'],
      ],
      ['p/3', '[1e-999999]', null],
      [`p/${long}1`, '1', 1],
      [`p/${long}2`, '2', 2],
    ]
    const name = newName()
    const a = await serverOn(postgres.url, { name })
    for (const [path, text] of cases) await a.store.write([{ path, decide: () => text }])
    expect(await shown(name)).toMatchObject(cases.map(([path, , data]) => ({ path, data })))
    const b = await serverOn(postgres.url, { name })
    for (const [path, text] of cases) expect((await b.state.text.get(path))!.data).toBe(text)
  })

  test('hides what a large delete covers, and the next server finishes that delete', async () => {
    const name = newName()
    const first = await serverOn(postgres.url, { name })
    for (const path of ['a.b/1', 'a.b/1/2', 'axb/1']) await first.state.set(path, 1)
    await first.close()
    const engine = await openPostgresEngine(
      machineEnv,
      resolveSettings(postgres.url, { name, timeoutMs }),
    )
    await engine.write([rangeDeleteOp({ pattern: 'a.b/*', seq: 3, stamp: machineEnv.now() })])
    await engine.close()
    expect(await shown(name)).toMatchObject([{ path: 'a.b/1/2' }, { path: 'axb/1' }])
    await serverOn(postgres.url, { name })
    const left = `SELECT FROM skerry.records WHERE store = '${name}' AND (pattern > '' OR path = 'a.b/1')`
    await expect.poll(() => sql(postgres.url, left)).toEqual([])
  })
})

test('one server reverts what the other has written by mistake', async () => {
  const { a, b } = await pair({ history: { 'stock/*': 5 } })
  for (const path of ['stock/lamp', 'stock/rug']) await a.state.set(path, { price: 10, left: 9 })
  const { updated: since } = await a.state.set('stock/lamp', { price: 1 })
  await a.state.delete('stock/rug')
  const { updated: until } = await a.state.add('stock/lamp', { left: -1 })
  const mistake = { since, until }
  await b.state.text.parts.reverter.page({ pattern: 'stock/*', mistake, isDryRun: false })
  await expect
    .poll(() => dataOf(a, 'stock/*'))
    .toEqual({ 'stock/lamp': { price: 10, left: 8 }, 'stock/rug': { price: 10, left: 9 } })
})
