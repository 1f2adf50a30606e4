import { expect, test } from 'vitest'
import { timestampOf } from '../../../src/core/entry.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { meet, PATH, shop, type Shop, twoShops } from './shop.ts'

const YEAR_MS = 365 * 86_400_000

/** Two shops, and a third that has patched the price under a clock which is a year ahead. */
async function patchedAhead() {
  const { a, b, env } = await twoShops('{"price":1,"left":10}')
  const wrong = new VirtualEnv()
  wrong.advance(1000)
  wrong.stepClock(YEAR_MS)
  const fast = await shop('fast', wrong)
  await fast.take(await a.entry())
  await fast.patch('{"price":2}')
  env.advance(1000)
  return { a, b, env, fast, setRight: () => wrong.stepClock(-YEAR_MS) }
}

const LATER: [string, (at: Shop) => Promise<unknown>, string | undefined][] = [
  ['patch', (at) => at.patch('{"price":3}'), '{"price":3,"left":10}'],
  ['set', (at) => at.set('{"price":3}'), '{"price":3}'],
  ['delete', (at) => at.state.delete(PATH), undefined],
]

test('a patch from the future moves no clock, and spares the other fields', async () => {
  const { a, b, env, fast } = await patchedAhead()
  await meet(a, fast)
  await a.patch('{"left":9}')
  env.advance(1000)
  expect(timestampOf(await a.state.set('other', '1'))).toBe(env.now())
  await b.patch('{"left":8}')
  expect(await meet(a, b)).toBe('{"price":2,"left":8}')
})

test.each(LATER)('it loses to a %s on a node that has it', async (_, write, data) => {
  const { a, fast } = await patchedAhead()
  await meet(a, fast)
  await write(a)
  expect(await meet(a, fast)).toBe(data)
})

test.each([false, true])(
  'it is corrected; patched again after the clock was set: %s',
  async (again) => {
    const { a, fast, setRight } = await patchedAhead()
    setRight()
    if (again) await fast.patch('{"price":4}')
    expect(await fast.store.restamp()).toBe(1)
    await a.patch('{"price":3}')
    expect(await meet(a, fast)).toBe('{"price":3,"left":10}')
  },
)

test.each(LATER)(
  'its uncorrected copy does not undo a later %s of its node',
  async (_, write, data) => {
    const { a, fast, setRight } = await patchedAhead()
    await a.take(await fast.entry())
    await write(fast)
    setRight()
    expect(await fast.store.restamp()).toBe(1)
    await fast.take(await a.entry())
    expect(await meet(a, fast)).toBe(data)
  },
)

test('a restored node gets its lost additions back, though the entry is dated ahead', async () => {
  const wrong = new VirtualEnv()
  wrong.stepClock(YEAR_MS)
  const created = await (await shop('fast', wrong)).set('{"left":10}')
  const backedUp = async () => {
    const env = new VirtualEnv()
    env.stepClock(YEAR_MS + 1000)
    const office = await shop('office', env)
    await office.take(created)
    await office.add('{"left":-1}')
    env.stepClock(-YEAR_MS)
    await office.add('{"left":-1}')
    await office.store.restamp()
    return office
  }
  const lost = await backedUp()
  await lost.add('{"left":-5}')
  const restored = await backedUp()
  await restored.take(await lost.entry())
  expect(restored.left()).toBe(3)
})
