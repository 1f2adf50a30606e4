import { expect, onTestFinished, test, vi } from 'vitest'
import { Ballot } from '../../src/features/cluster/keepers/ballot.ts'
import { EmbeddedRegistry } from '../../src/features/cluster/registry/embedded.ts'
import { HeldKeys } from '../../src/features/cluster/work/held-keys.ts'
import { pack } from '../../src/core/codec.ts'
import { sharedValue } from '../../src/core/copy.ts'
import { Records } from '../../src/features/events/log/records.ts'
import { Hints } from '../../src/features/events/repair/hints.ts'
import { atOnce } from '../../src/core/turns.ts'
import { readingReceipts } from '../../src/state/writes/receipts.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { Horizons } from '../../src/store/tombstones/horizons.ts'
import { Partials } from '../../src/sync/parts/partials.ts'
import { VirtualEnv } from '../../tools/testing/env.ts'

// An update that meets earlier state keeps the right part of each: nothing stale, nothing twice.

test('a watched value loses a removed member, though all others are unchanged', () => {
  const entryOf = (data: unknown) => ({ path: 'a', index: 'a', created: 1n, updated: 2n, data })
  for (const [before, after] of [
    [{ kept: 1, removed: 2 }, { kept: 1 }],
    [[1, 2], [1]],
  ]) {
    expect(sharedValue(entryOf(before), entryOf(after))).toEqual(entryOf(after))
  }
})

test('neither stamp nor sequence number of a horizon falls when the other rises', () => {
  const horizons = new Horizons()
  horizons.set([{ key: 'a/*', stamp: 10n, seq: 10 }])
  expect(horizons.raised('a/*', 20n, 5)).toEqual({ key: 'a/*', stamp: 20n, seq: 10 })
  expect(horizons.raised('a/*', 5n, 20)).toEqual({ key: 'a/*', stamp: 10n, seq: 20 })
})

test('a receipt is refused unless its stamps rise', () => {
  const read = (steps: string) => atOnce(readingReceipts(`{"stock/lamp":{"left":"2 ${steps}"}}`))
  expect(read('5:1 6:1').size).toBe(1)
  for (const steps of ['5:1 5:1', '6:1 5:1', '0:1']) {
    expect(() => read(steps), steps).toThrow('send receipts back')
  }
})

test('overlapping parts from two peers make up the text once', () => {
  const { hash } = new VirtualEnv()
  const text = 'abcdefghijklmnopqrstuvwxyz'
  const packed = pack(text)
  const partials = new Partials(hash)
  const taker = { whole: vi.fn() }
  const head = { kind: 'part', id: hash(text), total: packed.length } as const
  partials.take({ ...head, at: 0, bytes: packed.subarray(0, 10) }, { whole: () => undefined })
  partials.take({ ...head, at: 6, bytes: packed.subarray(6) }, taker)
  expect(taker.whole).toHaveBeenCalledExactlyOnceWith(head.id, text, packed.length)
})

test('an election reports the latest contact of any voter with the old leader', async () => {
  const ballot = new Ballot({ voters: 5, needed: 3 }, 500)
  for (const silentMs of [100, 900]) {
    ballot.count({ term: 1, isGranted: true, position: { term: 0, index: 0 }, silentMs })
  }
  expect(await ballot.result).toBe(100)
})

test('a late reply of the registry does not replace the newer keys of a slot', async () => {
  const env = new VirtualEnv()
  const registry = new EmbeddedRegistry(env)
  await registry.open(4)
  onTestFinished(() => registry.close())
  const keys = new HeldKeys(env, registry, 1000)
  let reply = (): void => undefined
  const delayed = new Promise<Map<number, string[]>>((resolve) => {
    reply = () => resolve(new Map())
  })
  vi.spyOn(registry, 'keysIn').mockReturnValueOnce(delayed)
  const early = keys.read([3])
  await registry.addKeys(new Map([[3, ['job']]]))
  await keys.read([3])
  reply()
  await early
  expect(keys.of(3)).toEqual(['job'])
})

test('the hint of the first retained event outlives retention', async () => {
  const hints = new Hints(new Records(new MemoryEngine()), new VirtualEnv(), 10)
  for (const key of ['a', 'b', 'c']) await hints.add('peer', key, '1')
  await hints.removeBefore('b')
  expect((await hints.page('peer', undefined, 10)).map(({ key }) => key)).toEqual(['b', 'c'])
})
