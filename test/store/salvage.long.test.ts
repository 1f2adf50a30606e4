import { cp, readdir, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { allOf } from '../../src/store/engine.ts'
import type { StoredVersion } from '../../src/store/stored-version.ts'
import { versionKey } from '../../src/store/layout.ts'
import { checkSqlite } from '../../src/store/backup/database.ts'
import { openDatabase } from '../../src/store/sqlite/driver.ts'
import { salvage } from '../../src/store/sqlite/salvage.ts'
import { PAGE_BYTES } from '../../src/store/sqlite/schema.ts'
import type { StoreEngine } from '../../src/store/store-engine.ts'
import { version } from './suite/scene.ts'
import { edit } from '../faults/files.ts'
import { directory } from '../server/directory.ts'
import { opened, pathsIn } from './sqlite-faults.ts'

const stored = (path: string, seq: number, data: string | null = '1'): StoredVersion => {
  return { entry: version(path, seq, data), seq, from: '' }
}
const write = (engine: StoreEngine, ...records: StoredVersion[]) =>
  engine.write(records.map((each) => ({ path: each.entry.path, held: each, old: undefined })))
const contentOf = async (engine: StoreEngine) => [
  await allOf(engine.walk({ by: 'change', after: 0 })),
  await allOf(engine.scan({ from: '', to: '~' })),
]

function change(dir: string, sql: string): void {
  const database = openDatabase(join(dir, 'data.sqlite'))
  database.exec(sql)
  database.close()
}

/** Copies the files of an open engine, as a killed process leaves them. */
async function killed(dir: string): Promise<string> {
  const left = join(await directory(), 'left')
  await cp(dir, left, { recursive: true })
  return left
}

test.each(['database', 'log'])('a salvage copies every kind of row from the %s', async (file) => {
  const dir = await directory()
  const { engine } = await opened(dir)
  // These lengths cross the limits at which a row overflows its page once and twice.
  const lengths = [1940, 2130, 3990].flatMap((from) =>
    Array.from({ length: 60 }, (_, n) => from + n),
  )
  const numbers = [2 ** 8, 2 ** 16, 2 ** 24, 2 ** 32, 2 ** 48]
  await write(
    engine,
    ...[...lengths, 20_000].map((length) => stored(`long/${length}`, length, '7'.repeat(length))),
    ...numbers.map((seq) => ({ ...stored(`number/${seq}`, 1), seq })),
    stored('ä/deleted', 1, null),
    { ...stored('deferred', 2), visibleEntry: version('deferred', 0, '0') },
  )
  await engine.write([{ key: 'note', value: Uint8Array.of(0, 255) }])
  const before = await contentOf(engine)
  if (file === 'database') await engine.close()
  const left = await killed(dir)
  await salvage(left)
  const salvaged = await opened(left)
  expect(await contentOf(salvaged.engine)).toEqual(before)
  expect(salvaged.losses).toMatchObject([{ why: "data.sqlite can't be read in full" }])
  const kept = (await readdir(left)).filter((name) => /damaged|new|salvaged/.test(name))
  expect(kept).toEqual(file === 'log' ? ['data.damaged', 'data.damaged-wal'] : ['data.damaged'])
})

test('a salvage brings back no removed rows from free pages', async () => {
  const dir = await directory()
  const first = await opened(dir)
  const records = Array.from({ length: 900 }, (_, n) => stored(`a/${n}`, n + 1, '7'.repeat(1100)))
  await write(first.engine, ...records)
  await first.engine.compact!({ from: '', to: '~' })
  await first.engine.write(records.slice(1).map((old) => ({ path: old.entry.path, old })))
  await first.engine.close()
  await salvage(dir)
  expect(await pathsIn((await opened(dir)).engine)).toEqual(['a/0'])
})

test.each([
  ['an unfinished transaction', (log: Buffer) => log.subarray(0, -(24 + PAGE_BYTES))],
  ['frames of an earlier log', (log: Buffer, end: number) => log.fill(0, end + 8, end + 16)],
])('a salvage ignores %s at the end of the log', async (_, damage) => {
  const dir = await directory()
  const { engine } = await opened(dir)
  await write(engine, stored('kept', 1))
  let end = 0
  await edit(join(await killed(dir), 'data.sqlite-wal'), (log) => ((end = log.length), log))
  await write(engine, stored('unfinished', 2))
  const left = await killed(dir)
  await edit(join(left, 'data.sqlite-wal'), (log) => damage(log, end))
  await salvage(left)
  expect(await pathsIn((await opened(left)).engine)).toEqual(['kept'])
})

test('a salvage drops rows with a damaged key, and the hidden versions of those rows', async () => {
  const dir = await directory()
  const first = await opened(dir)
  await write(first.engine, stored('kept', 1), { ...stored('broken', 2), visibleEntry: null })
  await first.engine.write([{ key: 'note', value: Uint8Array.of(1) }])
  await first.engine.close()
  change(dir, "UPDATE versions SET depth = 5 WHERE path = 'broken'; UPDATE records SET key = x'00'")
  await writeFile(join(dir, 'data.new'), 'left by an interrupted salvage')
  await salvage(dir)
  expect((await checkSqlite(dir)).keys).toEqual([])
  const { engine } = await opened(dir)
  // The new row takes the id of the dropped one.
  await write(engine, stored('new', 3))
  expect([await pathsIn(engine), await allOf(engine.walk({ by: 'due' }))]).toEqual([
    ['kept', 'new'],
    [],
  ])
})

test('a salvage that was interrupted between its renames is finished by the next start', async () => {
  const dir = await directory()
  const first = await opened(dir)
  await write(first.engine, stored('kept', 1))
  await first.engine.close()
  await rename(join(dir, 'data.sqlite'), join(dir, 'data.salvaged'))
  expect(await pathsIn((await opened(dir)).engine)).toEqual(['kept'])
})

test.each([
  ["UPDATE deferred SET data = '2'"],
  ['DELETE FROM deferred'],
  ["UPDATE versions SET more = 'text'"],
  ['UPDATE versions SET more = NULL'],
  ...['created', 'updated', 'seq'].map((column) => [`UPDATE versions SET ${column} = 77`]),
  ...['origin', 'source', 'data'].map((column) => [`UPDATE versions SET ${column} = '77'`]),
])('the checksums detect: %s', async (sql) => {
  const dir = await directory()
  const { engine, damaged } = await opened(dir)
  await write(engine, { ...stored('a', 2), visibleEntry: version('a', 1, '0') })
  change(dir, sql)
  expect([engine.held('a'), damaged]).toEqual([undefined, [versionKey('a')]])
})

test('a lone surrogate is stored as the replacement character, and does not count as damage', async () => {
  const { engine, damaged } = await opened(await directory())
  await write(engine, { ...stored('a', 2, '"\ud800"'), visibleEntry: version('a', 1, '"\udc00"') })
  expect([engine.held('a'), damaged]).toMatchObject([
    { entry: { data: '"\ufffd"' }, visibleEntry: { data: '"\ufffd"' } },
    [],
  ])
})

test.each([
  ["INSERT INTO losses VALUES ('a gap', 1)", /^found before: a gap$/],
  ['DROP TABLE progress', /^data\.sqlite is damaged: no such table/],
])('a check reports the state after: %s', async (sql, words) => {
  const dir = await directory()
  await (await opened(dir)).engine.close()
  change(dir, sql)
  expect(await checkSqlite(dir)).toEqual({ files: [expect.stringMatching(words)], keys: [] })
  // The check has released its lock.
  await expect(checkSqlite(dir)).resolves.toBeDefined()
})

test('a check finds an index that does not match its table', async () => {
  const dir = await directory()
  const { engine } = await opened(dir)
  await engine.write([{ key: 'needle', value: Uint8Array.of(1) }])
  await engine.close()
  await edit(join(dir, 'data.sqlite'), (bytes) => {
    bytes.write('noodle', bytes.lastIndexOf('needle'))
    return bytes
  })
  expect((await checkSqlite(dir)).files).toEqual([
    expect.stringMatching(/is damaged: .*index keys/),
  ])
})
