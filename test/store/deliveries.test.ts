import { expect, test } from 'vitest'
import { pack } from '../../src/core/codec.ts'
import { includes, joined, type Span } from '../../src/store/feed/spans.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { Delivery } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

const spansOf = (text: string) =>
  text.split(' ').map((span) => span.split('-').map(BigInt) as unknown as Span)

test.each([
  ['0-1', '0-1 2-4 8-10'],
  ['5-7', '2-4 5-7 8-10'],
  ['11-12', '2-4 8-10 11-12'],
  ['1-2', '1-4 8-10'],
  ['4-5', '2-5 8-10'],
  ['4-8', '2-10'],
  ['3-4', '2-4 8-10'],
  ['1-11', '1-11'],
])('the span %s joins 2-4 and 8-10 as %s', (added, all) => {
  expect(joined(spansOf('2-4 8-10'), spansOf(added)[0]!)).toEqual(spansOf(all))
})

test('a span includes its end but not its start, and beyond 10,001 spans the oldest is dropped', () => {
  const full = Array.from({ length: 10_001 }, (_, n): Span => [BigInt(3 * n), BigInt(3 * n + 2)])
  const spans = joined(full, [40_000n, 40_001n])
  expect([2n, 3n, 4n, 5n, 6n, 40_001n].filter((timestamp) => includes(spans, timestamp))).toEqual([
    4n,
    5n,
    40_001n,
  ])
})

async function scene() {
  const env = new VirtualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env, { maxClockDriftMs: 1000 })
  const outcomes = async (origin: string, ...deliveries: Delivery[]) =>
    (await store.deliver(origin, deliveries)).map(({ outcome }) => outcome)
  return { env, store, outcomes }
}

/** A write from the outbox of the client that began as `first`. */
function queued(after: bigint, stamp: bigint, data: string | undefined = '1'): Delivery {
  const place = { outbox: 'first', span: [after, stamp] as const }
  return { path: `a/${stamp}`, stamp, decide: () => data, place }
}

test('a delivery may be timestamped ahead by the allowed drift, and no further', async () => {
  const { env, outcomes } = await scene()
  const last = env.now() + 1_000_000_000n
  expect(await outcomes('first', queued(0n, last), queued(last, last + 1n))).toEqual([
    'written',
    'ahead',
  ])
  env.advance(1)
  expect(await outcomes('first', queued(last, last + 1n))).toEqual(['written'])
})

test('a skipped write is distinguished from a repeated one, and is accepted under a new client id', async () => {
  const { outcomes } = await scene()
  const [one, skipped, three] = [queued(0n, 1n), queued(1n, 2n), queued(2n, 3n)]
  expect(await outcomes('first', one, three)).toEqual(['written', 'written'])
  expect(await outcomes('first', one, skipped, three)).toEqual(['known', 'passed', 'known'])
  expect(await outcomes('second', one, skipped, three)).toEqual(['known', 'written', 'known'])
  expect(await outcomes('third', one, skipped, three)).toEqual(['known', 'known', 'known'])
})

test('a write that changed nothing is decided again when it is repeated', async () => {
  const { outcomes } = await scene()
  expect(await outcomes('first', { ...queued(0n, 1n), decide: () => undefined })).toEqual(['left'])
  expect(await outcomes('first', queued(0n, 1n))).toEqual(['written'])
})

test('without saved spans, only the first id of a client covers its older writes', async () => {
  const { outcomes } = await scene()
  for (const origin of ['first', 'second']) {
    await outcomes(origin, { path: origin, stamp: 5n, decide: () => '1' })
  }
  expect(await outcomes('first', queued(0n, 5n))).toEqual(['known'])
  expect(await outcomes('second', queued(0n, 5n))).toEqual(['passed'])
})

test('a delivery that is repeated within one commit takes effect once', async () => {
  const { outcomes } = await scene()
  const both = ['first', 'second'].map((origin) => outcomes(origin, queued(0n, 1n)))
  expect(await Promise.all(both)).toEqual([['written'], ['known']])
})

test('an overruled write is reported as overruled again under a new client id, and to a client without an outbox id', async () => {
  const { outcomes } = await scene()
  await outcomes('other', { path: 'a/1', stamp: 5n, decide: () => '2' })
  for (const origin of ['first', 'second']) {
    expect(await outcomes(origin, queued(0n, 1n))).toEqual(['overruled'])
    expect(await outcomes('old', { ...queued(0n, 1n), place: undefined })).toEqual(['overruled'])
  }
})

/** A write that the app has made in this start. */
function madeIn(start: string, after: bigint, stamp: bigint): Delivery {
  const write = queued(after, stamp)
  return { ...write, place: { ...write.place!, start } }
}

test("a copied storage's own write is no repeat, though the other copy has delivered a later one", async () => {
  const { outcomes } = await scene()
  const shared = madeIn('before', 0n, 1n)
  // The original goes on in the start in which it was copied.
  const own = [madeIn('before', 1n, 2n), madeIn('original', 2n, 3n)]
  expect(await outcomes('first', shared, madeIn('copy', 1n, 9n))).toEqual(['written', 'written'])
  expect(await outcomes('first', shared, ...own)).toEqual(['known', 'passed', 'passed'])
  expect(await outcomes('second', shared, ...own)).toEqual(['known', 'written', 'written'])
  expect(await outcomes('third', shared, ...own)).toEqual(['known', 'known', 'known'])
})

test("all parts of a copied storage's batch are written", async () => {
  const { outcomes } = await scene()
  await outcomes('first', madeIn('copy', 0n, 9n))
  const place = { outbox: 'first', span: [0n, 2n] as const, start: 'original' }
  const batch = [1n, 2n].map((stamp) => ({ ...queued(0n, stamp), place }))
  expect(await outcomes('second', ...batch)).toEqual(['written', 'written'])
})

test('a write is a repeat if it first came without its start, as from an older tab or to an older node', async () => {
  const { outcomes } = await scene()
  await outcomes('first', queued(0n, 1n))
  expect(await outcomes('first', madeIn('a', 0n, 1n))).toEqual(['known'])
  await outcomes('first', madeIn('b', 1n, 2n), queued(2n, 3n), madeIn('c', 3n, 4n))
  const again = [madeIn('a', 0n, 1n), queued(1n, 2n), madeIn('b', 2n, 3n)]
  expect(await outcomes('first', ...again)).toEqual(['known', 'known', 'known'])
})

test('a write is a repeat if a server that records no starts has taken it', async () => {
  const { store, outcomes } = await scene()
  await outcomes('first', madeIn('a', 0n, 1n))
  await store.saveNotes([
    { name: 'settled first', value: pack([[0n, 2n]]) },
    { name: 'delivered first', value: pack(2n) },
  ])
  expect(await outcomes('first', madeIn('a', 0n, 2n))).toEqual(['known'])
})

test('a node remembers the last 129 starts of an outbox, and all writes without a start', async () => {
  const { outcomes } = await scene()
  await outcomes('first', queued(0n, 1n))
  const writes = Array.from({ length: 130 }, (_, n) => madeIn(`${n}`, BigInt(n + 1), BigInt(n + 2)))
  for (const write of writes) await outcomes('first', write)
  const oldest = [madeIn('other', 0n, 1n), writes[0]!, writes[1]!]
  expect(await outcomes('first', ...oldest)).toEqual(['known', 'passed', 'known'])
})
