import { expect, test } from 'vitest'
import type { Entry } from '../../../src/core/entry.ts'
import { CreationQueue } from '../../../src/state/expiry/creation-queue.ts'
import type { Visit } from '../../../src/state/expiry/expiry-queue.ts'
import { ExpiryScan } from '../../../src/state/expiry/expiry-scan.ts'
import { pathsOf } from '../scene.ts'

const MS = 1_000_000n

const entryOf = (path: string, created: bigint): Entry => {
  return { path, created, updated: 0n, origin: 'a', data: '1' }
}

function visiting(...entries: Entry[]): Visit {
  return async (visitor) => entries.forEach(visitor)
}

test('changes during the first scan count, even if the scan shows an older state', async () => {
  const queue = new CreationQueue(
    async (visitor) => {
      queue.changed('gone', undefined)
      queue.changed('new', entryOf('new', 3n))
      await visiting(entryOf('gone', 1n), entryOf('kept', 2n))(visitor)
    },
    { count: 1 },
  )
  expect(await queue.due(0n, 1)).toEqual({
    evictions: [{ path: 'kept', created: 2n }],
    more: false,
  })
})

test('entries that a failed scan has seen do not count after the next one', async () => {
  let scans = 0
  const queue = new CreationQueue(
    async (visitor) => {
      visitor(entryOf(`seen by ${++scans}`, 1n))
      if (scans === 1) throw new Error('away')
    },
    { count: 1 },
  )
  await expect(queue.due(0n, 1)).rejects.toThrow('away')
  expect(await queue.due(0n, 1)).toEqual({ evictions: [], more: false })
})

test('an evicted entry stops counting before its commit is announced, unless it was created again', async () => {
  const queue = new CreationQueue(
    visiting(entryOf('a', 1n), entryOf('b', 2n), entryOf('c', 3n)),
    {},
  )
  const { evictions } = await queue.due(0n, 1)
  queue.changed('b', entryOf('b', 4n))
  for (const eviction of evictions) queue.evicted(eviction)
  expect(pathsOf((await queue.due(0n, 1)).evictions)).toEqual(['c'])
  expect([queue.exceeds(1), queue.exceeds(2)]).toEqual([true, false])
})

test.each([
  ['a count', (visit: Visit) => new CreationQueue(visit, { maxAgeMs: 5 })],
  ['a scan', (visit: Visit) => new ExpiryScan(visit, { ttlMs: 5 })],
])('by %s, an entry is due from the nanosecond of its expiry on', async (_, queueOf) => {
  const queue = queueOf(visiting(entryOf('b', 2n), entryOf('a', 1n), entryOf('c', 3n)))
  expect([(await queue.due(5n * MS, 9)).evictions, queue.soonest]).toEqual([[], 5n * MS + 1n])
  queue.changed('early', entryOf('early', 0n))
  expect(queue.soonest).toBe(5n * MS)
  queue.changed('early', undefined)
  expect(pathsOf((await queue.due(5n * MS + 1n, 9)).evictions)).toEqual(['a'])
})

test('a scan collects 100,000 expired entries, and asks for another scan if there are more', async () => {
  let left = 100_001
  const entry = entryOf('a', 0n)
  const scan = new ExpiryScan(visitAll, { ttlMs: 1 })
  const batches: string[] = []
  for (let more = true; more;) {
    const due = await scan.due(MS)
    left -= due.evictions.length
    batches.push(`${due.evictions.length} ${due.advances}`)
    ;({ more } = due)
  }
  expect(batches).toEqual([...Array<string>(199).fill('500 true'), '500 false', '1 false'])

  async function visitAll(visitor: (entry: Entry) => void) {
    for (let n = 0; n < left; n++) visitor(entry)
  }
})
