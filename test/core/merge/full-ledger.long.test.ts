import { join } from 'node:path'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { doubtfulCounts } from '../../../src/core/merge/merge.ts'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'
import { runCount } from '../../support/tiers.ts'
import { expectFoldsKept } from './fleet.ts'
import { meet, PATH, rush, type Shop, shop, Till, twoShops } from './shop.ts'

const SALE = '{"left":-1}'
const RUNS = runCount(2, { soak: 8 })

async function sell(at: Shop, times: number): Promise<void> {
  for (let n = 0; n < times; n++) await at.add(SALE)
}

/** Resolves to the counter's value, or to `doubt` if a user is told not to trust it. */
async function shown(at: Shop) {
  return doubtfulCounts(await at.entry()).includes('left') ? 'doubt' : at.left()
}

async function settled(...shops: Shop[]) {
  for (let round = 0; round < 4; round++)
    for (const other of shops.slice(1)) await meet(shops[0]!, other)
  const entries = await Promise.all(shops.map((each) => each.entry()))
  expect(new Set(entries.map(({ origin, updated }) => origin + updated)).size).toBe(1)
  return shown(shops[0]!)
}

describe('a stocktake amid folded sales', () => {
  /** Shop `a` sells 23 before the stocktake of `b`, and 60 after it. */
  async function busy() {
    const { a, b, env } = await twoShops('{"left":1000}')
    await sell(a, 23)
    env.advance(1000)
    const { updated: stamp } = await b.patch('{"left":500}')
    env.advance(1000)
    for (let fold = 0; fold < 2; fold++) await sell(a, 30).then(() => rush(a))
    return { a, b, env, stamp }
  }

  test('is exact once the seller has heard of it, and in doubt until then', async () => {
    const { a, b } = await busy()
    await b.take(await a.entry())
    expect(await shown(b)).toBe('doubt')
    expect((await a.take(await b.entry())).contests).toEqual([])
    expect(await settled(a, b)).toBe(440)
  })

  test.each(['patch', 'set'] as const)('is exact as the %s of an offline client', async (kind) => {
    const { a, stamp } = await busy()
    expect(await new Till().deliver(a, [{ kind, data: '{"left":500}', stamp }])).toEqual([
      'written',
    ])
    expect(await shown(a)).toBe(440)
  })

  test('is named by the status if the seller has lost its disk, over a restart, until the next one', async () => {
    const { a, b } = await busy()
    const options = { id: 'a', memory: false, data: scratchDir() }
    const before = await runningNode(options)
    await before.store.merge([await b.entry(), await a.entry()], { peer: 'b' })
    await before.close()
    const node = await runningNode(options)
    expect(node.status().fleet[0]!.findings).toMatchObject([{ kind: 'in-doubt', paths: [PATH] }])
    expect(node.status().inDoubt).toEqual([{ path: PATH, member: 'left' }])
    expect((await run(['status', '--url', node.url])).stdout).toMatch(
      /uncertain +stock\/lamp: "left"/,
    )
    await node.state.patch(PATH, { left: 7 })
    expect(node.status().inDoubt).toEqual([])
  })

  test('has no rows to go by once they are behind the horizon', async () => {
    const { a, b, env } = await busy()
    env.advance(31 * 86_400_000)
    await rush(a).then(() => rush(a))
    expect(await a.store.notes('fold 1')).toEqual([])
    expect(await settled(a, b)).toBe('doubt')
  })
})

describe('a second delivery of a folded sale', () => {
  async function delivered() {
    const { a, b, env } = await twoShops('{"left":10}')
    const sales = [1n, 2n, 3n, 4n].map(
      (n) => ({ kind: 'add', data: SALE, stamp: env.now() + n }) as const,
    )
    await new Till().deliver(a, sales.slice(0, 3))
    await rush(a)
    env.advance(1000)
    return { a, b, env, sales }
  }

  test('does not count at a node that has the fold', async () => {
    const { a, b, sales } = await delivered()
    await meet(a, b)
    expect(await new Till().deliver(b, sales)).toEqual(['known', 'overruled', 'known', 'written'])
    expect(await settled(a, b)).toBe(6)
  })

  test.each([false, true])(
    'makes the counter uncertain at a node that is apart; folded there too: %s',
    async (isBusy) => {
      const { a, b, env, sales } = await delivered()
      await new Till().deliver(b, sales.slice(2))
      if (isBusy) await rush(b)
      await meet(a, b)
      await a.add(SALE)
      expect(await settled(a, b)).toBe('doubt')
      env.advance(1000)
      await b.patch('{"left":5}')
      expect(await settled(a, b)).toBe(5)
    },
  )

  test('is not suspected if the till only went on at another node', async () => {
    const { a, b, sales } = await delivered()
    await new Till().deliver(b, sales.slice(3))
    await rush(b)
    expect(await settled(a, b)).toBe(6)
  })

  test('makes the counter uncertain after more tills than a ledger names', async () => {
    const { a, b, env, sales } = await delivered()
    const sale = { kind: 'add', path: PATH, data: SALE, stamp: env.now() } as const
    for (let n = 0; n < 130; n++) await a.state.deliver(`${n}`.padStart(32, '0'), [sale])
    await rush(a).then(() => meet(a, b))
    await new Till().deliver(b, sales)
    expect(await settled(a, b)).toBe('doubt')
  })
})

test('a backup has the idempotency keys and the folded rows', async () => {
  const node = await runningNode({ memory: false, data: scratchDir() })
  await expectFoldsKept(node, async () => {
    const [backup, data] = [join(scratchDir(), 'backup'), scratchDir()]
    expect(await run(['backup', backup, '--url', node.url])).toMatchObject({ code: 0 })
    await restoreBackup(backup, data)
    return runningNode({ memory: false, data })
  })
})

test('a retry that one node took back, and the other has folded, makes the counter uncertain', async () => {
  const { a, b, env } = await twoShops('{"left":10}')
  await a.addOnce('k', SALE)
  await a.patch('{"left":5}')
  await meet(a, b)
  env.advance(1000)
  await b.addOnce('k', SALE)
  await a.take(await b.entry())
  expect(await shown(a)).toBe(5)
  await rush(b)
  expect(await settled(a, b)).toBe('doubt')
})

describe('a sale under a key at a shop that is offline while another folds its own', () => {
  async function apart(order: readonly ('a' | 'b')[], keys: { a: string; b: string }) {
    const shops = await twoShops('{"left":10}')
    for (const name of order) {
      await shops[name].addOnce(keys[name], SALE)
      shops.env.advance(1000)
    }
    await rush(shops.a)
    return shops
  }

  test.each(['a', 'b'] as const)('is exact with a fresh key, if %s hears first', async (first) => {
    const { a, b } = await apart(['b', 'a'], { a: 'one', b: 'two' })
    await (first === 'a' ? a.take(await b.entry()) : b.take(await a.entry()))
    expect(await settled(a, b)).toBe(8)
  })

  test.each([
    ['retry', ['a', 'b'], 9],
    ['first use', ['b', 'a'], 'doubt'],
  ] as const)('does not count twice in silence if it is the %s', async (_, order, shows) => {
    const { a, b } = await apart(order, { a: 'k', b: 'k' })
    await b.take(await a.entry())
    expect(await settled(a, b)).toBe(shows)
  })

  test('is in doubt if it has folded too, since nobody can compare the keys', async () => {
    const { a, b } = await apart(['a', 'b'], { a: 'k', b: 'k' })
    await rush(b)
    expect(await settled(a, b)).toBe('doubt')
  })
})

const step = fc.record({
  kind: fc.constantFrom(
    ...'sell sell till key again again send send send rush stocktake'.split(' '),
  ),
  at: fc.nat(2),
  n: fc.nat(29),
})

test.each([
  ['exact', false],
  ['exact or in doubt, if sales are repeated', true],
])('any history with full ledgers ends %s', { timeout: 600_000 }, async (_, mayRepeat) => {
  const histories = fc.array(step, { minLength: 24, maxLength: 24 })
  const holds = fc.property(fc.noBias(histories), async (steps) => {
    const { a, b, env } = await twoShops('{"left":0}')
    const shops = [a, b, await shop('c', env)]
    await shops[2]!.take(await a.entry())
    const sales: ((at: Shop) => Promise<unknown>)[] = []
    const keyed = new Set<number>()
    let [left, hasRetry] = [0, false]
    for (const { kind, at: place, n } of steps) {
      env.advance(1000)
      const [at, name] = [shops[place]!, `${sales.length}`.padStart(32, '0')]
      const sale = { kind: 'add', path: PATH, data: SALE, stamp: env.now() } as const
      // A retry must reach the node that saw its key before it folds elsewhere.
      if (kind === 'send' && hasRetry) await settled(...shops)
      else if (kind === 'send') await at.take(await shops[(place + 1 + (n % 2)) % 3]!.entry())
      else if (kind === 'rush') await rush(at)
      else if (kind === 'stocktake') await at[n % 2 ? 'set' : 'patch'](`{"left":${(left = n)}}`)
      else if (kind === 'again' && mayRepeat) {
        hasRetry ||= keyed.has(n % sales.length)
        await sales[n % sales.length]?.(at)
      } else if (kind === 'till' || (kind === 'key' && mayRepeat)) {
        if (kind === 'key') keyed.add(sales.length)
        sales.push((to) =>
          kind === 'key' ? to.addOnce(name, SALE) : to.state.deliver(name, [sale]),
        )
        await sales.at(-1)!(at).then(() => left--)
      } else await sell(at, n).then(() => (left -= n))
    }
    expect(mayRepeat ? [left, 'doubt'] : [left]).toContain(await settled(...shops))
  })
  await fc.assert(holds, { numRuns: RUNS, endOnFailure: true })
})
