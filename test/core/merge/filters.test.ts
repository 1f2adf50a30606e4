import { describe, expect, test } from 'vitest'
import { meet, type Shop, Till, twoShops } from './shop.ts'

type Van = Record<string, number>
type Filter = (van: Van) => Van

const shopsWith = (data: string, write: Filter) =>
  twoShops(data, { filters: { 'stock/*': { write: (_path, van) => write(van as Van) } } })
const dataAt = (at: Shop) => JSON.parse(at.data()!) as Van

const renames: Filter = ({ crates = 0, ...van }) => ({ ...van, left: van['left']! + crates })
const converts: Filter = ({ pairs = 0, ...van }) => ({ ...van, left: van['left']! + 2 * pairs })
const clamps: Filter = (van) => ({ ...van, left: Math.min(12, van['left']!) })
let time = 5000
const dates: Filter = (van) => ({ ...renames(van), at: (time += 100) })

describe.each<[string, Filter, string, number]>([
  ['renames a count', renames, '{"crates":-2}', 5],
  ['converts a unit', converts, '{"pairs":-1}', 5],
  ['renames a count and dates the entry', dates, '{"crates":-2}', 5],
  ['rounds a count', (van) => ({ left: Math.floor(van['left']!) }), '{"left":-1.5}', 5],
])('under a filter that %s, 10 - 2 - 3 is 5', (_, write, data, left) => {
  test.each(['earlier', 'later'])('if a till delivers the %s addition', async (when) => {
    const { a, env } = await shopsWith('{"left":10}', write)
    const earlier = env.now()
    env.advance(1000)
    await a.add('{"left":-3}')
    env.advance(1000)
    const stamp = when === 'earlier' ? earlier : env.now()
    await new Till().deliver(a, [{ kind: 'add', data, stamp }])
    expect(a.left()).toBe(left)
  })

  test.each(['first', 'second'])('at two shops, if the filter changes the %s', async (which) => {
    const { a, b, env } = await shopsWith('{"left":10}', write)
    await a.add(which === 'first' ? data : '{"left":-3}')
    env.advance(1000)
    await b.add(which === 'first' ? '{"left":-3}' : data)
    await meet(a, b)
    expect([a.left(), b.left()]).toEqual([left, left])
    if (write === dates) expect(dataAt(a)['at']).toBe(time)
  })

  test('if the addition is retried under its key at the other shop', async () => {
    const { a, b } = await shopsWith('{"left":10}', write)
    await a.add('{"left":-3}')
    await a.addOnce('k', data)
    await meet(a, b)
    await b.addOnce('k', data)
    expect(b.left()).toBe(left)
  })
})

test('a clamped addition counts as far as the filter let it, and erases no other', async () => {
  const { a, b, env } = await shopsWith('{"left":10}', clamps)
  await b.add('{"left":-3}')
  env.advance(1000)
  const stamp = env.now()
  env.advance(1000)
  await a.add('{"left":-1}')
  await new Till().deliver(a, [{ kind: 'add', data: '{"left":5}', stamp }])
  expect([a.left(), await meet(a, b)]).toEqual([12, '{"left":9}'])
})

test.each<[string, Filter, string, number]>([
  ['adds it to a count', renames, '{"crates":20}', 27],
  [
    'makes it a stocktake',
    ({ crates, ...van }) => ({ left: crates ?? van['left']! }),
    '{"crates":20}',
    17,
  ],
  ['clamps it', clamps, '{"left":20}', 9],
])(
  'a later sale counts once on top of a late patch whose filter %s',
  async (_, write, data, left) => {
    const { a, env } = await shopsWith('{"left":10}', write)
    const stamp = env.now()
    env.advance(1000)
    await a.add('{"left":-3}')
    expect(await new Till().deliver(a, [{ kind: 'patch', data, stamp }])).toEqual(['written'])
    expect(a.left()).toBe(left)
  },
)
