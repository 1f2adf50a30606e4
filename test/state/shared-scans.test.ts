import * as fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import type { Packed } from '../../src/core/hash-tree.ts'
import type { Where } from '../../src/core/query/options.ts'
import { Indexes } from '../../src/features/indexes/indexes.ts'
import { allowedScopes } from '../../src/server/access/readable.ts'
import { Holder, type Permission } from '../../src/server/tokens/permissions.ts'
import type { Kept, State } from '../../src/state/state.ts'
import { firstSeed, runCount } from '../support/tiers.ts'
import { scene, type SceneOptions } from './scene.ts'

const range = (length: number) => Array.from({ length }, (_, n) => n)
const own = (n: number): Kept => ({ where: { n } })

/** Keeps a list of `a/*`. `loaded` resolves to the number of its entries, or to the reason why it has ended. */
function keep(state: State, list: Kept, caller = 'ada') {
  let ended!: (outcome: unknown) => void
  const loaded = new Promise((resolve) => (ended = resolve))
  const frame = ({ text }: { text: string }) => ended((JSON.parse(text) as { data: unknown }).data)
  const subscription = state.keep('a/*', { caller, bufferedBytes: 0, frame, ended }, list)
  return { loaded, close: () => subscription.close() }
}

/** Has devices connect together, and leave once all have their lists. */
async function visitAll(state: State, lists: readonly Kept[]): Promise<unknown[]> {
  const devices = lists.map((list, n) => keep(state, list, `user ${n}`))
  const outcomes = await Promise.all(devices.map(({ loaded }) => loaded))
  for (const device of devices) device.close()
  return outcomes
}

async function filled(entries: number, options?: SceneOptions) {
  const made = await scene(options)
  await made.fill(entries)
  const visit = made.store.visit.bind(made.store)
  const scans = vi.spyOn(made.store, 'visit')
  /** Runs `act` after the next scan has read its entries, and before it ends. */
  const duringScan = (act: () => Promise<unknown>) =>
    scans.mockImplementationOnce((...given) => visit(...given).then((seq) => act().then(() => seq)))
  return { ...made, visit, scans, duringScan }
}

const user = fc.constantFrom('ada', 'bob', 'cy')
const value = fc.oneof(user, fc.constantFrom(1, '1', null, true, `${'x'.repeat(3000)}a`))
const field = fc.oneof(value, fc.array(value, { maxLength: 3 }))
const row = fc.record(
  {
    owner: field,
    crew: field,
    n: fc.nat(3),
    legs: fc.array(fc.record({ by: user }), { maxLength: 2 }),
  },
  { requiredKeys: [] },
)
const conditionsOn = (name: string): Where[] => [
  { owner: name },
  { owner: { ne: name } },
  { owner: { in: [name, 1, null] } },
  { owner: name, n: { gt: 0 } },
  { crew: { has: name } },
  { crew: { hasAny: [name, 'cy'] } },
  { 'legs.by': name },
  { $or: [{ owner: name }, { crew: { has: name } }] },
  { $or: [{ owner: name }, { n: { lt: 1 } }] },
  { n: 1 },
]
const permission = (paths: string[], where?: Where): Permission => ({
  verbs: ['read'],
  paths,
  ...(where && { where }),
})
const scope = fc.constantFrom(...conditionsOn('{sub}'))
const device = fc.record({
  name: user,
  where: fc.option(
    user.chain((name) => fc.constantFrom(...conditionsOn(name))),
    { nil: undefined, freq: 2 },
  ),
  scopes: fc.array(scope, { minLength: 1, maxLength: 2 }),
  shared: fc.subarray(['a/0', 'a/1']),
})

test('under row-level permissions, a shared scan gives each user what a separate scan does', async () => {
  const rows = fc.array(row, { minLength: 8, maxLength: 20 })
  const devices = fc.array(device, { minLength: 3, maxLength: 8 })
  const edits = fc.array(row, { maxLength: 3 })
  const property = fc.property(rows, edits, devices, async (stored, edited, crowd) => {
    const { state, scans, duringScan } = await filled(0)
    const write = (all: object[]) =>
      Promise.all(all.map((data, n) => state.set(`a/${n}`, JSON.stringify(data))))
    await write(stored)
    const lists = crowd.map(({ name, where, scopes, shared }): Kept => {
      const rights = [...scopes.map((each) => permission(['a/*'], each)), permission(shared)]
      return { where, anyOf: allowedScopes(new Holder(name, rights, { subject: name }), 'a/*') }
    })
    duringScan(() => write(edited))
    const counts = await visitAll(state, lists)
    expect(scans).toHaveBeenCalledOnce()
    for (const [at, list] of lists.entries()) {
      const alone = (await state.list('a/*', list)).map(({ path, data }) => [path, data]).sort()
      const [sent] = (await state.compare('a/*', [['', 0]], list)) as Packed[][]
      expect(sent!.map(([path, , , data]) => [path, data]).sort()).toEqual(alone)
      // Entries are checked again before they are sent, so only the count shows one too many in the tree.
      expect(counts[at]).toBe(alone.length)
    }
  })
  await fc.assert(property, { seed: firstSeed(), numRuns: runCount(30, { soak: 2000 }) })
})

describe('a shared scan', () => {
  test.each([20, 200])('serves %d users, and none is needed when they return', async (users) => {
    const { state, scans } = await filled(users)
    for (let visit = 0; visit < 2; visit++)
      expect(await visitAll(state, range(users).map(own))).toEqual(Array(users).fill(1))
    expect(scans).toHaveBeenCalledOnce()
  })

  test.each([50, 200])(
    'of 200 ms runs at most ten times while %d users arrive in 5 s',
    async (users) => {
      const { state, env, visit, scans, pass } = await filled(users)
      const slowly = () => new Promise<void>((resolve) => env.setTimer(200, resolve))
      scans.mockImplementation((...given) =>
        visit(...given).then((seq) => slowly().then(() => seq)),
      )
      const loads: Promise<unknown>[] = []
      for (const n of range(users)) {
        loads.push(keep(state, own(n), `user ${n}`).loaded)
        await pass(5000 / users)
      }
      await pass(1500, 100)
      expect(await Promise.all(loads)).toEqual(Array(users).fill(1))
      expect(scans.mock.calls.length).toBeLessThanOrEqual(10)
    },
  )

  test('of several lists is followed by a pause, in which further users gather', async () => {
    const { state, env, visit, scans, pass } = await filled(5)
    const slowly = () => new Promise<void>((resolve) => env.setTimer(100, resolve))
    scans.mockImplementation((...given) => visit(...given).then((seq) => slowly().then(() => seq)))
    const loads = [keep(state, own(0)).loaded, keep(state, own(1)).loaded]
    for (const n of [2, 3, 4]) {
      await pass(150, 10)
      loads.push(keep(state, own(n), `user ${n}`).loaded)
    }
    await pass(200, 10)
    expect(await Promise.all(loads)).toEqual(Array(5).fill(1))
    expect(scans).toHaveBeenCalledTimes(2)
  })

  test('misses no list when its time slice ends amid an entry', async () => {
    const { state, env, pass } = await filled(3)
    let nowMs = 0
    vi.spyOn(env, 'monotonicMs').mockImplementation(() => (nowMs += 3))
    let counts: unknown
    void visitAll(
      state,
      range(5).map((gte) => ({ where: { n: { gte: 3 - gte } } })),
    ).then((all) => (counts = all))
    while (counts === undefined) await pass(1)
    expect(counts).toEqual([0, 1, 2, 3, 3])
  })

  test('goes on without a list that is too large', async () => {
    const { state } = await filled(100, { maxWatchedCharacters: 1000 })
    const lists = [{ where: { n: { gte: 0 } } }, own(0), own(99)]
    expect(await visitAll(state, lists)).toEqual(['large', 1, 1])
  })

  test('that fails ends its lists, and not the next scan', async () => {
    const { state, scans } = await filled(2)
    scans.mockRejectedValueOnce(new Error('unreadable'))
    expect(await visitAll(state, [own(0), own(1)])).toEqual(['failed', 'failed'])
    expect(await visitAll(state, [own(0), own(1)])).toEqual([1, 1])
  })

  test('is repeated if its glob is deleted meanwhile', async () => {
    const { state, duringScan, pass } = await filled(5)
    duringScan(() => Promise.all([state.delete('a/*'), pass()]))
    expect(await visitAll(state, [own(0), own(4)])).toEqual([0, 0])
  })

  test('is not used under a read filter, whose values decide', async () => {
    const { state } = await filled(3, {
      filters: {
        'a/*': {
          read: (path, entry) => (path === 'a/0' ? undefined : { ...entry, data: { n: 7 } }),
        },
      },
    })
    expect(await visitAll(state, [own(0), own(1), own(7)])).toEqual([0, 0, 2])
  })

  test.each([
    ['other', [['a/*', ['n']]]],
    ['n', []],
  ])('beside an index of %s causes the warnings %j', async (indexed, warnings) => {
    const scannedByKeep = vi.fn()
    const { state } = await filled(2, {
      scannedByKeep,
      attach: (store, env) => ({
        indexes: new Indexes({ store, env, index: { 'a/*': [indexed] } }),
      }),
    })
    expect(await visitAll(state, [{}, own(0), own(1)])).toEqual([2, 1, 1])
    expect(scannedByKeep.mock.calls).toEqual(warnings)
  })
})

describe('idle trees', () => {
  const isHeld = async (state: State, list: Kept) =>
    (await state.compare('a/*', [['', 0]], list)) !== undefined

  test('are bounded by memory, and the oldest go first', async () => {
    const { state } = await filled(20, { maxWatchBytes: 100_000 })
    for (const n of range(20)) await visitAll(state, [own(n)])
    expect([await isHeld(state, own(5)), await isHeld(state, own(15))]).toEqual([false, true])
  })

  test('are evicted when they outgrow that memory', async () => {
    const { state, fill } = await filled(1, { maxWatchBytes: 100_000 })
    await visitAll(state, [{}])
    expect(state.watched).toBe(1)
    await fill(200)
    expect(state.watched).toBe(0)
  })

  test('that differ only in a range do not pile up', async () => {
    const { state } = await filled(1)
    await visitAll(
      state,
      range(100).map((gt) => ({ where: { shop: 1, day: { gt } } })),
    )
    expect(state.watched).toBe(64)
  })

  test.each([
    ['their own user', () => 'user 0'],
    ['other users', (n: number) => `other ${n}`],
  ])('take no room from %s', async (_, callerOf) => {
    const admittedBeside = async (idle: number) => {
      const { state } = await filled(1, { maxWatchBytes: 100_000 })
      for (const n of range(idle)) await visitAll(state, [own(-1 - n)])
      let n = 0
      expect(() => {
        for (; n < 100; n++) keep(state, own(n), callerOf(n))
      }).toThrow(expect.objectContaining({ code: 'SKERRY_WATCH_TOO_LARGE' }))
      return n
    }
    expect(await admittedBeside(8)).toBe(await admittedBeside(0))
  })
})

test("a scan takes 64 lists of one caller, so that another's do not wait for all of them", async () => {
  const { state, scans, pass } = await filled(100)
  const hers = range(100).map((n) => keep(state, own(n), 'eve'))
  expect(await keep(state, { where: { n: { lt: 5 } } }, 'bob').loaded).toBe(5)
  expect(scans).toHaveBeenCalledTimes(1)
  await pass(1000)
  expect(await Promise.all(hers.map(({ loaded }) => loaded))).toEqual(Array(100).fill(1))
  expect(scans).toHaveBeenCalledTimes(2)
})
