import { chmod, readdir, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { missingSteps } from '../../src/store/conversion/logs.ts'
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
  ['disk I/O error', undefined, true],
  ['database disk image is malformed', undefined, true],
  ['file is not a database', undefined, true],
  ['database is locked', undefined, false],
] as const)('the error "%s" with the code %s means damage: %s', (message, code, expected) => {
  expect(isDamage(sqliteError(message, code))).toBe(expected)
})

test('missing writes are put in words', () => {
  expect([-1, 0, 1, 2].map(missingWrites)).toEqual([
    undefined,
    undefined,
    'the log ends a write too early',
    'the log ends 2 writes too early',
  ])
})

test('a count of writes whose checksum fails counts as none', async () => {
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

describe('the operations missing from the logs of LevelDB', () => {
  const [FULL, FIRST, MIDDLE, LAST, BLOCK] = [1, 2, 3, 4, 32 * 1024]

  /** A fragment of `bytes` bytes with its header. Its data reads as a batch of two operations that ends at `last`. */
  function fragment(type: number, last: number, bytes = 40): Buffer {
    const all = Buffer.alloc(bytes)
    all.writeUInt16LE(bytes - 7, 4)
    all[6] = type
    all.writeBigUInt64LE(BigInt(last - 1), 7)
    all.writeUInt32LE(2, 15)
    return all
  }

  const whole = fragment(FULL, 4)
  const begun = [whole, fragment(FIRST, 7, BLOCK - 40), fragment(MIDDLE, 99, BLOCK)]
  test.each([
    ['none if the log is new', [], 0],
    ['none if the log is ahead of the count', [fragment(FULL, 12)], 0],
    ['those after the last record', [whole, fragment(FULL, 7)], 3],
    ['those of a record that is cut off', [whole, fragment(FULL, 7).subarray(0, -1)], 6],
    ['those of a record without its last fragment', begun, 6],
    ['those after a record in fragments', [...begun, fragment(LAST, 99)], 3],
    [
      'counted behind padding',
      [fragment(FULL, 4, BLOCK - 6), Buffer.alloc(6), fragment(FULL, 7)],
      3,
    ],
    ['counted behind a damaged block', [fragment(9, 99), Buffer.alloc(BLOCK - 40), whole], 6],
  ])('are %s', async (_, fragments, missing) => {
    const dir = await directory()
    await writeFile(join(dir, 'acknowledged'), markText(10))
    await writeFile(join(dir, '000003.log'), Buffer.concat(fragments))
    await writeFile(join(dir, '000004.log'), '')
    await writeFile(join(dir, '000005.ldb'), fragment(FULL, 9))
    expect(await missingSteps(dir)).toBe(missing)
  })
})
