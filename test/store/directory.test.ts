import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { pack } from '../../src/core/codec.ts'
import { assertVacant } from '../../src/store/backup/directory.ts'
import { BUILDING } from '../../src/store/sqlite/building.ts'
import { FORMAT, FORMAT_KEY, IDENTITY_KEY } from '../../src/store/layout.ts'
import { LocalStore } from '../../src/store/local.ts'
import { openDatabase } from '../../src/store/sqlite/driver.ts'
import { DATABASE, DATABASE_FORMAT } from '../../src/store/sqlite/schema.ts'
import { WriterThread } from '../../src/store/sqlite/writer.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { laterDirectory } from '../released/directory.ts'
import { directory } from '../server/directory.ts'

const code = (name: string) => expect.objectContaining({ code: `SKERRY_${name}` }) as Error

let dir: string
beforeEach(async () => {
  dir = join(await directory(), 'data')
})

const open = async (at = dir) => LocalStore.open(await openEngine(at), new VirtualEnv(1))

test('every write is synced to the disk', async () => {
  await (await open()).close()
  const writer = new WriterThread(dir)
  onTestFinished(() => writer.close())
  // 2 is FULL: SQLite syncs the log before a commit ends.
  expect(await writer.call('get', 'PRAGMA synchronous')).toEqual([2n])
  expect(await writer.call('get', 'PRAGMA journal_mode')).toEqual(['wal'])
})

describe('a data directory', () => {
  test('is made if it is not there, its parents included', async () => {
    const store = await open(join(dir, 'a', 'b'))
    expect(store.durable).toBe(true)
    await store.close()
  })

  test('that is a file, or lies in one, is refused', async () => {
    await writeFile(dir, 'precious')
    await expect(open()).rejects.toThrow(code('DATA_DIR_UNREADABLE'))
    await expect(open(join(dir, 'deeper'))).rejects.toThrow(code('DATA_DIR_UNREADABLE'))
    expect(await readFile(dir, 'utf8')).toBe('precious')
  })

  test('from a newer version is refused, unchanged, and unlocked again', async () => {
    const engine = await openEngine(dir)
    await engine.write([{ key: FORMAT_KEY, value: pack(FORMAT + 1) }])
    await engine.close()
    await expect(open()).rejects.toThrow(code('DATA_DIR_NEWER'))
    const again = await openEngine(dir)
    expect([...again.get(FORMAT_KEY)!]).toEqual([...pack(FORMAT + 1)])
    expect(again.get(IDENTITY_KEY)).toBeUndefined()
    await again.close()
  })

  test('with tables of a newer version is refused, and not mistaken for damaged', async () => {
    await (await open()).close()
    const newer = openDatabase(join(dir, DATABASE))
    newer.exec(`PRAGMA user_version = ${DATABASE_FORMAT + 1}; DROP TABLE progress`)
    newer.close()
    const before = await readFile(join(dir, DATABASE))
    await expect(open()).rejects.toThrow(code('DATA_DIR_NEWER'))
    expect(before.equals(await readFile(join(dir, DATABASE)))).toBe(true)
  })

  test('has no log once it is closed, whatever its name', async () => {
    const named = join(dir, "it's 100% ?#")
    await (await open(named)).close()
    expect(await readdir(named)).toEqual(['CURRENT', 'data.lock', 'data.mark', 'data.sqlite'])
  })

  test('of another program is left alone', async () => {
    await (await openEngine(dir)).close()
    const foreign = openDatabase(join(dir, DATABASE))
    const tables = 'DROP VIEW entries; DROP TABLE versions; CREATE TABLE theirs (a)'
    foreign.exec(`PRAGMA application_id = 7; ${tables}`)
    foreign.close()
    const before = await readFile(join(dir, DATABASE))
    await expect(open()).rejects.toThrow(code('DATA_DIR_UNREADABLE'))
    expect(await readFile(join(dir, DATABASE))).toEqual(before)
  })

  test('with records that do not belong to a store is refused', async () => {
    const engine = await openEngine(dir)
    await engine.write([{ key: 'their key', value: pack('their value') }])
    await engine.close()
    await expect(open()).rejects.toThrow(code('CODEC_INVALID'))
  })

  test('with an unreadable identity is refused', async () => {
    await (await open()).close()
    const engine = await openEngine(dir)
    await engine.write([{ key: IDENTITY_KEY, value: Uint8Array.of(0xc1) }])
    await engine.close()
    await expect(open()).rejects.toThrow(code('CODEC_INVALID'))
    await (await openEngine(dir)).close()
  })
})

test('a directory with an unfinished restore is refused, and can still be restored into', async () => {
  await (await open(join(dir, BUILDING))).close()
  await expect(open()).rejects.toThrow('its restore has not finished')
  await assertVacant(dir)
})

test('a directory with data opens despite the remains of a restore', async () => {
  const first = await open()
  await first.close()
  await (await open(join(dir, BUILDING))).close()
  const again = await open()
  onTestFinished(() => again.close())
  expect(again.nodeId).toBe(first.nodeId)
})

test('a conversion starts anew, without the records that a killed one had copied', async () => {
  const old = await laterDirectory()
  const killed = await open(join(old, BUILDING))
  // An earlier release may have deleted the entry since.
  await killed.write([{ path: 'gone', decide: () => '1' }])
  await killed.close()
  const store = await open(old)
  onTestFinished(() => store.close())
  expect(await store.read('gone')).toBeUndefined()
  expect(store.nodeId).not.toBe(killed.nodeId)
})
