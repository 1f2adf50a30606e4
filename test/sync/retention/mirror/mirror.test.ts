import { expect, test } from 'vitest'
import { decodeFrame } from '../../../../src/sim/frames.ts'
import type { LossListener } from '../../../../src/store/engine.ts'
import { MemoryEngine } from '../../../../src/store/memory.ts'
import { decide } from '../../../../src/store/withheld/decision.ts'
import { AHEAD_RULES } from '../../../../src/sync/retention/mirror/pulled.ts'
import { Chain, PRICES, restored } from '../../chain.ts'
import { loopNode, put } from '../../loop.ts'

test.each([
  [{}, false],
  [{ leaderHasVersion: true, isOwnWrite: true }, true],
  [{ isOwnWrite: true }, false],
  [{ mayBeDeleted: true }, false],
  [{ isMirrored: true }, false],
  [{ isMirrored: true, mayBeDeleted: true }, true],
  [{ isMirrored: true, mayBeDeleted: true, leaderHasVersion: true }, false],
  [{ isFutureDated: true, leaderHasVersion: true }, false],
  [{ isFutureDated: true, leaderHasVersion: true, isMirrored: true }, true],
])('given %j, a follower discards a version that its leader lacks: %s', (facts, givesUp) => {
  const none = { leaderHasVersion: false, isOwnWrite: false, isMirrored: false }
  const all = { ...none, isFutureDated: false, mayBeDeleted: false, ...facts }
  expect(decide(AHEAD_RULES, all)).toBe(givesUp ? 'follow' : 'keep')
})

test.each([[['prices/stool']], [PRICES]])(
  'a follower that was offline for too long deletes %j, as its leader did',
  async (gone) => {
    const chain = await Chain.open()
    await chain.shop.sync.stop().then(() => chain.loop.settled())
    await chain.office.sync.forget('shop')
    await chain.remove(...gone)
    await chain.startShop(chain.shop.engine.copy())
    expect([await chain.prices(), chain.surplus]).toEqual([
      PRICES.filter((path) => !gone.includes(path)),
      undefined,
    ])
  },
)

test('a new follower is a mirror even if its first repair never ends', async () => {
  const chain = new Chain()
  await chain.startOffice(new MemoryEngine())
  for (const path of PRICES) await put(chain.office, path, 1)
  chain.loop.watcher = (frame) => {
    const isCopied = chain.shop?.store.readNow('prices/lamp') !== undefined
    if (isCopied && decodeFrame(frame).message.kind === 'compare') chain.loop.cut()
  }
  await chain.startShop(new MemoryEngine())
  expect(await chain.prices()).toEqual(PRICES)
  expect(chain.shop.sync.repairs).toMatchObject([{ unrepaired: ['prices/*'] }])
  await chain.pass()
  chain.loop.watcher = undefined
  await chain.office.sync.forget('shop')
  await chain.remove('prices/stool')
  chain.loop.cut(false)
  await chain.startShop(chain.shop.engine.copy())
  expect(await chain.prices()).toEqual(['prices/lamp', 'prices/table'])
})

test('a restored follower removes an entry that was deleted after its backup', async () => {
  const chain = await Chain.open()
  const backup = chain.shop.engine.copy()
  await chain.remove('prices/stool')
  await chain.startShop(await restored(backup))
  expect(await chain.prices()).toEqual(['prices/lamp', 'prices/table'])
})

test.each([
  ['restored', restored],
  ['rolled back', async (engine: MemoryEngine) => engine],
])(
  'a follower keeps its pulled entries and tombstones if the leader is %s, also after restarts',
  async (_, reset) => {
    const chain = await Chain.open()
    const backup = chain.office.engine.copy()
    await put(chain.office, 'prices/new', 2)
    await put(chain.office, 'prices/lamp', 2)
    await chain.remove('prices/stool')
    await chain.startOffice(await reset(backup))
    await chain.startShop(chain.shop.engine.copy())
    await chain.startOffice(chain.office.engine.copy())
    expect([await chain.shown(chain.shop), chain.surplus]).toEqual([
      { lamp: '2', new: '2', table: '1' },
      3,
    ])
    expect(await chain.shown(chain.office)).toEqual({ lamp: '1', stool: '1', table: '1' })
  },
)

test('a follower that has kept only a tombstone reports it again at its next link', async () => {
  const chain = await Chain.open()
  const backup = chain.office.engine.copy()
  await chain.remove(...PRICES)
  await chain.startOffice(await restored(backup))
  await chain.startShop(chain.shop.engine.copy())
  expect([await chain.prices(), chain.surplus]).toEqual([[], 3])
})

test('a mirror keeps entries that the leader lacks if the leader has purged no tombstone, as after a rollback', async () => {
  const chain = await Chain.open()
  const lost = {
    path: 'prices/new',
    created: chain.shop.store.time(),
    updated: 0n,
    origin: 'office',
    data: '2',
  }
  await chain.shop.store.merge([lost], { peer: 'office' })
  // Long enough for a periodic repair.
  for (let passes = 0; passes < 40; passes++) await chain.pass()
  expect([(await chain.shown(chain.shop))['new'], chain.surplus]).toEqual(['2', 1])
})

test('a streamed version ends the finding only if it wins outright', async () => {
  const chain = await Chain.open()
  const backup = chain.office.engine.copy()
  await put(chain.office, 'prices/lamp', 2)
  const between = (await chain.office.store.read('prices/lamp'))!
  await put(chain.office, 'prices/lamp', 1).then(() => chain.loop.settled())
  await chain.startOffice(await restored(backup))
  // The shop's version is newer, but has the same data.
  expect(chain.surplus).toBeUndefined()
  await chain.office.store.merge([between], { peer: 'other shop' }).then(() => chain.loop.settled())
  expect([(await chain.shown(chain.shop))['lamp'], chain.surplus]).toEqual(['1', 1])
  await chain.startShop(chain.shop.engine.copy())
  expect(chain.surplus).toBe(1)
  await put(chain.office, 'prices/lamp', 3).then(() => chain.pass())
  expect([(await chain.shown(chain.shop))['lamp'], chain.surplus]).toEqual(['3', undefined])
})

test('a wiped leader causes no deletes, even after a write and restarts, until it has all entries again', async () => {
  const chain = await Chain.open()
  await chain.startOffice(new MemoryEngine())
  expect([await chain.prices(), chain.surplus]).toEqual([PRICES, 3])
  await put(chain.office, 'prices/lamp', 2)
  await chain.startShop(chain.shop.engine.copy())
  await chain.startOffice(await restored(chain.office.engine.copy()))
  expect([await chain.prices(), chain.surplus]).toEqual([PRICES, 2])

  for (const path of PRICES) await put(chain.office, path, 3)
  await chain.loop.settled()
  expect(chain.surplus).toBeUndefined()
  const backup = chain.shop.engine.copy()
  await chain.remove('prices/stool')
  await chain.startShop(await restored(backup))
  expect(await chain.prices()).toEqual(['prices/lamp', 'prices/table'])
})

test('a wiped leader causes no deletes if it shares the pattern only at a later link', async () => {
  const chain = await Chain.open()
  await chain.startShop(chain.shop.engine.copy(), ['prices/*', 'sales/*'])
  await chain.startOffice(new MemoryEngine(), ['sales/*'])
  await put(chain.shop, 'sales/1', 1)
  await chain.pass()
  expect(await chain.office.store.read('sales/1')).toBeDefined()
  await chain.startOffice(chain.office.engine.copy())
  expect([await chain.prices(), chain.surplus]).toEqual([PRICES, 3])
})

test("entries that the leader's disk has lost are kept and listed by the follower, before and after a restart", async () => {
  const chain = await Chain.open()
  const backup = chain.office.engine.copy()
  await put(chain.office, 'prices/new', 2).then(() => chain.loop.settled())
  await chain.office.sync.stop()
  chain.office = await loopNode(chain.loop, 'office', { engine: await restored(backup) })
  Object.defineProperty(chain.office.store.disk.damage, 'lost', { value: 'a page is damaged' })
  await chain.pass()
  expect([(await chain.prices()).length, chain.surplus]).toEqual([4, 1])
  await chain.startOffice(chain.office.engine.copy())
  expect([(await chain.prices()).length, chain.surplus]).toEqual([4, 1])
})

test('a follower that was offline until its damaged leader restarted also keeps the lost entries', async () => {
  const chain = await Chain.open()
  const backup = chain.office.engine.copy()
  await put(chain.office, 'prices/new', 2).then(() => chain.loop.settled())
  await chain.shop.sync.stop()
  const loss = { why: 'a page is damaged', isOfAnyAge: false, settle: async () => undefined }
  const watchLoss = (listener: LossListener) => listener(loss)
  await chain.startOffice(Object.assign(backup, { watchLoss }))
  await chain.startOffice(chain.office.engine.copy())
  await chain.startShop(chain.shop.engine.copy())
  expect([(await chain.prices()).length, chain.surplus]).toEqual([4, 1])
})

test('an audit lists entries that only the follower has, because its wiped leader no longer shares their pattern', async () => {
  const chain = await Chain.open()
  const onlyAtShop = async () =>
    (await chain.office.sync.audit('shop')).onlyHere.map(({ what }) => what)
  await chain.startShop(chain.shop.engine.copy(), ['prices/*', 'sales/*'])
  const before = await onlyAtShop()
  await chain.startOffice(new MemoryEngine(), ['sales/*'])
  expect(await onlyAtShop()).toEqual(['3 entries that no pattern shares with office', ...before])
})
