import { test, vi, onTestFinished } from 'vitest'
import type { Entry } from '../../src/core/entry.ts'
import { restoresScenario } from '../../src/sim/restores/scenario.ts'
import type { MergeSource } from '../../src/store/store.ts'
import { Mirror } from '../../src/sync/retention/mirror/mirror.ts'
import { replaced } from './canary.ts'
import { expectFoundOut } from './seeds.ts'

test('tombstones that go once all peers have them: detected', () =>
  expectFoundOut(restoresScenario({ sync: { keepTombstones: 0 } }), 'recovery', 10))

test('a shop that goes back with its leader: detected', () => {
  const open = replaced({
    async merge(store, entries: readonly Entry[], source: MergeSource) {
      const merged = await store.merge(entries, source)
      // The mirror overwrites what it takes for the shop's own writes.
      const beaten = merged.beaten.map(({ entry, by }) => {
        return { entry, by: { ...by, from: '', entry: { ...by.entry, via: store.nodeId } } }
      })
      return { ...merged, beaten }
    },
  })
  return expectFoundOut(restoresScenario({ open }), 'recovery')
})

test('a shop that does not report what it keeps: detected', () => {
  const spy = vi.spyOn(Mirror.prototype, 'surplus', 'get').mockReturnValue(undefined)
  onTestFinished(() => spy.mockRestore())
  return expectFoundOut(restoresScenario(), 'recovery')
})
