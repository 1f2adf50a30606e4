export interface Article {
  readonly id: string
  readonly barcode: string
  readonly name: string
  readonly cents: number
}

/** Makes articles of about 200 characters each, the same ones in each run. */
export function catalogueOf(count: number): Article[] {
  let state = 1
  const below = (bound: number) => (state = (state * 48_271) % 2_147_483_647) % bound
  const oneOf = (words: string) => words.split(' ')[below(words.split(' ').length)]!
  const maker = () =>
    oneOf('Al Bor Cas Del Fen Gor Hal Kil Lun Mar Nor Pel Ros Sen Tor Val') +
    oneOf('a e i o u') +
    oneOf('berg dal no via ton lux mo ris')
  const kind = () =>
    `${oneOf('green black mild smoked dried fresh sweet plain')} ` +
    oneOf('tea coffee rice soap crème beans pasta honey cheese juice müsli salmon')
  return Array.from({ length: count }, (_, n) => ({
    id: `a${n}`,
    barcode: `${4_000_000_000_000 + ((n * 7919) % 1_000_003)}`,
    name: `${maker()} ${kind()} ${50 + below(950)} g`,
    group: oneOf('drinks dry fresh frozen home care'),
    supplier: maker(),
    cents: 49 + below(5000),
    ...{ tax: 19, unit: 'piece', stock: below(200), active: true },
  }))
}
