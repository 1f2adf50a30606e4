import { expect, test } from 'vitest'
import { COMMIT_RULES, decide, SENDER_RULES } from '../../src/store/withheld/decision.ts'

test.each([
  [{}, 'merge'],
  [{ replacesEvicted: true, isWithheldAlready: true, cannotUndoDelete: true }, 'protect'],
  [{ isWithheldAlready: true, cannotUndoDelete: true }, 'ignore'],
  [{ followsWithheld: true }, 'withhold'],
  [{ followsWithheld: true, suspicion: 'deleted' }, 'withhold'],
  [{ followsWithheld: true, cannotUndoDelete: true }, 'merge'],
  [{ suspicion: 'doubted' }, 'withhold'],
  [{ suspicion: 'doubted', cannotUndoDelete: true }, 'merge'],
  [{ suspicion: 'deleted' }, 'delete'],
  [{ suspicion: 'deleted', cannotUndoDelete: true }, 'merge'],
] as const)('the decision on a version with %j is to %s', (facts, decision) => {
  expect(decide(COMMIT_RULES, facts)).toBe(decision)
})

const leaderWins = { leaderWins: true, wasHere: false }

test.each([
  [{}, 'doubted'],
  [{ isPulled: true }, 'none'],
  [{ mayBeEvicted: true }, 'none'],
  [{ isUnacknowledged: true }, 'none'],
  [{ isUnacknowledged: true, author: 'device' }, 'doubted'],
  [{ isUnacknowledged: true, isSenderRewound: true }, 'doubted'],
  [{ isSenderLeader: true }, 'doubted'],
  [{ wasHere: true }, 'doubted'],
  [{ ...leaderWins, evictsPath: true, wasHere: true }, 'doubted'],
  [{ ...leaderWins, isSenderLeader: true, wasHere: true }, 'none'],
  [{ ...leaderWins, isSenderRewound: true, wasHere: true }, 'doubted'],
  [{ ...leaderWins, wasHere: undefined, author: 'sender' }, 'doubted'],
  [{ ...leaderWins, wasHere: true, author: 'sender' }, 'deleted'],
  [{ ...leaderWins, author: 'sender', isPatched: true }, 'none'],
  [{ ...leaderWins, author: 'peer' }, 'doubted'],
  [{ ...leaderWins, author: 'device' }, 'doubted'],
  [{ ...leaderWins, author: 'other' }, 'none'],
  [{ ...leaderWins, author: 'other', isPatched: true }, 'doubted'],
] as const)("the suspicion of a stale peer's entry with %j is '%s'", (facts, suspicion) => {
  expect(decide(SENDER_RULES, facts)).toBe(suspicion)
})
