import { expect, onTestFinished, test, vi } from 'vitest'
import type { Client } from '../../../src/cluster/redis/connection.ts'
import { newClient } from '../../../src/cluster/redis/driver.ts'
import { BulkConnection } from '../../../src/features/redis/store/bulk-connection.ts'
import { sharedRedis, soon } from './scene.ts'

const { connected, admin } = sharedRedis()

const TIMEOUT_MS = 5000

/** Opens a second connection. `used` tells which client gets a command. */
async function opened() {
  const { options } = await connected()
  const bulk = new BulkConnection(() => newClient(options.connection), TIMEOUT_MS)
  onTestFinished(() => bulk.close())
  const used = () => bulk.send((client) => Promise.resolve<Client>(client), admin())
  expect(await used()).toBe(admin())
  await soon(async () => (await used()) !== admin()).toBe(true)
  return { bulk, used, client: await used() }
}

test('the second connection outlasts a refusal, and is replaced after a timeout', async () => {
  const { bulk, used, client } = await opened()
  await expect(bulk.send((on) => on.call('NONSENSE'), admin())).rejects.toThrow('unknown command')
  expect((await used()) === client).toBe(true)
  await expect(
    bulk.send(() => Promise.reject(new Error('Command timed out')), admin()),
  ).rejects.toThrow('timed out')
  await soon(() => client.status).toBe('end')
  await soon(async () => [client, admin()].includes(await used())).toBe(false)
})

test('the second connection is closed when it is idle', async () => {
  const timers = vi.spyOn(globalThis, 'setTimeout')
  onTestFinished(() => timers.mockRestore())
  const { client } = await opened()
  const [whenIdle] = timers.mock.calls.find(([, ms]) => ms === 30_000 + TIMEOUT_MS)!
  whenIdle()
  await soon(() => client.status).toBe('end')
})
