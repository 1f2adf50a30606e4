import { describe, expect, test, vi } from 'vitest'
import { SAMPLE_MS } from '../../src/features/dashboard/journal.ts'
import {
  ConflictLog,
  MAX_VALUE_CHARACTERS,
} from '../../src/features/dashboard/server/journal/conflicts.ts'
import { Incidents } from '../../src/features/dashboard/server/journal/incidents.ts'
import { RecordLog } from '../../src/features/dashboard/server/journal/record-log.ts'
import { Samples } from '../../src/features/dashboard/server/journal/samples.ts'
import {
  Matcher,
  MAX_SEARCHED_CHARACTERS,
} from '../../src/features/dashboard/server/pages/matcher.ts'
import { apiPage } from '../../src/features/dashboard/server/pages/pages.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

const opened = () => LocalStore.open(new MemoryEngine(), new VirtualEnv(), { nodeId: 'n' })
const entry = (path: string, ms = 1, data = '1') => ({
  path,
  created: BigInt(ms) * 1_000_000n,
  updated: 0n,
  origin: 'n',
  data,
})
const inspector = {
  originOf: () => 'n',
  isFiltered: () => false,
  history: { showsPast: () => true },
  shown: (one: object) => one,
  expires: (path: string) => path === 'brief',
}

describe('the journal', () => {
  test('keeps what changes while it loads or saves', async () => {
    const store = await opened()
    const log = new RecordLog<number>(store, 'log')
    for (const key of ['a', 'b']) log.set(key, 1)
    const saving = log.save()
    log.set('a', 2)
    log.delete('b')
    await saving
    await log.load()
    expect([[...log.records], log.hasUnsaved]).toEqual([[['a', 2]], true])
    await log.save()
    for (const key of ['b', 'c']) log.set(key, 1)
    for (const key of ['b', 'c']) log.delete(key)
    expect([log.hasUnsaved, (await store.notes('journal/')).length]).toEqual([false, 1])
  })

  test('shows the samples and incidents that touch a period', async () => {
    const store = await opened()
    const [samples, incidents] = [new Samples(store, 'n'), new Incidents(store)]
    for (const [n, state] of ['linked', 'away', 'linked', 'away'].entries()) {
      const overview = { nodes: [{ id: 'a', state }], nowMs: n * SAMPLE_MS } as never
      samples.observe(overview, 0)
      incidents.observe(overview)
    }
    const starts = (list: readonly { fromMs: number }[]) =>
      list.map(({ fromMs }) => fromMs / SAMPLE_MS)
    expect(starts(samples.between(SAMPLE_MS, 2 * SAMPLE_MS))).toEqual([1, 2])
    expect(starts(incidents.between(2 * SAMPLE_MS, 3 * SAMPLE_MS).incidents)).toEqual([1, 3])
    expect(starts(incidents.between(2 * SAMPLE_MS + 1, 3 * SAMPLE_MS - 1).incidents)).toEqual([])
  })

  test('keeps no data of a conflict that expires or is large', async () => {
    const log = new ConflictLog(await opened(), inspector as never)
    const sized = (length: number) => entry('a', 1, '1'.repeat(length))
    for (const loser of [
      entry('brief'),
      sized(MAX_VALUE_CHARACTERS),
      sized(MAX_VALUE_CHARACTERS + 1),
    ])
      log.note({ winner: loser, loser }, 1)
    expect([...log.records.values()].map(({ loser }) => 'data' in loser)).toEqual([
      false,
      true,
      false,
    ])
  })
})

test('a search is bounded, and its conditions skip what is too large', () => {
  const matcher = (filter: string) => new Matcher({ filter, group: '', page: 1, limit: 1 })
  expect(() => matcher('a'.repeat(1101))).toThrow(/at most/)
  const accepts = (length: number) => matcher('n<2').accepts('a', '{"n":1}'.padEnd(length))
  expect([accepts(MAX_SEARCHED_CHARACTERS), accepts(MAX_SEARCHED_CHARACTERS + 1)]).toEqual([
    true,
    false,
  ])
  expect(matcher('tea').excerpt('a', '"jam"')).toBeUndefined()
})

describe('a page', () => {
  const mayReadA = {
    name: 'ada',
    may: (verb: string, path: string) => verb === 'monitor' || path.startsWith('a/'),
  }

  function page(query: string, source: object) {
    const state = { assertOpen: vi.fn(), peek: vi.fn() }
    return apiPage(
      { state, inspector, env: new VirtualEnv(), ...source } as never,
      new URLSearchParams(query),
      mayReadA as never,
    )
  }

  test('of keys keeps to permissions and search also where read filters leave it no index', async () => {
    const keys = (_: string, { accepts }: { accepts: (path: string) => boolean }) =>
      ['a/1', 'a/2', 'b/1'].filter(accepts)
    const source = { state: { assertOpen: vi.fn(), peekKeys: keys }, inspector: { paths: vi.fn() } }
    expect(await page('api=keys&filter=1', source)).toMatchObject({ keys: ['a/1'], total: 1 })
  })

  test('of deleted entries keeps to its period, and parts bursts after two seconds', async () => {
    const all = [9000, 7000, 4999, 1000].map((ms) => ({
      path: `a/${ms}`,
      stamp: entry('', ms).created,
    }))
    const source = {
      inspector: { deletions: () => all, explain: () => ({ last: { entry: entry('a') } }) },
    }
    expect(await page('api=deleted&from=4999&to=7000', source)).toMatchObject({
      entries: [{ path: 'a/7000' }, { path: 'a/4999' }],
      bursts: [{ fromMs: 7000, toMs: 9000, count: 2 }],
    })
  })

  test('of the past keeps to its period and its glob', async () => {
    const side = { created: '1', updated: '0' }
    const records = [1, 2, 3].map((atMs) => ({
      atMs,
      path: `a/${atMs}/x`,
      winner: side,
      loser: side,
    }))
    const empty = { between: vi.fn() }
    const journal = {
      refresh: vi.fn(),
      nowMs: 9,
      conflicts: { records },
      samples: empty,
      incidents: empty,
    }
    expect(await page('api=journal&from=2', { journal })).toMatchObject({
      conflicts: [{ atMs: 2 }, { atMs: 3 }],
    })
    expect(await page('api=conflicts&filter=a/2/*', { journal })).toMatchObject({
      conflicts: [{ atMs: 2 }],
    })
  })

  test('of copies says of each peer that counts whether it has the entry, and what it had', async () => {
    const peer = (name: string, more = {}) => ({ peer: name, durable: true, endedMs: 5, ...more })
    const behind = [
      peer('away'),
      peer('linked', { linked: true, durable: false }),
      peer('early', { endedMs: 1 }),
    ]
    const peers = [
      peer('gone', { forgotten: true }),
      peer('tab', { durable: false }),
      peer('sender'),
      peer('other'),
      ...behind,
    ]
    const versions = [
      { kind: 'superseded', keptAt: entry('', 6).created, entry: entry('a/1', 2, '"old"') },
    ]
    const { copies } = (await page('api=copies&path=a/1', {
      state: { assertOpen: vi.fn(), peek: vi.fn(), history: () => ({ versions }) },
      store: { history: true, placed: () => ({ seq: 2, from: 'sender', entry: entry('a/1', 6) }) },
      status: () => ({ sync: { peers } }),
      positions: () => behind.map((one) => ({ peer: one.peer, key: 'a/*', position: 1 })),
    })) as { copies: { node: string; state: string; there?: { text: string } }[] }
    expect(copies.map(({ node, state, there }) => [node, state, there?.text])).toEqual([
      ['sender', 'has', undefined],
      ['other', 'unshared', undefined],
      ['away', 'lacks', '"old"'],
      ['linked', 'lacks', undefined],
      ['early', 'lacks', undefined],
    ])
  })
})
