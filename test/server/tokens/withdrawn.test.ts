import { once } from 'node:events'
import { rename, writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { ManualEnv } from '../../state/manual-env.ts'
import { Client } from '../client.ts'
import { directory } from '../directory.ts'
import { runningNode } from '../running.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`
const headersOf = (name: string) => ({ authorization: `Bearer ${tokenOf(name)}` })
const permissions = [{ verbs: ['read', 'write', 'delete', 'admin'] }]
const entry = (name: string, more = {}) => ({
  name,
  token: tokenOf(name),
  rights: permissions,
  ...more,
})

async function tokenFile(tokens: readonly object[]) {
  const path = `${await directory()}/tokens.json`
  const write = async (next: readonly object[]) => {
    await writeFile(`${path}.new`, JSON.stringify({ tokens: next }))
    await rename(`${path}.new`, path)
  }
  await write(tokens)
  return { path, write }
}

test('a withdrawn token ends its sockets and links at once; others stay', async () => {
  const file = await tokenFile([entry('ada'), entry('eve')])
  const leader = await runningNode({ tokenFile: file.path })
  const peerTokenFile = `${await directory()}/token`
  await writeFile(peerTokenFile, tokenOf('eve'))
  const node = await runningNode({ leader: leader.url, peerTokenFile })
  await expect.poll(() => leader.status().sync.links.length).toBe(1)
  const live = new WebSocket(`${leader.url.replace('http', 'ws')}/_skerry/live?protocol=2`, {
    headers: headersOf('eve'),
  })
  await once(live, 'open')
  const kept = await Client.open(leader.url, 'users/*', headersOf('ada'))
  const ended = once(live, 'close') as Promise<[number, Buffer]>
  await file.write([entry('ada')])
  const [code, reason] = await ended
  expect([code, reason.toString()]).toEqual([1008, expect.stringContaining('revoked')])
  await expect.poll(() => leader.status().sync.links.length).toBe(0)
  await node.state.text.set('users/forged', '1')
  await leader.state.text.set('users/ada', '1')
  await kept.watcher.frames(2)
  expect(await leader.store.read('users/forged')).toBeUndefined()
})

test('a token is withdrawn also while the file of keys is broken', async () => {
  const file = await tokenFile([entry('ada'), entry('eve')])
  const jwks = `${await directory()}/jwks.json`
  await writeFile(jwks, '{"keys":[]}')
  const jwt = { jwks, issuer: 'login', audience: 'skerry' }
  const node = await runningNode({ tokenFile: file.path, jwt })
  const client = await Client.open(node.url, 'users/*', headersOf('eve'))
  await writeFile(jwks, '{')
  await file.write([entry('ada')])
  expect(await client.closed).toBe(1008)
  expect(node.status().accessErrors).toHaveLength(1)
})

test('a token expires at the time in its file, and its open connections close after a grace period', async () => {
  const env = new ManualEnv()
  const endsMs = Number(env.now() / 1_000_000n) + 5000
  const expires = new Date(endsMs).toISOString()
  const file = await tokenFile([entry('ada', { expires })])
  const { url } = await runningNode({ tokenFile: file.path, tokenGraceMs: 3000 }, env)
  const status = async () => (await fetch(`${url}/users/*`, { headers: headersOf('ada') })).status
  const client = await Client.open(url, 'users/*', headersOf('ada'))
  expect(await status()).toBe(200)
  env.advance(6000)
  expect(await status()).toBe(401)
  expect(client.socket.readyState).toBe(WebSocket.OPEN)
  env.advance(3000)
  expect(await client.closed).toBe(1008)
})
