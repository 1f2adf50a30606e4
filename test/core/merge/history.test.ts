import { expect, test } from 'vitest'
import { runningNode } from '../../server/running.ts'
import { PATH } from './shop.ts'

const TILL = 'c'.repeat(32)

async function office() {
  const node = await runningNode({ id: 'office', history: { 'stock/*': 6 } })
  await node.state.set(PATH, { left: 100, price: 1 })
  const sell = async (times: number) => {
    while (times-- > 0) await node.state.add(PATH, { left: -1 })
  }
  const history = async (limit = 100) => (await node.state.text.history(PATH, { limit })).versions
  return { node, sell, history }
}

test('a history keeps the versions before and after each edit, however many sales lie between', async () => {
  const { node, sell, history } = await office()
  await sell(10)
  await node.state.patch(PATH, { price: 2 })
  await sell(10)
  expect((await history()).map(({ entry }) => JSON.parse(entry.data!) as unknown)).toEqual([
    { left: 80, price: 2 },
    { left: 90, price: 2 },
    { left: 90, price: 1 },
    { left: 100, price: 1 },
  ])
})

test.each(['patch', 'set'] as const)(
  'a late stocktake by %s stands under its writer, and not under the last seller',
  async (kind) => {
    const { node, sell, history } = await office()
    const { updated: timestamp } = await node.state.patch(PATH, { price: 2 })
    await expect.poll(() => node.store.time() > timestamp + 1n).toBe(true)
    await sell(1)
    await node.state.text.deliver(TILL, [
      { kind, path: PATH, data: '{"left":40}', stamp: timestamp + 1n },
    ])
    await sell(2)
    for (const limit of [1, 100]) {
      const [current, stocktake] = await history(limit)
      expect(current).toMatchObject({ writer: 'office' })
      expect(stocktake!.entry.data).toContain('"left":39')
      expect(stocktake!.writer).toMatch(/^client\./)
    }
    const changes = (await history())[0]!.members!.filter(({ name }) => name === 'left')
    expect(changes.map(({ change, origin }) => [change, origin.split('.')[0]])).toEqual([
      ...(kind === 'patch' ? [['set', 'client']] : []),
      ['added', 'office'],
    ])
  },
)
