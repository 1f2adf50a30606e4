import { generate } from 'selfsigned'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createCluster } from '../../../src/cluster.ts'
import { LeaseWatch } from '../../../src/core/lease.ts'
import { Database } from '../../../src/features/postgres/database.ts'
import { scratchDir } from '../../cli/command.ts'
import { freePort } from '../../support/free-port.ts'
import { Line } from './line.ts'
import { answerOf, type Options, ready, serverOn, started } from './nodes.ts'
import { newName, timeoutMs, withPostgres } from './scene.ts'
import { sql } from './server.ts'

const postgres = withPostgres()
const open = (url = postgres.url) => serverOn(url, { name: newName() })

test('bad options are refused, and no message has the password', async () => {
  const url = `postgres://me:hush@127.0.0.1:${await freePort()}/db`
  const refusals: [Options, string][] = [
    [{ postgres: url.replace('postgres', 'mysql') }, 'give postgres://'],
    [{ postgres: `${url}?sslmode=maybe` }, 'sslmode'],
    [{ postgres: url, memory: true }, 'memory'],
    [{ postgres: url, storeLeaseMs: 5 }, 'storeLeaseMs'],
    [{ memory: true, storeLeaseMs: 5000 }, "needs 'postgres'"],
    [{ postgres: url, postgresName: "it's" }, 'postgresName'],
  ]
  for (const [options, text] of refusals) {
    await expect(started(options)).rejects.toThrow(new RegExp(`^(?!.*hush).*${text}`))
  }
  await expect(open(url)).rejects.toThrow(/^(?!.*hush).*out of reach.*ECONNREFUSED/)
  expect(() => serverOn(url, { leaseMs: 9000, timeoutMs: 9000 })).toThrow('timeoutMs')
})

test('an address with keepalives_interval works, and is warned of once', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  onTestFinished(() => warn.mockRestore())
  await ready(await open(`${postgres.url}?keepalives_interval=10`))
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining("can't apply keepalives_interval"), { code: 'SKERRY_WARNING' }],
  ])
})

test('the option storeLeaseMs sets the lease after which another server takes over', async () => {
  const leases = vi.spyOn(LeaseWatch.prototype, 'isFree')
  onTestFinished(() => leases.mockRestore())
  await ready(
    await started({
      postgres: postgres.url,
      postgresName: newName(),
      storeLeaseMs: 60_000,
      data: scratchDir(),
    }),
  )
  const watch = leases.mock.contexts[0] as LeaseWatch
  const record = { holder: 'silent', term: 9, beat: 0 }
  const freeAt = [0, 10, 20, 30, 40, 50, 60].map((seconds) => {
    watch.observe(record, 1000 * seconds)
    return watch.isFree(record)
  })
  expect(freeAt.indexOf(true)).toBe(6)
})

test('a user needs no more than a schema of its own', async () => {
  await sql(postgres.url, 'CREATE DATABASE company')
  const url = postgres.server.url.replace(/postgres$/, 'company')
  await sql(url, 'CREATE USER plain; CREATE SCHEMA skerry AUTHORIZATION plain')
  const registry = url.replace('postgres@', 'plain@')
  const [a, b] = await Promise.all([1, 2].map(() => serverOn(registry, {})))
  expect([a!.id, await answerOf(a!, 'p', '1')]).toEqual([b!.id, '200'])
  const cluster = createCluster({ registry })
  onTestFinished(() => cluster.destroy())
  await cluster.start()
})

test('fsync off is refused, at the start and later, unless the address allows it', async () => {
  const node = await open()
  await postgres.server.set('fsync', 'off')
  await expect(open()).rejects.toMatchObject({ code: 'SKERRY_POSTGRES_UNFIT' })
  await expect(createCluster({ registry: postgres.url }).start()).rejects.toThrow(
    /fsync is off.*allow_fsync_off=true/,
  )
  expect(await answerOf(node, 'p', '1')).toBe('503 SKERRY_POSTGRES_UNAVAILABLE')
  expect(node.status().diskError).toContain('fsync is off')
  await expect(open()).rejects.toThrow('allow_fsync_off=true')
  const allowed = new URL(postgres.url)
  allowed.searchParams.set('allow_fsync_off', 'true')
  expect(await answerOf(await open(allowed.href), 'p', '1')).toMatch(/^200/)
  const cluster = createCluster({ registry: allowed.href })
  onTestFinished(() => cluster.destroy())
  await cluster.start()
  expect(await cluster.distribute(['k'])).toBe(1)
  await postgres.server.set('fsync', 'on')
  await ready(node)
})

test('risks are reported, a standby is refused, and no write is acknowledged without its replica', async () => {
  const { server } = postgres
  const replica = await server.replica()
  onTestFinished(() => replica.stop())
  await expect(open(replica.url)).rejects.toThrow('it is a standby')
  await server.set('synchronous_commit', 'off')
  const node = await open()
  expect(node.status().postgres!.risks.join()).toMatch(
    /standby_names is empty.*synchronous_commit is off/,
  )

  await server.set('synchronous_standby_names', '*')
  await expect
    .poll(() => sql(server.url, 'SELECT sync_state FROM pg_stat_replication'))
    .toEqual([{ sync_state: 'sync' }])
  await replica.kill()
  const answer = answerOf(node, 'p', '1')
  // PostgreSQL reports a commit as done if its wait is cancelled.
  const cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
  await expect.poll(() => sql(server.url, cancel).then(() => node.status().ready)).toBe(false)
  expect(await answer).toMatch(/^503/)
  await server.set('synchronous_standby_names', '')
  await ready(node)
})

test('sslmode and the PG variables mean what they mean to psql', async () => {
  const { server } = postgres
  const usesTls = async (url: string) => {
    const database = new Database(url, 'postgres', timeoutMs)
    onTestFinished(() => database.close())
    const own = 'SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()'
    return (await database.query<{ ssl: boolean }>(own))[0]!.ssl
  }
  const byMode = (mode: string) => usesTls(`${server.url}?sslmode=${mode}`)
  expect(await byMode('prefer')).toBe(false)
  for (const query of ['sslmode=require', 'ssl=true'])
    await expect(usesTls(`${server.url}?${query}`)).rejects.toThrow('does not support SSL')

  const made = await generate([{ name: 'commonName', value: 'other' }], {
    ...{ keyType: 'ec', algorithm: 'sha256' },
    extensions: [{ name: 'subjectAltName', altNames: [{ type: 2, value: 'other' }] }],
  })
  const certificate = server.file('data/server.crt', made.cert)
  server.file('data/server.key', made.private)
  await server.set('ssl', 'on')
  expect(await Promise.all(['disable', 'prefer', 'require'].map(byMode))).toEqual([
    false,
    true,
    true,
  ])
  await expect(byMode('verify-full')).rejects.toThrow('self-signed')

  await sql(server.url, "CREATE USER scram PASSWORD 'hush'; CREATE USER clear PASSWORD 'hush'")
  const rules = ['host all scram all scram-sha-256', 'hostssl all clear all password']
  server.file('data/pg_hba.conf', [...rules, 'host all postgres all trust'].join('\n'))
  await server.set('work_mem', '5MB')
  const as = (login: string, query = '') =>
    usesTls(`${server.url.replace('postgres@', `${login}@`)}?${query}`)
  const bound = 'channel_binding=require'
  expect([await as('scram:hush', bound), await as('clear:hush', 'sslmode=allow')]).toEqual([
    true,
    true,
  ])
  for (const [login, more] of [
    ['postgres', ''],
    ['clear:hush', ''],
    ['scram:hush', '&sslmode=disable'],
  ])
    await expect(as(login!, bound + more!)).rejects.toThrow(`${bound} needs TLS`)
  for (const user of ['scram', 'clear']) await expect(as(user)).rejects.toThrow('none was given')
  await expect(as('scram:wrong')).rejects.toThrow('authentication failed')
  await sql(server.url, "ALTER USER scram PASSWORD 'a?b'; ALTER USER clear NOLOGIN")
  expect(await as('scram:a?b')).toBe(true)
  for (const mode of ['prefer', 'allow']) {
    await expect(as('clear:hush', `sslmode=${mode}`)).rejects.toThrow(
      /with TLS: .*not permitted to log in; without TLS: no pg_hba.conf entry/,
    )
  }

  onTestFinished(() => void vi.unstubAllEnvs())
  const variables = {
    PGHOST: '127.0.0.1',
    PGPORT: `${server.port}`,
    PGUSER: 'postgres',
    PGSSLMODE: 'verify-ca',
    PGSSLROOTCERT: certificate,
  }
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
  expect(await usesTls('postgres://')).toBe(true)
  await expect(byMode('verify-full')).rejects.toThrow('does not match')
})

test('a login that fails for want of a password leaves no socket open', async () => {
  const [user, line] = [newName(), await Line.to(postgres.server.url)]
  await sql(postgres.url, `CREATE USER ${user} PASSWORD 'hush'`)
  const rules = [`host all ${user} all scram-sha-256`, 'host all postgres all trust']
  postgres.server.file('data/pg_hba.conf', rules.join('\n'))
  await postgres.server.set('authentication_timeout', '10min')
  await expect(open(line.url.replace('postgres@', `${user}@`))).rejects.toThrow('set PGPASSWORD')
  await expect.poll(() => line.connections).toBe(0)
})
