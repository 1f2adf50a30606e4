import { execFile } from 'node:child_process'
import { readdirSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { blocks } from '../../guides/blocks.ts'
import { dataOf, serverOn } from './nodes.ts'
import { account, PostgresServer, programs, sql, whyNoPostgres } from './server.ts'

const [setUp, takeBase, restore] = blocks
  .filter(({ place }) => place === 'docs/features/postgres.md: Archive the database')
  .map(({ code }) => code) as [string, string, string]

const PATIENCE = { timeout: 90_000 }

test.for([
  { goal: 'a time', recover: '--drop', restored: ['notes/1'], recovered: ['notes/1'] },
  {
    goal: 'the end of the archive',
    recover: '--wait',
    restored: ['notes/1', 'notes/2'],
    recovered: ['notes/1', 'notes/2', 'notes/3'],
  },
])("the manual's archive restores a store to $goal", async (row, context) => {
  const why = whyNoPostgres()
  context.skip(why !== undefined, why)
  const postgres = await PostgresServer.start()
  onTestFinished(() => postgres.stop())
  const { url } = postgres
  const cwd = dirname(postgres.file('psqlrc', '\\set ON_ERROR_STOP on'))
  const env = {
    PATH: `${programs()}:${process.env['PATH']}`,
    PSQLRC: join(cwd, 'psqlrc'),
    PGDATA: join(cwd, 'data'),
    PGHOST: '127.0.0.1',
    PGPORT: String(postgres.port),
    PGUSER: 'postgres',
  }
  const shell = (code: string) =>
    promisify(execFile)('bash', ['-ec', code.replaceAll('/mnt', cwd)], { ...account(), cwd, env })
  const ask = async (query: string) => Object.values((await sql(url, query))[0]!)[0] as string

  await shell(setUp)
  await postgres.kill()
  await postgres.start()
  await shell(takeBase)
  const data = scratchDir()
  const before = await serverOn(url, { data })
  const device = tablet({ keep: ['notes/*'] })
  const client = await device.visit(before)
  const photo = await client.files.put(Buffer.from('a photo'))
  await client.set('notes/1', { photo })
  await expect.poll(async () => (await fetch(`${before.url}/_skerry/files/notes/1`)).ok).toBe(true)
  const time = await ask('SELECT now()::text')
  await client.set('notes/2', 'archived')
  // This is what `archive_timeout` does after a minute.
  const segment = await ask('SELECT pg_walfile_name(pg_switch_wal())')
  await expect.poll(() => readdirSync(join(cwd, 'archive/wal')), PATIENCE).toContain(segment)
  await client.set('notes/3', 'not archived')
  await before.close()
  await postgres.kill()

  const target = row.goal === 'a time' ? `recovery_target_time = '${time}'` : ''
  await shell(restore.replace(/base-\S+/, 'base-*').replace(/recovery_target_time.*/, target))
  await postgres.start()
  await expect.poll(() => ask('SELECT pg_is_in_recovery()'), PATIENCE).toBe(false)
  await sql(url, 'ALTER SYSTEM RESET recovery_target_time')

  const paused = await serverOn(url, { data }, { pauseActions: true })
  expect(Object.keys(await dataOf(paused, 'notes/*')).sort()).toEqual(row.restored)
  expect(await (await fetch(`${paused.url}/_skerry/files/notes/1`)).text()).toBe('a photo')
  const returned = await device.visit(paused)
  await expect.poll(() => returned.sync.state.setAside).toBe(3 - row.restored.length)
  const recovery = await run(['recover', '--devices', row.recover, '--url', paused.url])
  expect(recovery).toMatchObject({ code: 0 })
  await expect.poll(() => returned.sync.state.setAside).toBe(0)
  await paused.close()

  const [ahead] = readdirSync(data).filter((name) => name.startsWith('ahead-'))
  rmSync(join(data, ahead!), { recursive: true })
  const after = await serverOn(url, { data })
  expect(await run(['recover', '--resume', '--url', after.url])).toMatchObject({ code: 0 })
  expect(Object.keys(await dataOf(after, 'notes/*')).sort()).toEqual(row.recovered)
  await after.state.transaction(() => [{ op: 'set', path: 'invoices/1', data: 1 }])
  const next = await ask('SELECT pg_walfile_name(pg_switch_wal())')
  await expect.poll(() => readdirSync(join(cwd, 'archive/wal')), PATIENCE).toContain(next)
})
