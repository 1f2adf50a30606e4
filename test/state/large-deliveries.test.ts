import { expect, test, vi } from 'vitest'
import { MAX_DELIVERED_ITEMS } from '../../src/core/protocol/delivery.ts'
import { Quota } from '../../src/state/quota.ts'
import { type ClientWrite, WaitingError } from '../../src/state/writes/client-write.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { runningNode } from '../server/running.ts'
import { ManualEnv } from './manual-env.ts'
import { outcomeOf, scene, type SceneOptions } from './scene.ts'
import { type Call, describeResult, readMessage, Till } from './tills.ts'

const SELL: Call = ['add', 'stock/tea', '{"left":-1}']
const by = { name: 'ada', authenticated: true, may: () => true }

async function shop(options: SceneOptions = {}) {
  // Slices end as they do on a machine, without a timer.
  const env = Object.assign(options.env ?? new VirtualEnv(), { nextSlice: () => Promise.resolve() })
  const made = await scene({ ...options, env })
  const { state, store } = made
  await state.set('stock/tea', '{"left":0}')
  env.advance(1000)
  const till = new Till('a')
  const commits = vi.fn()
  store.watch(commits)
  const print = (calls: Call[]) => till.print(calls, env.now())
  return {
    ...made,
    commits,
    print,
    printSales: (length: number) =>
      Array.from({ length }, (_, n) => print([['set', `sales/${n}`, `${n}`], SELL])),
    deliver: async (texts: string[]) =>
      (await state.deliver(till.client, readMessage(texts, by))).map(describeResult),
    readStock: async () => (await store.read('stock/tea'))!.data,
  }
}

test("another user's write is answered amid a slow message, whose batches stay whole", async () => {
  const env = new VirtualEnv()
  const answered: string[] = []
  let other: Promise<unknown> | undefined
  const write = () => {
    env.advance(10)
    const from = { caller: 'bob', ended: new Set<() => void>() }
    other ??= state
      .perform({ op: 'set', path: 'note', data: '1' }, { from })
      .then(() => answered.push('note'))
  }
  const made = await shop({ env, filters: { 'sales/*': { write } } })
  const { state, store, deliver, printSales, readStock } = made
  let sales = 0
  const stocks: number[] = []
  store.watch(({ changes }) => {
    sales += changes.filter(({ entry }) => entry.path.startsWith('sales/')).length
    stocks.push(sales + (JSON.parse(store.readNow('stock/tea')!.data!) as { left: number }).left)
  })
  expect(await deliver(printSales(150))).toEqual(Array(150).fill('written'))
  expect(answered).toEqual(['note'])
  expect(stocks.length).toBeGreaterThan(2)
  expect(new Set(stocks)).toEqual(new Set([0]))
  expect(await readStock()).toBe('{"left":-150}')
})

test('a refusal after the first commit of a message leaves the earlier outcomes as they are', async () => {
  const env = new VirtualEnv()
  const write = (path: string) => (env.advance(10), path === 'sales/70' ? false : undefined)
  const { deliver, printSales, readStock } = await shop({ env, filters: { 'sales/*': { write } } })
  const results = await deliver(printSales(100))
  expect(results.splice(70, 1)[0]).toMatch('SKERRY_FILTER_REFUSED')
  expect(results).toEqual(Array(99).fill('written'))
  expect(await readStock()).toBe('{"left":-99}')
})

test('one refused sale costs a long message few commits', async () => {
  const write = (path: string) => (path === 'sales/150' ? false : undefined)
  const { deliver, printSales, commits } = await shop({ filters: { 'sales/*': { write } } })
  expect((await deliver(printSales(400))).filter((each) => each === 'written')).toHaveLength(399)
  expect(commits.mock.calls.length).toBeLessThan(30)
})

test('additions that share no change end a commit before their copies fill the memory', async () => {
  const { state, deliver, print, commits } = await shop()
  await state.set('big', JSON.stringify({ text: ''.padEnd(300_000), left: 0 }))
  commits.mockClear()
  await deliver(Array.from({ length: 20 }, () => print([['add', 'big', '{"left":1}']])))
  expect(commits.mock.calls.length).toBeGreaterThan(2)
})

test.each([
  ['201 versions of one entry', Array<Call>(201).fill(SELL)],
  ['25,000 fields', Array.from({ length: 30 }, (): Call => ['add', 'wide', '{"f0":1}'])],
])('additions in a run count against the limit of a batch: %s', async (_, calls) => {
  const { state, env, deliver, print, readStock } = await shop()
  const fields = Array.from({ length: 1000 }, (_, n) => [`f${n}`, 0])
  await state.set('wide', JSON.stringify(Object.fromEntries(fields)))
  env.advance(1000)
  expect((await deliver([print(calls)]))[0]).toMatch('SKERRY_BATCH_TOO_HEAVY')
  expect(await readStock()).toBe('{"left":0}')
})

test('an addition in a run counts once against those limits, though its batch runs again', async () => {
  const { state, print, readStock } = await shop()
  const batch = print([...Array<Call>(150).fill(SELL), ['add', 'stock/new', '{"left":-1}']])
  const items = readMessage([batch], by)
  for (const write of items.flat()) write.isAtOnlyNode = true
  const [result] = await state.deliver('a'.repeat(32), items)
  expect(result).toBeInstanceOf(WaitingError)
  expect(await readStock()).toBe('{"left":-150}')
})

test('an addition that another node has accepted is known, also amid a run', async () => {
  const env = new ManualEnv()
  const [first, second] = [await runningNode({}, env), await runningNode({}, env)]
  const passOn = async () =>
    second.store.merge([(await first.store.read('tea'))!], { peer: first.store.nodeId })
  await first.state.set('tea', { left: 0 })
  env.advance(1000)
  const till = new Till('a')
  const sales = Array.from({ length: 80 }, () =>
    till.print([['add', 'tea', '{"left":-1}']], env.now()),
  )
  await first.state.text.deliver(till.client, readMessage(sales.slice(40)))
  await passOn()
  const results = await second.state.text.deliver(till.client, readMessage(sales))
  expect(results).toEqual(sales.map((_, at) => (at < 40 ? 'written' : 'known')))
  expect((await second.state.get('tea'))!.data).toEqual({ left: -80 })
})

test('a slow recovery writes all copies that share a timestamp', async () => {
  const env = new VirtualEnv()
  const { state } = await shop({ env, filters: { 'sales/*': { write: () => env.advance(10) } } })
  const stamp = env.now()
  const recovered = { created: stamp, over: undefined, isRaw: true }
  const copies = Array.from({ length: 100 }, (_, n): ClientWrite => {
    return { kind: 'set', path: `sales/${n}`, data: '1', step: 0n, stamp, by, recovered }
  })
  expect(await state.deliver('b'.repeat(32), copies)).toEqual(Array(100).fill('written'))
})

test('each write of a large message counts against a quota', async () => {
  const { deliver, printSales, state } = await shop({
    attach: (_store, env) => ({ quota: new Quota({ writesPerMinute: 300 }, env, () => false) }),
  })
  await deliver(printSales(200))
  expect(state.parts.quota!.useOf('ada')).toMatchObject({ writes: 400 })
  expect(await outcomeOf(() => deliver(printSales(1)))).toBe('QUOTA_EXCEEDED')
})

test('a repeat of the largest message tells each loss again', async () => {
  const { state, env, deliver, print } = await shop()
  const sales = Array.from({ length: MAX_DELIVERED_ITEMS }, () => print([SELL]))
  env.advance(1000)
  await state.set('stock/tea', '{"left":7}')
  const results = [...(await deliver(sales)), ...(await deliver(sales))]
  expect(new Set(results)).toEqual(new Set(['overruled']))
})
