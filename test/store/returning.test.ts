import { expect, test } from 'vitest'
import { decideReturn } from '../../src/store/withheld/returning.ts'

const stale = { isSenderStale: true }
const leaderWins = { ...stale, leaderWins: true, wasHere: false }

test.each([
  [{}, 'merge'],
  [stale, 'withhold'],
  [{ ...stale, cannotUndoDelete: true }, 'merge'],
  [{ isWithheldAlready: true, cannotUndoDelete: true }, 'ignore'],
  [{ followsWithheld: true }, 'withhold'],
  [{ followsWithheld: true, cannotUndoDelete: true }, 'merge'],
  [{ ...stale, isPulled: true }, 'merge'],
  [{ ...stale, isUnacknowledged: true }, 'merge'],
  [{ ...stale, isUnacknowledged: true, isSenderRewound: true }, 'withhold'],
  [{ ...stale, isSenderLeader: true }, 'withhold'],
  [{ ...stale, wasHere: true }, 'withhold'],
  [{ ...leaderWins, isSenderLeader: true, wasHere: true }, 'merge'],
  [{ ...leaderWins, isSenderRewound: true, wasHere: true }, 'withhold'],
  [{ ...leaderWins, wasHere: undefined, author: 'sender' }, 'withhold'],
  [{ ...leaderWins, wasHere: true, author: 'sender' }, 'delete'],
  [{ ...stale, mayBeEvicted: true }, 'merge'],
  [{ ...leaderWins, author: 'sender', isPatched: true }, 'merge'],
  [{ ...leaderWins, author: 'peer' }, 'withhold'],
  [{ ...leaderWins, author: 'other' }, 'merge'],
  [{ ...leaderWins, author: 'other', isPatched: true }, 'withhold'],
] as const)('the decision on a returning entry with %j is to %s', (facts, decision) => {
  expect(decideReturn(facts)).toBe(decision)
})
