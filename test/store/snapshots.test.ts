import { readdir, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { allOf } from '../../src/store/engine.ts'
import { connect, type Connection, createDatabase } from '../../src/store/sqlite/driver.ts'
import { type Chunks, Cursor, Snapshots } from '../../src/store/sqlite/snapshots.ts'
import { directory } from '../server/directory.ts'

const nextTurn = () => new Promise(setImmediate)
const countOn = (connection: Connection) => connection.number('SELECT writes FROM progress')

async function scene() {
  const dir = await directory()
  const file = join(dir, 'data.sqlite')
  createDatabase(file)
  const writer = connect(file)
  const snapshots = new Snapshots(file)
  const clock = { ms: 0 }
  const now = vi.spyOn(performance, 'now').mockImplementation(() => clock.ms)
  onTestFinished(() => {
    now.mockRestore()
    snapshots.close()
    writer.close()
  })
  return {
    ...{ dir, snapshots, clock },
    count: () => writer.run('UPDATE progress SET writes = writes + 1'),
    /** True if no reader holds an old snapshot. */
    isLogFree: () => {
      writer.database.exec('PRAGMA busy_timeout = 0')
      return writer.number('PRAGMA wal_checkpoint(TRUNCATE)') === 0
    },
    cursor: (chunks: Chunks<number>) =>
      new Cursor(snapshots, chunks, (error) => new Error(`explained: ${(error as Error).message}`)),
  }
}

/** Reads the count of writes three times, in a chunk each. */
function* counts(connection: Connection): Chunks<number> {
  yield [countOn(connection)]
  yield [countOn(connection)]
  return [countOn(connection)]
}

test('a snapshot stays until its last pin is released, and new readers move on at an advance', async () => {
  const { snapshots, count, isLogFree } = await scene()
  const [old, unpins] = [snapshots.current, [snapshots.pin(), snapshots.pin()]]
  count()
  expect(countOn(snapshots.current)).toBe(0)
  snapshots.advance()
  unpins[0]!()
  expect([countOn(old), countOn(snapshots.current), isLogFree()]).toEqual([0, 1, false])
  unpins[1]!()
  expect([countOn(old), isLogFree()]).toEqual([1, true])
})

test('four released connections are kept for reuse, and a close ends all', async () => {
  const { snapshots } = await scene()
  const pinned = Array.from({ length: 7 }, () => {
    const each = { close: vi.spyOn(snapshots.current, 'close'), unpin: snapshots.pin() }
    snapshots.advance()
    return each
  })
  const closed = () => pinned.map(({ close }) => close.mock.calls.length).join('')
  for (const { unpin } of pinned.slice(1)) unpin()
  expect(closed()).toBe('0000011')
  const close = vi.spyOn(snapshots, 'close')
  snapshots.close()
  close.mockReturnValue()
  pinned[0]!.unpin()
  expect(closed()).toBe('1111111')
})

test('reads of one tick share a snapshot, which ends with the tick', async () => {
  const { snapshots, count, isLogFree } = await scene()
  for (const first of [1, 4]) {
    const seen = [0, 1, 2].map(() => (count(), countOn(snapshots.forRead())))
    await nextTurn()
    expect([seen, isLogFree()]).toEqual([[first, first + 1, first + 1], true])
  }
})

test.each<[string, (cursor: Cursor<number>, snapshots: Snapshots) => Promise<unknown>]>([
  ['is read to its end', (cursor) => allOf(cursor)],
  ['is left early', (cursor) => cursor.return()],
  ['is left after a spill', (cursor, snapshots) => snapshots.evict().then(() => cursor.return())],
])('a cursor that %s frees its snapshot', async (_, end) => {
  const { snapshots, count, isLogFree, cursor } = await scene()
  const chunks = counts(snapshots.current)
  const open = cursor(chunks)
  count()
  expect(isLogFree()).toBe(false)
  await end(open, snapshots)
  expect([isLogFree(), snapshots.cursors.size, chunks.next().done]).toEqual([true, 0, true])
})

test('an evicted cursor frees its snapshot at once, and reads its remaining rows from a temporary file', async () => {
  const { dir, snapshots, count, isLogFree, cursor } = await scene()
  const [names, open] = [await readdir(dir), cursor(counts(snapshots.current))]
  count()
  await Promise.all([snapshots.evict(), snapshots.evict()])
  expect([isLogFree(), await readdir(dir)]).toEqual([true, names])
  expect(await allOf(open)).toEqual([0, 0, 0])
})

test('a cursor fails if its spill does, or a read at any chunk', async () => {
  const { dir, snapshots, cursor } = await scene()
  function* failing(after: number): Chunks<number> {
    for (let n = 0; n < after; n++) yield [n]
    throw new Error('EIO')
  }
  for (const after of [0, 2]) {
    await expect(allOf(cursor(failing(after)))).rejects.toThrow('explained: EIO')
  }
  expect(snapshots.cursors.size).toBe(0)
  const open = cursor(counts(snapshots.current))
  await rename(dir, `${dir}-away`)
  await snapshots.evict()
  await rename(`${dir}-away`, dir)
  await expect(allOf(open)).rejects.toThrow('explained: ENOENT')
})

test('all cursors together read for 8 ms in a turn, and then wait for the next', async () => {
  const { clock, cursor } = await scene()
  let reads = 0
  function* slow(): Chunks<number> {
    yield* []
    clock.ms += 4
    return [++reads]
  }
  const cursors = Array.from({ length: 5 }, () => cursor(slow()))
  const all = Promise.all(cursors.map(allOf))
  const readsByTurn = new Set([reads])
  while (reads < 5) readsByTurn.add(await nextTurn().then(() => reads))
  expect([[...readsByTurn], (await all).flat()]).toEqual([
    [2, 4, 5],
    [1, 2, 3, 4, 5],
  ])
})
