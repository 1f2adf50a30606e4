import { copyFile } from 'node:fs/promises'
import { describe, expect, test } from 'vitest'
import type { ServerOptions } from '../../../src/index.ts'
import { postgresStore } from '../../../src/postgres.ts'
import { Client } from '../../server/client.ts'
import { runningNode } from '../../server/running.ts'
import { copyStore, leaseMs, newName, timeoutMs, withPostgres } from '../postgres/scene.ts'
import {
  admitted,
  bearer,
  followerOf,
  linkToken,
  officeWith,
  account,
  shopOf,
  signedIn,
  statusWith,
  tokenFileWith,
} from './fleet.ts'
import { AdminApi, TOKENS } from './managed.ts'

/** Two servers of one shop: both let users in and out, whichever has the link. */
async function expectServersToAgree(
  store: () => NonNullable<ServerOptions['store']>,
): Promise<void> {
  const [ada, bob] = [await account('ada', 'north/*'), await account('bob', 'north/*')]
  const { office, change } = await officeWith({
    people: [ada, bob],
    tokens: [linkToken('depot', 'north/depot')],
  })
  const { options } = await followerOf(office, 'depot')
  const start = (more: ServerOptions = {}) =>
    runningNode({ ...options, memory: false, store: store(), ...more })
  const first = await start()
  await expect.poll(() => first.status().leads).toBe(true)
  const own = await tokenFileWith({ people: [await account('local')] })
  const second = await start({ tokenFile: own.path })
  await expect.poll(() => second.status().people).toMatchObject({ count: 3, fileDiffers: true })
  await expect.poll(() => first.status().people?.count).toBe(2)
  const [token, bobs] = [await signedIn(first, 'ada'), await signedIn(second, 'bob')]
  expect([await statusWith(second, token), await statusWith(first, bobs)]).toEqual([200, 200])
  const renewal = await fetch(`${second.url}/_skerry/refresh`, {
    method: 'POST',
    headers: bearer(token),
  })
  expect(await statusWith(first, ((await renewal.json()) as { token: string }).token)).toBe(200)
  const watching = await Client.open(second.url, 'sales/*', bearer(token))
  await change({ people: [bob] })
  expect(await watching.closed).toBe(1008)
  await first.close()
  await change({ people: [{ ...ada, unlocks: 1 }] })
  await expect.poll(() => statusWith(second, bobs)).toBe(401)
  expect(await admitted(second, ['ada', 'bob'])).toEqual(['ada'])
}

describe('on PostgreSQL', () => {
  const database = withPostgres()
  test('the servers of a store share users and sign-ins, also after a takeover', async () => {
    const name = newName()
    await expectServersToAgree(() => postgresStore(database.url, { name, leaseMs, timeoutMs }))
  })

  test('servers that share the token file manage users together, and one with a copy admits nobody', async () => {
    const name = newName()
    const { path } = await tokenFileWith({
      people: [await account('eve'), await account('sam', '**')],
      tokens: TOKENS,
    })
    await copyFile(path, `${path}.copy`)
    const start = (tokenFile: string) => {
      const store = postgresStore(database.url, { name, leaseMs, timeoutMs })
      return runningNode({ id: 'office', memory: false, store, tokenFile, managePeople: true })
    }
    const first = await start(path)
    await expect.poll(() => first.status().leads).toBe(true)
    const [second, stale] = [await start(path), await start(`${path}.copy`)]
    const [one, two] = [new AdminApi(first), new AdminApi(second)]
    const { shop } = await shopOf(first, 'depot')
    const watching = await Client.open(stale.url, 'sales/*', bearer(await signedIn(stale, 'eve')))

    const [code] = await Promise.all([
      one.add('ada'),
      two.call('DELETE', 'people/eve'),
      two.call('DELETE', 'people/sam'),
    ])
    expect((await Promise.all([one, two].map((api) => api.redeem(code, 'ada')))).sort()).toEqual([
      200, 410,
    ])
    await expect.poll(async () => (await two.list()).shops).toMatchObject([{ state: 'current' }])
    expect(await admitted(shop, ['ada', 'sam'])).toEqual(['ada'])
    expect(await watching.closed).toBe(1008)
    expect(await admitted(stale, ['eve'])).toEqual([])
    expect(await new AdminApi(stale).call('DELETE', 'people/eve')).toMatchObject({ status: 503 })

    await Promise.all([first.close(), second.close(), shop.close()])
    const later = await runningNode((await followerOf(stale, 'depot')).options)
    await expect.poll(() => later.status().people?.list?.fault).toContain('current token file')
    expect(later.status().people?.count).toBe(0)
  })

  test('a server that starts after a restore admits the same users as the running one', async () => {
    const [name, backup] = [newName(), newName()]
    const store = () => postgresStore(database.url, { name, leaseMs, timeoutMs })
    // Like a backup, this store has neither a list of users nor a key for their tokens.
    await (await runningNode({ id: 'depot', memory: false, store: store() })).close()
    await copyStore(database.url, name, backup)
    const { office } = await officeWith({
      people: [await account('ada', 'north/*')],
      tokens: [linkToken('depot', 'north/depot')],
    })
    const { options } = await followerOf(office, 'depot')
    const start = () => runningNode({ ...options, memory: false, store: store() })
    const first = await start()
    const isCurrent = () => first.status().people?.list?.current
    await expect.poll(isCurrent).toBe(true)
    await signedIn(first, 'ada')
    const { epoch } = first.store
    await copyStore(database.url, backup, name)
    await expect.poll(() => first.status().lostWrites).toBeDefined()
    await expect.poll(() => first.store.epoch !== epoch && isCurrent()).toBe(true)
    const second = await start()
    await expect.poll(() => second.status().people?.count).toBe(1)
    expect(await statusWith(second, await signedIn(first, 'ada'))).toBe(200)
  })
})
