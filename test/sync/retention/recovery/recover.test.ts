import { expect, test } from 'vitest'
import { MemoryEngine } from '../../../../src/store/memory.ts'
import { diagnoseSync } from '../../../../src/sync/findings.ts'
import { disk } from '../../absence.ts'
import { alone, entry } from '../../alone.ts'
import { Chain, directions, restored } from '../../chain.ts'
import { Loop, type LoopNode, loopNode, put } from '../../loop.ts'

const BACKED_UP = { lamp: '1', stool: '1', table: '1' }
const TODAY = { lamp: '2', table: '1', vase: '2' }
const CHANGES = [
  { path: 'prices/lamp', outcome: 'changed' },
  { path: 'prices/stool', outcome: 'deleted' },
  { path: 'prices/vase', outcome: 'added' },
]

/** An office that was restored to `BACKED_UP`, and a shop that has `TODAY`. */
async function afterRestore(): Promise<Chain> {
  const chain = await Chain.open()
  const backup = chain.office.engine.copy()
  await put(chain.office, 'prices/lamp', 2)
  await put(chain.office, 'prices/vase', 2)
  await chain.remove('prices/stool')
  await chain.startOffice(await restored(backup))
  return chain
}

async function expectEverywhere(chain: Chain, prices: object): Promise<void> {
  await chain.loop.settled()
  const shown = [await chain.shown(chain.office), await chain.shown(chain.shop)]
  expect([...shown, chain.surplus]).toEqual([prices, prices, undefined])
}

const kindsAt = ({ sync }: LoopNode) =>
  diagnoseSync(sync.status()).findings!.map(({ kind }) => kind)

test('a recovery fetches entries and tombstones with their timestamps, and a second one finds nothing', async () => {
  const chain = await afterRestore()
  const { office, shop } = chain
  const { seq } = office.store
  expect((await office.sync.recover({ from: 'shop', dryRun: true })).changes).toEqual(CHANGES)
  expect(office.store.seq).toBe(seq)
  expect((await office.sync.recover({ from: 'shop' })).changes).toEqual(CHANGES)
  await expectEverywhere(chain, TODAY)
  for (const { path } of CHANGES)
    expect(await office.store.newest(path)).toEqual(await shop.store.newest(path))
  expect((await office.sync.recover({ from: 'shop' })).changes).toEqual([])
})

test("a recovery keeps the leader's writes since its restore", async () => {
  const chain = await afterRestore()
  await chain.shop.sync.stop()
  await put(chain.office, 'prices/lamp', 3)
  await chain.startShop(chain.shop.engine.copy())
  await chain.office.sync.recover({ from: 'shop' })
  await expectEverywhere(chain, { ...TODAY, lamp: '3' })
})

test("a drop replaces the follower's versions with the leader's, and keeps the creation times", async () => {
  const chain = await afterRestore()
  const { store, sync } = chain.office
  const { created } = (await store.read('prices/lamp'))!
  await sync.recover({ from: 'shop', drop: true, dryRun: true })
  expect(chain.surplus).toBe(3)
  expect((await sync.recover({ from: 'shop', drop: true })).counts.dropped).toBe(3)
  await expectEverywhere(chain, BACKED_UP)
  expect((await chain.shop.store.read('prices/lamp'))?.created).toBe(created)
})

test.each(['release', 'drop'] as const)(
  'an entry that the leader may have deleted is withheld until the decision to %s it',
  async (decision) => {
    const chain = await afterRestore()
    const { store, sync } = chain.office
    await store.raiseHorizons([{ key: '**', stamp: store.time() + 60_000_000_000n }])
    for (const dryRun of [true, false, false]) {
      const { changes } = await sync.recover({ from: 'shop', dryRun })
      expect(changes).toContainEqual({ path: 'prices/vase', outcome: 'withheld' })
    }
    await chain.pass()
    expect([store.withheldCount, chain.surplus]).toEqual([1, 1])
    await store.resolveWithheld(['prices/vase'], decision)
    await chain.pass()
    await expectEverywhere(chain, decision === 'release' ? TODAY : { lamp: '2', table: '1' })
  },
)

test("a recovery lists and skips the follower's own write, and a drop clears the finding", async () => {
  const chain = await Chain.open()
  await put(chain.shop, 'prices/own', 9)
  const { sync } = chain.office
  expect((await sync.recover({ from: 'shop' })).changes).toEqual([
    { path: 'prices/own', outcome: 'skipped' },
  ])
  await chain.loop.settled()
  expect([await chain.shown(chain.office), chain.surplus]).toEqual([BACKED_UP, 1])
  await sync.recover({ from: 'shop', drop: true })
  await expectEverywhere(chain, BACKED_UP)
})

test('a node that recovers from its follower reports to its own leader, which recovers in turn', async () => {
  const loop = new Loop()
  const start = (id: string, leader?: string) =>
    loopNode(loop, id, leader ? { leader, keys: ['prices/*'], directions } : {})
  const shop = await start('shop', 'region')
  await shop.store.merge([entry('prices/lamp', '1', 'head')], { peer: 'region' })
  const [head, region] = [await start('head'), await start('region', 'head')]
  const pass = async () => {
    for (const { env } of [head, region, shop]) env.advance(5000)
    await loop.settled()
  }
  await pass()
  expect([kindsAt(region), kindsAt(shop)]).toEqual([[], ['leader-lacks']])
  await region.sync.recover({ from: 'shop' }).then(pass)
  expect([kindsAt(region), kindsAt(shop)]).toEqual([['leader-lacks'], []])
  await head.sync.recover({ from: 'region' }).then(pass)
  expect([kindsAt(region), (await head.store.read('prices/lamp'))?.data]).toEqual([[], '1'])
})

test('a recovery says why it cannot use a node', async () => {
  const { node, linked } = await alone()
  await expect(node.sync.recover({ from: 'peer' })).rejects.toMatchObject({
    code: 'SKERRY_PEER_UNKNOWN',
  })
  const peer = await linked()
  await peer.say({ kind: 'bye', code: 'SKERRY_LINK_CLOSED', message: '' })
  await expect(node.sync.recover({ from: 'peer' })).rejects.toThrow('is not linked')
})

test('a follower can neither change pulled entries by an unrequested answer, nor request a recovery', async () => {
  const offer = { sends: [], takes: ['users/*'], follows: ['users/*'] }
  const answer = {
    kind: 'entries',
    id: 1,
    entries: [entry('users/1')],
    fresh: [],
    wanted: [],
    upTo: 'g',
  } as const
  const request = {
    kind: 'recover',
    id: 1,
    key: 0,
    from: '0',
    to: 'g',
    items: new Uint8Array(),
  } as const
  for (const message of [answer, request]) {
    const { node, linked } = await alone()
    const peer = await linked({ keys: [], offer })
    await peer.say(message)
    expect([peer.all('bye')[0]?.code, await node.store.read('users/1')]).toEqual([
      'SKERRY_LINK_PROTOCOL',
      undefined,
    ])
  }
})

test('a leader reports its empty start across restarts until that is accepted, also for followers that link later', async () => {
  const chain = new Chain()
  await chain.startOffice(disk())
  await chain.startShop(disk())
  const lateShop = chain.shop.engine.copy()
  const restart = async () => {
    await chain.startOffice(Object.assign(chain.office.engine.copy(), { durable: true }))
    await chain.office.sync.measureLag()
  }
  await restart()
  expect([kindsAt(chain.office), await chain.office.sync.acceptLosses()]).toEqual([[], false])
  await chain.startOffice(disk())
  await restart()
  expect(kindsAt(chain.office)).toEqual(['began-empty'])
  expect(await chain.office.sync.acceptLosses()).toBe(true)
  await restart()
  await loopNode(chain.loop, 'late', { engine: lateShop, leader: 'office' })
  await chain.pass()
  expect([kindsAt(chain.office), chain.office.sync.peers.length]).toEqual([[], 2])
})

test('a leader that keeps its data in memory does not report an empty start', async () => {
  const chain = await Chain.open()
  await chain.startOffice(new MemoryEngine())
  expect(chain.office.sync.peers).toMatchObject([{ linked: true }])
  expect(kindsAt(chain.office)).not.toContain('began-empty')
})

test('a leader that is back on its own disk, or on a backup, does not report an empty start', async () => {
  const chain = new Chain()
  const durable = (engine: MemoryEngine) => Object.assign(engine, { durable: true })
  await chain.startOffice(disk())
  await put(chain.office, 'prices/lamp', 1)
  const beforeFirstShop = chain.office.engine.copy()
  await chain.startShop(disk())
  const own = chain.office.engine.copy()
  await chain.startOffice(disk())
  for (const engine of [own, await restored(beforeFirstShop)]) {
    await chain.startOffice(durable(engine))
    expect([kindsAt(chain.office), chain.office.sync.peers[0]?.linked]).toEqual([[], true])
  }
})

test('an audit lists the pushed entries that only the follower has, since the leader has deleted them', async () => {
  const loop = new Loop()
  const office = await loopNode(loop, 'office', { engine: disk() })
  const pushing = new Map([['sales/*', 'push'] as const])
  const shop = await loopNode(loop, 'shop', {
    leader: 'office',
    keys: ['sales/*'],
    directions: pushing,
  })
  const remove = ({ store }: LoopNode, path: string) => store.write([{ path, decide: () => null }])
  for (const name of ['kept', 'corrected', 'voided', 'deleted']) await put(shop, `sales/${name}`, 1)
  await loop.settled()
  await put(office, 'sales/corrected', 2)
  await remove(shop, 'sales/voided')
  expect(await office.sync.audit('shop')).toEqual({ state: 'clear', onlyHere: [] })
  await remove(office, 'sales/deleted')
  expect(await office.sync.audit('shop')).toEqual({
    state: 'holding',
    onlyHere: [{ what: '1 entry that office has deleted', path: 'sales/deleted', stays: true }],
  })
  await remove(shop, 'sales/deleted')
  expect((await office.sync.audit('shop')).state).toBe('clear')
})

test.each([
  [undefined, false],
  [7_200_000, true],
])(
  'with a drift limit of %s ms, a pulled version that is an hour ahead is kept: %s',
  async (maxClockDriftMs, stays) => {
    const loop = new Loop()
    const office = await loopNode(loop, 'office')
    const limit = maxClockDriftMs === undefined ? {} : { maxClockDriftMs }
    const shop = await loopNode(loop, 'shop', {
      leader: 'office',
      keys: ['prices/*'],
      directions,
      ...limit,
    })
    await loop.settled()
    const created = shop.store.time() + 3_600_000_000_000n
    const ahead = { ...entry('prices/lamp', '2', 'office'), created, overrules: true as const }
    await shop.store.merge([ahead], { peer: '' })
    await put(office, 'prices/lamp', 1)
    await loop.settled()
    expect((await shop.store.read('prices/lamp'))?.data).toBe(stays ? '2' : '1')
  },
)

test('a recovery reports no change for a newer version with the same data', async () => {
  const chain = await Chain.open()
  const backup = chain.office.engine.copy()
  for (const cents of [2, 1]) await put(chain.office, 'prices/lamp', cents)
  await chain.loop.settled()
  await chain.startOffice(await restored(backup))
  expect((await chain.office.sync.recover({ from: 'shop' })).changes).toEqual([])
  const [office, shop] = [chain.office.store, chain.shop.store]
  expect(await office.newest('prices/lamp')).toEqual(await shop.newest('prices/lamp'))
})

test('a recovery fails and merges nothing if its link ends while it fetches files', async () => {
  const chain = await afterRestore()
  const fetch = () => chain.shop.sync.stop().then(() => chain.loop.settled())
  const nothing = () => Promise.resolve()
  const recoverFiles = () => ({ fetch, finish: () => Promise.resolve([]) })
  chain.office.sync.use({ opened: nothing, receive: nothing, recoverFiles })
  await expect(chain.office.sync.recover({ from: 'shop' })).rejects.toMatchObject({
    code: 'SKERRY_LINK_CLOSED',
  })
  await chain.loop.settled()
  expect(await chain.shown(chain.office)).toEqual(BACKED_UP)
})
