import { expect, onTestFinished, test, vi } from 'vitest'
import { Calls } from '../../../src/cluster/postgres/calls.ts'
import { newName, timeoutMs, withPostgres } from './scene.ts'
import { sql } from './server.ts'

const postgres = withPostgres()

/** Unlike a whole registry, its calls poll nothing, so the test decides what they have last seen. */
async function connected(url: string) {
  const warn = vi.fn()
  const calls = new Calls(url, newName(), { timeoutMs, warn })
  onTestFinished(() => calls.close())
  calls.slots = 4
  await calls.call('reassert', { session: 's', worker: 'w', rights: [{ slot: 1, epoch: 1 }] })
  const save = () =>
    calls.call('saveCheckpoint', { session: 's', slot: 1, epoch: 1, key: 'k', text: '7' })
  return { warn, save, read: () => calls.call('checkpoint', { key: 'k' }) }
}

test('a failover that loses a checkpoint warns once, and a synchronous one does not', async () => {
  const { server } = postgres
  const replica = await server.replica()
  onTestFinished(() => replica.stop())
  const both = server.url.replace('@', `@127.0.0.1:${replica.port},`)
  await server.set('synchronous_standby_names', '*')
  const [safe, lossy] = [await connected(both), await connected(both)]
  await safe.save()
  await server.set('synchronous_standby_names', '')
  await sql(replica.url, 'SELECT pg_promote()')
  expect(await lossy.save()).toBe('done')
  await server.kill()

  await expect.poll(lossy.read).toBeNull()
  await expect.poll(safe.read).toBe('7')
  // The check for a failover ends before the next call is sent.
  await Promise.all([lossy.read(), safe.read()])
  expect(lossy.warn.mock.calls).toEqual([[expect.stringContaining('to an asynchronous replica')]])
  expect(safe.warn).not.toHaveBeenCalled()
})
