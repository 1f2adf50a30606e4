import { expect } from 'vitest'
import { SyncStatus } from '../../../src/client/status.ts'
import { system } from '../../../src/client/system.ts'
import { type Entry, timestampOf } from '../../../src/core/entry.ts'
import { NS_PER_MS } from '../../../src/core/env.ts'
import { fieldsIn } from '../../../src/core/json.ts'
import { doubtfulCounts } from '../../../src/core/merge/merge.ts'
import { createServer, type Server, type ServerOptions } from '../../../src/index.ts'
import { readDelivery, resultsJson } from '../../../src/state/writes/client-write.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { openOutbox, storeOn, withoutCausality } from './outboxes.ts'
import { HELLO } from '../greeting.ts'

// A write waits on a till while its shop's clock is corrected, and competes with one other write. The till has no copy
// of the entry, so its own check for conflicts reports nothing.

export const SITUATIONS = combinations({
  offMin: [10, -10],
  client: ['current', '0.5.0'],
  tillClock: ['right', 'as wrong', 'corrected too'],
  awayMin: [2, 30],
  to: ['the shop', 'the office before the merge', 'the office after the merge'],
  rival: ['a till', 'a 0.5.0 till', 'the shop', 'the office'],
})

const PAIRS = combinations({
  waiting: ['set', 'patch', 'add'],
  order: ['before', 'after'],
  competing: ['set', 'patch', 'add'],
  // Whether the node that takes the waiting write then makes an addition of its own.
  ending: ['idle', 'selling'],
}).map((pair) => ({ ...pair, path: Object.values(pair).join('-') }))

const [INITIAL, WAITING, COMPETING, LAST] = [1, 20, 300, 4000]

export type Situation = (typeof SITUATIONS)[number]

export interface Result {
  /** Names the two writes and their real order, the waiting one first: `add-after-patch-idle`. */
  readonly path: string
  readonly value: number
  readonly isRight: boolean
  readonly isReported: boolean
}

function combinations<const T extends Record<string, readonly unknown[]>>(choices: T) {
  return Object.entries(choices).reduce<object[]>(
    (rows, [name, values]) =>
      rows.flatMap((row) => values.map((value) => ({ ...row, [name]: value }))),
    [{}],
  ) as { [Name in keyof T]: T[Name][number] }[]
}

function rightValue({ waiting, order, competing, ending }: (typeof PAIRS)[number]): number {
  const writes = [[waiting, WAITING] as const, [competing, COMPETING] as const]
  if (order === 'after') writes.reverse()
  return (
    writes.reduce((value, [op, n]) => (op === 'add' ? value + n : n), INITIAL) +
    (ending === 'selling' ? LAST : 0)
  )
}

class WrongEnv extends ManualEnv {
  offMs = 0

  override now(): bigint {
    return super.now() + BigInt(this.offMs) * NS_PER_MS
  }
}

/** Lists the pairs that have ended with a wrong value and no report. */
export function silentErrors(results: readonly Result[]): string[] {
  return results.flatMap(({ path, value, isRight, isReported }) =>
    isRight || isReported ? [] : `${path}: ${value}`,
  )
}

export const TITLE =
  '$offMin min off, $client client whose clock is $tillClock, after $awayMin min to $to, against $rival'

/** Plays each pair of writes on its own entry. */
export async function play(situation: Situation, create = createServer): Promise<Result[]> {
  const { offMin, client, tillClock, awayMin, to, rival } = situation
  const [shopEnv, officeEnv, tillEnv] = [new WrongEnv(1), new WrongEnv(2), new WrongEnv(3)]
  const pass = (min: number) =>
    [shopEnv, officeEnv, tillEnv].forEach((env) => env.advance(min * 60_000))
  const reported = new Set<string>()
  const options: ServerOptions = {
    port: 0,
    memory: true,
    onDeviceConflict: ({ loser }) => void reported.add(loser.path),
  }
  const shop = await create({ ...options, id: 'shop' }, shopEnv)
  const office = await create({ ...options, id: 'office' }, officeEnv)
  const send = link(reported)
  const till = tillOn(tillEnv, client)
  try {
    for (const { path } of PAIRS) await office.state.set(path, { n: INITIAL })
    await send(office, shop)
    pass(30)
    shopEnv.offMs = offMin * 60_000
    if (tillClock !== 'right') tillEnv.offMs = shopEnv.offMs
    await shop.state.set('opened', true)
    const outbox = await till.start(shop)
    outbox.lost()
    const queue = async (when: string) => {
      for (const { waiting, path } of PAIRS.filter(({ order }) => order === when))
        await outbox.write([{ op: waiting, path, data: { n: WAITING } }])
    }
    await queue('before')
    pass(2)
    await compete(rival, rival === 'the office' ? office : shop)
    pass(2)
    await queue('after')
    outbox.close()

    shopEnv.offMs = 0
    if (tillClock === 'corrected too') tillEnv.offMs = 0
    await shop.store.restamp()
    if (to !== 'the office before the merge')
      await send(shop, office).then(() => send(office, shop))
    pass(awayMin)
    const target = to === 'the shop' ? shop : office
    const restarted = await till.start(target)
    await expect.poll(() => till.status.state.pending, { interval: 1 }).toBe(0)
    restarted.close()
    pass(1)
    for (const { path, ending } of PAIRS)
      if (ending === 'selling') await target.state.add(path, { n: LAST })
    for (const { write } of till.status.state.overruled) reported.add(write.path)
    // The office merges first, so the shop never sees a write that loses there.
    for (let round = 0; round < 2; round++) await send(shop, office).then(() => send(office, shop))

    const results: Result[] = []
    for (const pair of PAIRS) {
      const { path } = pair
      const entry = (await office.store.newest(path))!
      expect((await shop.store.newest(path))!.data).toBe(entry.data)
      const { n: value } = JSON.parse(entry.data!) as { n: number }
      const isReported = reported.has(path) || doubtfulCounts(entry).length > 0
      results.push({ path, value, isRight: value === rightValue(pair), isReported })
    }
    return results
  } finally {
    await Promise.all([shop.close(), office.close()])
  }
}

async function compete(rival: Situation['rival'], node: Server): Promise<void> {
  for (const [at, { competing: kind, path }] of PAIRS.entries()) {
    if (rival.endsWith('till')) {
      const [stamp, step] = [node.store.time() + BigInt(at), rival === 'a till' ? 0n : undefined]
      const data = `{"n":${COMPETING}}`
      await node.state.text.deliver('c'.repeat(32), [{ kind, path, data, stamp, step }])
    } else await node.state[kind](path, { n: COMPETING })
  }
}

/** Merges one node's new versions into another. Like a link, it ignores conflicts with versions that the sender had. */
function link(reported: Set<string>) {
  const sent = new Map<Server, number>()
  const known = new Set<string>()
  const nameOf = (entry: Entry) => `${entry.path} ${timestampOf(entry)} ${entry.origin}`
  return async (from: Server, to: Server): Promise<void> => {
    const all = await Promise.all(PAIRS.map(async ({ path }) => (await from.store.newest(path))!))
    const entries = all.filter((entry) => !known.has(nameOf(entry)))
    for (const entry of entries) known.add(nameOf(entry))
    sent.set(from, from.store.seq)
    const { contests, deviceConflicts = [] } = await to.store.merge(entries, {
      peer: from.store.nodeId,
    })
    for (const { loser } of deviceConflicts) reported.add(loser.path)
    for (const { loser, seq, isCertain } of contests)
      if (isCertain || seq > (sent.get(to) ?? 0)) reported.add(loser.path)
  }
}

function tillOn(env: ManualEnv, client: Situation['client']) {
  const storage = storeOn()
  const status = new SyncStatus(() => Promise.resolve(), false)
  const platform = {
    ...system,
    nowMs: () => Number(env.now() / NS_PER_MS),
    monotonicMs: () => env.monotonicMs(),
  }
  const start = async ({ state, store }: Server) => {
    const outbox = await openOutbox(storage, {
      ...{ platform, name: 'till', status, reconnect: () => undefined, changed: () => undefined },
      async ask(fields) {
        const asked = fieldsIn(`{${fields}}`)
        const writes = asked.get('data')!
        const items = readDelivery(client === 'current' ? writes : withoutCausality(writes))
        const results = await state.text.deliver(JSON.parse(asked.get('client')!) as string, items)
        return resultsJson(results, items, new Map())
      },
    })
    // A client of 0.5.0 sets its writes back alike at every node.
    const node = client === 'current' ? store.nodeId : ''
    await outbox.opened({ ...HELLO, node, time: store.time() })
    return outbox
  }
  return { status, start }
}
