import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, beforeEach } from 'vitest'
import { PostgresServer, sql, whyNoPgBouncer, whyNoPostgres } from './server.ts'

/** Gives the tests of a file one PostgreSQL. With `POSTGRES_POOLED=1`, `url` leads through PgBouncer. */
export function withPostgres(): { server: PostgresServer; url: string } {
  const isPooled = Boolean(process.env['POSTGRES_POOLED'])
  const why = whyNoPostgres() ?? (isPooled ? whyNoPgBouncer() : undefined)
  const scene = {} as ReturnType<typeof withPostgres>
  beforeEach((context) => {
    if (why) context.skip(why)
  })
  if (why) return scene
  beforeAll(async () => {
    scene.server = await PostgresServer.start()
    scene.url = isPooled ? await scene.server.pooled() : scene.server.url
  })
  afterAll(() => scene.server.stop())
  return scene
}

/** So long that a busy machine is not taken for an outage. */
export const timeoutMs = 120_000

/** So long that no server takes the links of a slow one, or ends its commit. */
export const leaseMs = 100_000

export const newName = (): string => `n${randomUUID().slice(0, 8)}`

/** Replaces the rows of the store `to` by those of `from`, as a backup or a restore does. */
export async function copyStore(url: string, from: string, to: string): Promise<void> {
  const copy = (table: string) => `
    CREATE TEMP TABLE ${table} ON COMMIT DROP AS SELECT * FROM skerry.${table} WHERE store = '${from}';
    UPDATE ${table} SET store = '${to}';
    DELETE FROM skerry.${table} WHERE store = '${to}';
    INSERT INTO skerry.${table} SELECT * FROM ${table};`
  await sql(url, `LOCK skerry.stores; ${['stores', 'records', 'commits'].map(copy).join('')}`)
}
