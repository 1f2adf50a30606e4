import { Redis } from 'ioredis'
import { expect, onTestFinished, test } from 'vitest'
import { run } from '../cli/in-process.ts'
import { withPostgres } from '../features/postgres/scene.ts'
import { sql } from '../features/postgres/server.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'
import { RedisServer, whyNoRedis } from '../support/redis-server.ts'
import { LONG_LEASE_MS } from './leases.ts'

const postgres = withPostgres()

/** Tells whether the status reports lost keys: at first, after a restart, after `erase`, and after `distribute`. */
async function reportsAround(registry: string, erase: () => Promise<unknown>): Promise<boolean[]> {
  const cluster = { registry, slots: 32, leaseMs: LONG_LEASE_MS }
  const options = { id: 'a', memory: false, data: await directory(), cluster }
  const reports: boolean[] = []
  let node = await runningNode(options)
  const restart = async (meanwhile?: () => Promise<unknown>) => {
    await node.close()
    await meanwhile?.()
    node = await runningNode(options)
    await node.joined()
  }
  const distribute = async () => (await node.joined()).distribute(['d1'])
  for (const step of [distribute, restart, () => restart(erase), distribute]) {
    await step()
    const { stdout } = await run(['status', '--url', node.url])
    reports.push(stdout.includes('Distribute all job keys again'))
  }
  expect(await node.cluster.getNodeKeys('a')).toEqual(['d1'])
  return reports
}

test('job keys that Redis has lost are a finding until the next distribute', async (context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
  const server = await RedisServer.start()
  onTestFinished(() => server.stop())
  const admin = new Redis({ port: server.port })
  onTestFinished(() => admin.disconnect())
  expect(await reportsAround(server.url, () => admin.flushall())).toEqual([
    false,
    false,
    true,
    false,
  ])
})

test('job keys that PostgreSQL has lost are a finding until the next distribute', async () => {
  const erase = () => sql(postgres.url, 'DROP SCHEMA skerry CASCADE')
  expect(await reportsAround(postgres.url, erase)).toEqual([false, false, true, false])
})
