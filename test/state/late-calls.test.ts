import { expect, test, vi } from 'vitest'
import { NS_PER_MS } from '../../src/core/env.ts'
import type { Reads } from '../../src/core/reads.ts'
import type { ValueWrite } from '../../src/state/values.ts'
import { readDelivery, resultsJson } from '../../src/state/writes/client-write.ts'
import { scene, type SceneOptions } from './scene.ts'

// A device has taken two parts out of a van by an action, and delivers that call a minute later.

const [ADA, BOB] = ['a'.repeat(32), 'b'.repeat(32)]
const COUNT: ValueWrite = { op: 'patch', path: 'van', data: { left: 28 } }
const TAKE: ValueWrite = { op: 'add', path: 'van', data: { left: -2 } }

interface Args {
  readonly reads?: string
  readonly writes: readonly ValueWrite[]
}

async function firm(options: SceneOptions = {}) {
  async function run(read: Reads, { reads, writes }: Args) {
    if (reads) await (reads.includes('*') ? read.list(reads) : read.get(reads))
    return writes
  }
  const made = await scene({ actions: { 'do/*': { run } }, versions: 5, ...options })
  const { state, store, values, pass } = made
  await values.set('van', { left: 30, taken: { all: 0 } })
  await pass(1000)
  const calledAt = store.time()
  await pass(60_000)
  async function deliver(client: string, stamp: bigint, write: string) {
    const items = readDelivery(`[{${write},"outbox":"${client}","after":0,"stamp":${stamp}}]`)
    return (JSON.parse(resultsJson(await state.deliver(client, items), items)) as object[])[0]
  }
  const callOf = (client: string, args: Args) =>
    `"kind":"set","path":"_skerry/call/do/${client}","data":${JSON.stringify(args)}`
  return {
    ...made,
    calledAt,
    deliver,
    callOf,
    deliverLate: (args: Args = { writes: [TAKE] }, more = '') =>
      deliver(ADA, calledAt, callOf(ADA, args) + more),
    van: async () => (await values.get<{ left: number }>('van'))!.data,
  }
}

type Firm = Awaited<ReturnType<typeof firm>>

const PATCH = '"kind":"patch","path":"van","data":{"left":28}'
const RAN = { outcome: 'overruled', ran: true }

test.for<[string, (firm: Firm) => Promise<unknown>]>([
  ['a patch', ({ values }) => values.patch('van', { left: 28 })],
  ['a batch', ({ values }) => values.batch([COUNT])],
  ['another device', ({ deliver, store }) => deliver(BOB, store.time(), PATCH)],
])('a count by %s covers the addition, which a repeat reports too', async ([, count]) => {
  const made = await firm()
  await count(made)
  expect(await made.deliverLate()).toEqual({ ...RAN, partly: true })
  expect(await made.deliverLate()).toEqual({ ...RAN, partly: true })
  expect(await made.van()).toMatchObject({ left: 28 })
})

test.for<[string, (firm: Firm) => Promise<unknown>]>([
  ['a transaction', ({ values }) => values.transaction(() => [COUNT])],
  ['a direct call', ({ values }) => values.push('do/*', { writes: [COUNT] })],
  [
    "another device's call",
    ({ deliver, callOf, store }) => deliver(BOB, store.time(), callOf(BOB, { writes: [COUNT] })),
  ],
  ['a set', ({ values }) => values.set('van', { left: 28 })],
  [
    'the revert of a mistaken count',
    async ({ values, state, env, pass }) => {
      await values.transaction(() => [COUNT])
      await pass(1000)
      const since = env.now()
      await values.patch('van', { left: 0 })
      await pass(1000)
      const mistake = { since, until: env.now() - 1n }
      await state.parts.reverter.page({ pattern: 'van', mistake, isDryRun: false })
    },
  ],
  [
    'the same device',
    ({ deliver, store }) => deliver('f'.repeat(16) + ADA.slice(16), store.time(), PATCH),
  ],
  ['a count before the call', ({ deliver, calledAt }) => deliver(BOB, calledAt - 1n, PATCH)],
  [
    'a count from a fast clock',
    ({ deliver, store }) => deliver(BOB, store.time() + 500n * NS_PER_MS, PATCH),
  ],
])('the addition counts on top of %s', async ([, assign]) => {
  const made = await firm()
  await assign(made)
  expect(await made.deliverLate()).toEqual(RAN)
  expect(await made.van()).toMatchObject({ left: 26 })
})

test.for<[string, Args]>([
  ['has read the entry', { reads: 'van', writes: [TAKE] }],
  ['has listed the entry', { reads: '*', writes: [TAKE] }],
  ['assigns the field itself', { writes: [COUNT, TAKE] }],
])('the addition counts on top of a count if the function %s', async ([, args]) => {
  const { values, deliverLate, van } = await firm()
  await values.patch('van', { left: 28 })
  expect(await deliverLate(args)).toEqual(RAN)
  expect(await van()).toMatchObject({ left: 26 })
})

test('the addition counts on top of a count that its device had seen, by a slow clock', async () => {
  const { values, deliverLate, van } = await firm()
  const { updated } = await values.patch('van', { left: 28 })
  expect(await deliverLate(undefined, `,"seen":${updated},"serial":1`)).toEqual(RAN)
  expect(await van()).toMatchObject({ left: 26 })
})

test('the addition counts on top of a count if a clock has been corrected since the call', async () => {
  const { values, deliverLate, van } = await firm()
  await values.patch('van', { left: 28 })
  expect(await deliverLate(undefined, ',"stepMs":120000')).toEqual(RAN)
  expect(await van()).toMatchObject({ left: 26 })
})

test('a covered addition is reported to each of two deliveries at once', async () => {
  const { values, state, store, calledAt, callOf } = await firm()
  await values.patch('van', { left: 28 })
  const json = `[{${callOf(ADA, { writes: [TAKE] })},"outbox":"${ADA}","after":0,"stamp":${calledAt}}]`
  const deliver = () => state.deliver(ADA, readDelivery(json), { caller: '', ended: new Set() })
  // The second finds the call new, and then its entry.
  const newest = store.newest.bind(store)
  let first: Promise<unknown> | undefined
  vi.spyOn(store, 'newest').mockImplementationOnce(async (path) => {
    await (first = deliver())
    return newest(path)
  })
  expect([await deliver(), await first]).toEqual([['partly-known'], ['partly']])
})

test("a device's next write goes above its call, though the node has given the effects that very time", async () => {
  const { store, deliver, callOf, van } = await firm()
  await deliver(ADA, store.time() + 500n * NS_PER_MS, callOf(ADA, { writes: [COUNT] }))
  const { updated } = (await store.read('van'))!
  await deliver(ADA, updated, '"kind":"patch","path":"van","data":{"left":5}')
  expect(await van()).toMatchObject({ left: 5 })
})

test('a count covers only its own field, also under a filter that assigns another', async () => {
  let writes = 0
  const write = (_path: string, data: unknown) => ({ ...(data as object), writes: ++writes })
  const { values, deliverLate, van } = await firm({ filters: { van: { write } } })
  await values.patch('van', { left: 28 })
  await deliverLate({ writes: [{ ...TAKE, data: { left: -2, taken: { all: 2 } } }] })
  expect(await van()).toEqual({ left: 28, taken: { all: 2 }, writes: 3 })
})

test('a count covers the addition if it comes just before the commit of the call', async () => {
  let count: Promise<unknown> | undefined
  const made: Firm = await firm({
    checkPath(path) {
      if (path === 'log') count ??= made.store.write([counting])
    },
  })
  const counting = {
    path: 'van',
    decide: () => '{"left":28}',
    edit: () => new Map([['left', undefined]]),
  }
  const answer = await made.deliverLate({ writes: [TAKE, { op: 'set', path: 'log', data: 1 }] })
  expect([answer, await made.van()]).toEqual([{ ...RAN, partly: true }, { left: 28 }])
})

test("readers see a transaction's patch as an ordinary write of the node", async () => {
  const { values, store } = await firm()
  await values.transaction(() => [COUNT])
  const [version] = (await values.history('van')).versions
  expect(version).toMatchObject({ origin: 'own', members: [{ name: 'left', origin: 'own' }] })
  for (const shown of [version, version!.members![0], await store.read('van')])
    expect(shown).not.toHaveProperty('via')
})
