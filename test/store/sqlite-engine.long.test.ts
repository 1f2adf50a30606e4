import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { machineEnv } from '../../src/server/machine/env.ts'
import { pathHash } from '../../src/store/digest.ts'
import { Damage } from '../../src/store/disk/damage.ts'
import { allOf } from '../../src/store/engine.ts'
import { rangeDeleteOp, unpackRangeDelete } from '../../src/store/range-delete.ts'
import { inspectIndexes } from '../../src/store/sqlite/check.ts'
import { connect } from '../../src/store/sqlite/driver.ts'
import { MUST_REOPEN } from '../../src/store/sqlite/failure.ts'
import { MEBIBYTE } from '../../src/store/sqlite/reserve.ts'
import { PAGE_BYTES } from '../../src/store/sqlite/schema.ts'
import { Session } from '../../src/store/sqlite/session.ts'
import { WriterThread } from '../../src/store/sqlite/writer.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { version } from './suite/scene.ts'
import { edit } from '../faults/files.ts'
import { directory } from '../server/directory.ts'
import { opened, pathsIn } from './sqlite-faults.ts'

const nextTurn = () => new Promise(setImmediate)
const { hash } = new VirtualEnv()
const code = (name: string) => expect.objectContaining({ code: `SKERRY_${name}` }) as Error
const step = (path: string, seq = 1, data = '1') => {
  return { path, held: { entry: version(path, 1, data), seq, from: '' }, old: undefined }
}
const steps = (length: number, data = '1') =>
  Array.from({ length }, (_, n) => step(`a/${n}`, n + 1, data))
const removal = ({ path, held }: ReturnType<typeof step>) => ({ path, old: held })

async function scene(reserve = false) {
  const dir = await directory()
  const sizeOf = async (name: string) => (await stat(join(dir, name))).size
  return { dir, sizeOf, ...(await opened(dir, reserve)) }
}

async function sessionIn(dir: string): Promise<Session> {
  const session = await Session.open(dir)
  onTestFinished(() => session.close())
  return session
}

async function chunkSizes(chunks: AsyncIterable<readonly unknown[]>): Promise<number[]> {
  const sizes: number[] = []
  for await (const { length } of chunks) sizes.push(length)
  return sizes
}

test('a chunk ends at 1,000 records or 256 KiB, and a limit counts over all chunks', async () => {
  const { engine } = await scene()
  const large = ['b/1', 'b/2', 'b/3'].map((path) => step(path, 2000, '1'.repeat(128 * 1024)))
  const value = new Uint8Array(128 * 1024)
  await engine.write([...steps(1002), ...large, ...['x', 'y', 'z'].map((key) => ({ key, value }))])
  expect([
    await chunkSizes(engine.walk({ by: 'path', pattern: 'a/*', limit: 1001 })),
    await chunkSizes(engine.walk({ by: 'path', pattern: 'a/*', limit: 0 })),
    await chunkSizes(engine.walk({ by: 'path', pattern: 'b/*' })),
    await chunkSizes(engine.scan({ from: '', to: '~' })),
  ]).toEqual([[1000, 1], [], [2, 1], [2, 1]])
  const between = await allOf(engine.scan({ from: 'x\0', to: 'y\0' }))
  expect(between.map(([key]) => key)).toEqual(['y'])
})

test('a scan for one path finds it, unless the scan starts after that path', async () => {
  const { engine } = await scene()
  await engine.write(steps(12))
  const found = (after?: string) => chunkSizes(engine.walk({ by: 'path', pattern: 'a/1', after }))
  expect(await Promise.all([undefined, 'a/0', 'a/1'].map(found))).toEqual([[1], [1], []])
})

test('readers do not see a committed write before it is announced', async () => {
  const { dir, engine } = await scene()
  const outside = connect(join(dir, 'data.sqlite'), true)
  onTestFinished(() => outside.close())
  const call = vi.spyOn(WriterThread.prototype, 'call')
  const seen: unknown[] = []
  const look = () =>
    seen.push([outside.number('SELECT count(*) FROM versions'), engine.held('a')?.seq])
  call.mockImplementationOnce(function (this: WriterThread, ...given) {
    call.mockRestore()
    return this.call(...(given as Parameters<typeof this.call<'commit'>>)).finally(look)
  })
  await engine.write([step('a')], look)
  expect(seen).toEqual([
    [1, undefined],
    [1, 1],
  ])
})

test.each([0, 299])(
  'a write whose step %d fails is undone whole, and the engine recovers',
  async (at) => {
    const { dir, engine } = await scene()
    const outside = connect(join(dir, 'data.sqlite'))
    outside.database.exec(`CREATE TRIGGER refusing BEFORE INSERT ON versions
    WHEN new.path = 'a/${at}' BEGIN SELECT RAISE(ABORT, 'refused'); END`)
    outside.close()
    const [troubles, shown] = [vi.fn(), vi.fn()]
    engine.watchTrouble!(troubles)
    await expect(engine.write(steps(300), shown)).rejects.toThrow(code('WRITE_FAILED'))
    await engine.write([step('b')])
    expect([await pathsIn(engine), shown.mock.calls]).toEqual([['b'], []])
    expect(troubles.mock.calls).toEqual([[{ kind: 'failed', why: 'refused' }], [undefined]])
  },
)

test('an engine whose writer thread has ended reopens its database, and reports that meanwhile', async () => {
  const { engine, losses } = await scene()
  await engine.write([step('a')])
  const call = vi.spyOn(WriterThread.prototype, 'call')
  call.mockImplementationOnce(async function (this: WriterThread, ...given) {
    call.mockRestore()
    await this.close()
    return this.call(...(given as Parameters<typeof this.call<'commit'>>))
  })
  const failed = engine.write([step('b', 2)]).catch((error: unknown) => error)
  while (engine.reopening === undefined) await nextTurn()
  await expect(engine.write([step('c', 2)])).rejects.toThrow(code('STORE_FAILED'))
  await engine.reopening
  expect([engine.held('a')?.seq, await failed]).toEqual([1, code('WRITE_FAILED')])
  await engine.write([step('d', 2)])
  expect([await pathsIn(engine), engine.reopening, losses]).toEqual([['a', 'd'], undefined, []])
})

test('a writer thread that can not start fails its calls', async () => {
  const writer = new WriterThread(await directory())
  const failure = { errcode: MUST_REOPEN, message: expect.stringContaining('ENOENT') as string }
  await expect(writer.call('rollback')).rejects.toMatchObject(failure)
  await writer.close()
  await expect(writer.call('rollback')).rejects.toMatchObject(failure)
})

test('a closed engine has finished its write, and refuses reads, writes and open walks', async () => {
  const { dir, engine } = await scene()
  await engine.write(steps(1001))
  const walk = engine.walk({ by: 'path', pattern: '**' })
  await Promise.all([engine.write([step('last', 1002)]), engine.close()])
  for (const use of [() => allOf(walk), () => engine.write([])]) {
    await expect(use()).rejects.toThrow(code('STORE_CLOSED'))
  }
  for (const read of [() => engine.get('a'), () => engine.held('a')]) {
    expect(read).toThrow(code('STORE_CLOSED'))
  }
  expect((await opened(dir)).engine.held('last')?.seq).toBe(1002)
})

test('a compaction frees the space of removed records and of the log', async () => {
  const { engine, sizeOf } = await scene()
  const written = steps(3, '1'.repeat(MEBIBYTE))
  await engine.write(written)
  await engine.write(written.map(removal))
  await engine.compact!({ from: '', to: '~' })
  expect(await sizeOf('data.sqlite')).toBeLessThan(MEBIBYTE / 10)
  expect(await sizeOf('data.sqlite-wal')).toBe(0)
})

test('the reserve is 4 MiB more than the log, which is checkpointed beyond 16 MiB', async () => {
  const { engine, sizeOf } = await scene(true)
  const sizes = async () => {
    // Wait for the maintenance after the last write, which begins in the next turn.
    await nextTurn()
    await engine.write([])
    const bytes = await Promise.all(['data.reserve', 'data.sqlite'].map(sizeOf))
    return bytes.map((each) => Math.floor(each / MEBIBYTE))
  }
  expect(await sizeOf('data.reserve')).toBe(4 * MEBIBYTE)
  for (const path of 'cdefg') await engine.write([step(path, 1, '1'.repeat(3 * MEBIBYTE))])
  expect(await sizes()).toEqual([20, 0])
  await engine.write([step('b', 2, '1'.repeat(MEBIBYTE))])
  expect(await sizes()).toEqual([21, 16])
})

test('beside a slow reader, the log still moves into the database', async () => {
  const { engine, sizeOf } = await scene()
  await engine.write(steps(3000))
  const reader = engine.walk({ by: 'path', pattern: '**' })
  for (const path of 'bcd') {
    await engine.write([step(path, 4000, '1'.repeat(7 * MEBIBYTE))])
  }
  await expect.poll(async () => Math.floor((await sizeOf('data.sqlite')) / MEBIBYTE)).toBe(21)
  expect(await allOf(reader)).toHaveLength(3000)
})

test('the index by hash has each row once for walks that overlap, and sheds removed rows', async () => {
  const session = await sessionIn(await directory())
  const written = steps(1200)
  const walk = (from = '0', to = 'g') =>
    session.hashes.rows(session.snapshots.current, { by: 'hash', hash, from, to })
  const pathsOf = (rows: ReturnType<typeof walk>) => [...rows].flatMap((row) => row?.[0] ?? [])
  await session.write(written)
  const paused = walk()
  expect(paused.next().value).toBeUndefined()
  expect([pathsOf(walk()).length, pathsOf(paused).length]).toEqual([1200, 1200])
  const own = pathHash('a/7', hash)
  const ranges = [walk(own, `${own}\x7f`), walk(own, own), walk(`${own}\x7f`, `${own}\x7f\x7f`)]
  expect(ranges.map(pathsOf)).toEqual([['a/7'], [], []])
  await session.write(written.slice(0, 600).map(removal))
  expect([pathsOf(walk()).length, session.hashes.size]).toEqual([600, 1200])
  await session.write([removal(written[600]!)])
  expect([pathsOf(walk()).length, session.hashes.size]).toEqual([599, 599])
})

test('the inspection finds a row that any index hides, and passes an intact database', async () => {
  // A text stands first in its table, and then in the indexes in the order of the schema.
  const places = [['needle/', 1], ['needle/', 2], ['thread', 1], undefined] as const
  const outcomes = places.map(async (place) => {
    const { dir, engine } = await scene()
    await engine.write([step('needle/x'), { key: 'thread', value: Uint8Array.of(1) }])
    await engine.close()
    await edit(join(dir, 'data.sqlite'), (bytes) => {
      if (place === undefined) return bytes
      let at = -1
      for (let n = 0; n <= place[1]; n++) at = bytes.indexOf(place[0], at + 1)
      return bytes.fill('z', at, at + 1)
    })
    const inspected = inspectIndexes((await sessionIn(dir)).writer, new AbortController().signal)
    return inspected.then(String, (error: Error) => error.message)
  })
  expect(await Promise.all(outcomes)).toEqual([
    ...Array<string>(3).fill('an index is damaged'),
    'undefined',
  ])
})

test('a hidden version keeps the mark that it overrules another', async () => {
  const { engine } = await scene()
  const entry = { ...version('a', 1, '1'), overrules: true as const }
  const stored = { entry, seq: 1, from: 'p', visibleEntry: null }
  await engine.write([{ path: 'a', held: stored, old: undefined }])
  expect(engine.held('a')).toEqual(stored)
})

test.each([
  ['a/**', undefined, ['b']],
  ['a/*', { origin: 'client.c', stamp: 5n }, ['a/1', 'a/1/x', 'b']],
])(
  'under a range delete of %s by the client %o, the view shows %j',
  async (pattern, client, paths) => {
    const { dir, engine } = await scene()
    const range = { pattern, stamp: 9n, seq: 1, by: 'ada', ...(client && { client }) }
    const op = rangeDeleteOp(range)
    await engine.write([...['a/1', 'a/1/x', 'b'].map((path) => step(path)), op])
    const outside = connect(join(dir, 'data.sqlite'), true)
    onTestFinished(() => outside.close())
    const shown = () => [...outside.rows('SELECT path FROM entries ORDER BY path')].flat()
    expect([shown(), unpackRangeDelete(engine.get(op.key)!)]).toEqual([paths, range])
    await engine.write([{ key: op.key }])
    expect(shown()).toHaveLength(3)
  },
)

test('long data that is not ASCII comes back as it was, and its damage is noticed', async () => {
  const { dir, engine: first } = await scene()
  const long = step('a', 1, `"\ufeff${'é€😀'.repeat(30_000)}needle"`)
  await first.write([long, step('b', 2)])
  const walks = [
    { by: 'path', pattern: '*' },
    { by: 'change', after: 0 },
    { by: 'creation', glob: '*' },
    { by: 'hash', hash, from: '0', to: 'g' },
  ] as const
  for (const walk of walks) expect(await allOf(first.walk(walk))).toContainEqual(long.held)
  expect(first.held('a')).toEqual(long.held)
  await first.close()
  await edit(join(dir, 'data.sqlite'), (bytes) => {
    const at = bytes.indexOf('needle')
    return bytes.fill('N', at, at + 1)
  })
  const { engine, damaged } = await opened(dir)
  expect([engine.held('a'), damaged.length]).toEqual([undefined, 1])
})

test('a read that meets a damaged page fails, as do reads during the salvage that follows', async () => {
  const { dir, engine: first } = await scene()
  await first.write([step('a'), { key: 'needle', value: Uint8Array.of(1) }])
  await first.close()
  // This spoils the type of the page with the index of keys.
  await edit(join(dir, 'data.sqlite'), (bytes) => {
    const at = bytes.lastIndexOf('needle')
    return bytes.fill(99, at - (at % PAGE_BYTES), at - (at % PAGE_BYTES) + 1)
  })
  const { engine, losses } = await opened(dir)
  expect(() => engine.get('needle')).toThrow(code('STORE_UNREADABLE'))
  while (engine.reopening === undefined) await nextTurn()
  expect(() => engine.held('a')).toThrow(code('STORE_FAILED'))
  await expect.poll(() => engine.trouble).toBeUndefined()
  expect([engine.get('needle'), losses.length]).toEqual([Uint8Array.of(1), 1])
})

test('the check after a start finds damage on every page, among entries and other records', async () => {
  const { dir, engine: first } = await scene()
  const broken = [1000, 1250, 1251, 1599]
  const numbers = Array.from({ length: 600 }, (_, n) => 1000 + n)
  const textOf = (n: number) => (broken.includes(n) ? '"needle"' : '"hay"')
  await first.write(
    numbers.flatMap((n) => [
      step(`a/${n}`, n, textOf(n)),
      { key: `n${n}`, value: Buffer.from(textOf(n)) },
    ]),
  )
  await first.close()
  await edit(join(dir, 'data.sqlite'), (bytes) =>
    Buffer.from(bytes.toString('latin1').replaceAll('needle', 'noodle'), 'latin1'),
  )
  const { engine } = await opened(dir, false)
  const damage = new Damage({ env: machineEnv, engine, held: engine, repair: async () => {} })
  onTestFinished(() => damage.close())
  damage.scrubLater()
  await expect
    .poll(() => damage.list(10))
    .toEqual([...broken.map((n) => `a/${n}`), ...broken.map((n) => `n${n}`)])
})
