import { expect, test } from 'vitest'
import { type Env, NS_PER_MS } from '../../src/core/env.ts'
import {
  type JournalPage,
  SAMPLE_MS,
  SAMPLES_KEPT_MS,
} from '../../src/features/dashboard/journal.ts'
import { type NodeReport, type PeerReport, readReport } from '../../src/core/fleet/report.ts'
import { overviewOf } from '../../src/features/status/overview.ts'
import {
  MAX_CONFLICTS,
  MAX_VALUE_CHARACTERS,
} from '../../src/features/dashboard/server/journal/conflicts.ts'
import { MAX_INCIDENTS, RELINK_MS } from '../../src/features/dashboard/server/journal/incidents.ts'
import {
  Journal,
  SAVE_INTERVAL_MS,
  SURVEY_INTERVAL_MS,
} from '../../src/features/dashboard/server/journal/journal.ts'
import { Inspector } from '../../src/features/dashboard/server/inspector.ts'
import { silent } from '../../src/server/log.ts'
import { State } from '../../src/state/state.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { failure, runningNode } from '../server/running.ts'

/** The journal of an office in simulated time. A test sets the reports that it sees. */
async function office() {
  const env = new VirtualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'office' })
  const state = new State({ store, env, filters: { 'sessions/*': { ttlMs: 1000 } } })
  const now = (): number => Number(env.now() / NS_PER_MS)
  const seen = {
    peers: [] as PeerReport[],
    others: [] as NodeReport[],
    disk: 'ok' as 'ok' | 'full',
  }
  const status = () => ({
    ...{ id: 'office', version: '', leads: true, disk: seen.disk },
    fleet: [
      { id: 'office', version: '', madeMs: now(), peers: seen.peers, disk: { state: seen.disk } },
      ...seen.others,
    ],
    sync: { withheld: 0, links: [], waiting: [], peers: [] },
    pivot: { nodes: [], leaders: [] },
  })
  const pass = async (ms: number): Promise<void> => {
    env.advance(ms)
    for (let turn = 0; turn < 10; turn++) {
      await new Promise(setImmediate)
      env.advance(0)
    }
  }
  let run = 0
  /** Starts a journal. The timers of the one before stop, as in a crash. */
  const start = async (): Promise<Journal> => {
    const mine = ++run
    const own: Env = {
      ...{
        now: () => env.now(),
        monotonicMs: () => env.monotonicMs(),
        random: () => env.random(),
        hash: env.hash,
      },
      setTimer: (ms, callback) =>
        env.setTimer(ms, () => void Promise.resolve().then(() => mine === run && callback())),
    }
    const journal = new Journal({
      store,
      env: own,
      logger: silent,
      inspector: new Inspector(state.parts),
      status,
    })
    journal.start()
    await journal.refresh()
    await pass(0)
    return journal
  }
  return { store, state, seen, status, now, pass, start }
}

function incidentsOf(journal: Journal): string[] {
  const { incidents } = journal.incidents.between(0, Infinity)
  return incidents.map(
    ({ node, kind, fromMs, toMs }) =>
      `${node} ${kind} ${toMs === undefined ? 'still' : toMs - fromMs}`,
  )
}

test('each outage is an incident of its own, also one between two surveys', async () => {
  const { seen, now, pass, start } = await office()
  seen.peers = [{ id: 'shop', linked: true, sinceMs: now() }]
  const journal = await start()
  const leftMs = now() + 100
  seen.peers = [{ id: 'shop', linked: false, sinceMs: leftMs }]
  await pass(SURVEY_INTERVAL_MS)
  expect(incidentsOf(journal)).toEqual(['shop away still'])
  seen.peers = [{ id: 'shop', linked: true, endedMs: leftMs, sinceMs: leftMs + 7000 }]
  await pass(SURVEY_INTERVAL_MS)
  seen.peers = [{ id: 'shop', linked: true, endedMs: now() + 1000, sinceMs: now() + 3000 }]
  await pass(SURVEY_INTERVAL_MS)
  await pass(SURVEY_INTERVAL_MS)
  expect(incidentsOf(journal)).toEqual(['shop away 7000', 'shop away 2000'])
  seen.peers = []
  await pass(RELINK_MS)
  expect(incidentsOf(journal).at(-1)).toBe('shop left 0')
})

test('a restart keeps the past, and counts only the peers as away that do not return', async () => {
  const { seen, now, pass, start } = await office()
  const linked = (...ids: string[]): void => {
    seen.peers = ['a', 'b', 'c'].map((id) => ({ id, linked: ids.includes(id), sinceMs: now() }))
  }
  linked('a', 'b', 'c')
  const first = await start()
  linked('b', 'c')
  await first.stop()
  linked()
  await pass(90_000)
  const second = await start()
  linked('b')
  await pass(RELINK_MS)
  expect(incidentsOf(second)).toEqual(['a away still', 'office stopped 90000', 'c away still'])
  await pass(SAVE_INTERVAL_MS)
  await pass(20_000)
  expect(incidentsOf(await start()).slice(3)).toEqual(['office crashed 20000'])
})

test('a full disk is saved once there is room, and the restart of a peer is noticed', async () => {
  const { store, seen, now, pass, start } = await office()
  const report = () => ({ id: 'shop', version: '', madeMs: now(), startedMs: now(), peers: [] })
  seen.peers = [{ id: 'shop', linked: true }]
  seen.others = [report()]
  await start()
  seen.disk = 'full'
  await pass(SURVEY_INTERVAL_MS)
  expect(await store.notes('journal/')).toEqual([])
  seen.disk = 'ok'
  seen.others = [report()]
  await pass(30_000)
  expect(incidentsOf(await start()).slice(0, 2)).toEqual([
    'office disk-full 30000',
    'shop restarted 0',
  ])
})

test('samples count writes and keep the worst figures; of a node out of sight nothing is known', async () => {
  const { state, seen, status, pass, start } = await office()
  const depot = { id: 'depot', linked: false, missing: 9 }
  seen.peers = [{ id: 'shop', linked: true, clockOffsetMs: -70_000 }, depot]
  seen.others = [{ id: 'depot', version: '', madeMs: 0, peers: [{ id: 'van', linked: true }] }]
  const journal = await start()
  await state.set('a', '1')
  await state.set('b', '1')
  seen.peers = [
    { id: 'shop', linked: true, clockOffsetMs: 2000 },
    { ...depot, clockOffsetMs: 0 },
  ]
  await pass(SURVEY_INTERVAL_MS)
  expect(journal.samples.between(0, Infinity)[0]!.nodes).toEqual([
    ['office', 2, 0, null, 0],
    ['depot', null, 9, null, null],
    ['shop', 0, 0, null, -70],
    ['van', null, null, null, null],
  ])
  expect(overviewOf(status()).nodes[3]).toMatchObject({
    id: 'van',
    missing: undefined,
    clockOffsetMs: undefined,
  })
})

test('the journal is bounded in the store, and says from when on it is complete', async () => {
  const { store, seen, now, pass, start } = await office()
  const journal = await start()
  const beganMs = now()
  const version = (path: string, data: string) => ({
    path,
    data,
    created: 1n,
    updated: 0n,
    origin: 'shop',
  })
  const conflict = (path: string, data: string): void =>
    journal.noteConflict({ winner: version(path, '1'), loser: version(path, data) })
  for (let round = 0; round < MAX_CONFLICTS + 5; round++) {
    seen.peers = Array.from({ length: 24 }, (_, n) => ({ id: `shop${n}`, linked: round % 2 === 0 }))
    conflict('a', '2')
    await pass(SAMPLE_MS)
  }
  conflict('large', '1'.repeat(MAX_VALUE_CHARACTERS + 1))
  conflict('sessions/1', '2')
  await journal.stop()
  expect(await store.notes('journal/incidents/')).toHaveLength(MAX_INCIDENTS)
  expect(await store.notes('journal/samples/')).toHaveLength(SAMPLES_KEPT_MS / SAMPLE_MS)
  expect(await store.notes('journal/conflicts/')).toHaveLength(MAX_CONFLICTS)
  expect(new Map(journal.incidents.between(0, 0).nodes).get('shop0')).toBeGreaterThan(
    beganMs + 80 * SAMPLE_MS,
  )
  const last = [...journal.conflicts.records.values()].slice(-3)
  expect(last.map(({ loser }) => loser.data)).toEqual(['2', undefined, undefined])
})

test('the journal is read a day at a time', async () => {
  const { url, id } = await runningNode()
  const page = (await (await fetch(`${url}/?api=journal`)).json()) as JournalPage
  expect(page).toMatchObject({
    fromMs: page.toMs - 86_400_000,
    incidents: [],
    nodes: [[id, expect.any(Number)]],
  })
  // A form sends its empty fields too.
  const blank = (await (await fetch(`${url}/?api=journal&from=&to=`)).json()) as JournalPage
  expect(blank.toMs - blank.fromMs).toBe(86_400_000)
  for (const range of ['from=1', 'from=9&to=8', 'to=yesterday']) {
    expect(await failure(await fetch(`${url}/?api=journal&${range}`))).toEqual({
      status: 400,
      code: 'SKERRY_RANGE_INVALID',
    })
  }
})

test.each([
  ['https://shop3.example:8800', true],
  ['http://[::1]:1', true],
  ['javascript:alert(1)', false],
  ['http://shop3.example/path', false],
])('the address %s in the report of a node is taken: %s', (url, isTaken) => {
  expect(readReport(JSON.stringify({ id: 'a', madeMs: 1, peers: [], url }))?.url).toBe(
    isTaken ? url : undefined,
  )
})
