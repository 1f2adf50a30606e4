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
  await calls.call('addKeys', { keys: [{ slot: 1, key: 'k' }] })
  const save = () =>
    calls.call('saveCheckpoint', { session: 's', slot: 1, epoch: 1, key: 'k', text: '7' })
  return { warn, save, read: () => calls.call('checkpoint', { key: 'k' }) }
}

test('a failover that loses a checkpoint warns once, and a synchronous one does not', async () => {
  const { server } = postgres
  const [replica, other] = [await server.replica(), await server.replica()]
  for (const each of [replica, other]) onTestFinished(() => each.stop())
  const via = ({ port }: typeof server) => connected(server.url.replace('@', `@127.0.0.1:${port},`))
  await server.set('synchronous_standby_names', 'ANY 2 (*)')
  const [safe, behind] = [await via(other), await via(replica)]
  const [lossy, late] = [await via(replica), await via(replica)]
  await server.set('synchronous_standby_names', 'ANY 1 (*)')
  await sql(replica.url, 'SELECT pg_promote()')
  await behind.save()
  await behind.read()
  await safe.save()
  await server.set('synchronous_standby_names', '')
  await sql(other.url, 'SELECT pg_promote()')
  expect([await lossy.save(), await late.save()]).toEqual(['done', 'done'])
  await server.kill()

  for (const each of [behind, lossy, late]) {
    if (each === late) await replica.kill().then(() => replica.start())
    await expect.poll(each.read).toBeNull()
    await each.read()
    expect(each.warn.mock.calls).toEqual([[expect.stringContaining('to an asynchronous replica')]])
  }
  await expect.poll(safe.read).toBe('7')
  expect(safe.warn).not.toHaveBeenCalled()
})
