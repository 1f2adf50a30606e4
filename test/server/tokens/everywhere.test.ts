import { once } from 'node:events'
import { chmod, mkdir, rename, writeFile } from 'node:fs/promises'
import { type IncomingMessage, request } from 'node:http'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { expect, onTestFinished, test } from 'vitest'
import { shownAddresses } from '../../../src/core/address.ts'
import { skerryError } from '../../../src/core/errors.ts'
import { Client } from '../client.ts'
import { directory } from '../directory.ts'
import { runningNode } from '../running.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`
const headersOf = (name: string) => ({ authorization: `Bearer ${tokenOf(name)}` })
const ALL = [{ verbs: ['read', 'write', 'delete', 'admin'] }]

async function tokenFile(first: object) {
  const path = `${await directory()}/tokens.json`
  const write = async (next: object) => {
    await writeFile(`${path}.new`, JSON.stringify(next))
    await rename(`${path}.new`, path)
  }
  await write(first)
  return { path, write }
}

test('a withdrawn token ends each long answer, whatever route it came from', async () => {
  const ada = { name: 'ada', token: tokenOf('ada'), rights: ALL }
  const eve = { name: 'eve', token: tokenOf('eve'), rights: ALL }
  const file = await tokenFile({ tokens: [ada, eve] })
  const node = await runningNode({ tokenFile: file.path, cluster: {}, events: {} })
  await expect.poll(() => JSON.stringify(node.status())).toContain('"state":"joined"')
  const large = JSON.stringify('x'.repeat(1_000_000))
  for (let at = 0; at < 20; at++) await node.state.text.set(`photos/${at}`, large)
  const document = (await (await fetch(`${node.url}/openapi.json`)).json()) as {
    paths: Record<string, Record<string, unknown>>
  }
  const routes = Object.entries(document.paths).flatMap(([path, methods]) => {
    return 'get' in methods
      ? [path.replace(/^\/\{.*/, '/photos/*').replace(/\{.*?\}/g, 'photos/1')]
      : []
  })
  // Each is asked for, and what it answers is not read: so what is long stays open.
  const open: [route: string, answer: IncomingMessage, closed: Promise<unknown>][] = []
  const headers = headersOf('eve')
  for (const route of new Set([...routes, '/photos/*', '/_skerry/events/tail'])) {
    const asked = request(`${node.url}${route}`, { headers, agent: false })
    asked.on('error', () => undefined)
    onTestFinished(() => void asked.destroy())
    const [answer] = (await once(asked.end(), 'response')) as [IncomingMessage]
    answer.on('error', () => undefined)
    const closed = new Promise((resolve) => answer.once('close', resolve))
    if (answer.statusCode === 200) open.push([route, answer, closed])
  }
  await file.write({ tokens: [ada] })
  // One that never ends by itself: the others are read only after the token has gone.
  await open.find(([route]) => route === '/_skerry/events/tail')![2]
  const ended: string[] = []
  for (const [route, answer, closed] of open) {
    answer.resume()
    await closed
    if (!answer.complete) ended.push(route)
  }
  expect(ended).toEqual(
    expect.arrayContaining(['/_skerry/events/tail', '/_skerry/cluster/events', '/photos/*']),
  )
})

test('removing anonymous permissions closes the connections that relied on them', async () => {
  const anonymous = [{ verbs: ['read'], paths: ['open/*'] }]
  const file = await tokenFile({ tokens: [], anonymous })
  const { url, state } = await runningNode({ tokenFile: file.path })
  const [plain, stale] = [
    await Client.open(url, 'open/*'),
    await Client.open(url, 'open/*', headersOf('nobody')),
  ]
  await file.write({ tokens: [{ name: 'ada', token: tokenOf('ada'), rights: ALL }], anonymous })
  await state.set('open/a', 1)
  await plain.watcher.frames(2)
  await file.write({ tokens: [], anonymous: [{ verbs: ['read'], paths: ['other/*'] }] })
  expect(await Promise.all([plain.closed, stale.closed])).toEqual([1008, 1008])
})

test('a signed token that lists its nodes cannot use the id of another', async () => {
  const dir = await directory()
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const keys = [{ ...(await exportJWK(publicKey)), alg: 'ES256' }]
  await writeFile(`${dir}/jwks.json`, JSON.stringify({ keys }))
  const jwt = { jwks: `${dir}/jwks.json`, issuer: 'login', audience: 'skerry' }
  const office = await runningNode({ id: 'office', jwt, keys: ['shop1/*'] })
  const skerry = [
    { verbs: ['admin'], paths: ['link'] },
    { verbs: ['read'], paths: ['shop1/*'] },
  ]
  const token = await new SignJWT({ skerry, skerry_nodes: ['shop1'] })
    .setProtectedHeader({ alg: 'ES256' })
    .setSubject('shop1')
    .setIssuer('login')
    .setAudience('skerry')
    .setExpirationTime('1h')
    .sign(privateKey)
  await writeFile(`${dir}/token`, token)
  const shop = { peerTokenFile: `${dir}/token`, leader: office.url, keys: ['shop1/*'] }
  const impostor = await runningNode({ ...shop, id: 'shop2' })
  await expect
    .poll(() => JSON.stringify(impostor.status().sync.waiting))
    .toContain("not for a node called 'shop2'")
  await runningNode({ ...shop, id: 'shop1' })
  await expect.poll(() => office.status().sync.peers.map(({ peer }) => peer)).toEqual(['shop1'])
})

test('no message repeats the password of an address, however long that is', () => {
  const secret = 'hunter2'.repeat(100)
  const address = `http://office:${secret}@127.0.0.1:1/`
  for (const failure of [
    skerryError('PEER_UNREACHABLE', address, `dialed ${address}`),
    skerryError('OPTION_INVALID', 'registry', address, 'no'),
    skerryError('REGISTRY_UNAVAILABLE', `${address}: refused`),
    skerryError('KEYS_UNAVAILABLE', address),
  ]) {
    expect(failure.message).not.toContain('hunter2')
    expect(failure.message).toContain('http://…@')
  }
  const plain = 'ada@example.org reads http://127.0.0.1/users/@ada'
  expect(shownAddresses(plain)).toBe(plain)
})

test('a caller with write but no read permission learns nothing about stored data from errors', async () => {
  const permissions = [{ verbs: ['write'], paths: ['box/*'] }]
  const file = await tokenFile({
    tokens: [{ name: 'eve', token: tokenOf('eve'), rights: permissions }],
  })
  const node = await runningNode({ tokenFile: file.path })
  await node.state.text.set('box/a', '{"secret":"text","list":[1,2,3]}')
  const ask = async (path: string, type: string, body: unknown, more = {}) => {
    const headers = { ...headersOf('eve'), 'content-type': type, ...more }
    const answer = await fetch(`${node.url}/${path}`, {
      ...{ method: 'PATCH', headers, body: JSON.stringify(body) },
    })
    return `${answer.status} ${await answer.text()}`
  }
  const answers = new Set([
    await ask('box/none', 'application/json', { a: 1 }),
    await ask('box/a', 'application/json', { secret: { a: 1 }, list: 1, x: { 0: 1 } }),
    await ask('box/a', 'application/json', { list: { 3: 1 } }),
    await ask('box/a', 'application/json-patch+json', [{ op: 'remove', path: '/none' }]),
  ])
  expect(answers.size).toBe(2)
  const condition = { 'if-match': `"${'0'.repeat(24)}"` }
  const [there, absent] = [
    await ask('box/a', 'application/json', {}, condition),
    await ask('box/none', 'application/json', {}, condition),
  ]
  expect(there.replace('box/a', '')).toBe(absent.replace('box/none', ''))
})

test('the permission monitor shows no paths, not even those that others watch', async () => {
  const permissions = [{ verbs: ['monitor'] }]
  const file = await tokenFile({
    tokens: [
      { name: 'scraper', token: tokenOf('scraper'), rights: permissions },
      { name: 'ada', token: tokenOf('ada'), rights: ALL },
    ],
  })
  const { url } = await runningNode({ tokenFile: file.path })
  await Client.open(url, 'patients/*', headersOf('ada'))
  const watched = async (name: string) =>
    (await fetch(`${url}/?api=state`, { headers: headersOf(name) })).text()
  expect(await watched('ada')).toContain('patients')
  expect(await watched('scraper')).toBe('[]')
})

test('a data directory that others can read causes a warning', async (context) => {
  if (process.platform === 'win32') context.skip('Windows has no such modes')
  const data = `${await directory()}/data`
  await mkdir(data)
  const told: object[] = []
  const silent = (): void => undefined
  const logger = { error: silent, info: silent, warn: (about: object) => void told.push(about) }
  for (const mode of [0o700, 0o755]) {
    await chmod(data, mode)
    const node = await runningNode({ memory: false, data, logger })
    await node.close()
  }
  expect(told).toEqual([expect.objectContaining({ directory: data, mode: '755' })])
})

test('a permission that is removed from anonymous ends for holders of tokens too', async () => {
  const tokens = [{ name: 'shop', token: tokenOf('shop'), rights: [] }]
  const file = await tokenFile({ tokens, anonymous: [{ verbs: ['read'], paths: ['open/*'] }] })
  const { url } = await runningNode({ tokenFile: file.path })
  const status = async (headers = {}) => (await fetch(`${url}/open/*`, { headers })).status
  expect([await status(), await status(headersOf('shop'))]).toEqual([200, 200])
  const watching = await Client.open(url, 'open/*', headersOf('shop'))
  await file.write({ tokens })
  await expect.poll(() => status()).toBe(401)
  expect(await status(headersOf('shop'))).toBe(403)
  expect(await watching.closed).toBe(1008)
})
