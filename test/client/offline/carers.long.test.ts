import { afterEach, expect, test, vi } from 'vitest'
import { Intake } from '../../../src/client/offline/replica/intake.ts'
import { Query } from '../../../src/core/query/query.ts'
import { carersScenario } from '../../../src/sim/tills/carers.ts'
import { Group } from '../../../src/store/commit/group.ts'
import { expectFoundOut, failures, STORY_RUNS } from '../../sim/seeds.ts'

afterEach(() => vi.restoreAllMocks())

test('after random reassignments, each phone has exactly its own visits, and no report is lost', async () => {
  expect(await failures(carersScenario, 2 * STORY_RUNS)).toEqual([])
})

test('the checker detects a node that ignores conditions', () => {
  vi.spyOn(Query.prototype, 'permits').mockReturnValue(true)
  return expectFoundOut(carersScenario, 'privacy')
})

test('the checker detects a phone that keeps revoked visits', () => {
  vi.spyOn(Intake.prototype, 'evict').mockReturnValue()
  return expectFoundOut(carersScenario, 'visits')
})

test('the checker detects a node that acknowledges reports without storing them', () => {
  vi.spyOn(Group.prototype, 'deliver').mockReturnValue('written')
  return expectFoundOut(carersScenario, 'reports')
})
