import { expect, onTestFinished, test, vi } from 'vitest'
import { evictionScenario } from '../../src/sim/eviction.ts'
import { Confirmations } from '../../src/sync/retention/eviction/confirmations.ts'
import { LocalEvictor } from '../../src/sync/retention/eviction/evictor.ts'
import { EvictedRanges } from '../../src/sync/retention/eviction/evicted-ranges.ts'
import { expectFoundOut, failures } from './seeds.ts'

test("in a year of sales with outages, a shop's data stays flat after day 90, and the office has every sale", async () => {
  const year = evictionScenario({ days: 365, ageDays: 90, hasMishaps: false })
  expect(await failures(year, 1)).toEqual([])
})

function foundOut(spy: { mockRestore(): void }): Promise<void> {
  onTestFinished(() => spy.mockRestore())
  return expectFoundOut(evictionScenario(), 'eviction')
}

test('a leader that confirms what it has deleted: detected', () =>
  foundOut(
    vi.spyOn(Confirmations.prototype, 'confirm').mockImplementation(async ({ wire }, asked) => {
      wire.send({ kind: 'confirmed', id: asked.id, held: [...asked.versions.keys()] })
    }),
  ))

test('a leader that does not look for evicted entries: detected', () =>
  foundOut(vi.spyOn(Confirmations.prototype, 'check').mockResolvedValue()))

test('entries that keep their age when they are sent again: detected', () =>
  foundOut(vi.spyOn(LocalEvictor.prototype, 'resending').mockResolvedValue()))

test('a shop that does not say how far it has evicted: detected', () =>
  foundOut(vi.spyOn(EvictedRanges.prototype, 'announce').mockReturnValue()))
