import { expect, test } from 'vitest'
import type { Entry } from '../../../../src/core/entry.ts'
import { LocalStore } from '../../../../src/store/local.ts'
import { MemoryEngine } from '../../../../src/store/memory.ts'
import type { Write } from '../../../../src/store/store.ts'
import { JOINED } from '../../../../src/store/stored-version.ts'
import type { Entries } from '../../../../src/sync/protocol/messages.ts'
import { Sharing } from '../../../../src/sync/protocol/sharing.ts'
import {
  endMirrors,
  Mirror,
  type MirrorLink,
} from '../../../../src/sync/retention/mirror/mirror.ts'
import {
  isOwnWrite,
  removalOf,
  replacementOf,
} from '../../../../src/sync/retention/mirror/pulled.ts'
import { VirtualEnv } from '../../../../src/testing/env.ts'

// Plays the orders of repairs, streams and recoveries that two linked nodes meet only by chance.

const [PRICES, MENUS, NOTES] = ['prices/*', 'menus/*', 'notes/*']
const LAMP = { path: 'prices/lamp', created: 5n, updated: 0n, origin: 'office', data: '2' }
const OLDER = { ...LAMP, created: 4n, data: '1' }

/** A shop that began empty, and then pulled `LAMP`. The office has purged a newer tombstone. */
async function pulledLamp() {
  const env = new VirtualEnv(1)
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'shop' })
  const shop = {
    store,
    mirror: undefined as unknown as Mirror,
    async link(epoch = 'first', previousEpochs: string[] = [], follows = [PRICES, MENUS]) {
      const keys = [PRICES, MENUS, NOTES]
      const offer = { sends: keys, takes: keys, follows: [] }
      shop.mirror = new Mirror({
        ...{ store, env, host: {}, handover: { peerHorizon: () => 9n } },
        peer: { nodeId: 'office', epoch, previousEpochs },
        sharing: new Sharing({ ...offer, follows }, offer),
      } as unknown as MirrorLink)
      await shop.mirror.begin()
      return [...shop.mirror.due].sort()
    },
    repair: (steps?: () => unknown, isWhole = true) =>
      shop.mirror.during(PRICES, isWhole, async () => void (await steps?.())),
    /** Reports the office's answer on the lamp. By default, the office lacks it. */
    compare: async (answer: Partial<Entries> = { lacking: ['lamp'] }) =>
      shop.mirror.compared([{ ...(await store.placed(LAMP.path))!, hash: 'lamp' }], {
        wanted: [],
        ...answer,
      } as Entries),
    async stream(entry: Entry) {
      shop.mirror.streamed([entry])
      return shop.mirror.streamMerged([entry], await store.merge([entry], { peer: 'office' }))
    },
    state: async () => ({
      lamp: (await store.read(LAMP.path))?.data,
      ahead: shop.mirror.surplus?.count,
      isDue: shop.mirror.due.has(PRICES),
    }),
  }
  await shop.link()
  await store.merge([LAMP], { peer: 'office' })
  await shop.link()
  return shop
}

type Case = [name: string, before: (shop: Awaited<ReturnType<typeof pulledLamp>>) => unknown]

test.each<Case>([
  ['a new link', (shop) => shop.link()],
  [
    'two clean changes of epoch',
    (shop) => shop.link('b', ['first']).then(() => shop.link('c', ['b'])),
  ],
  [
    'a link to a peer from which it pulls other keys',
    (shop) => shop.link('b', [], [MENUS]).then(() => shop.link()),
  ],
  ['a recovery of another key', (shop) => shop.mirror.recheck(MENUS)],
  ['the end of another mirror', (shop) => endMirrors(shop.store, MENUS).then(() => shop.link())],
  [
    'a restore and a whole repair without a difference',
    (shop) => shop.link('restored').then(() => shop.repair()),
  ],
])('after %s, a follower deletes the entries that its leader lacks', async (_name, before) => {
  const shop = await pulledLamp()
  await before(shop)
  await shop.repair(shop.compare)
  expect(await shop.state()).toEqual({ isDue: false })
})

test.each<Case>([
  ['a restore of the leader', (shop) => shop.link('restored')],
  [
    'a restore and a return to the old disk',
    (shop) => shop.link('restored').then(() => shop.link()),
  ],
  [
    'a restore and a partial repair',
    (shop) => shop.link('restored').then(() => shop.repair(undefined, false)),
  ],
  ['an inconclusive repair', (shop) => shop.repair(() => shop.compare({}))],
  ['an inconclusive partial repair', (shop) => shop.repair(() => shop.compare({}), false)],
  ['a recovery', (shop) => shop.mirror.recheck(PRICES)],
  ['a recovery during a repair', (shop) => shop.repair(() => shop.mirror.recheck(PRICES))],
  ['a recovery without a link', (shop) => endMirrors(shop.store, PRICES).then(() => shop.link())],
  ['an older streamed version', (shop) => shop.stream(OLDER).then(() => shop.link())],
  ['an older streamed version during a repair', (shop) => shop.repair(() => shop.stream(OLDER))],
])(
  'after %s, a follower keeps and reports the entries that its leader lacks',
  async (_name, before) => {
    const shop = await pulledLamp()
    await before(shop)
    await shop.repair(shop.compare)
    await shop.repair(undefined, false)
    expect(await shop.state()).toEqual({ lamp: '2', ahead: 1, isDue: false })
  },
)

test.each([
  ['has', { lacking: ['rug'] }, undefined],
  ['may have lost', { wanted: ['lamp'] }, 1],
])('a mirror keeps an entry that its leader %s', async (_name, answer, ahead) => {
  const shop = await pulledLamp()
  await shop.repair(() => shop.compare(answer))
  expect(await shop.state()).toEqual({ lamp: '2', ahead, isDue: false })
})

test('a repair neither deletes nor reports an entry that the stream has brought meanwhile', async () => {
  const shop = await pulledLamp()
  await shop.repair(async () => {
    await shop.stream(LAMP)
    await shop.compare()
    await shop.mirror.repairMerged(await shop.store.merge([OLDER], { peer: 'office' }))
  })
  expect(await shop.state()).toEqual({ lamp: '2', isDue: false })
})

test('a pattern is compared again once the leader has all entries that it lacked, unless a repair has seen that', async () => {
  const shop = await pulledLamp()
  await shop.store.merge([{ ...LAMP, path: 'prices/rug' }], { peer: 'other' })
  for (const path of [LAMP.path, 'prices/rug'])
    expect(await shop.stream({ ...OLDER, path })).toBe(false)
  expect(await shop.stream(LAMP)).toBe(false)
  expect(await shop.state()).toEqual({ lamp: '2', ahead: 1, isDue: false })
  expect(await shop.stream({ ...LAMP, path: 'prices/rug' })).toBe(true)
  await shop.repair(() => shop.compare().then(() => shop.stream(LAMP)))
  expect(await shop.state()).toEqual({ lamp: '2', isDue: false })
})

test.each([
  [PRICES, true],
  [MENUS, false],
])('a recovery of %s outdates a running repair of prices: %s', async (key, isDue) => {
  const shop = await pulledLamp()
  await shop.repair(() => shop.mirror.recheck(key))
  expect(await shop.state()).toEqual({ lamp: '2', isDue })
})

test("a follower's write under a two-way pattern is not overwritten, and a repair does not mirror that pattern", async () => {
  const shop = await pulledLamp()
  await shop.store.write([{ path: 'notes/1', decide: () => '2' }])
  await shop.mirror.during(
    NOTES,
    true,
    async () => void (await shop.stream({ ...OLDER, path: 'notes/1' })),
  )
  expect((await shop.store.read('notes/1'))?.data).toBe('2')
  expect(await shop.link('first', [], [NOTES])).toEqual([NOTES])
})

test.each([
  ['', { origin: 'shop' }, true],
  ['', { origin: 'client.1', via: 'shop' }, true],
  ['', { data: null }, true],
  ['', {}, false],
  ['office', { origin: 'shop' }, false],
  [JOINED, { origin: 'shop' }, true],
  [JOINED, {}, false],
])("a version from '%s' with %j is the follower's own write: %s", (from, fields, isOwn) => {
  expect(isOwnWrite({ from, entry: { ...LAMP, ...fields } }, 'shop')).toBe(isOwn)
})

test('a follower replaces or deletes only the version that it has compared', () => {
  const stored = [LAMP, { ...LAMP, updated: 6n }, undefined]
  const decisions = (write: Write) => stored.map((entry) => write.decide(entry))
  expect(decisions(removalOf(LAMP))).toEqual([null, undefined, undefined])
  expect(decisions(replacementOf(LAMP, '1'))).toEqual(['1', undefined, undefined])
  expect(decisions(replacementOf({ ...LAMP, data: null }, '1'))).toEqual([
    undefined,
    undefined,
    '1',
  ])
  expect(replacementOf(LAMP, '1').decide({ ...LAMP, data: '3' })).toBeUndefined()
})

test('a follower that had entries before its first link becomes a mirror only once a repair finds no difference', async () => {
  const shop = await pulledLamp()
  expect(await shop.link('another')).toEqual([PRICES])
  await shop.repair(() => shop.compare({ lacking: [] }))
  await shop.repair(shop.compare)
  expect(await shop.state()).toEqual({ isDue: false })
})

test('a tombstone that the leader lacks is not reported', async () => {
  const shop = await pulledLamp()
  await shop.store.write([{ path: LAMP.path, decide: () => null }])
  const tombstone = { entry: (await shop.store.newest(LAMP.path))!, seq: 2, from: '', hash: 'lamp' }
  await shop.repair(() =>
    shop.mirror.compared([tombstone], { wanted: ['lamp'] } as unknown as Entries),
  )
  expect(shop.mirror.surplus).toBeUndefined()
})
