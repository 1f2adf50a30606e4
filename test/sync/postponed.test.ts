import { expect, test } from 'vitest'
import type { SequencedEntry } from '../../src/store/store.ts'
import { PostponedEntries } from '../../src/sync/stream/postponed.ts'

test('the acknowledgement of a version does not cover a later version of its path that is still in transfer', () => {
  const version = (seq: number) => ({ entry: { path: 'a' }, seq }) as SequencedEntry
  const postponed = new PostponedEntries()
  postponed.add('a', 1)
  const first = postponed.outstandingAmong([version(1)])
  postponed.drop('a', 1)
  postponed.add('a', 2)
  const second = postponed.outstandingAmong([version(2)])
  postponed.drop('a', 2)
  postponed.acknowledged(first)
  expect(postponed.lacks('a', 2)).toBe(true)
  postponed.acknowledged(second)
  expect(postponed.lacks('a', 2)).toBe(false)
})

test('a version that is written while an earlier one is sent stays queued, and holds the checkpoint', () => {
  const postponed = new PostponedEntries()
  postponed.add('a', 1)
  postponed.add('a', 2)
  postponed.drop('a', 1)
  expect([postponed.next, postponed.isEmpty]).toEqual([['a', 2], false])
  postponed.drop('a', 2)
  expect(postponed.isEmpty).toBe(true)
})
