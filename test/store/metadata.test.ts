import { expect, test, vi } from 'vitest'
import { encodeRecord, followRecords, readRecord, RecordTable } from '../../src/store/metadata.ts'
import { RECORD } from '../../src/store/records.ts'
import { runningNode } from '../server/running.ts'

const PREFIX = RECORD.trial

async function openTable() {
  const { store } = await runningNode()
  const watchNotes = vi.spyOn(store, 'watchNotes')
  const failed = vi.fn()
  const table = new RecordTable<number>(store, PREFIX, failed)
  await table.save([['a', 1]])
  await table.load()
  /** Tells the table that any record may have changed, as a shared store does after a lost connection. */
  const announceReload = () => watchNotes.mock.calls[0]![0]()
  return { store, table, failed, announceReload, rows: () => Object.fromEntries(table.rows) }
}

test('tables follow the announced records under their own prefix', async () => {
  const { store, table, rows } = await openTable()
  const other = new RecordTable<number>(store, RECORD.receipts, vi.fn())
  await store.changeNotes(() => [
    { name: `${PREFIX}a` },
    encodeRecord(`${PREFIX}b`, 2),
    encodeRecord(`${RECORD.receipts}c`, 3),
  ])
  await table.load()
  expect(rows()).toEqual({ b: 2 })
  await expect.poll(() => [...other.rows]).toEqual([['c', 3]])
})

test('on a full disk, only a held change counts, and it outlasts a reload', async () => {
  const { store, table, rows, announceReload } = await openTable()
  const saveNotes = vi.spyOn(store, 'saveNotes').mockRejectedValue(new Error('disk full'))
  await expect(table.save([['b', 2]])).rejects.toThrow('disk full')
  await expect(table.hold('c', 3)).rejects.toThrow('disk full')
  await expect(table.hold('a', undefined)).rejects.toThrow('disk full')
  await announceReload()
  await table.load()
  expect(rows()).toEqual({ c: 3 })
  saveNotes.mockRestore()
  await table.hold('c', 3)
  expect(readRecord(store, `${PREFIX}c`)).toBe(3)
})

test('a table that cannot be read keeps its rows, and reads again at the next load', async () => {
  const { store, table, rows, failed, announceReload } = await openTable()
  await store.saveNotes([encodeRecord(`${PREFIX}b`, 2)])
  const notes = vi.spyOn(store, 'notes').mockRejectedValue(new Error('unreadable'))
  await announceReload()
  await expect(table.load()).rejects.toThrow('unreadable')
  expect(failed).toHaveBeenCalledOnce()
  expect(rows()).toEqual({ a: 1 })
  notes.mockRestore()
  await table.load()
  expect(rows()).toEqual({ a: 1, b: 2 })
})

test('a follower of records has a timer only after a change or a failure', async () => {
  const { store } = await runningNode()
  const timers: (() => void)[] = []
  const setTimer = (_delayMs: number, run: () => void) => {
    timers.push(run)
    return () => undefined
  }
  const step = vi.fn(async () => undefined)
  const failed = vi.fn()
  const follower = followRecords(
    store,
    { setTimer },
    { prefixes: [PREFIX], delayMs: 500, step, failed },
  )
  const change = (name: string) => store.changeNotes(() => [encodeRecord(name, 1)])
  await change(`${RECORD.receipts}a`)
  expect(timers).toHaveLength(0)
  await change(`${PREFIX}a`)
  await change(`${PREFIX}b`)
  expect(timers).toHaveLength(1)
  step.mockRejectedValueOnce(new Error('unreadable'))
  timers.pop()!()
  await expect.poll(() => timers).toHaveLength(1)
  timers.pop()!()
  await follower.stop()
  await change(`${PREFIX}c`)
  expect(timers).toHaveLength(0)
  expect(step).toHaveBeenCalledTimes(3)
  expect(failed).toHaveBeenCalledOnce()
})
