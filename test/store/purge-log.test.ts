import { expect, test } from 'vitest'
import { TimeSlice } from '../../src/core/time-slice.ts'
import { PurgeLog } from '../../src/store/commit/purge-log.ts'
import { Staging } from '../../src/store/commit/staging.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { RECORD } from '../../src/store/records.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { set, version } from './suite/scene.ts'

/** An office that has purged the tombstone of `deleted`. */
async function office() {
  const env = new VirtualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'office' })
  const purge = async (path: string) => {
    env.advance(1000)
    for (const data of ['1', null]) await set(store, path, data)
    await store.collect({ waitFor: [], expired: 0n, keys: ['**'], linked: true })
  }
  await purge('deleted')
  /** Merges two old writes of a till from a stale shop, and lists those that are withheld. */
  const withheld = async (via = 'shop') => {
    const paths = ['deleted', 'new']
    const entries = paths.map((path) => ({ ...version(path, 1, '1', 'client.till'), via }))
    return (await store.merge(entries, { peer: 'shop', doubted: new Set(paths) })).aside
  }
  return { store, purge, withheld }
}

test("an old write of a stale peer's device is withheld only if its path was deleted", async () => {
  expect(await (await office()).withheld()).toEqual(['deleted'])
})

test("an old write of another node's device is withheld", async () => {
  expect(await (await office()).withheld('other')).toEqual(['deleted', 'new'])
})

test.each([
  ['a higher horizon of missed deletes', 1n, false, ['deleted', 'new']],
  ['a higher horizon of received deletes', 1n, true, ['deleted']],
  ['its own horizon', 0n, false, ['deleted']],
])(
  'after a node takes over %s, it withholds what may have been deleted',
  async (_, more, hadDeletes, paths) => {
    const { store, purge, withheld } = await office()
    await store.raiseHorizons([{ key: '**', stamp: store.horizons()[0]!.stamp + more, hadDeletes }])
    await purge('later')
    expect(await withheld()).toEqual(paths)
  },
)

test.each([
  [['head', '1'], false],
  [['head', '1'], true],
  [['1'], false],
  [['1'], true],
])(
  'without the records %j, as after an upgrade or damage, all is withheld (purges since: %s)',
  async (lost, purges) => {
    const { store, purge, withheld } = await office()
    await store.saveNotes(lost.map((name) => ({ name: RECORD.purged + name })))
    if (purges) await purge('later')
    expect(await withheld()).toEqual(['deleted', 'new'])
  },
)

test.each([false, true])(
  'after an earlier release has purged a tombstone below the horizon, its entry is withheld (purges since: %s)',
  async (purges) => {
    const { store, purge, withheld } = await office()
    const log = await store.notes(RECORD.purged)
    await store.merge([version('new', 2, null)], { peer: 'other' })
    await store.collect({ waitFor: [], expired: 0n, keys: ['**'], linked: true })
    await store.saveNotes(log)
    if (purges) await purge('later')
    expect(await withheld()).toEqual(['deleted', 'new'])
  },
)

test('the log stays in use when one commit takes over several horizons', async () => {
  const { store, withheld } = await office()
  const stamp = store.horizons()[0]!.stamp + 1n
  await Promise.all(
    ['a/*', '**', 'b/*'].map((key) => store.raiseHorizons([{ key, stamp, hadDeletes: true }])),
  )
  expect(await withheld()).toEqual(['deleted'])
})

function logOfTwoPages(): PurgeLog {
  const env = new VirtualEnv()
  const context = {
    hash: env.hash,
    slice: new TimeSlice(env),
    note: () => undefined,
    horizons: () => [],
  }
  return new PurgeLog(new Staging(0, 'epoch', []), context, 2)
}

test('the latest delete of a path counts, in whatever order they were purged', async () => {
  const log = logOfTwoPages()
  log.add(
    [2n, 3n, 1n].map((stamp) => ({ path: 'a', stamp })),
    () => undefined,
  )
  expect((await log.horizonsOf(['a']))('a')).toBe(3n)
})

test("a peer's lower horizon does not replace a higher one", async () => {
  const { store } = await office()
  const { stamp } = store.horizons()[0]!
  await store.raiseHorizons([stamp + 2n, stamp + 1n].map((stamp) => ({ key: '**', stamp })))
  const entry = {
    ...version('new', 1, '1', 'client.till'),
    via: 'shop',
    created: stamp + 2n,
    updated: 0n,
  }
  const { aside } = await store.merge([entry], { peer: 'shop', doubted: new Set(['new']) })
  expect(aside).toEqual(['new'])
})

test('the horizon of another glob does not account for missed deletes', async () => {
  const { store, withheld } = await office()
  const stamp = store.horizons()[0]!.stamp + 1n
  await store.raiseHorizons([{ key: 'other/*', stamp, hadDeletes: true }])
  await store.raiseHorizons([{ key: '**', stamp, hadDeletes: false }])
  expect(await withheld()).toEqual(['deleted', 'new'])
})

test('a full log drops its oldest page, and takes any path for deleted up to then', async () => {
  const log = logOfTwoPages()
  log.add(
    Array.from({ length: 2400 }, (_, n) => ({ path: `${n + 1}`, stamp: BigInt(n + 1) })),
    () => undefined,
  )
  const paths = ['1', '1001', '2400', 'never']
  expect(paths.map(await log.horizonsOf(paths))).toEqual([1000n, 1001n, 2400n, 1000n])
})

test("a device's entry that was patched since is withheld only if its path was deleted", async () => {
  const shop = await LocalStore.open(new MemoryEngine(), new VirtualEnv(), { nodeId: 'shop' })
  const paths = ['deleted', 'new']
  for (const path of paths) {
    await shop.deliver('client.till', [{ path, stamp: shop.nextStamp(), decide: () => '{}' }])
    await shop.write([
      { path, decide: () => '{"paid":1}', edit: () => new Map([['paid', undefined]]) },
    ])
  }
  const [{ store }, { entries }] = [await office(), await shop.list('*')]
  const { aside } = await store.merge(entries, { peer: 'shop', doubted: new Set(paths) })
  expect(aside).toEqual(['deleted'])
})
