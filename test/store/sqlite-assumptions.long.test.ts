import { execFile } from 'node:child_process'
import fs, { cp, realpath } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createServer } from '../../src/index.ts'
import { readSql } from '../../src/features/transfer/server/sql.ts'
import { restingBackup, writeBackup } from '../../src/server/backup/backup.ts'
import { restoreBackup } from '../../src/assembly/restore.ts'
import { connect } from '../../src/store/sqlite/driver.ts'
import { Session } from '../../src/store/sqlite/session.ts'
import { directory } from '../server/directory.ts'
import { containing, logbook } from '../server/logbook.ts'
import { opened } from './sqlite-faults.ts'
import { openEventLog } from '../../src/events.ts'

const SERVE = ['dist/src/cli/main.js', 'serve', '--port', '0', '--data']

async function nodeWithSale(data: string) {
  const node = await createServer({ data })
  onTestFinished(() => node.close())
  await node.state.set('sales/1', 'x'.repeat(100_000))
  return node
}

async function salesIn(data: string): Promise<string[]> {
  const node = await createServer({ data })
  const paths = await node.state.keys()
  await node.close()
  return paths
}

/** Runs a command that must fail, and resolves to its error output. */
function refusalOf(program: string, ...given: string[]): Promise<unknown> {
  const running = promisify(execFile)(program, given)
  onTestFinished(() => void running.child.kill('SIGKILL'))
  return running.catch(({ stderr }: { stderr: string }) => stderr)
}

function spyOnFiles(name: 'open' | 'statfs') {
  const spy = vi.spyOn(fs, name)
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
  return spy
}

test('a directory stays locked after its own process has copied it, and the copy is free', async () => {
  const [data, copy] = [await directory(), await directory()]
  await nodeWithSale(data)
  await cp(data, copy, { recursive: true })
  expect(await refusalOf(process.execPath, ...SERVE, data)).toContain('SKERRY_DATA_DIR_IN_USE')
  expect(await salesIn(copy)).toEqual(['sales/1'])
})

test.each([true, false])(
  "another process's write is not mistaken for a local one, and stops all writing (after a disk error: %s)",
  async (fails) => {
    const dir = await directory()
    const { engine } = await opened(dir)
    const other = await Session.open(dir)
    onTestFinished(() => other.close())
    await other.write([{ key: 'theirs', value: Uint8Array.of(1) }])
    const write = vi.spyOn(Session.prototype, 'write')
    onTestFinished(() => write.mockRestore())
    if (fails) write.mockRejectedValueOnce(new Error('no answer from the disk'))
    const outcome = Promise.allSettled([engine.write([{ key: 'ours', value: Uint8Array.of(2) }])])
    await expect.poll(() => engine.trouble?.why).toContain('another process')
    await engine.close()
    expect(await outcome).toMatchObject([{ status: 'rejected' }])
  },
)

test('a node starts on a copy by VACUUM INTO, which has another journal mode', async () => {
  const [data, copy] = [await directory(), await directory()]
  await nodeWithSale(data)
  Array.from(readSql(data, `vacuum into '${copy}/data.sqlite'`))
  expect([...readSql(copy, 'pragma journal_mode')][1]).toEqual(['delete'])
  expect(await salesIn(copy)).toEqual(['sales/1'])
})

test('startup on a disk that refuses writes fails with the reason, and loses nothing', async (context) => {
  if (process.platform !== 'linux') return context.skip('only Linux has prlimit')
  const [data, killed] = [await directory(), await directory()]
  await nodeWithSale(data)
  await cp(data, killed, { recursive: true })
  const said = await refusalOf('prlimit', '--fsize=100000', process.execPath, ...SERVE, killed)
  expect(said).toMatch(/SKERRY_DATA_DIR_UNWRITABLE.*no room/)
  expect(await salesIn(killed)).toEqual(['sales/1'])
})

test('the start of an event log does not wait for a failing disk either', async () => {
  const { engine } = await opened(await directory())
  for (const method of ['write', 'probe'] as const) {
    const failing = vi.spyOn(Session.prototype, method).mockRejectedValue(new Error('no room'))
    onTestFinished(() => failing.mockRestore())
  }
  await expect(openEventLog(engine, { subject: 'shop' })).rejects.toThrow('is not writable')
})

// Before 3.51.3, SQLite can lose a commit if one connection makes a checkpoint while another writes.
test('the connections of readers can neither write nor make a checkpoint', async () => {
  const data = await directory()
  await nodeWithSale(data)
  const reader = connect(join(data, 'data.sqlite'), true)
  onTestFinished(() => reader.close())
  for (const sql of ['DELETE FROM versions', 'PRAGMA wal_checkpoint']) {
    expect(() => reader.get(sql), sql).toThrow()
    expect(() => [...readSql(data, sql)], sql).toThrow()
  }
})

test('a new data directory and a backup are synced, together with their parent directories', async () => {
  const root = await realpath(await directory())
  const [data, backup] = [join(root, 'a/data'), join(root, 'b/monday')]
  // A directory is opened only to be synced.
  const open = spyOnFiles('open')
  await salesIn(data)
  await writeBackup(backup, restingBackup(data))
  const synced = [root, dirname(data), data, dirname(backup), backup]
  expect(open.mock.calls.map(([path]) => path)).toEqual(expect.arrayContaining(synced))
})

test.each([
  [0x6969n, [containing('on NFS')]],
  [BigInt.asIntN(32, 0xfe534d42n), [containing('on SMB')]],
  [0xef53n, []],
])('the log warns if the type %d is of a network file system', async (type, warnings) => {
  const [data, { logger, lines }] = [await directory(), logbook()]
  const real = await fs.statfs(data)
  spyOnFiles('statfs').mockResolvedValue(Object.assign(real, { type }))
  await (await createServer({ data, logger })).close()
  expect(lines.map(([, message]) => message)).toEqual(warnings)
})

test('a program takes a backup of its running node', async () => {
  const [data, backup, restored] = [await directory(), await directory(), await directory()]
  const node = await nodeWithSale(data)
  expect(await node.backupTo(backup)).toMatchObject({ node: node.id })
  await expect(node.backupTo(backup)).rejects.toMatchObject({ code: 'SKERRY_DIR_NOT_EMPTY' })
  await restoreBackup(backup, restored)
  expect(await salesIn(restored)).toEqual(['sales/1'])
})

test('a program runs read-only SQL on its running node, which keeps its locks', async () => {
  const data = await directory()
  const node = await nodeWithSale(data)
  const rows = await node.sql('select count(*) n, created from entries where path = ?', ['sales/1'])
  expect(rows).toEqual([{ n: 1, created: (await node.store.read('sales/1'))!.created }])
  for (const [sql, why] of [
    ['delete from versions', 'readonly'],
    ['select 1; select 2', 'another one follows'],
    ['select nothing_there', 'no such column'],
    ['with n as (select 1 union all select 1 from n) select zeroblob(1e7) from n', '64 MiB'],
  ] as const)
    await expect(node.sql(sql)).rejects.toMatchObject({
      code: 'SKERRY_SQL_FAILED',
      message: containing(why),
    })
  const alone = `const { DatabaseSync } = require('node:sqlite')
    new DatabaseSync(process.argv[1]).exec('PRAGMA journal_mode = DELETE')`
  expect(await refusalOf(process.execPath, '-e', alone, `${data}/data.sqlite`)).toContain('locked')
})
