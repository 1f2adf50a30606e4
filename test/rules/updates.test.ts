import { expect, test, vi } from 'vitest'
import { pack } from '../../src/core/codec.ts'
import { sharedValue } from '../../src/core/copy.ts'
import { Horizons } from '../../src/store/tombstones/horizons.ts'
import { Partials } from '../../src/sync/large-entries/partials.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

// An update that meets earlier state keeps the right part of each: nothing stale, nothing twice.

test('a watched value loses a removed field, though all others are unchanged', () => {
  const entryOf = (data: unknown) => ({ path: 'a', index: 'a', created: 1n, updated: 2n, data })
  for (const [before, after] of [
    [{ kept: 1, removed: 2 }, { kept: 1 }],
    [[1, 2], [1]],
  ]) {
    expect(sharedValue(entryOf(before), entryOf(after))).toEqual(entryOf(after))
  }
})

test('neither timestamp nor sequence number of a horizon falls when the other rises', () => {
  const horizons = new Horizons()
  horizons.set([{ key: 'a/*', stamp: 10n, seq: 10 }])
  horizons.set([{ key: 'a/*', stamp: 20n, seq: 5 }])
  expect(horizons.list()).toEqual([{ key: 'a/*', stamp: 20n, seq: 10 }])
  horizons.set([{ key: 'a/*', stamp: 5n, seq: 20 }])
  expect(horizons.list()).toEqual([{ key: 'a/*', stamp: 20n, seq: 20 }])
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
