import { describe, expect, test } from 'vitest'
import { foldIfFull, KEPT_ROWS } from '../../../src/core/merge/encoding/paged.ts'
import { ledgerIn, pagesOf, rowWith } from '../../../src/core/merge/encoding/pages.ts'
import { inFormat4, versionIn } from '../../../src/core/merge/entries.ts'
import { type AdditionRow, sumsOf } from '../../../src/core/merge/rule/ledger.ts'
import { State } from '../../../src/state/state.ts'
import type { SyncOptions } from '../../../src/sync/options.ts'
import { Loop, loopNode } from '../../sync/loop.ts'
import { meet, PATH, type Shop, shop, Till, twoShops } from './shop.ts'

const SALE = '{"left":-1}'
const DAY_MS = 86_400_000

const rowsOf = async (at: Shop) => ledgerIn(versionIn(await at.entry()).pages).rows.length

test('a full ledger keeps its sum and its newest rows, and finds those by id', () => {
  const rows = Array.from({ length: 1.3 * KEPT_ROWS }, (_, n): AdditionRow => {
    const serial = BigInt(n + 1)
    return {
      source: `n${n % 3} ${2 ** 32}`,
      serial,
      stamp: serial,
      id: serial * 0x1234567891n,
      writer: '',
      fields: 'left',
      amounts: '-1',
    }
  })
  const pages = foldIfFull(pagesOf({ tallies: [], rows }))
  const kept = ledgerIn(pages)
  const last = rows.slice(-100)
  expect([rows[0]!, ...last].map(({ id }) => rowWith(pages, id))).toEqual([undefined, ...last])
  expect([kept.rows.length, kept.rows[0], kept.tallies.length]).toEqual([
    KEPT_ROWS,
    rows.at(-KEPT_ROWS),
    3,
  ])
  expect(sumsOf(kept)).toEqual(sumsOf({ tallies: [], rows }))
})

describe('behind the horizon', () => {
  /** Shop `a` sells once a day. `early` runs on the tenth day, when `b` hears of it for the last time. */
  async function year(early: (b: Shop) => unknown) {
    const { a, b, env } = await twoShops('{"left":1000}')
    for (let day = 1; day <= 365; day++) {
      await a.add(SALE)
      env.advance(DAY_MS / 2)
      if (day === 10) await meet(a, b).then(() => early(b))
      env.advance(DAY_MS / 2)
    }
    expect(await rowsOf(a)).toBeLessThan(330)
    return { a, b }
  }

  test('late sales of a shop and a till count, and folded ones do not count again', async () => {
    let stamp = 0n
    const { a, b } = await year(async (shop) => (stamp = (await shop.add(SALE)).updated))
    await new Till().deliver(a, [{ kind: 'add', data: SALE, stamp }])
    expect(await meet(a, b)).toBe('{"left":633}')
  })

  test('a late stocktake of a shop is reported, and that of a client is overruled', async () => {
    const data = '{"left":500}'
    const { a, b } = await year((shop) => shop.patch(data))
    const { updated: stamp } = await b.entry()
    const late = [
      { kind: 'patch', data, stamp },
      { kind: 'set', data, stamp: stamp + 1n },
    ] as const
    expect(await new Till().deliver(a, late)).toEqual(['overruled', 'overruled'])
    const { contests } = await a.take(await b.entry())
    expect(contests).toMatchObject([{ members: ['left'], isCertain: true }])
  })
})

describe('over a link', () => {
  async function start(loop: Loop, id: string, options: Parameters<typeof loopNode>[2] = {}) {
    const node = await loopNode(loop, id, options)
    const state = new State(node)
    const sell = (length = 1) =>
      Promise.all(Array.from({ length }, () => state.patch(PATH, SALE, { form: 'add' })))
    return { ...node, state, sell, data: () => node.store.readNow(PATH)?.data }
  }

  async function linked(options: Partial<SyncOptions> = {}) {
    const loop = new Loop()
    const office = await start(loop, 'office')
    const shop = await start(loop, 'shop', { leader: 'office', ...options })
    const pass = async (...nodes: (typeof shop)[]) => {
      for (let step = 0; step < 10; step++) {
        for (const { env } of nodes) env.advance(5000)
        await loop.settled()
      }
    }
    await pass(office, shop)
    return { loop, office, shop, pass }
  }

  test('an addition costs no more after many clients, nor does a merge after a cut', async () => {
    const { loop, office, shop, pass } = await linked()
    await office.state.set(PATH, '{"left":0}')
    let clients = 0
    const costOf = async (visits: number): Promise<number> => {
      const before = loop.bytes
      for (let visit = 0; visit < visits; visit++) {
        const sale = {
          kind: 'add',
          path: PATH,
          data: SALE,
          stamp: office.env.now() + 1000n,
        } as const
        await office.state.deliver(`${clients++}`.padStart(32, '0'), [sale])
        await loop.settled()
      }
      return loop.bytes - before
    }
    const [, early, , late] = [
      await costOf(16),
      await costOf(16),
      await costOf(352),
      await costOf(16),
    ]
    expect(late).toBeLessThan(1.1 * early)
    await pass(office, shop)
    loop.cut()
    await Promise.all([office.sell(40), shop.sell(40)])
    loop.cut(false)
    const before = loop.bytes
    await pass(office, shop)
    expect([office.data(), shop.data()]).toEqual(['{"left":-480}', '{"left":-480}'])
    expect(loop.bytes - before).toBeLessThan(shop.store.readNow(PATH)!.members!.length / 2)
  })

  test('a new machine gets its pushed keys back, once', async () => {
    const options = {
      leader: 'office',
      keys: ['stock/*'],
      directions: new Map([['stock/*', 'push'] as const]),
    }
    const { loop, office, shop, pass } = await linked(options)
    await shop.state.set(PATH, '{"left":10}')
    await pass(office, shop)
    await shop.sync.stop()
    const fresh = await start(loop, 'shop', options)
    // Nodes of one name draw the same epoch here.
    await fresh.store.renewEpoch()
    fresh.env.advance(100_000)
    const other = await start(loop, 'other', options)
    await pass(office, fresh, other)
    await fresh.sell()
    await office.sell()
    await pass(office, fresh, other)
    expect([office.data(), fresh.data(), other.data()]).toEqual([
      '{"left":8}',
      '{"left":9}',
      undefined,
    ])
  })

  test('a pulled counter keeps the sales that its leader has lost, until they are recovered', async () => {
    const { loop, office, shop, pass } = await linked({
      keys: ['stock/*'],
      directions: new Map([['stock/*', 'pull']]),
    })
    const saved = await office.state.set(PATH, '{"left":10}')
    await office.sell(5)
    await pass(office, shop)
    await office.sync.stop()
    const restored = await start(loop, 'office')
    restored.env.advance(100_000)
    await restored.store.renewEpoch()
    await restored.store.merge([saved], { peer: '' })
    for (const left of [9, 8]) {
      await restored.sell()
      await pass(restored, shop)
      expect([restored.data(), shop.data()]).toEqual([`{"left":${left}}`, `{"left":${left - 5}}`])
    }
    await restored.sync.recover({ from: 'shop' })
    await pass(restored, shop)
    expect([restored.data(), shop.data()]).toEqual(['{"left":3}', '{"left":3}'])
  })
})

test('the copy on a node that was upgraded replaces neither rows nor nested fields', async () => {
  const { a: office, b: away, env } = await twoShops('{"left":10,"sizes":{"m":10}}')
  const data = '{"left":-1,"sizes":{"m":-1}}'
  await away.add(data)
  env.advance(1000)
  const sale = { kind: 'add', data, stamp: env.now() } as const
  await new Till().deliver(office, [sale])
  const upgraded = await shop('upgraded', env)
  await upgraded.take(inFormat4(await office.entry()))
  env.advance(1000)
  await upgraded.add(data)
  await upgraded.patch('{"sizes":{"s":1}}')
  await meet(office, upgraded)
  await new Till().deliver(away, [sale])
  expect(await meet(office, away)).toBe('{"left":7,"sizes":{"m":7,"s":1}}')
})
