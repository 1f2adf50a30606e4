import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as suites from '@better-auth/test-utils/adapter'
import { afterAll, beforeAll, describe } from 'vitest'
import { adapterOn } from '../../../src/features/accounts/server/database/adapter.ts'
import { Database } from '../../../src/features/accounts/server/database/database.ts'
import { createServer, type Server, type ServerOptions } from '../../../src/index.ts'
import { postgresStore } from '../../../src/postgres.ts'
import { leaseMs, timeoutMs, withPostgres } from '../postgres/scene.ts'

/** Declares Better Auth's own suites for adapters, except that for numeric ids, which are refused. */
async function suitesOn(options: () => ServerOptions): Promise<void> {
  let node: Server
  let database: Database
  beforeAll(async () => {
    node = await createServer({ port: 0, ...options() })
    database = new Database(node.store)
    await database.tables.open()
  })
  afterAll(() => node.close())
  const { execute } = await suites.testAdapter({
    // The suites make their first adapter before any hook has run.
    adapter: () => adapterOn({ transact: (work) => database.transact(work) }),
    runMigrations() {},
    tests: [
      suites.normalTestSuite(),
      suites.transactionsTestSuite(),
      suites.authFlowTestSuite(),
      suites.joinsTestSuite(),
      suites.caseInsensitiveTestSuite(),
      suites.uuidTestSuite(),
    ],
  })
  execute()
}

describe('on SQLite', async () => {
  let data: string
  afterAll(() => rmSync(data, { recursive: true }))
  await suitesOn(() => ({ data: (data = mkdtempSync(join(tmpdir(), 'skerry-test-'))) }))
})

describe('on PostgreSQL', async () => {
  const postgres = withPostgres()
  // Without PostgreSQL each test is skipped, but the hooks of the suites still run.
  await suitesOn(() =>
    postgres.url
      ? { store: postgresStore(postgres.url, { leaseMs, timeoutMs }) }
      : { memory: true },
  )
})
