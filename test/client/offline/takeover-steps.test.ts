import { expect, test } from 'vitest'
import { WRITE_TABLES } from '../../../src/client/offline/outbox/outbox-store.ts'
import { claimsOf } from '../../../src/client/offline/outbox/references.ts'
import { type Takeover, takeOver } from '../../../src/client/offline/session/takeover.ts'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import {
  CLIENT_KEY,
  keyOf,
  outboxRowOf,
  REPORT_KEY,
} from '../../../src/client/offline/storage/schema.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { system } from '../../../src/client/system.ts'

// Changes the rows between the transactions of a takeover, as another tab may.

const PHOTO = { $file: 'a'.repeat(64), size: 1, type: 'image/png' }
const FILE = {
  key: `file ${PHOTO.$file}`,
  file: PHOTO,
  id: 'first',
  atMs: 1,
  isUnsent: true,
  paths: ['sales/1'],
}

type Row = [table: 'outbox' | 'refused' | 'files' | 'claims' | 'report', row: object]

const sale = (n: number, data: unknown = 1) => ({
  kind: 'set' as const,
  path: `sales/${n}`,
  data,
  stamp: BigInt(n),
})
const pending = (n: number, data?: unknown): Row => ['outbox', outboxRowOf(sale(n, data))]
const refused = (n: number, status = 403): Row => [
  'refused',
  { key: keyOf(sale(n)), write: sale(n), error: { status } },
]

function put(storage: Storage, ...rows: Row[]) {
  return storage.change(WRITE_TABLES, async (tables) =>
    rows.forEach(([table, row]) => tables[table].put(row as never)),
  )
}

async function storageWith(...rows: Row[]) {
  const storage = new Storage(system, (begin) => begin(new MemoryEngine()))
  await put(storage, ...rows)
  return storage
}

const rowsOf = (storage: Storage, table: Row[0]) =>
  storage.read<object[]>(WRITE_TABLES, (tables) => tables[table].all())
const recordOf = (storage: Storage, key: string | number) =>
  storage.read(WRITE_TABLES, ({ records }) => records.get(key))

function writesOf(storage: Storage) {
  return storage.read(WRITE_TABLES, async (tables) => ({
    pending: (await tables.outbox.all()).map(({ stamp }) => Number(stamp)),
    refused: (await tables.refused.all()).map(({ write }) => Number(write.stamp)),
  }))
}

/** Bob takes over from Ada. `meanwhile` runs after the copy, and before the originals are removed. */
function move(
  from: Storage,
  into: Storage,
  { meanwhile, ...options }: Partial<Takeover> & { meanwhile?: () => unknown } = {},
) {
  const paused = { change: (...step) => into.change(...step).finally(meanwhile) } as Storage
  return takeOver(from, paused, {
    platform: system,
    author: 'ada',
    taker: 'bob',
    isDevice: false,
    ...options,
  })
}

test.each([
  [403, {}, false],
  [401, {}, true],
  [403, { isDevice: true }, true],
  [403, { author: undefined }, true],
  [403, { taker: 'ada' }, true],
])(
  'a write that was refused with %i is retried after a takeover with %o: %s',
  async (status, options, isRetried) => {
    const [from, into] = [await storageWith(refused(1, status)), await storageWith()]
    await move(from, into, options)
    expect(await writesOf(into)).toEqual(
      isRetried ? { pending: [1], refused: [] } : { pending: [], refused: [1] },
    )
    expect(await writesOf(from)).toEqual({ pending: [], refused: [] })
  },
)

test('a takeover does not overwrite another write with the same timestamp', async () => {
  const [from, into] = [await storageWith(pending(1, 'ada')), await storageWith(pending(1, 'bob'))]
  expect(await move(from, into)).toBe(0)
  expect(await rowsOf(from, 'outbox')).toMatchObject([{ data: 'ada' }])
  expect(await rowsOf(into, 'outbox')).toMatchObject([{ data: 'bob' }])
})

test('writes made during a takeover stay with their author, and a second copy of a moved write is removed', async () => {
  const [from, into] = [await storageWith(pending(1)), await storageWith()]
  await move(from, into, { meanwhile: () => put(from, pending(1), pending(2), refused(3)) })
  expect(await writesOf(from)).toEqual({ pending: [2], refused: [3] })
  expect(await writesOf(into)).toEqual({ pending: [1], refused: [] })
})

test('two takeovers in opposite directions leave one copy', async () => {
  const [from, into] = [await storageWith(pending(1)), await storageWith()]
  await move(from, into, { meanwhile: () => move(into, from) })
  expect([(await writesOf(from)).pending, (await writesOf(into)).pending]).toEqual([[1], []])
})

test.each([
  [{}, 0],
  [{ id: 'second' }, 1],
  [{ paths: ['sales/1', 'sales/2'] }, 1],
])(
  'of a file that changes by %j during its takeover, the author keeps %i',
  async (change, kept) => {
    const [from, into] = [await storageWith(['files', FILE]), await storageWith()]
    await move(from, into, { meanwhile: () => put(from, ['files', { ...FILE, ...change }]) })
    expect(await rowsOf(from, 'files')).toHaveLength(kept)
    expect(await rowsOf(into, 'files')).toEqual([{ ...FILE, author: 'ada' }])
  },
)

test.each([
  [false, ['sales/1']],
  [true, ['sales/1', 'sales/2']],
])('with takesAll %s, the file references of %j move', async (takesAll, paths) => {
  const claims = claimsOf([sale(1, PHOTO), sale(2, PHOTO)]).map((claim): Row => ['claims', claim])
  const [from, into] = [await storageWith(pending(1, PHOTO), ...claims), await storageWith()]
  await move(from, into, { takesAll })
  expect(await rowsOf(into, 'claims')).toMatchObject(paths.map((path) => ({ path })))
})

test('the storage that takes over gets the report of refused writes, and a clock above all moved writes', async () => {
  const report = { key: REPORT_KEY, deviceIds: ['tablet'] }
  const [from, into] = [await storageWith(refused(5), ['report', report]), await storageWith()]
  await move(from, into)
  expect(await recordOf(from, REPORT_KEY)).toBeUndefined()
  expect(await recordOf(into, REPORT_KEY)).toHaveProperty(
    'deviceIds',
    expect.arrayContaining(['tablet']),
  )
  await move(await storageWith(pending(3)), into)
  expect(await recordOf(into, CLIENT_KEY)).toMatchObject({ mark: 5n })
})
