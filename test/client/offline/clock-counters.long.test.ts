import { expect, onTestFinished, test } from 'vitest'
import { SyncStatus } from '../../../src/client/status.ts'
import { system } from '../../../src/client/system.ts'
import { type Entry, timestampOf } from '../../../src/core/entry.ts'
import { NS_PER_MS } from '../../../src/core/env.ts'
import { fieldsIn } from '../../../src/core/json.ts'
import { doubtfulCounts } from '../../../src/core/merge/merge.ts'
import { baseText } from '../../../src/core/write-base.ts'
import { readDelivery, resultsJson } from '../../../src/state/writes/client-write.ts'
import { said } from '../../store/suite/scene.ts'
import { runningNode } from '../../server/running.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { firstSeed, runCount } from '../../support/tiers.ts'
import { openOutbox, storeOn } from './outboxes.ts'
import { HELLO } from '../greeting.ts'

// A shop's clock goes wrong while its link is down. Its tills A and B and the office sell and take stock at random.
// Each counter has its own history, and is compared with the result of its writes in their real order.

const PATHS = Array.from({ length: runCount(12, { long: 40, soak: 150 }) }, (_, at) => `p${at}`)
const OUTAGES = ['plain', 'with waiting writes', 'with the clock set right'] as const

type Node = Awaited<ReturnType<typeof runningNode>>
type Till = Awaited<ReturnType<typeof tillAt>>
type Op = 'add' | 'patch' | 'set'
type Writer = 'A' | 'B' | 'office'
/** The writes of one counter by phase, one for each round. */
type Script = Record<string, `${Writer}.${Op}`[]>

const MIXED: Op[] = ['add', 'add', 'add', 'add', 'patch', 'set']
const EVERYONE: Writer[] = ['A', 'A', 'B', 'B', 'office']

class WrongEnv extends ManualEnv {
  aheadNs = 0n

  override now(): bigint {
    return super.now() + this.aheadNs
  }
}

async function tillAt(shop: Node, name: string, env: ManualEnv) {
  const status = new SyncStatus(() => Promise.resolve(), false)
  const clock = { aheadMs: 0 }
  const nowMs = () => Number(env.now() / NS_PER_MS) + clock.aheadMs
  const outbox = await openOutbox(storeOn(), {
    platform: { ...system, nowMs, monotonicMs: () => env.monotonicMs() },
    ...{ name, status, reconnect: () => undefined, changed: () => undefined },
    async ask(fields) {
      const asked = fieldsIn(`{${fields}}`)
      const client = JSON.parse(asked.get('client')!) as string
      const items = readDelivery(asked.get('data')!)
      return resultsJson(await shop.state.text.deliver(client, items), items, new Map())
    },
  })
  onTestFinished(() => outbox.close())
  const offlineCopy = new Map<string, Entry>()
  const read = async (path: string) => offlineCopy.get(path) ?? (await shop.store.read(path))!
  return {
    clock,
    overruled: () => status.state.overruled.map(({ write }) => write.path),
    async connect() {
      offlineCopy.clear()
      await outbox.opened({ ...HELLO, node: 'shop', time: shop.store.time() })
      await expect.poll(() => status.state.pending, { interval: 1 }).toBe(0)
    },
    async disconnect() {
      for (const path of PATHS) offlineCopy.set(path, await read(path))
      outbox.lost()
    },
    async write(op: Op, path: string, n: number) {
      const [entry, data] = [await read(path), { n }]
      const seen = timestampOf(entry)
      const base = baseText(seen, JSON.parse(entry.data!), op === 'patch' ? data : undefined, [])!
      await outbox.write([{ op, path, data }], undefined, [seen], op === 'add' ? [] : [base])
    },
  }
}

/** Returns a function that exchanges the new versions of two nodes, and adds their conflicts to `reported`. */
function linkOf(shop: Node, office: Node, reported: Set<string>) {
  const known = new Set<string>()
  const acknowledged = new Map<Node, number>()
  const send = async (from: Node, to: Node) => {
    const entries = []
    for (const path of PATHS) {
      const entry = await from.store.newest(path)
      if (!entry) continue
      const version = [path, timestampOf(entry), entry.origin, entry.data].join()
      if (!known.has(version)) entries.push(entry)
      known.add(version)
    }
    acknowledged.set(from, from.store.seq)
    await from.store.saveAcknowledgements([said(to.store.nodeId, '**', from.store.seq)])
    const merged = await to.store.merge(entries, { peer: from.store.nodeId })
    const conflicts = merged.contests.filter(
      ({ isCertain, seq }) => isCertain || seq > (acknowledged.get(to) ?? 0),
    )
    for (const { loser } of [...conflicts, ...(merged.deviceConflicts ?? [])])
      reported.add(loser.path)
  }
  return async () => {
    for (let round = 0; round < 2; round++) await send(shop, office).then(() => send(office, shop))
  }
}

/** Plays an outage with a script or random writes of the kinds `ops`, and returns the office's counters afterwards. */
async function play(
  aheadMin: number,
  outage: (typeof OUTAGES)[number],
  ops: Op[],
  { script, beforeSync }: { script?: Script; beforeSync?: (tillB: Till) => Promise<void> } = {},
) {
  let seed = firstSeed(7)
  const pick = <T>(list: T[]) => list[(seed = (seed * 48_271) % 2_147_483_647) % list.length]!
  const [shopEnv, env] = [new WrongEnv(1), new ManualEnv(2)]
  const pass = (ms: number) => [shopEnv, env].forEach((each) => each.advance(ms))
  const reported = new Set<string>()
  const start = (id: string, on: ManualEnv) =>
    runningNode({ id, onDeviceConflict: ({ loser }) => void reported.add(loser.path) }, on)
  const [shop, office] = [await start('shop', shopEnv), await start('office', env)]
  const sync = linkOf(shop, office, reported)
  const tills = { A: await tillAt(shop, 'A', env), B: await tillAt(shop, 'B', env) }
  const connectBoth = () => tills.A.connect().then(() => tills.B.connect())
  const counters = (script ? PATHS.slice(0, 1) : PATHS).map((path) => ({
    path,
    expected: 0,
    history: '',
  }))
  let stock = 0
  const phase = async (name: string, rounds: number, writers = EVERYONE, kinds = ops) => {
    for (const counter of counters) counter.history += ` | ${name}:`
    for (let round = 0; round < rounds; round++) {
      pass(100_000)
      for (const counter of counters) {
        const scripted = script?.[name]?.[round]?.split('.') as [Writer, Op] | undefined
        if (script ? !scripted : pick([false, true])) continue
        pass(3)
        const [writer, op] = scripted ?? [pick(writers), pick(kinds)]
        const n = op === 'add' ? 1 : (stock += 100)
        counter.expected = op === 'add' ? counter.expected + n : n
        counter.history += ` ${writer}.${op}`
        if (writer === 'office') await office.state[op](counter.path, { n })
        else await tills[writer].write(op, counter.path, n)
      }
    }
    pass(100_000)
  }

  for (const path of PATHS) await office.state.set(path, { n: 0 })
  await sync()
  pass(86_400_000)
  await connectBoth()
  await phase('linked', 3, ['A', 'B'], MIXED)
  await sync()
  for (const till of [tills.A, tills.B]) await till.disconnect()
  if (outage === 'with waiting writes') await phase('shop off', 2)
  shopEnv.aheadNs = BigInt(aheadMin * 60_000) * NS_PER_MS
  await tills.A.connect()
  await phase('A back', 2, ['A', 'A', 'office'])
  await tills.B.connect()
  await phase('B back', 3)
  if (outage === 'with the clock set right') {
    shopEnv.aheadNs = 0n
    await connectBoth()
    await phase('clock right', 2)
  } else shop.store.correctClock(-shopEnv.aheadNs)
  await shop.store.restamp()
  await beforeSync?.(tills.B)
  await sync()
  await connectBoth()

  for (const path of [...tills.A.overruled(), ...tills.B.overruled()]) reported.add(path)
  return Promise.all(
    counters.map(async ({ path, expected, history }) => {
      const entry = (await office.store.newest(path))!
      const error = (JSON.parse(entry.data!) as { n: number }).n - expected
      const isUncertain = doubtfulCounts(entry).length > 0
      return { history, error, isUncertain, isReported: isUncertain || reported.has(path) }
    }),
  )
}

const WRONG_CLOCKS = [120, -180].flatMap((min) => OUTAGES.map((outage) => [min, outage] as const))

test.each(WRONG_CLOCKS)(
  'each counter is right or reported after a clock error of %i min in an outage (%s)',
  async (aheadMin, outage) => {
    const counters = await play(aheadMin, outage, MIXED)
    const silent = counters.filter(({ error, isReported }) => error !== 0 && !isReported)
    expect(silent).toEqual([])
  },
)

test.each(WRONG_CLOCKS)(
  'sales alone are right and certain after a clock error of %i min in an outage (%s)',
  async (aheadMin, outage) => {
    const counters = await play(aheadMin, outage, ['add'])
    expect(counters.filter(({ error, isUncertain }) => error !== 0 || isUncertain)).toEqual([])
  },
)

test('with right clocks, each counter is right and certain after an outage', async () => {
  const counters = await play(0, 'with waiting writes', MIXED)
  expect(counters.filter(({ error, isUncertain }) => error !== 0 || isUncertain)).toEqual([])
})

test("a waiting stocktake that is set back to a slow shop's time makes its counter uncertain", async () => {
  const script: Script = { 'shop off': ['office.add', 'B.set'], 'A back': ['A.add'] }
  expect(await play(-180, 'with waiting writes', [], { script })).toMatchObject([
    { isUncertain: true },
  ])
})

test('the counter becomes uncertain although the till sets back another write later', async () => {
  const script: Script = { 'shop off': ['office.add', 'B.set'], 'A back': ['A.add'] }
  const beforeSync = async (till: Till) => {
    await till.connect()
    await till.disconnect()
    till.clock.aheadMs = 3_600_000
    await till.write('set', PATHS[1]!, 1)
    await till.connect()
  }
  const counters = await play(-180, 'with waiting writes', [], { script, beforeSync })
  expect(counters).toMatchObject([{ isUncertain: true }])
})

test("a peer's stocktake just after a fast clock was set right makes its counter uncertain", async () => {
  const script: Script = {
    linked: ['B.add'],
    'B back': ['B.add'],
    'clock right': ['office.patch', 'B.add'],
  }
  expect(await play(120, 'with the clock set right', [], { script })).toMatchObject([
    { isUncertain: true },
  ])
})
