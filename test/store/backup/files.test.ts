import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, test, vi } from 'vitest'
import { unpack } from '../../../src/core/codec.ts'
import { backupPieces } from '../../../src/store/backup/reader.ts'
import { restingBackup, writeBackup } from '../../../src/server/backup/backup.ts'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { joinedBackup } from '../../../src/store/backup/joined.ts'
import { backupBytes } from '../../../src/store/disk/backup.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { rangeDeleteOp } from '../../../src/store/range-delete.ts'
import { openDatabase } from '../../../src/store/sqlite/driver.ts'
import { openEngine } from '../../../src/store/sqlite.ts'
import { VirtualEnv } from '../../../src/testing.ts'
import { put } from '../../../src/testing/store/scene.ts'
import { run } from '../../cli/in-process.ts'
import { smallDisk } from '../../faults/small-disk.ts'
import { directory } from '../../server/directory.ts'
import { failure, runningNode } from '../../server/running.ts'

const code = (name: string, words = '') => ({
  code: `SKERRY_${name}`,
  message: expect.stringContaining(words) as string,
})
const sha256 = (bytes: Uint8Array) => createHash('sha256').update(bytes).digest('hex')

async function scene() {
  const dir = await directory()
  return { data: join(dir, 'data'), backup: join(dir, 'backup'), restored: join(dir, 'restored') }
}

/** Makes the data directory of a stopped node with the entries `a/0` and so on, and returns its epoch. */
async function fill(data: string, length: number): Promise<string> {
  const store = await LocalStore.open(await openEngine(data), new VirtualEnv(), { nodeId: 'here' })
  await store.write(Array.from({ length }, (_, n) => put(`a/${n}`, '1')))
  await store.saveNotes(['x', 'y'].map((name) => ({ name, value: Uint8Array.of(1) })))
  await store.close()
  return store.epoch
}

function damage(dir: string, sql: string): void {
  const database = openDatabase(join(dir, 'data.sqlite'))
  database.exec(sql)
  database.close()
}

async function inMemory(data = '1') {
  const store = await LocalStore.open(new MemoryEngine(), new VirtualEnv())
  await store.write(['a', 'b', 'c'].map((path) => put(path, data)))
  return store
}

test('the manifest describes a backup, both commands count its records, and its files are private', async () => {
  const { data, backup, restored } = await scene()
  const epoch = await fill(data, 2)
  await fill(join(data, 'cluster'), 1)
  const [written, read] = [vi.fn(), vi.fn()]
  const manifest = await writeBackup(backup, restingBackup(data), written)
  // Beside its entries, each store has three records of its own and two notes.
  expect(manifest).toEqual({
    ...{ format: 2, node: 'here', epoch, records: 13, parts: { cluster: 6, store: 7 } },
    sha256: sha256(await readFile(join(backup, 'records.msgpack.gz'))),
    taken: expect.stringMatching(/^\d{4}-.*Z$/) as string,
  })
  expect(await restoreBackup(backup, restored, read)).toEqual(manifest)
  expect([written.mock.lastCall, read.mock.lastCall]).toEqual([[13], [13]])
  for (const name of ['', ...(await readdir(backup))]) {
    expect([name, (await stat(join(backup, name))).mode & 0o077]).toEqual([name, 0])
  }
  const { stdout } = await run(['restore', backup, '--data', `${restored}-2`])
  expect(JSON.parse(stdout)).toEqual({ event: 'restored', data: `${restored}-2`, ...manifest })
})

test.each([
  ["UPDATE versions SET sum = 0 WHERE path = 'a/1'", ['a/1'], '1 damaged record is', []],
  ["UPDATE records SET sum = 0 WHERE key GLOB 'n*'", ['nx', 'ny'], '2 damaged records are', []],
  [
    "UPDATE versions SET sum = 0 WHERE path = 'a/1'; UPDATE records SET sum = 0 WHERE key = 'nx'",
    ['a/1', 'nx'],
    '2 damaged records are',
    ['--for', '0.1.0'],
  ],
])('a backup names what it lacks after: %s', async (sql, damaged, words, flags) => {
  const { data, backup } = await scene()
  await fill(data, 2)
  damage(data, sql)
  const { stdout, stderr } = await run(['backup', backup, '--data', data, ...flags])
  expect(JSON.parse(stdout)).toMatchObject({ event: 'backup', dir: backup, damaged })
  expect(stderr).toBe(`${words} missing; the manifest in ${backup} lists what is\n`)
})

test.each([
  [20, "key = 'nx'", ['store: 1 other record is damaged']],
  [22, "key GLOB 'n*'", ['store: and 2 more entries', 'store: 2 other records are damaged']],
])('a check prints 20 of %d damaged entries, and counts the rest', async (count, notes, rest) => {
  const { data } = await scene()
  await fill(data, count)
  await fill(join(data, 'cluster'), 1)
  damage(data, `UPDATE versions SET sum = 0; UPDATE records SET sum = 0 WHERE ${notes}`)
  damage(
    join(data, 'cluster'),
    "UPDATE versions SET sum = 0; INSERT INTO losses VALUES ('a gap', 0)",
  )
  const lines = (await run(['check', data])).stdout.split('\n')
  expect(lines.slice(19, -3)).toEqual([
    expect.stringMatching(/^store: the entry a\/\d+ is damaged$/),
    ...rest,
    'cluster: found before: a gap',
    'cluster: 1 other record is damaged',
  ])
  const json = await run(['check', data, '--json'])
  expect([json.code, JSON.parse(json.stdout)]).toMatchObject([
    1,
    [{ part: 'store', paths: { length: count } }, { part: 'cluster' }],
  ])
})

test('a check does not convert the data of an earlier release', async () => {
  const data = await directory()
  await writeFile(join(data, 'MANIFEST-000002'), '')
  expect((await run(['check', data])).stderr).toMatch(
    /^SKERRY_DATA_DIR_UNREADABLE: .*earlier version/,
  )
})

describe('a backup for release 0.1.0', () => {
  test('needs that very version, and a data directory', async () => {
    const { data, backup } = await scene()
    const { url } = await runningNode()
    await fill(data, 1)
    for (const flags of [
      ['0.2.0', '--data', data],
      ['0.1.0', '--url', url],
    ]) {
      const { stderr } = await run(['backup', backup, '--for', ...flags])
      expect(stderr).toMatch(/^SKERRY_OPTION_INVALID: .*the only one is 0\.1\.0/)
    }
  })

  test.each([
    [[], 2],
    [[rangeDeleteOp({ pattern: 'a/*', stamp: 1n, seq: 1 })], 3],
  ])('has its indexes and feed, and its format beside pending deletes', async (ops, format) => {
    const { data } = await scene()
    await fill(data, 2)
    for (const [dir, steps] of [
      [data, ops],
      [join(data, 'events'), [{ key: 'raw', value: Uint8Array.of(1) }]],
    ] as const) {
      const engine = await openEngine(dir)
      await engine.write(steps)
      await engine.close()
    }
    const records = []
    for await (const [part, items] of backupPieces(restingBackup(data, undefined, '0.1.0'))) {
      for (const [key, value] of items) records.push({ part, key, value })
    }
    const decoded = records.filter(({ part, key }) => part === 'events' || /^(s|mformat)/.test(key))
    expect(decoded.map(({ key, value }) => [key, unpack(value)])).toEqual([
      ['raw', 1],
      ['s00000000000002', [1, 'a/0', 2, 'a/1']],
      ['mformat', format],
    ])
    expect(records.slice(1, 7).map(({ key }) => key[0])).toEqual([...'ehiehi'])
  })
})

describe('a backup that fails leaves no file, and ends its source', () => {
  test.each([
    ['it names no node', () => backupBytes(new MemoryEngine())],
    ["part 'later'", () => joinedBackup([['later', backupBytes(new MemoryEngine())]])],
  ])('if the stream is invalid: %s', async (words, bytes) => {
    const { backup } = await scene()
    await expect(writeBackup(backup, bytes())).rejects.toMatchObject(code('BACKUP_INVALID', words))
    expect(await readdir(backup)).toEqual([])
  })

  test('if the disk has no room for the manifest', async (context) => {
    const disk = smallDisk(1)
    if (disk === undefined) return context.skip('a small file system can only be mounted as root')
    // The records take the last page of the disk.
    await writeFile(join(disk, 'foreign'), Buffer.alloc(2 ** 20 - 4096))
    const written = writeBackup(join(disk, 'backup'), (await inMemory()).backup())
    await expect(written).rejects.toMatchObject(code('BACKUP_FAILED', 'ENOSPC'))
    expect(await readdir(join(disk, 'backup'))).toEqual([])
  })

  test('if its file fails while the node is slow to send', async () => {
    const { backup } = await scene()
    const store = await inMemory('1'.repeat(600_000))
    let isEnded = false
    async function* slow() {
      try {
        // The file is not open yet, so opening it fails.
        rmSync(backup, { recursive: true })
        for await (const bytes of store.backup()) {
          for (let turn = 0; turn < 20; turn++) await stat('.')
          yield bytes
        }
      } finally {
        isEnded = true
      }
    }
    await expect(writeBackup(backup, slow())).rejects.toMatchObject(code('BACKUP_FAILED', 'ENOENT'))
    await expect.poll(() => isEnded).toBe(true)
  })
})

describe('a restore', () => {
  async function taken() {
    const dirs = await scene()
    const manifest = await writeBackup(dirs.backup, (await inMemory()).backup())
    const rewrite = (changes: object) =>
      writeFile(join(dirs.backup, 'backup.json'), JSON.stringify({ ...manifest, ...changes }))
    return { ...dirs, rewrite, records: join(dirs.backup, 'records.msgpack.gz') }
  }

  test.each([
    [{ format: 3 }, 'is not one of this version'],
    [{ sha256: 1 }, 'is not one of this version'],
    [{ sha256: '00' }, 'is not the file that it was'],
  ])('refuses a manifest with %j', async (changes, words) => {
    const { backup, restored, rewrite } = await taken()
    await rewrite(changes)
    await expect(restoreBackup(backup, restored)).rejects.toMatchObject(
      code('BACKUP_INVALID', words),
    )
  })

  test.each([
    ['no gzip', Buffer.from('noise'), 'header'],
    ['no frames', gzipSync('noise'), 'it is not a backup of a node'],
    ['missing', undefined, 'ENOENT'],
  ])('refuses records that are %s, and leaves the target as it was', async (_, bytes, words) => {
    const { backup, restored, data, rewrite, records } = await taken()
    await (bytes ? writeFile(records, bytes) : rm(records))
    if (bytes) await rewrite({ sha256: sha256(bytes) })
    mkdirSync(data)
    for (const target of [restored, data]) {
      await expect(restoreBackup(backup, target)).rejects.toMatchObject(
        code('BACKUP_INVALID', words),
      )
    }
    expect([existsSync(restored), await readdir(data)]).toEqual([false, []])
  })

  test('takes format 1, into a directory that has only lost+found', async () => {
    const { backup, restored, rewrite } = await taken()
    await rewrite({ format: 1 })
    mkdirSync(join(restored, 'lost+found'), { recursive: true })
    expect(await restoreBackup(backup, restored)).toMatchObject({ format: 1 })
  })

  test('refuses a target that is a file, holds something, or is filled meanwhile', async () => {
    const { backup, restored, records } = await taken()
    await expect(restoreBackup(backup, records)).rejects.toMatchObject(code('FILE_FAILED'))
    const intrude = vi.fn(() => writeFileSync(join(restored, 'letter'), ''))
    for (let count = 0; count < 2; count++) {
      intrude.mockClear()
      await expect(restoreBackup(backup, restored, intrude)).rejects.toMatchObject(
        code('DIR_NOT_EMPTY'),
      )
    }
    expect([await readdir(restored), intrude.mock.calls]).toEqual([['data.lock', 'letter'], []])
  })
})

test('a node hands out no backup for a directory that is not its own, or if its store makes none', async () => {
  const ask = async ({ url }: { url: string }, query = '') =>
    failure(await fetch(`${url}/_skerry/backup${query}`))
  const missing = `?data=${encodeURIComponent(join(await directory(), 'missing'))}`
  expect(await ask(await runningNode(), missing)).toEqual({
    status: 409,
    code: 'SKERRY_BACKUP_ELSEWHERE',
  })
  const open = async () => Object.assign(await inMemory(), { backup: undefined }) as LocalStore
  expect(await ask(await runningNode({ memory: false, store: { open } }))).toEqual({
    status: 501,
    code: 'SKERRY_BACKUP_UNAVAILABLE',
  })
})
