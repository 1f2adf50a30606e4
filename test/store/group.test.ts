import { expect, test } from 'vitest'
import { type Entry, timestampOf } from '../../src/core/entry.ts'
import { HybridClock } from '../../src/core/hlc.ts'
import { TimeSlice } from '../../src/core/time-slice.ts'
import { Corrections } from '../../src/store/commit/corrections.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { Group } from '../../src/store/commit/group.ts'
import type { StoredVersion } from '../../src/store/stored-version.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

const env = new VirtualEnv()

/** A delete from a node whose clock is ahead, seen at once as it overrules what was deferred. */
const ahead = env.now() + 3_600_000_000_000n
const tombstone: Entry = {
  ...{ path: 'users/1', created: 0n, updated: ahead, origin: 'p', data: null },
  overrules: true,
}
const deleted: StoredVersion = { entry: tombstone, seq: 3, from: 'p' }

/** A group that has begun with collecting the delete. */
function collecting(): Group {
  const group = new Group(
    {
      ...{ nodeId: 'node', run: 'run', epoch: 'epoch', hash: env.hash },
      slice: new TimeSlice(env),
      clock: new HybridClock(() => env.now(), 0n),
      held: (path) => (path === tombstone.path ? deleted : undefined),
      note: () => undefined,
      acknowledged: () => false,
      horizon: () => 0n,
      horizons: () => [],
      withheld: () => undefined,
      corrections: new Corrections(new MemoryEngine(), () => [], env.hash),
      guards: [],
      rangeDeletes: [],
      isDamaged: () => false,
      deliver: () => Promise.reject(new Error('no action is called here')),
    },
    5,
  )
  expect(group.collect(tombstone.path, deleted.seq)).toBe(true)
  return group
}

test('a write in the commit that purges its path’s tombstone gets a later timestamp than that tombstone', () => {
  const group = collecting()
  const written = group.write({ path: tombstone.path, decide: () => '1' })
  expect(timestampOf(written.entry!)).toBeGreaterThan(ahead)
})

test('a version that may predate a delete is withheld even in the commit that purges the tombstone', async () => {
  const group = collecting()
  const { path } = tombstone
  const older = { path, created: ahead - 1n, updated: 0n, origin: 'q', data: '1' }
  const doubted = new Set([path])
  const { changed, aside } = await group.merge([older], { peer: 'q', doubted })
  expect({ changed, aside, withheld: group.withheldMore }).toEqual({
    ...{ changed: 0, aside: [path], withheld: 1 },
  })
})

test('a rolled-back request does not affect the tombstone purge', () => {
  const group = collecting()
  const { path } = tombstone
  const rollBack = group.savepoint()
  group.write({ path, decide: () => '1' })
  rollBack()
  expect([...group.collected.keys()]).toEqual([path])
  expect(group.records.size + group.changes.length + group.characters).toBe(0)
})
