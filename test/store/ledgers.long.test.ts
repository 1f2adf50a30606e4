import { statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { Entry } from '../../src/core/entry.ts'
import { State } from '../../src/state/state.ts'
import { checkSqlite } from '../../src/store/backup/database.ts'
import { allOf } from '../../src/store/engine.ts'
import { versionKey } from '../../src/store/layout.ts'
import { LocalStore } from '../../src/store/local.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { openDatabase } from '../../src/store/sqlite/driver.ts'
import { CHUNK_PREFIX } from '../../src/store/sqlite/ledgers.ts'
import { salvage } from '../../src/store/sqlite/salvage.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { PATH, shop } from '../core/merge/shop.ts'
import { directory } from '../server/directory.ts'
import { opened } from './sqlite-faults.ts'

const SALE = { op: 'patch', form: 'add', path: PATH, data: '{"left":-1}' } as const
const CHUNKS = `FROM records WHERE key > '${CHUNK_PREFIX}'`

/** A store on SQLite whose lamp has a ledger of about five chunks. */
async function busy() {
  const [dir, env] = [await directory(), new VirtualEnv()]
  const engine = await openEngine(dir)
  const store = await LocalStore.open(engine, env, { nodeId: 'a' })
  onTestFinished(() => store.close())
  const state = new State({ store, env })
  const first = await state.set(PATH, '{"left":1000}')
  const sell = async (times: number) => {
    env.advance(1)
    await state.batch(Array<typeof SALE>(times).fill(SALE))
  }
  for (let n = 0; n < 4; n++) await sell(200)
  return { dir, env, engine, store, state, first, sell }
}

function sql(dir: string, statement: string): unknown {
  const database = openDatabase(join(dir, 'data.sqlite'))
  try {
    return Object.values(database.prepare(statement).get() ?? {})[0]
  } finally {
    database.close()
  }
}

const partsOf = ({ data, members }: Entry) => [data, Buffer.from(members ?? []).toString('hex')]

test('an addition to a long addition log writes at most twice the bytes of a plain write', async () => {
  const { dir, state, sell } = await busy()
  const bytesOf = async (write: () => Promise<unknown>): Promise<number> => {
    const size = () => statSync(join(dir, 'data.sqlite-wal')).size
    const before = size()
    for (let n = 0; n < 48; n++) await write()
    return size() - before
  }
  const plain = await bytesOf(() => state.set('notes/1', '{"left":1}'))
  expect(plain).toBeGreaterThan(0)
  expect(await bytesOf(() => sell(1))).toBeLessThanOrEqual(2 * plain)
})

test('the disk has the whole addition log after each kind of change, and no chunk of an ended one', async () => {
  const { dir, env, engine, store, state, first, sell } = await busy()
  const other = await shop('b', env)
  await other.take(first)
  await other.add(SALE.data)
  const early = await other.entry()
  const changes: [() => Promise<unknown>, hasChunks: boolean][] = [
    [() => sell(200), true],
    [() => store.merge([early], { peer: 'b' }), true],
    [() => state.patch(PATH, '{"price":2}'), true],
    [() => state.patch(PATH, '{"left":5}'), false],
    [() => sell(200), true],
    [() => state.delete(PATH), false],
  ]
  for (const [change, hasChunks] of changes) {
    await change()
    expect(partsOf(engine.held(PATH)!.entry)).toEqual(partsOf((await store.newest(PATH))!))
    expect(Number(sql(dir, `SELECT count(*) ${CHUNKS}`)) > 0).toBe(hasChunks)
  }
})

test('a salvage keeps the chunks of an addition log', async () => {
  const { dir, store } = await busy()
  const entry = (await store.newest(PATH))!
  await store.close()
  await salvage(dir)
  expect(partsOf((await opened(dir)).engine.held(PATH)!.entry)).toEqual(partsOf(entry))
})

test.each([
  ['changed', 'UPDATE records SET value = zeroblob(1920)'],
  ['missing', 'DELETE FROM records'],
])(
  'a %s chunk counts as damage of its entry, and the next write repairs it',
  async (_, statement) => {
    const { dir, store } = await busy()
    const { entry, seq } = (await store.placed(PATH))!
    await store.close()
    sql(dir, `${statement} WHERE key = (SELECT min(key) ${CHUNKS})`)
    expect((await checkSqlite(dir)).keys).toEqual([versionKey(PATH)])
    const { engine, damaged } = await opened(dir)
    expect([engine.held(PATH), damaged]).toEqual([undefined, [versionKey(PATH)]])
    expect(await allOf(engine.paths!('**'))).toEqual([])
    // A store that has cached the record names it as the old one.
    const old = { entry, seq, from: '' }
    await engine.write([{ path: PATH, held: { ...old, seq: seq + 1 }, old }])
    expect(partsOf(engine.held(PATH)!.entry)).toEqual(partsOf(entry))
    expect(await allOf(engine.paths!('**'))).toEqual([PATH])
  },
)
