import { expect, test } from 'vitest'
import { play, silentErrors } from './clock-table.ts'
import { copy, nodes, sell } from './late-sales.ts'

test.each([
  [10, 'current', 'the shop'],
  [10, '0.5.0', 'the office after the merge'],
  [-10, '0.5.0', 'the office before the merge'],
] as const)(
  'after a clock was %i min off, what a %s client sends to %s is in order or reported',
  async (offMin, client, to) => {
    const results = await play({
      offMin,
      client,
      to,
      tillClock: 'corrected too',
      awayMin: 30,
      rival: 'a till',
    })
    expect(silentErrors(results)).toEqual([])
  },
)

test.each([
  ['arrived before it', undefined],
  ['arrived after it', [['left']]],
  ['arrived after it and was folded', [['left']]],
])('a stocktake erases an offline sale that %s: the merge reports %j', async (when, members) => {
  const { env, shop, office } = await nodes()
  if (when === 'arrived before it') await sell(office, 300_000)
  env.advance(1000)
  await shop.state.patch('stock', { left: 10 })
  env.advance(1000)
  if (when !== 'arrived before it') await sell(office, 300_000)
  if (when.endsWith('folded')) await sell(office, 0, 5600)
  const { deviceConflicts } = await copy(shop, office)
  expect(deviceConflicts?.map((each) => each.members)).toEqual(members)
  expect((await copy(shop, office)).deviceConflicts).toBeUndefined()
})
