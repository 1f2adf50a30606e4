import { describe, expect, test, vi } from 'vitest'
import { type JournalPage, SAMPLE_MS } from '../../src/features/dashboard/journal.ts'
import { Inspector } from '../../src/features/dashboard/server/inspector.ts'
import { Incidents } from '../../src/features/dashboard/server/journal/incidents.ts'
import { Journal } from '../../src/features/dashboard/server/journal/journal.ts'
import { RecordLog } from '../../src/features/dashboard/server/journal/record-log.ts'
import { Samples } from '../../src/features/dashboard/server/journal/samples.ts'
import type { FleetNode, FleetOverview } from '../../src/features/status/overview.ts'
import { silent } from '../../src/server/log.ts'
import { State } from '../../src/state/state.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'

const opened = (env = new VirtualEnv()) => LocalStore.open(new MemoryEngine(), env, { nodeId: 'n' })

/** The node `n` and the given peers, which are linked and called `p` unless they say otherwise. */
function overview(nowMs: number, ...peers: Partial<FleetNode>[]): FleetOverview {
  const nodes = [{ id: 'n', startedMs: nowMs }, ...peers]
  return { nowMs, nodes: nodes.map((node) => ({ id: 'p', state: 'linked', ...node })) } as never
}

type Sighting = readonly [nowMs: number, peer?: Partial<FleetNode>]
const away = (sinceMs?: number) => ({ state: 'away', sinceMs }) as const
const failed = { disk: { state: 'failed', refusingSinceMs: 1500 } } as const

test.each<[string, Sighting[], string[]]>([
  ['a stranger is not tracked', [[70_000, { ...away(), isStranger: true }]], []],
  ['a node out of sight is not away', [[70_000, { state: 'far' }]], []],
  ['a peer has a minute to return after a start', [[60_999, away(0)]], []],
  ['an outage begins no earlier than this node', [[61_000, away(0)]], ['away 1000']],
  [
    'nor over a minute before the last overview',
    [
      [90_000, {}],
      [95_000, away(0)],
    ],
    ['away 30000'],
  ],
  [
    'nor in the future',
    [
      [2000, {}],
      [3000, away(9000)],
    ],
    ['away 3000'],
  ],
  [
    'an outage ends when its link began, but not in the future',
    [
      [2000, {}],
      [3000, away()],
      [4000, { sinceMs: 9000 }],
    ],
    ['away 3000 4000'],
  ],
  [
    'an outage does not end before it began',
    [
      [2000, {}],
      [3000, away()],
      [2500, {}],
    ],
    ['away 3000 3000'],
  ],
  ['a gap below a second is no outage', [[5000, { endedMs: 2000, sinceMs: 2999 }]], []],
  ['a gap of a second is one', [[5000, { endedMs: 2000, sinceMs: 3000 }]], ['away 2000 3000']],
  ['a gap that began before this node is none', [[5000, { endedMs: 999, sinceMs: 3000 }]], []],
  [
    "a restart is dated by this node's clock, and not in the future",
    [
      [2000, { startedMs: 1 }],
      [5000, { startedMs: 9000, clockOffsetMs: 6000 }],
      [5500, {}],
      [6000, { startedMs: 9000 }],
      [7000, { startedMs: 9500 }],
    ],
    ['restarted 3000 3000', 'restarted 7000 7000'],
  ],
  [
    'a failed disk stays so until it is known to be well',
    [
      [2000, failed],
      [3000, {}],
      [4000, { disk: { state: 'ok' } }],
    ],
    ['disk-failed 1500 4000'],
  ],
  [
    'a locked database is no failing disk',
    [
      [2000, { disk: { ...failed.disk, locked: true } }],
      [4000, { disk: { state: 'ok' } }],
    ],
    ['disk-locked 1500 4000'],
  ],
  [
    'a node that is forgotten leaves once, and its incidents end',
    [[2000, failed], [3000, away()], [4000], [70_000], [80_000]],
    ['disk-failed 1500 70000', 'away 3000 70000', 'left 70000 70000'],
  ],
])('%s', async (_, sightings, expected) => {
  const incidents = new Incidents(await opened())
  incidents.begin('n', 1000)
  for (const [nowMs, ...peer] of sightings) incidents.observe(overview(nowMs, ...(peer as [])))
  const all = incidents.between(0, Infinity).incidents
  expect(all.map(({ kind, fromMs, toMs = '' }) => `${kind} ${fromMs} ${toMs}`.trim())).toEqual(
    expected,
  )
})

test('a restart keeps since when each node is tracked, also if the clock went back', async () => {
  const store = await opened()
  const [first, second] = [new Incidents(store), new Incidents(store)]
  first.observe(overview(5000, {}))
  await first.save(false)
  await second.load()
  second.begin('n', 4000)
  expect(second.between(0, Infinity)).toEqual({
    nodes: ['n', 'p'].map((id) => [id, 5000]),
    incidents: [{ kind: 'crashed', node: 'n', fromMs: 4000, toMs: 4000 }],
  })
})

test('a log keeps its order and more records than one write holds, also after a failed save', async () => {
  const store = await opened()
  const [log, again] = [new RecordLog<number>(store, 'log'), new RecordLog<number>(store, 'log')]
  const numbers = Array.from({ length: 250 }, (_, n) => n)
  for (const n of numbers) log.add(7, n)
  vi.spyOn(store, 'saveNotes').mockRejectedValueOnce(new Error('full'))
  await expect(log.save()).rejects.toThrow('full')
  await log.save()
  await again.load()
  expect([...again.records.values()]).toEqual(numbers)
  again.trim(1)
  await again.save()
  expect(await store.notes('journal/')).toHaveLength(1)
})

describe('a sample', () => {
  test('counts a write for its origin, or else for the node that delivered it', async () => {
    const samples = new Samples(await opened(), 'n')
    const peers = [{}, { id: 'q', ...away() }]
    const write = (origin: string, from: string) => ({ entry: { origin }, from })
    for (const nowMs of [0, 1, 2]) {
      samples.observe(overview(nowMs, ...peers), 0)
      samples.count({ changes: [write('q', 'p'), write('till', 'p'), write('till', '')] } as never)
    }
    expect(samples.between(0, 0)[0]!.nodes.map(([, writes]) => writes)).toEqual([2, 2, 2])
  })

  test('has the events of its ten minutes, the worst lag and disk, and at most 250 nodes', async () => {
    const samples = new Samples(await opened(), 'n')
    const peer = (used: number, missing: number, behindMs: number) => {
      return { disk: { state: 'ok', used }, missing, behindMs } as const
    }
    samples.observe(overview(0, peer(0.5, 7, 3_600_000)), 3)
    samples.observe(overview(1, peer(0.4, 9, 0)), 5)
    samples.observe(overview(SAMPLE_MS - 1, away()), 6)
    samples.observe(overview(SAMPLE_MS, ...Array<object>(250).fill({})), 10)
    const [first, second] = samples.between(0, Infinity)
    expect([first!.events, first!.nodes[1]]).toEqual([6, ['p', 0, 7, 50, null]])
    expect([second!.events, second!.nodes.length]).toEqual([4, 250])
  })
})

describe('the journal', () => {
  async function recording(leads = true) {
    const env = new VirtualEnv()
    const store = await opened(env)
    const state = new State({ store, env })
    const seen = { leads, events: { puts: { acknowledged: 3 }, underReplicated: 0 } }
    const status = () => ({
      ...{ id: 'n', version: '', ...seen },
      fleet: [{ id: 'n', version: '', madeMs: Number(env.now() / 1_000_000n), peers: [] }],
      sync: { withheld: 0, links: [], waiting: [], peers: [] },
      pivot: { nodes: [], leaders: [] },
    })
    const logger = { ...silent, warn: vi.fn() }
    const journal = new Journal({
      store,
      env,
      logger,
      status,
      inspector: new Inspector(state.parts),
    })
    const saves = vi.spyOn(store, 'saveNotes')
    journal.start()
    const pass = (ms: number) => passTime(env, ms, 5000)
    const conflict = () => {
      const entry = { path: 'a', data: '1', created: 1n, updated: 0n, origin: 'p' }
      journal.noteConflict({
        winner: { ...entry, by: 'ada' },
        loser: { ...entry, via: 'q', data: null },
      })
    }
    return { env, store, seen, logger, journal, saves, pass, conflict }
  }

  test('saves news at the next overview, and otherwise every five minutes', async () => {
    const { journal, saves, pass, conflict } = await recording()
    const saved = async (ms: number) => (
      saves.mockClear(),
      await pass(ms),
      saves.mock.calls.length > 0
    )
    const history = [await saved(0), await saved(5000), await saved(295_000), await saved(5000)]
    conflict()
    expect([...history, await saved(5000)]).toEqual([false, true, false, true, true])
    expect(journal.samples.between(0, Infinity)).toMatchObject([{ events: 3 }])
  })

  test('is written only while its server leads, and leaves no timer', async () => {
    const { env, seen, journal, saves, pass } = await recording(false)
    await pass(10_000)
    await journal.refresh()
    expect([saves.mock.calls, journal.incidents.between(0, Infinity).nodes]).toEqual([[], []])
    seen.leads = true
    await pass(10_000)
    expect(saves).toHaveBeenCalled()
    seen.leads = false
    saves.mockClear()
    const timers = env.timers
    await journal.stop()
    expect([saves.mock.calls, env.timers]).toEqual([[], timers - 1])
  })

  test('warns once for each time that it fails to save', async () => {
    const { logger, saves, pass, conflict } = await recording()
    for (const warnings of [1, 2]) {
      saves.mockRejectedValue(new Error('broken'))
      conflict()
      await pass(15_000)
      saves.mockReset()
      await pass(5000)
      expect(logger.warn).toHaveBeenCalledTimes(warnings)
    }
  })

  test('keeps a conflict with its authors for 30 days', async () => {
    const { env, journal, conflict } = await recording()
    conflict()
    env.stepClock(30 * 86_400_000)
    await journal.refresh()
    expect([...journal.conflicts.records.values()]).toMatchObject([
      { winner: { by: 'ada', origin: 'p', data: '1' }, loser: { via: 'q', data: null } },
    ])
    env.stepClock(1)
    await journal.refresh()
    expect(journal.conflicts.records.size).toBe(0)
  })
})

test('a node that is closed and started again has stopped, and not crashed', async () => {
  const options = { id: 'n', memory: false, data: await directory() }
  const incidents = async () => {
    const node = await runningNode(options)
    const page = (await (await fetch(`${node.url}/?api=journal`)).json()) as JournalPage
    await node.close()
    return page.incidents
  }
  expect([await incidents(), await incidents()]).toMatchObject([[], [{ kind: 'stopped' }]])
})
