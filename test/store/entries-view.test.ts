import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { rangeDeleteOp } from '../../src/store/range-delete.ts'
import { LocalStore } from '../../src/store/local.ts'
import { connect } from '../../src/store/sqlite/driver.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { whyMissing } from '../support/packages.ts'
import { laterDirectory } from '../released/directory.ts'
import { directory } from '../server/directory.ts'

const whyNoSqlite = whyMissing('sqlite3')

test('sqlite3 reads entries beside a store that has just converted them, and leaves it its log', async (context) => {
  if (whyNoSqlite !== undefined) return context.skip(whyNoSqlite)
  const dir = await laterDirectory()
  const file = join(dir, 'data.sqlite')
  const store = await LocalStore.open(await openEngine(dir), new VirtualEnv(1))
  onTestFinished(() => store.close())
  const data = '{ "name": "Zoë", "n": 1.10 }'
  const [written] = await store.write([{ path: 'new/1', decide: () => data }])
  const sql = "select *, json_extract(data, '$.name') from entries where path like 'new/%'"
  expect(execFileSync('sqlite3', [file, sql], { encoding: 'utf8' })).toBe(
    `new/1|${written!.entry!.created}|0|shop-1|${data}|Zoë\n`,
  )
  // Without the locks of the store, sqlite3 would take itself for the last user and remove the log.
  expect(existsSync(`${file}-wal`)).toBe(true)
})

test('the view leaves out deleted and deferred versions, and those under a pending range delete', async () => {
  const dir = await directory()
  const engine = await openEngine(dir)
  onTestFinished(() => engine.close())
  const entry = (path: string, data: string | null) => ({
    path,
    created: 1n,
    updated: 0n,
    origin: 'n',
    data,
  })
  const versions = [
    ...['[a]?/1', '[a]?/1/deeper', 'ab/1', '[a]?/later'].map((path) => ({
      entry: entry(path, '1'),
    })),
    { entry: entry('deleted', null) },
    { entry: entry('deferred/new', '2'), visibleEntry: null },
    { entry: entry('deferred/over', '2'), visibleEntry: entry('deferred/over', '1') },
  ]
  await engine.write([
    ...versions.map((stored, at) => ({
      path: stored.entry.path,
      held: { ...stored, seq: at + 1, from: '' },
      old: undefined,
    })),
    rangeDeleteOp({ pattern: '[a]?/*', stamp: 9n, seq: 3 }),
  ])
  const connection = connect(join(dir, 'data.sqlite'), true)
  onTestFinished(() => connection.close())
  expect([...connection.rows('SELECT path, data FROM entries ORDER BY path')]).toEqual(
    ['[a]?/1/deeper', '[a]?/later', 'ab/1', 'deferred/over'].map((path) => [path, '1']),
  )
})
