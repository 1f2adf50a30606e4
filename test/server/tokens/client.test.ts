import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { Cutter } from '../../browser/cutter.ts'
import { directory } from '../directory.ts'
import { runningNode } from '../running.ts'
import { connected, untilOnline } from '../../client/connected.ts'

const token = 'ada-0123456789abcdef'
const FORBIDDEN = { code: 'SKERRY_FORBIDDEN', status: 403 }

test('a client may do on its socket what its token may, deliveries included', async () => {
  const tokenFile = `${await directory()}/tokens.json`
  const permissions = [
    { verbs: ['read'], paths: ['users/*'] },
    { verbs: ['write'], paths: ['users/ada'] },
  ]
  await writeFile(
    tokenFile,
    JSON.stringify({ tokens: [{ name: 'ada', token, rights: permissions }] }),
  )
  const server = await runningNode({ tokenFile })
  const client = connected(server.url, { token: async () => token })
  expect((await client.set('users/ada', 1)).outcome).toBe('written')
  expect(await client.list('users/*')).toHaveLength(1)
  await expect(client.set('users/bob', 1)).rejects.toMatchObject(FORBIDDEN)
  await expect(client.delete('users/ada')).rejects.toMatchObject(FORBIDDEN)
  await expect(client.get('secrets')).rejects.toMatchObject(FORBIDDEN)
  const failed = new Promise((resolve) => client.watch('*', () => undefined, resolve))
  expect(await failed).toMatchObject(FORBIDDEN)

  const offline = connected(server.url, { token, offline: true })
  await untilOnline(offline)
  await expect(offline.set('users/bob', 1)).rejects.toMatchObject(FORBIDDEN)
  await expect(offline.delete('users/ada')).rejects.toMatchObject(FORBIDDEN)
  await expect(offline.delete('users/*')).rejects.toMatchObject(FORBIDDEN)
  expect((await offline.set('users/ada', 2)).outcome).toBe('written')
  const stored = await server.state.text.list('users/*')
  expect(stored.map(({ path, data }) => [path, data])).toEqual([['users/ada', '2']])

  for (const options of [{ token: 'wrong-0123456789abcdef' }, {}]) {
    const stranger = connected(server.url, options)
    await expect
      .poll(() => stranger.sync.state)
      .toMatchObject({ online: false, lastError: { code: 'SKERRY_UNAUTHENTICATED' } })
  }
})

test('a token that has expired is an error that asks to sign in again, on reads and watches too', async () => {
  const tokenFile = `${await directory()}/tokens.json`
  const permissions = [{ verbs: ['read', 'write'], paths: ['*'] }]
  const expired = { name: 'ada', token, rights: permissions, expires: '2020-01-01T00:00:00Z' }
  const fresh = { name: 'bob', token: 'bob-0123456789abcdef', rights: permissions }
  await writeFile(tokenFile, JSON.stringify({ tokens: [expired, fresh] }))
  const server = await runningNode({ tokenFile })
  let held = token
  const client = connected(server.url, { token: () => held })
  const failed = new Promise((resolve) => client.watch('a', () => undefined, resolve))
  const again = { code: 'SKERRY_UNAUTHENTICATED', status: 401 }
  await expect(client.get('a')).rejects.toMatchObject(again)
  expect(await failed).toMatchObject(again)
  held = fresh.token
  await untilOnline(client)
  expect((await client.set('a', 1)).outcome).toBe('written')
})

test('a refused watch delivers its value once it is permitted', async () => {
  const tokenFile = `${await directory()}/tokens.json`
  const permissions = [{ verbs: ['read', 'write'], paths: ['*'] }]
  await writeFile(
    tokenFile,
    JSON.stringify({ tokens: [{ name: 'ada', token, rights: permissions }] }),
  )
  const server = await runningNode({ tokenFile })
  const cutter = await Cutter.open(Number(new URL(server.url).port))
  let held = token
  const client = connected(cutter.host, { token: () => held })
  await client.set('a', 1)
  const told: unknown[] = []
  client.watch(
    'a',
    (entry) => told.push(entry?.data),
    ({ code }) => told.push(code),
  )
  await expect.poll(() => told).toEqual([1])
  cutter.cut()
  held = 'wrong-0123456789abcdef'
  cutter.mend()
  await expect.poll(() => told).toEqual([1, 'SKERRY_UNAUTHENTICATED'])
  held = token
  await expect.poll(() => told).toEqual([1, 'SKERRY_UNAUTHENTICATED', 1])
})

test('a page of an allowed origin can read the 401 with which a node refuses its token', async () => {
  const tokenFile = `${await directory()}/tokens.json`
  await writeFile(tokenFile, JSON.stringify({ tokens: [{ name: 'ada', token, rights: [] }] }))
  const origin = 'https://shop.example'
  const server = await runningNode({ tokenFile, allowedOrigins: [origin] })
  const ask = async (asked: string): Promise<[boolean, string | null]> => {
    const headers = { origin, authorization: `Bearer ${asked}` }
    const answer = await fetch(`${server.url}/_skerry/live?protocol=2`, { headers })
    return [answer.status === 401, answer.headers.get('access-control-allow-origin')]
  }
  expect(await ask('wrong-0123456789abcdef')).toEqual([true, origin])
  expect(await ask(token)).toEqual([false, origin])
})

test('a token with characters that a subprotocol cannot contain connects by socket', async () => {
  const tokenFile = `${await directory()}/tokens.json`
  const padded = 'c2hvcC/1IGlzIG9wZW4+=='
  const permissions = [{ verbs: ['read', 'write'], paths: ['*'] }]
  await writeFile(
    tokenFile,
    JSON.stringify({ tokens: [{ name: 'ada', token: padded, rights: permissions }] }),
  )
  const client = connected((await runningNode({ tokenFile })).url, { token: padded })
  expect((await client.set('a', 1)).outcome).toBe('written')
})
