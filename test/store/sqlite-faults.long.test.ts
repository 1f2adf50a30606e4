import { randomBytes } from 'node:crypto'
import {
  cp,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  truncate,
  writeFile,
} from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import type { Entry } from '../../src/core/entry.ts'
import type { Trouble } from '../../src/store/engine.ts'
import { versionKey } from '../../src/store/layout.ts'
import { checkSqlite } from '../../src/store/backup/database.ts'
import { openDatabase } from '../../src/store/sqlite/driver.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { distinctText, edit, flipAt } from '../faults/files.ts'
import { smallDisk } from '../faults/small-disk.ts'
import { directory } from '../server/directory.ts'
import { opened, pathsIn, flipAll } from './sqlite-faults.ts'

const COUNT = 600

const pathOf = (at: number) => `things/${String(at).padStart(4, '0')}`

const entryOf = (at: number, data: string | null = JSON.stringify(distinctText(at))): Entry => ({
  path: pathOf(at),
  created: BigInt(at + 1),
  updated: 0n,
  origin: 'a',
  data,
})

const stepOf = (at: number, seq = at + 1) => ({
  path: pathOf(at),
  held: { entry: entryOf(at), seq, from: '' },
  old: undefined,
})

let made: string

/** Entries and records; each test gets a copy. */
beforeAll(async () => {
  made = await mkdtemp(join(tmpdir(), 'skerry-sqlite-'))
  const engine = await openEngine(made)
  await engine.write(Array.from({ length: COUNT }, (_, at) => stepOf(at)))
  await engine.write([
    { key: 'mclock', value: Buffer.from(distinctText(-1)) },
    { key: 'long', value: Buffer.alloc(9000, distinctText(-2)) },
  ])
  await engine.close()
})

afterAll(() => rm(made, { recursive: true }))

async function copy(): Promise<{ dir: string; file: string }> {
  const dir = join(await directory(), 'data')
  await cp(made, dir, { recursive: true })
  return { dir, file: join(dir, 'data.sqlite') }
}

const code = (name: string) => expect.objectContaining({ code: `SKERRY_${name}` }) as Error

describe('a flipped bit', () => {
  test('in an entry is reported with its path, and readers get the others', async () => {
    const { dir, file } = await copy()
    await flipAll(file, distinctText(7))
    const { engine, damaged, losses } = await opened(dir)
    expect(engine.held(pathOf(7))).toBeUndefined()
    expect(damaged).toEqual([versionKey(pathOf(7))])
    const missing: string[] = []
    const walk = {
      by: 'path',
      pattern: 'things/*',
      damaged: (key: string) => missing.push(key),
    } as const
    let count = 0
    for await (const chunk of engine.walk(walk)) count += chunk.length
    expect(count).toBe(COUNT - 1)
    expect(missing).toEqual([versionKey(pathOf(7))])
    expect(losses).toEqual([])
    await engine.write([stepOf(7, COUNT + 1)])
    expect(engine.held(pathOf(7))?.seq).toBe(COUNT + 1)
  })

  test('in a record is reported with its key', async () => {
    const { dir, file } = await copy()
    await flipAll(file, distinctText(-1))
    const { engine, damaged } = await opened(dir)
    expect(engine.get('mclock')).toBeUndefined()
    expect(damaged).toEqual(['mclock'])
    const keys: string[] = []
    for await (const chunk of engine.scan({ from: '', to: '~' })) {
      for (const [key] of chunk) keys.push(key)
    }
    expect(keys).toEqual(['long'])
  })

  test('anywhere costs a few entries at most, and never goes unnoticed', async () => {
    const { size } = await stat(join(made, 'data.sqlite'))
    for (let at = 0; at < size; at += 4801) {
      const { dir, file } = await copy()
      await edit(file, (bytes) => flipAt(bytes, at))
      const { engine, damaged, losses } = await opened(dir)
      const read = async () => [
        ...(await pathsIn(engine)),
        engine.get('mclock'),
        engine.get('long'),
      ]
      // Unreadable records are repaired while the node runs.
      const found = await read().catch(async () => {
        await expect.poll(() => losses.length).toBe(1)
        await expect.poll(() => engine.trouble).toBeUndefined()
        return read()
      })
      const missing = COUNT + 2 - found.filter((each) => each !== undefined).length
      if (missing > 0) expect(damaged.length + losses.length, `at ${at}`).toBeGreaterThan(0)
      expect(missing, `at ${at}`).toBeLessThan(30)
      await engine.close()
    }
  })
})

describe('writes that were acknowledged', () => {
  /** The files of an engine that writes one entry after the other, as a process that ends leaves them. */
  async function cutOff(count: number): Promise<{ dir: string; log: string }> {
    const { dir } = await copy()
    const engine = await openEngine(dir)
    for (let at = COUNT; at < COUNT + count; at++) await engine.write([stepOf(at)])
    const left = join(await directory(), 'left')
    await cp(dir, left, { recursive: true })
    await engine.close()
    return { dir: left, log: join(left, 'data.sqlite-wal') }
  }

  test('survive a kill of the process', async () => {
    const { dir } = await cutOff(5)
    const { engine, losses } = await opened(dir)
    for (let at = 0; at < COUNT + 5; at++) expect(engine.held(pathOf(at))?.seq).toBe(at + 1)
    expect(losses).toEqual([])
  })

  test.each([
    ['the log ends too early', (log: Buffer) => log.subarray(0, -1000)],
    ['a bit of the log is flipped', (log: Buffer) => flipAt(log, log.length - 100)],
    ['the log is empty', (log: Buffer) => log.subarray(0, 0)],
    ['the log is noise', (log: Buffer) => Buffer.alloc(log.length, 'noise')],
  ])('but lost are reported at each start until the loss is settled: %s', async (_, change) => {
    const { dir, log } = await cutOff(5)
    await edit(log, change)
    const first = await opened(dir)
    expect(first.losses).toMatchObject([{ isOfAnyAge: false }])
    expect(first.losses[0]!.why).toMatch(/^the log ends (a write|\d writes) too early$/)
    expect(first.engine.held(pathOf(COUNT + 4))).toBeUndefined()
    expect(first.engine.held(pathOf(0))?.seq).toBe(1)
    await first.engine.close()
    const second = await opened(dir)
    expect(second.losses).toMatchObject([{ why: first.losses[0]!.why }])
    await second.losses[0]!.settle()
    await second.engine.close()
    expect((await opened(dir)).losses).toEqual([])
  })

  const FAULTS: Record<string, (file: string) => Promise<unknown>> = {
    flipped: (file) =>
      edit(file, (bytes) => flipAt(bytes.length > 15 ? bytes : Buffer.alloc(16), 15)),
    cut: (file) => truncate(file, 7),
    gone: (file) => rm(file),
  }

  test.each(['data.sqlite-shm', 'data.mark', 'data.lock', 'data.reserve', 'CURRENT'])(
    'survive if %s is corrupted, truncated or missing',
    async (name) => {
      const left = (await cutOff(2)).dir
      await writeFile(join(left, 'data.reserve'), randomBytes(100))
      for (const [fault, apply] of Object.entries(FAULTS)) {
        const dir = `${left}-${fault}`
        await cp(left, dir, { recursive: true })
        await apply(join(dir, name))
        const { engine, losses } = await opened(dir, name === 'data.reserve')
        await engine.write([stepOf(COUNT + 2)])
        expect([(await pathsIn(engine)).length, losses], fault).toEqual([COUNT + 3, []])
      }
    },
  )

  test('survive starts that could not open one of the files', async () => {
    const { dir } = await cutOff(2)
    for (const name of ['data.sqlite', 'data.sqlite-wal', 'data.lock', 'CURRENT', 'data.mark']) {
      const file = join(dir, name)
      // Root can read any file, but no directory as a file.
      await rename(file, `${dir}-away`)
      await mkdir(file)
      await expect(openEngine(dir), name).rejects.toThrow(code('DATA_DIR_UNREADABLE'))
      await rm(file, { recursive: true })
      await rename(`${dir}-away`, file)
    }
    const { engine, losses } = await opened(dir)
    expect([(await pathsIn(engine)).length, losses]).toEqual([COUNT + 2, []])
  })

  test('are reported as lost if the log is missing', async () => {
    const { dir, log } = await cutOff(5)
    await rm(log)
    const { losses } = await opened(dir)
    expect(losses).toMatchObject([{ why: 'the log ends 5 writes too early' }])
  })
})

describe('a database', () => {
  test.each([
    ['half of it', 0.5],
    ['its last page', 0.99],
  ])('without %s keeps all readable records, and reports the loss', async (_, part) => {
    const { dir, file } = await copy()
    await truncate(file, Math.floor((await stat(file)).size * part))
    const { engine, losses } = await opened(dir)
    expect(losses).toMatchObject([{ why: "data.sqlite can't be read in full", isOfAnyAge: true }])
    const paths = await pathsIn(engine)
    expect(paths.length).toBeGreaterThan(COUNT * part * 0.5)
    for (const path of paths) expect(engine.held(path)?.entry.path).toBe(path)
    const changed: number[] = []
    for await (const chunk of engine.walk({ by: 'change', after: 0 })) {
      for (const { seq } of chunk) changed.push(seq)
    }
    expect(changed).toHaveLength(paths.length)
    expect(changed).toEqual([...changed].sort((a, b) => a - b))
    await engine.write([stepOf(COUNT)])
    expect(engine.held(pathOf(COUNT))?.seq).toBe(COUNT + 1)
    expect(await readdir(dir)).toContain('data.damaged')
  })

  test.each([
    ['is missing', (file: string) => rm(file)],
    ['is empty', (file: string) => truncate(file, 0)],
    ['is noise', (file: string) => edit(file, (bytes) => Buffer.alloc(bytes.length, 'noise'))],
  ])('that %s is not replaced by an empty one', async (_, change) => {
    const { dir, file } = await copy()
    await change(file)
    await expect(openEngine(dir)).rejects.toThrow(code('DATA_DIR_DAMAGED'))
    await cp(join(made, 'data.sqlite'), file)
    await expect(pathsIn((await opened(dir)).engine)).resolves.toHaveLength(COUNT)
  })

  test('in use is refused, in the same process too', async () => {
    const { dir } = await copy()
    const { engine } = await opened(dir)
    await expect(openEngine(dir)).rejects.toThrow(code('DATA_DIR_IN_USE'))
    await engine.write([stepOf(COUNT)])
    await engine.close()
    await (await openEngine(dir)).close()
  })
})

describe('a check', () => {
  test('finds no fault in an intact database, and leaves it unchanged', async () => {
    const { dir, file } = await copy()
    const before = await readFile(file)
    expect(await checkSqlite(dir)).toEqual({ files: [], keys: [] })
    expect((await readFile(file)).equals(before)).toBe(true)
  })

  test('reports damaged records with their keys, and a truncated file', async () => {
    const { dir, file } = await copy()
    for (const at of [3, 9, -1]) await flipAll(file, distinctText(at))
    expect(await checkSqlite(dir)).toEqual({
      files: [],
      keys: [versionKey(pathOf(3)), versionKey(pathOf(9)), 'mclock'],
    })
    await truncate(file, 20_000)
    expect((await checkSqlite(dir)).files).toEqual(['data.sqlite has only 20000 bytes'])
    await rm(file)
    await expect(checkSqlite(dir)).rejects.toThrow(code('DATA_DIR_DAMAGED'))
  })

  test('is refused while the engine is open', async () => {
    const { dir } = await copy()
    await opened(dir)
    await expect(checkSqlite(dir)).rejects.toThrow(code('DATA_DIR_IN_USE'))
  })
})

describe('a running engine', () => {
  test('whose directory was moved answers a write once it is back', async () => {
    const { dir } = await copy()
    const { engine } = await opened(dir)
    const troubles: (Trouble | undefined)[] = []
    engine.watchTrouble!((trouble) => troubles.push(trouble))
    await rename(dir, `${dir}-away`)
    let isAnswered = false
    const written = engine.write([stepOf(COUNT)]).then(() => (isAnswered = true))
    await expect.poll(() => engine.trouble?.kind).toBe('failed')
    await expect(engine.write([stepOf(COUNT + 1)])).rejects.toThrow()
    expect(isAnswered).toBe(false)
    expect(engine.held(pathOf(3))?.seq).toBe(4)
    await rename(`${dir}-away`, dir)
    await written
    expect(engine.trouble).toBeUndefined()
    expect(engine.held(pathOf(COUNT))?.seq).toBe(COUNT + 1)
  })

  test('whose lock file was removed still keeps a second engine out', async () => {
    const { dir } = await copy()
    await opened(dir)
    await rm(join(dir, 'data.lock'))
    await expect(openEngine(dir)).rejects.toThrow(code('DATA_DIR_IN_USE'))
  })

  test('detects a feed that omits an entry, and rebuilds it', async () => {
    const { dir, file } = await copy()
    const database = openDatabase(file)
    database.exec('UPDATE changes SET id = id + 1 WHERE seq = 8')
    database.close()
    const { engine, losses } = await opened(dir)
    await expect.poll(() => losses.length).toBe(1)
    const changes: unknown[] = []
    for await (const chunk of engine.walk({ by: 'change', after: 0 })) changes.push(...chunk)
    expect(changes).toHaveLength(COUNT)
  })

  test('whose log was removed loses nothing', async () => {
    const { dir } = await copy()
    const first = await opened(dir)
    await first.engine.write([stepOf(COUNT)])
    await rm(join(dir, 'data.sqlite-wal'))
    await first.engine.write([stepOf(COUNT + 1)])
    await first.engine.write([stepOf(COUNT + 2)])
    await first.engine.close()
    const { engine, losses } = await opened(dir)
    expect(losses).toEqual([])
    for (let at = 0; at < COUNT + 3; at++) expect(engine.held(pathOf(at))?.seq).toBe(at + 1)
  })
})

test('slow readers keep their snapshots and the log stays bounded, even if the readers overlap', async () => {
  const { dir } = await copy()
  const { engine } = await opened(dir)
  // More than fits into the first chunk.
  const large = (at: number, seq: number) => {
    const entry = entryOf(at, JSON.stringify(`${seq} ${`${seq}`.repeat(5000)}`))
    return { path: entry.path, held: { entry, seq, from: '' }, old: undefined }
  }
  const fill = (from: number) =>
    engine.write(Array.from({ length: 200 }, (_, at) => large(at, from + at)))
  await fill(1000)
  const walks = [
    engine.walk({ by: 'path', pattern: '**' }),
    engine.walk({ by: 'change', after: 0 }),
  ]
  const logs: number[] = []
  let reader: AsyncIterator<unknown> | undefined
  const hasShrunk = () => logs.some((size, at) => size < (logs[at - 1] ?? 0))
  // On a busy machine, the log shrinks only once writes wait for it, which takes more rounds.
  for (let round = 1; round < (hasShrunk() ? 40 : 60); round++) {
    const next = engine.walk({ by: 'path', pattern: '**' })[Symbol.asyncIterator]()
    await fill(1000 + round * 200)
    await reader?.return?.()
    reader = next
    logs.push((await stat(join(dir, 'data.sqlite-wal'))).size / 2 ** 20)
  }
  expect(Math.max(...logs)).toBeLessThan(140)
  expect(hasShrunk()).toBe(true)
  for (const walk of walks) {
    const seen: string[] = []
    for await (const chunk of walk)
      for (const { entry } of chunk) seen.push(entry.data!.slice(1, 5))
    expect(seen).toHaveLength(COUNT)
    const written = seen.filter((data) => /^1[01]\d\d$/.test(data))
    expect(written).toHaveLength(200)
  }
})

test('a full disk still serves reads and accepts deletes, which make room for writes', async (context) => {
  const disk = smallDisk(40)
  if (disk === undefined) return context.skip('a small file system can only be mounted as root')
  await writeFile(join(disk, 'foreign'), randomBytes(24 * 1024 * 1024))
  const engine = await openEngine(join(disk, 'data'), { reserve: true })
  onTestFinished(() => engine.close())
  const kept: number[] = []
  const fill = async () => {
    for (let at = 0; engine.trouble === undefined; at++) {
      const entry = entryOf(at, JSON.stringify(randomBytes(300_000).toString('base64')))
      await engine.write([
        { path: entry.path, held: { entry, seq: at + 1, from: '' }, old: undefined },
      ])
      kept.push(at)
    }
  }
  await fill().catch((error: unknown) => expect(error).toEqual(code('WRITE_FAILED')))
  expect(engine.trouble?.kind).toBe('full')
  expect(kept.length).toBeGreaterThan(15)
  for (const at of kept) expect(engine.held(pathOf(at))?.seq).toBe(at + 1)
  for (let at = 0; at < 8; at++) {
    const deleted = { ...entryOf(at, null), created: 0n, updated: 100n }
    await engine.write([
      { path: deleted.path, held: { entry: deleted, seq: 1000 + at, from: '' }, old: undefined },
    ])
  }
  await expect.poll(() => engine.trouble).toBeUndefined()
  await engine.write([stepOf(500, 2000)])
  expect(engine.held(pathOf(500))?.seq).toBe(2000)
})

test('an engine opens on a disk that has filled up while it was closed, and accepts deletes', async (context) => {
  const disk = smallDisk(12)
  if (disk === undefined) return context.skip('a small file system can only be mounted as root')
  await cp(made, disk, { recursive: true })
  await (await openEngine(disk, { reserve: true })).close()
  await expect(writeFile(join(disk, 'foreign'), Buffer.alloc(12e6))).rejects.toThrow('ENOSPC')
  const { engine, losses } = await opened(disk, true)
  expect([engine.trouble?.kind, losses]).toEqual(['full', []])
  await engine.write([{ path: pathOf(0), old: engine.held(pathOf(0)) }])
  expect(await pathsIn(engine)).toHaveLength(COUNT - 1)
})
