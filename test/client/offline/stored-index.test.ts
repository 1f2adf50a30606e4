import { expect, onTestFinished, test, vi } from 'vitest'
import { type Line, lineAt } from '../../../src/client/offline/replica/blocks.ts'
import {
  type Bounds,
  indexKey,
  tuplesIn,
} from '../../../src/client/offline/replica/stored-index.ts'
import { TableStore } from '../../../src/client/offline/replica/table-store.ts'
import { EntryTable } from '../../../src/client/offline/replica/table.ts'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { DIRECTORY_KEY } from '../../../src/client/offline/storage/schema.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { system } from '../../../src/client/system.ts'

/** A saved table of 300 entries, whose index of the field `n` is about to be built. */
async function indexedTable() {
  const [engine, table, values] = [
    new MemoryEngine(),
    new EntryTable(() => 0),
    new Map<string, number>(),
  ]
  const storage = new Storage(system, (begin) => begin(engine))
  const host = {
    platform: system,
    keep: ['a/*'],
    saving() {},
    changed() {},
    failed: expect.unreachable,
  }
  const store = new TableStore(storage, table, host)
  onTestFinished(() => store.close())
  let updated = 1n
  const save = (from: number, count: number, valueOf: (id: number) => number) => {
    for (let id = from; id < from + count; id++) {
      const [path, data] = [`a/${id}`, JSON.stringify({ n: valueOf(id), text: ''.padEnd(800) })]
      values.set(path, valueOf(id))
      table.set(path, { path, created: 1n, updated: ++updated, data, node: 'n', atMs: 0 })
    }
    return store.save()
  }
  const stored = () =>
    storage.read(['copies'], async ({ directory, indexes }) => {
      const [index] = (await directory.get(DIRECTORY_KEY))!.indexes
      if (!index?.runs) return undefined
      const runs = tuplesIn<Bounds>((await indexes.get(indexKey(index)))!)
      expect(await indexes.all()).toHaveLength(runs.length + 1)
      const rows = await Promise.all(runs.map((run) => indexes.get(indexKey(index, run[3]))))
      return rows.flatMap((row) => tuplesIn(row!))
    })
  const expected = () => [...values].sort((a, b) => a[1] - b[1]).map(([path, n]) => [n, path])
  await save(0, 300, (id) => id)
  store.indexer.add('a/*', 'n')
  return { engine, save, stored, expected }
}

test('saves keep a stored index exact while its runs grow and vanish, and a large one has it rebuilt', async () => {
  const { save, stored, expected } = await indexedTable()
  await expect.poll(stored).toEqual(expected())
  for (let from = 0; from < 600; from += 30) {
    await save(from, 30, (id) => 1000 + ((id * 7) % 601))
    expect(await stored()).toEqual(expected())
  }
  await save(0, 100, (id) => -1 - id)
  expect(await stored()).toBeUndefined()
  await expect.poll(stored).toEqual(expected())
})

test('a save during the build of an index is not missed', async () => {
  const { engine, save, stored, expected } = await indexedTable()
  const read = engine.read.bind(engine)
  await new Promise<void>((resolve) =>
    vi.spyOn(engine, 'read').mockImplementationOnce(async (names, run) => {
      const blocks = await read(names, run)
      await save(Number(/a\/(\d+)/.exec(JSON.stringify(blocks))![1]), 1, () => -1)
      resolve()
      return blocks
    }),
  )
  await expect.poll(stored).toEqual(expected())
})

test('a save that its engine runs twice, as SQLite does on a full disk, loses no entry', async () => {
  const { engine, save, stored, expected } = await indexedTable()
  const change = engine.change.bind(engine)
  engine.change = (names, run) =>
    change(names, (tables) => run(tables).then(() => Promise.reject(new Error('full')))).catch(() =>
      change(names, run),
    )
  await save(5, 1, () => -1)
  await expect.poll(stored).toEqual(expected())
})

test('a line of a block is not confused with data or own writes that look like it', () => {
  const data = JSON.stringify([['set', '1', '0', '1', 'n', 0]])
  const lines: Line[] = [
    [
      'sets',
      '1',
      '0',
      data,
      'n',
      0,
      0,
      [
        ['set', '1', data, 'n'],
        ['add', '2', '{}', 'n'],
      ],
    ],
    ['set', '2', '0', '"]"', 'n', 0],
  ]
  const row = { pattern: '', lines: JSON.stringify(lines) }
  expect(['sets', 'set', 'add'].map((path) => lineAt(row, path))).toEqual([...lines, undefined])
})
