import { expect, test } from 'vitest'
import { Feed } from '../../src/store/feed/feed.ts'
import { MAX_PAGE_CHARACTERS } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { version } from './suite/scene.ts'

function publish(feed: Feed, seq: number, path: string, data = '1'): void {
  const entry = version(path, seq, data)
  feed.publish({ changes: [{ seq, entry, before: undefined, after: entry, from: '' }], seq })
}

const seqs = (feed: Feed, seq: number, limit = 100_000) =>
  feed.after(seq, limit)?.changes.map((change) => change.seq)

test('the in-memory feed serves changes since the store opened, and returns undefined for earlier positions', () => {
  const feed = new Feed(new VirtualEnv(), 10)
  expect(feed.after(10, 5)).toEqual({ changes: [], upTo: 10 })
  expect(feed.after(9, 5)).toBeUndefined()
  publish(feed, 11, 'a')
  expect(seqs(feed, 10)).toEqual([11])
  expect(feed.after(9, 5)).toBeUndefined()
})

test('the feed returns only the newest change of each path, and a page still advances', () => {
  const feed = new Feed(new VirtualEnv(), 0)
  for (let seq = 1; seq <= 6; seq++) publish(feed, seq, seq % 3 === 0 ? `x${seq}` : 'hot')
  expect(seqs(feed, 0)).toEqual([3, 5, 6])
  expect(feed.after(0, 1)?.upTo).toBe(3)
  expect(feed.after(3, 1)?.upTo).toBe(5)
})

test('the number of changes in memory is bounded', () => {
  const feed = new Feed(new VirtualEnv(), 0)
  for (let seq = 1; seq <= 20_000; seq++) publish(feed, seq, `x/${seq}`)
  expect(feed.after(20_000 - 8193, 1)).toBeUndefined()
  const changes: number[] = []
  for (let upTo = 20_000 - 8192; upTo < 20_000;) {
    const page = feed.after(upTo, 1000)!
    changes.push(...page.changes.map(({ seq }) => seq))
    upTo = page.upTo
  }
  expect(changes).toEqual(Array.from({ length: 8192 }, (_, i) => 20_000 - 8191 + i))
})

test('a feed with gaps in its sequence numbers returns each change once, and drops the oldest from memory', () => {
  const feed = new Feed(new VirtualEnv(), 0)
  const all = [1, 2, 70, 5000, 8193, 8200, 13_000, 13_001, 30_000]
  for (const [at, seq] of all.entries()) {
    publish(feed, seq, `x/${seq}`)
    const from = Math.max(0, seq - 8192)
    const changes = all.slice(0, at + 1).filter((each) => each > from)
    expect([seqs(feed, from), feed.oldest]).toEqual([changes, from + 1])
  }
})

test('the characters in memory are bounded, and so are those of a page', () => {
  const feed = new Feed(new VirtualEnv(), 0)
  const large = `"${'x'.repeat(1024 * 1024)}"`
  for (let seq = 1; seq <= 40; seq++) publish(feed, seq, `x/${seq}`, large)
  expect(feed.after(24, 1)).toBeUndefined()
  expect(seqs(feed, 25)).toEqual([26])
  expect(large.length).toBeGreaterThan(MAX_PAGE_CHARACTERS)
  publish(feed, 41, 'huge', `"${'x'.repeat(17 * 1024 * 1024)}"`)
  expect(feed.after(40, 1)).toBeUndefined()
  publish(feed, 42, 'small')
  expect(seqs(feed, 41)).toEqual([42])
})

test('a path that changed again is still returned after its first change is forgotten', () => {
  const feed = new Feed(new VirtualEnv(), 0)
  publish(feed, 1, 'hot')
  publish(feed, 2, 'hot')
  for (let seq = 3; seq <= 8193; seq++) publish(feed, seq, `x/${seq}`)
  expect(feed.oldest).toBe(2)
  expect(seqs(feed, 1, 2)).toEqual([2, 3])
})

test('a change that is gone from the store is left out, but not a newer one of its path', () => {
  const feed = new Feed(new VirtualEnv(), 0)
  for (const seq of [1, 2]) publish(feed, seq, 'again')
  publish(feed, 3, 'gone')
  feed.drop('again', 1)
  feed.drop('gone', 3)
  expect(feed.after(0, 9)).toMatchObject({ changes: [{ seq: 2 }], upTo: 3 })
})

test('after a restart, the in-memory feed has only the changes made since', () => {
  const feed = new Feed(new VirtualEnv(), 0)
  for (let seq = 1; seq <= 5; seq++) publish(feed, seq, `x/${seq}`)
  feed.restart(20)
  expect(feed.after(19, 9)).toBeUndefined()
  expect(feed.after(20, 9)).toEqual({ changes: [], upTo: 20 })
  publish(feed, 21, 'x/1')
  expect(seqs(feed, 20)).toEqual([21])
})

test('every listener is notified until it unsubscribes, even after another listener throws', () => {
  const env = new VirtualEnv()
  const feed = new Feed(env, 0)
  const told: string[] = []
  const stopFirst = feed.watch(({ seq }) => {
    told.push(`first ${seq}`)
    if (seq === 2) stopLast()
    throw new Error('a broken listener')
  })
  const stopLast = feed.watch(({ seq }) => told.push(`last ${seq}`))
  for (const seq of [1, 2]) publish(feed, seq, 'a')
  stopFirst()
  publish(feed, 3, 'a')
  expect(told).toEqual(['first 1', 'last 1', 'first 2'])
})
