import { expect, test } from 'vitest'
import { decodeFrame } from '../../src/sim/frames.ts'
import type { LossListener } from '../../src/store/engine.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { Loop, type LoopNode, loopNode, put } from './loop.ts'

const directions = new Map([['prices/*', 'pull'] as const])
const PRICES = ['prices/lamp', 'prices/stool', 'prices/table']

/** An office with three prices, and a shop that pulls them. Either can be started anew from another disk. */
class Chain {
  readonly loop = new Loop()
  office!: LoopNode
  shop!: LoopNode

  static async open(): Promise<Chain> {
    const chain = new Chain()
    await chain.startOffice(new MemoryEngine())
    for (const path of PRICES) await put(chain.office, path, 1)
    await chain.startShop(new MemoryEngine())
    expect(await chain.prices()).toEqual(PRICES)
    return chain
  }

  async startOffice(engine: MemoryEngine, keys?: string[]): Promise<void> {
    await this.office?.sync.stop()
    const options = { engine, collectIntervalMs: 1000, ...(keys && { keys }) }
    this.office = await loopNode(this.loop, 'office', options)
    await this.pass()
  }

  async startShop(engine: MemoryEngine, keys = ['prices/*']): Promise<void> {
    await this.shop?.sync.stop()
    const options = { engine, leader: 'office', keys, directions }
    this.shop = await loopNode(this.loop, 'shop', options)
    await this.pass()
  }

  /** Lets links begin and tombstones go. It is too short for a periodic repair. */
  async pass(): Promise<void> {
    for (let seconds = 0; seconds < 24; seconds += 2) {
      for (const node of [this.office, this.shop]) node?.env.advance(2000)
      await this.loop.settled()
    }
  }

  async remove(...paths: string[]): Promise<void> {
    await this.office.store.write(paths.map((path) => ({ path, decide: () => null })))
    await this.pass()
    for (const path of paths) expect(await this.office.store.newest(path)).toBeUndefined()
  }

  async prices(): Promise<string[]> {
    return (await this.shop.store.list('prices/*')).entries.map(({ path }) => path).sort()
  }

  get surplus(): number | undefined {
    return this.shop.sync.status().links[0]!.surplus?.count
  }
}

/** Does to a copy of a disk what `skerry restore` does. */
async function restored(engine: MemoryEngine): Promise<MemoryEngine> {
  await (await LocalStore.open(engine, new VirtualEnv(99))).renewEpoch()
  return engine.copy()
}

test.each([[['prices/stool']], [PRICES]])(
  'a shop that was away for too long loses %j, as the office did',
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

test('a new shop is a mirror even if its first repair never ends', async () => {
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

test('a restored shop loses a price that was deleted after its backup', async () => {
  const chain = await Chain.open()
  const backup = chain.shop.engine.copy()
  await chain.remove('prices/stool')
  await chain.startShop(await restored(backup))
  expect(await chain.prices()).toEqual(['prices/lamp', 'prices/table'])
})

test('a shop follows a restored office back, and forth again', async () => {
  const chain = await Chain.open()
  const backup = chain.office.engine.copy()
  await put(chain.office, 'prices/new', 2)
  await put(chain.office, 'prices/lamp', 2)
  await chain.remove('prices/stool')
  const newer = (await chain.office.store.read('prices/new'))!
  await chain.startOffice(await restored(backup))
  expect(await chain.prices()).toEqual(PRICES)
  expect((await chain.shop.store.read('prices/lamp'))?.data).toBe('1')
  await chain.office.store.merge([newer], { peer: 'head' }).then(() => chain.loop.settled())
  expect(await chain.prices()).toContain('prices/new')
})

test('an emptied office deletes nothing, also after a write and restarts, until it has all again', async () => {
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

test('an emptied office deletes nothing if it shares the key only at a later link', async () => {
  const chain = await Chain.open()
  await chain.startShop(chain.shop.engine.copy(), ['prices/*', 'sales/*'])
  await chain.startOffice(new MemoryEngine(), ['sales/*'])
  await put(chain.shop, 'sales/1', 1)
  await chain.pass()
  expect(await chain.office.store.read('sales/1')).toBeDefined()
  await chain.startOffice(chain.office.engine.copy())
  expect([await chain.prices(), chain.surplus]).toEqual([PRICES, 3])
})

test('an office whose disk has lost entries deletes nothing, and the shop names them before and after its next start', async () => {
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

test('a shop that was away until after that start deletes nothing either', async () => {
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

  // Once the office has all again, the shop follows a restore as before.
  const before = chain.office.engine.copy()
  await put(chain.office, 'prices/new', 3).then(() => chain.pass())
  await chain.startOffice(await restored(before))
  expect(await chain.prices()).toEqual(PRICES)
})

test('a shop may not go while it has the only prices, which an emptied office does not share', async () => {
  const chain = await Chain.open()
  const onlyAtShop = async () =>
    (await chain.office.sync.audit('shop')).onlyHere.map(({ what }) => what)
  await chain.startShop(chain.shop.engine.copy(), ['prices/*', 'sales/*'])
  const before = await onlyAtShop()
  await chain.startOffice(new MemoryEngine(), ['sales/*'])
  expect(await onlyAtShop()).toEqual(['3 entries that no key shares with office', ...before])
})
