import { expect, test } from 'vitest'
import { ONE } from '../../../src/core/merge/rule/amount.ts'
import { NO_LEDGER, sumsOf } from '../../../src/core/merge/rule/ledger.ts'
import { apply, fold, join, type PlainVersion } from '../../../src/core/merge/rule/version.ts'

// The example of src/core/merge/README.md. A timestamp is the time of day, as 1130 for 11:30.

const FIRST: PlainVersion = {
  whole: { created: 900n, stamp: 900n, author: { origin: 'office' } },
  fields: new Map(),
  ledger: NO_LEDGER,
  object: '{"left":10}',
}
const KEY = 7n

const left = ({ object }: PlainVersion) => (JSON.parse(object) as { left: number }).left

class Shop {
  version = FIRST
  readonly #name: string

  constructor(name: string) {
    this.#name = name
  }

  sell(timestamp: bigint, pieces: number, { id = 0n, acceptedAt = timestamp } = {}): number {
    const object = `{"left":${left(this.version) - pieces}}`
    const changes = { set: [], added: [['left', -BigInt(pieces) * ONE] as const], object }
    this.version = apply(this.version, changes, {
      ...this.#editor(timestamp),
      id,
      serial: acceptedAt,
    })
    return left(this.version)
  }

  takeStock(timestamp: bigint, pieces: number): number {
    const changes = { set: ['left'], added: [], object: `{"left":${pieces}}` }
    this.version = apply(this.version, changes, this.#editor(timestamp))
    return left(this.version)
  }

  #editor(stamp: bigint) {
    const origin = this.#name
    return { stamp, author: { origin }, source: `${origin} 1`, serial: stamp, id: 0n }
  }
}

test('the rule gives the numbers of the worked example', () => {
  const [north, south] = [new Shop('north'), new Shop('south')]
  expect([
    north.sell(1000n, 1),
    south.sell(1030n, 2),
    north.takeStock(1100n, 20),
    south.sell(1130n, 1, { id: KEY }),
    north.sell(1131n, 1, { id: KEY }),
    north.sell(1200n, 3),
    south.sell(1230n, 4),
  ]).toEqual([9, 8, 20, 7, 19, 16, 3])

  expect(left(join(south.version, north.version))).toBe(12)
  north.version = join(north.version, south.version)
  expect(north.version.ledger.rows.map(({ amounts }) => amounts)).toEqual(['-1', '0', '-3', '-4'])

  const late = { acceptedAt: 1300n }
  expect([north.sell(1045n, 5, late), north.sell(1145n, 2, late)]).toEqual([12, 10])

  const folded = { ...north.version, ledger: fold(north.version.ledger, 3) }
  expect(folded.ledger.tallies.map(({ author, serial }) => [author.origin, serial])).toEqual([
    ['south', 1130n],
    ['north', 1200n],
  ])
  expect(sumsOf(folded.ledger).get('left')).toBe(-10n * ONE)

  expect(left(join(south.version, folded))).toBe(10)
})
