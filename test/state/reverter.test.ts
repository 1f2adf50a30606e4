import { expect, test, vi } from 'vitest'
import { hasFailed } from '../../src/cli/data/revert.ts'
import type { Mistake } from '../../src/core/merge/merge.ts'
import { Handovers } from '../../src/state/revert/handovers.ts'
import { loadRuns } from '../../src/state/revert/runs.ts'
import { HistoryRetention } from '../../src/state/rules/history-retention.ts'
import { State } from '../../src/state/state.ts'
import { COVERAGE_KEY } from '../../src/store/history/coverage.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { meet, PATH, shop, Till } from '../core/merge/shop.ts'

const history = { 'stock/*': 20 }
const unique = { 'stock/*': ['code', 'name'] }
const LEFT = { outcome: 'left', caveats: ['no-earlier-version'] }

async function revert({ state }: { state: State }, mistake: Mistake, isDryRun = false) {
  return (await state.parts.reverter.page({ pattern: 'stock/*', mistake, isDryRun })).paths
}

/** Runs the steps a second apart, and returns their period. */
async function during(env: VirtualEnv, ...steps: (() => Promise<unknown>)[]): Promise<Mistake> {
  const since = (env.advance(1000), env.now())
  for (const step of steps) {
    await step()
    env.advance(1000)
  }
  return { since, until: env.now() - 1n }
}

async function office(options: Parameters<typeof shop>[2] = {}) {
  const env = new VirtualEnv()
  const node = await shop('office', env, { history, ...options })
  const put = (id: string, data: object | null) => () =>
    data ? node.state.set(`stock/${id}`, JSON.stringify(data)) : node.state.delete(`stock/${id}`)
  const all = async () =>
    Object.fromEntries(
      (await node.store.list('stock/*')).entries.map(({ path, data }) => [
        path.slice(6),
        JSON.parse(data!) as unknown,
      ]),
    )
  /** Commits an edit between the plan of the next revert and its write. */
  const overtake = (edit: () => Promise<unknown>) => {
    const write = node.store.write.bind(node.store)
    vi.spyOn(node.store, 'write').mockImplementationOnce((writes) =>
      edit().then(() => write(writes)),
    )
  }
  return { env, node, put, all, overtake }
}

test('a revert does not delete an entry that is edited while it runs', async () => {
  const { env, node, put, all, overtake } = await office()
  const mistake = await during(env, put('lamp', { cents: 1 }), put('rug', { cents: 1 }))
  overtake(() => node.patch('{"name":"Lamp"}'))
  expect(await revert(node, mistake)).toMatchObject([
    { outcome: 'refused' },
    { outcome: 'deleted' },
  ])
  expect(await all()).toEqual({ lamp: { cents: 1, name: 'Lamp' } })
})

test('the copy of an entry is kept if another unique value keeps the original from coming back', async () => {
  const { env, node, put, all } = await office({ unique })
  await during(env, put('x', { code: 1, name: 'Lamp' }), put('y', { code: 2 }))
  const mistake = await during(env, put('*', null), put('a', { code: 1 }), put('b', { code: 2 }))
  await during(env, put('z', { name: 'Lamp' }))
  expect(await revert(node, mistake)).toMatchObject([
    { path: 'stock/a', outcome: 'refused', error: expect.stringContaining('stock/x') as string },
    { path: 'stock/x', outcome: 'refused', error: expect.stringContaining("'name'") as string },
    { outcome: 'deleted' },
    { outcome: 'undeleted' },
  ])
  expect(await all()).toEqual({ a: { code: 1 }, y: { code: 2 }, z: { name: 'Lamp' } })
})

test('the copy of an entry is kept if the history is too short for the original', async () => {
  const { env, node, put, all } = await office({ unique, history: { 'stock/*': 1 } })
  await during(env, put('x', { code: 1 }))
  const mistake = await during(
    env,
    put('x', { code: 1, cents: 1 }),
    put('x', null),
    put('a', { code: 1 }),
  )
  expect(await revert(node, mistake)).toMatchObject([{ outcome: 'refused' }, LEFT])
  expect(await all()).toEqual({ a: { code: 1 } })
})

test.each(['set', 'patch'] as const)(
  'a %s during the revert of a swap leaves no duplicate',
  async (op) => {
    const { env, node, put, all, overtake } = await office({ unique })
    await during(env, put('a', { code: 1 }), put('lamp', { code: 2 }))
    const mistake = await during(env, put('a', {}), put('lamp', { code: 1 }), put('a', { code: 2 }))
    overtake(() => node[op]('{"code":1}'))
    expect(await revert(node, mistake)).toMatchObject([
      { outcome: 'refused' },
      { outcome: 'refused' },
    ])
    expect(await all()).toEqual({ a: { code: 2 }, lamp: { code: 1 } })
  },
)

test('a revert of another node is never overwritten, and is listed if it has copied the mistake', async () => {
  const { env, node, put } = await office()
  const north = await shop('north', env, { history })
  const price = (cents: number) =>
    during(env, put('lamp', { cents }), async () => north.take(await node.entry()))
  const [, first, second] = [await price(10), await price(1), await price(2)]
  await revert(north, second)
  await meet(node, north)
  expect(await revert(node, second)).toEqual([])
  expect(await revert(node, first)).toMatchObject([{ outcome: 'left', caveats: ['other-revert'] }])
  await revert(north, first)
  expect(await meet(node, north)).toBe('{"cents":10}')
  expect(await revert(node, first)).toEqual([])
})

test('a later revert keeps a write of a reverted period that had not arrived by then, and ignores dry runs', async () => {
  const { env, node, put } = await office()
  const north = await shop('north', env, { history })
  await north.take(await node.set('{"cents":10}'))
  const first = await during(env, put('rug', {}), () => north.patch('{"cents":11}'))
  await revert(node, first)
  await during(env, () => meet(node, north))
  await revert(node, first, true)
  await revert(node, await during(env, put('lamp', { cents: 1 })))
  expect(node.data()).toBe('{"cents":11}')
})

test('a mistake that comes back from a disconnected node is listed when its revert runs again', async () => {
  const { env, node, put } = await office()
  const north = await shop('north', env, { history })
  await north.take(await node.set('{"cents":10}'))
  const first = await during(env, put('lamp', { cents: 1 }), () => meet(node, north))
  const second = await during(env, () => north.set('{"cents":2}'))
  await during(
    env,
    () => revert(node, first),
    () => revert(north, second),
    () => meet(node, north),
  )
  expect((await revert(node, first)).filter(hasFailed)).toMatchObject([{ path: PATH }])
})

test.each(['set', 'patch'] as const)(
  'the revert of a %s skips a mistake whose revert arrived beneath it',
  async (op) => {
    const { env, node } = await office()
    const north = await shop('north', env, { history })
    await north.take(await node.set('{"cents":10}'))
    const first = await during(
      env,
      () => node[op]('{"cents":1}'),
      () => meet(node, north),
    )
    const second = await during(env, () => north[op]('{"cents":2}'))
    await during(
      env,
      () => revert(node, first),
      () => meet(node, north),
      () => revert(north, second),
    )
    expect(await meet(node, north)).toBe('{"cents":10}')
  },
)

test.each([
  { steps: 'sale mistake link', left: 9, fails: false },
  { steps: 'sale link mistake sale link', left: 8, fails: false },
  { steps: 'sale mistake sale link', left: 8, fails: true },
  { steps: 'sale officeSale mistake link', left: 8, fails: true },
  { steps: 'sale mistake revert link', left: 10, fails: true },
])(
  'an addition concurrent with a patch of its counter is restored or reported: $steps',
  async ({ steps, left, fails }) => {
    const { env, node } = await office()
    const north = await shop('north', env)
    await north.take(await node.set('{"left":10}'))
    const { since } = await during(env)
    const actions = {
      sale: () => north.add('{"left":-1}'),
      officeSale: () => node.add('{"left":-2}'),
      mistake: () => node.patch('{"left":70}'),
      link: () => meet(node, north),
      revert: () => revert(node, { since, until: env.now() }),
    }
    await during(env, ...steps.split(' ').map((step) => actions[step as keyof typeof actions]))
    const failed = (await actions.revert()).filter(hasFailed)
    expect(failed).toMatchObject(fails ? [{ uncertain: ['left'] }] : [])
    expect(node.left()).toBe(left)
  },
)

test.each(['set', 'patch'] as const)(
  'the revert of a %s lists the numbers that it removes',
  async (op) => {
    const { env, node } = await office()
    await node.set('{}')
    const mistake = await during(env, () => node[op]('{"sizes":{"m":70}}'))
    expect(await revert(node, mistake)).toMatchObject([{ numbers: ['sizes.m'] }])
  },
)

test('additions of many nodes concurrent with a counter reset leave the older versions in the history', async () => {
  const { env, node } = await office({ history: { 'stock/*': 6 } })
  const shops = await Promise.all([...'abcdefgh'].map((id) => shop(id, env)))
  const entry = await node.set('{"cents":10,"left":50}')
  for (const each of shops) await each.take(entry)
  await during(env, ...shops.map((each) => () => each.add('{"left":-1}')))
  const mistake = await during(env, () => node.patch('{"cents":1,"left":70}'))
  for (const each of shops) await node.take(await each.add('{"left":-1}'))
  expect(await revert(node, mistake)).toMatchObject([
    { fields: ['cents', 'left'], uncertain: ['left'] },
  ])
})

test.each(['set', 'patch'] as const)(
  'a repeated revert of a %s lists an uncertain counter until it is reset',
  async (op) => {
    const { env, node } = await office()
    const north = await shop('north', env)
    await north.take(await node.set('{"cents":10,"left":50}'))
    await during(env, ...[north, node].map((each) => () => each.add('{"left":-1}')))
    const mistake = await during(
      env,
      () => node[op]('{"cents":1,"left":70}'),
      () => meet(node, north),
    )
    await during(
      env,
      () => revert(node, mistake),
      () => node.add('{"left":-1}'),
    )
    expect(await revert(node, mistake)).toMatchObject([{ outcome: 'left', uncertain: ['left'] }])
    await node.patch('{"left":47}')
    expect((await revert(node, mistake)).filter(hasFailed)).toEqual([])
  },
)

test("a revert fails if a device's addition has lost to the patch", async () => {
  const { env, node } = await office()
  await node.set('{"left":10}')
  const { since: stamp } = await during(env)
  const mistake = await during(env, () => node.patch('{"left":70}'))
  await new Till().deliver(node, [{ kind: 'add', data: '{"left":-1}', stamp }])
  expect((await revert(node, mistake)).filter(hasFailed)).toMatchObject([{ numbers: ['left'] }])
})

test('an edit between two mistaken deletes comes back, even if it arrives after both', async () => {
  const { env, node, put } = await office()
  const [north, south] = [await shop('north', env), await shop('south', env)]
  await node.set('{"cents":10,"left":5}')
  for (const each of [north, south]) await each.take(await node.entry())
  const first = await during(env, put('lamp', null))
  await during(
    env,
    () => south.patch('{"cents":11}'),
    () => south.add('{"left":-1}'),
  )
  await south.take(await node.entry())
  const second = await during(env, () => north.state.delete(PATH))
  for (const each of [north, south]) await node.take(await each.entry())
  await during(
    env,
    () => revert(node, first),
    () => revert(node, second),
  )
  expect(await meet(node, south)).toBe('{"cents":11,"left":4}')
})

test('entries that exchange unique values all stay if they are too large for one commit', async () => {
  const { env, node, put } = await office({ unique })
  const [ids, text] = [[...'abcdefghijklmnopq'], 'x'.repeat(1_000_000)]
  const list = (shift: number) =>
    ids.map((id, at) => put(id, { code: (at + shift) % ids.length, text }))
  await during(env, ...list(0))
  const mistake = await during(env, put('*', null), ...list(1))
  const { seq } = node.store
  expect(await revert(node, mistake)).toMatchObject([
    { outcome: 'refused', error: expect.stringContaining('too many for one commit') as string },
  ])
  expect(node.store.seq).toBe(seq)
})

test('a revert that both frees and takes unique values is refused beyond 250,000', () => {
  const [exchanging, freeing] = [new Handovers(), new Handovers()]
  const values = Array.from({ length: 250_000 }, (_, at) => `${at}`)
  exchanging.add('stock/a', values, ['new'], true)
  expect(() => exchanging.add('stock/b', ['old'], [], true)).toThrow('more than 250000')
  freeing.add('stock/a', [...values, 'old'], [], true)
  expect(() => freeing.add('stock/b', [], ['old'], true)).toThrow('more than 250000')
})

/** A node that can start again with another history. */
async function restartable(counts: Record<string, number>) {
  const [env, engine] = [new VirtualEnv(), new MemoryEngine()]
  const open = async (kept: Record<string, number>) => {
    const store = await LocalStore.open(engine, env, {
      nodeId: 'office',
      history: new HistoryRetention(kept, {}),
    })
    return { store, state: new State({ store, env }) }
  }
  const node = await open(counts)
  const restart = async (kept: Record<string, number>) => Object.assign(node, await open(kept))
  return { env, engine, node, restart }
}

test.each([
  'off',
  'turned on later',
  'paused',
  'excluded',
  'unrecorded',
  'cleared',
  'trimmed',
  'expired',
])('an entry that was deleted and written again stays if its history is %s', async (how) => {
  const isOff = ['off', 'turned on later', 'unrecorded'].includes(how)
  const { env, engine, node, restart } = await restartable(isOff ? {} : { 'stock/*': 1 })
  await node.state.set(PATH, '1')
  if (how === 'paused') await restart({})
  if (how === 'excluded') await restart({ ...history, [PATH]: 0 })
  const mistake = await during(env, async () => {
    await node.state.delete(PATH)
    env.advance(1000)
    if (how === 'expired')
      await node.store.collect({ waitFor: [], expired: env.now(), keys: ['**'], linked: true })
    await node.state.set(PATH, '2')
    if (how === 'trimmed') await node.state.set(PATH, '3')
  })
  if (how === 'cleared') await node.store.clearHistory(PATH)
  if (how === 'unrecorded') {
    // Release 0.4.0 keeps a history, but not the time of its beginning.
    await restart(history)
    await engine.write([{ key: COVERAGE_KEY }])
  }
  if (how !== 'off') await restart(history)
  expect(await revert(node, mistake)).toMatchObject([LEFT])

  await restart(history)
  const later = await during(env, () => node.state.set('stock/typo', '1'))
  await restart({ '**': 5 })
  expect(await revert(node, later)).toMatchObject([{ path: 'stock/typo', outcome: 'deleted' }])
})

test.each([true, false])(
  'reverts add up after a crash that follows the writes of one (run again: %s)',
  async (isRepeated) => {
    const { env, engine, node, restart } = await restartable(history)
    const price = (cents: number) => during(env, () => node.state.set(PATH, `${cents}`))
    const [, first, second] = [await price(10), await price(1), await price(2)]
    const write = engine.write.bind(engine)
    const disk = vi.spyOn(engine, 'write').mockImplementation((...args) => {
      if (node.store.readNow(PATH)!.data === '1') throw new Error('power cut')
      env.advance(1)
      return write(...args)
    })
    await expect(revert(node, second)).rejects.toThrow()
    disk.mockRestore()
    await during(env, () => restart(history))
    expect(node.store.readNow(PATH)!.data).toBe('1')
    if (isRepeated) await during(env, () => revert(node, second))
    expect(await revert(node, first)).toMatchObject([{ outcome: 'restored', caveats: [] }])
    expect(node.store.readNow(PATH)!.data).toBe('10')
  },
)

test('a revert does not return to a version from before a pause of the history', async () => {
  const { env, node, restart } = await restartable(history)
  for (const data of ['1', '2']) await node.state.set(PATH, data)
  await during(env, () => restart({}))
  expect(await revert(node, await during(env, () => node.state.set(PATH, '3')))).toMatchObject([
    LEFT,
  ])
})

test.each(['a new machine', 'a restored node'])(
  '%s deletes no entry of a period that it has missed',
  async (which) => {
    const { env, node, put } = await office()
    const restored = await shop('office', env, { history })
    await during(env, put('lamp', { cents: 1 }))
    const mistake = await during(env, put('lamp', null), put('lamp', { cents: 2 }))
    await restored.store.renewEpoch()
    const next = which === 'a new machine' ? await shop('office', env, { history }) : restored
    await next.take(await node.entry())
    expect(await revert(next, mistake)).toMatchObject([LEFT])
  },
)

test('a revert brings back no deleted entry outside its pattern', async () => {
  const { env, node, put } = await office({ history: { '**': 20 } })
  await during(env, put('lamp', {}), () => node.state.set('wages/ada', '1'))
  const mistake = await during(env, put('lamp', null), () => node.state.delete('wages/ada'))
  expect(await revert(node, mistake)).toMatchObject([{ path: PATH, outcome: 'undeleted' }])
  expect(await node.store.read('wages/ada')).toBeUndefined()
})

test('a revert fails while a delete by glob is unfinished', async () => {
  const { env, node, put } = await office()
  await during(env, put('lamp', {}))
  const mistake = await during(env, put('*', null))
  vi.spyOn(node.store, 'settleDeletes').mockResolvedValueOnce(false)
  await expect(revert(node, mistake)).rejects.toThrow('not finished')
})

test('a long report comes in pages that list each path once, and are stored as one run', async () => {
  const { env, node, put, all } = await office()
  const ids = Array.from({ length: 1201 }, (_, n) => `${n}`.padStart(900, '0'))
  const mistake = await during(env, () => Promise.all(ids.map((id) => put(id, {})())))
  const page = (after?: string) =>
    node.state.parts.reverter.page({ pattern: 'stock/*', mistake, isDryRun: false, after })
  const first = await page()
  expect(first.next).toBe(first.paths.at(-1)!.path)
  expect(await loadRuns(node.store)).toMatchObject([{ upTo: first.next }])
  env.advance(1000)
  const second = await page(first.next)
  expect([second.next, second.alreadyReverted]).toEqual([undefined, 0])
  expect([...first.paths, ...second.paths].map(({ path }) => path.slice(6))).toEqual(ids)
  expect(await all()).toEqual({})
  expect(await loadRuns(node.store)).toMatchObject([
    { upTo: undefined, hasRefusals: false, isInterrupted: false },
  ])
})

test('a stored run has its author, and a period that does not reach into the future', async () => {
  const { node } = await office()
  await revert(node, { since: -1n, until: 2n ** 62n, by: 'ada' })
  const [run] = await loadRuns(node.store)
  expect(run).toMatchObject({ by: 'ada', since: 0n, until: run!.endedAt })
})

test('an entry whose unique value was taken comes back with the revert of the entry that took it', async () => {
  const { env, node, put, all } = await office({ unique })
  await during(env, put('x', { code: 1 }))
  const [first, second] = [
    await during(env, put('x', null)),
    await during(env, put('y', { code: 1 })),
  ]
  expect((await revert(node, first))[0]?.error).toContain('revert it, and this one comes back')
  await revert(node, second)
  expect(await all()).toEqual({ x: { code: 1 } })
})
