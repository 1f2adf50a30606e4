import { chmod, readdir, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { missingWrites } from '../../src/store/sqlite/check.ts'
import { isDamage, sqliteError } from '../../src/store/sqlite/failure.ts'
import { makePrivateFile, markText, readMark } from '../../src/store/sqlite/files.ts'
import { fillReserve, MEBIBYTE, releaseReserve } from '../../src/store/sqlite/reserve.ts'
import { directory } from '../server/directory.ts'
import { opened } from './sqlite-faults.ts'

test.each([
  ...[11, 26, 779, 266, 522, 8458].map((code) => ['any words', code, true] as const),
  ...[5, 10, 13, 778].map((code) => ['disk I/O error', code, false] as const),
  ...['no such table: a', 'no such column: a'].map((words) => [words, 1, true] as const),
  ['malformed database schema (paths)', 1, true],
  ['unsupported file format', 1, true],
  ['database is locked', undefined, false],
] as const)('the error "%s" with the code %s means damage: %s', (message, code, expected) => {
  expect(isDamage(sqliteError(message, code))).toBe(expected)
})

test('missing writes are described in a readable message', () => {
  expect([-1, 0, 1, 2].map(missingWrites)).toEqual([
    undefined,
    undefined,
    'the log ends a write too early',
    'the log ends 2 writes too early',
  ])
})

test('a write counter with a bad checksum is treated as absent', async () => {
  const file = join(await directory(), 'mark')
  await writeFile(file, markText(41))
  expect(await readMark(file)).toBe(41)
  await writeFile(file, markText(41).replace('41 ', '49 '))
  expect(await readMark(file)).toBe(0)
})

test('only the owner may open a new data directory and its files, but its parent is not closed', async () => {
  const parent = join(await directory(), 'parent')
  const dir = join(parent, 'data')
  await opened(dir, true)
  const others = async (path: string) => (await stat(path)).mode & 0o077
  const names = await readdir(dir)
  expect(names).toEqual(expect.arrayContaining(['data.reserve', 'data.sqlite-wal', 'CURRENT']))
  for (const name of ['', ...names])
    expect([name, await others(join(dir, name))]).toEqual([name, 0])
  expect(await others(parent)).not.toBe(0)
})

test('a private file that exists is left as it is, and other errors are passed on', async () => {
  const file = join(await directory(), 'file')
  await writeFile(file, 'kept')
  await chmod(file, 0o640)
  makePrivateFile(file)
  const { size, mode } = await stat(file)
  expect([size, mode & 0o777]).toEqual([4, 0o640])
  expect(() => makePrivateFile(join(file, 'below'))).toThrow('ENOTDIR')
})

test('the reserve grows by mebibytes, and only if the spare room stays free', async () => {
  const dir = await directory()
  const size = async () => (await stat(join(dir, 'data.reserve'))).size
  expect([await fillReserve(dir, 1, 2 ** 60), await readdir(dir)]).toEqual([0, []])
  for (const [bytes, filled] of [
    [MEBIBYTE, MEBIBYTE],
    [MEBIBYTE + 1, 2 * MEBIBYTE],
    [1, 2 * MEBIBYTE],
  ] as const) {
    expect([await fillReserve(dir, bytes), await size()]).toEqual([filled, filled])
  }
  expect([await releaseReserve(dir), await releaseReserve(dir)]).toEqual([true, false])
  await expect(fillReserve(join(dir, 'missing'), 1)).rejects.toThrow('ENOENT')
})
