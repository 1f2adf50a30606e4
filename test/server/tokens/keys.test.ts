import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { expect, onTestFinished, test, vi } from 'vitest'
import { resolveOptions } from '../../../src/assembly/options.ts'
import { Authentication } from '../../../src/server/tokens/authentication.ts'
import { RemoteKeys } from '../../../src/server/tokens/jwks.ts'
import { Jwt } from '../../../src/server/tokens/jwt.ts'
import { createServer as createNode, type JwtOptions } from '../../../src/index.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { Caller, tokenFileOf } from '../../rules/caller.ts'
import { Client } from '../client.ts'
import { directory } from '../directory.ts'
import { containing, logbook } from '../logbook.ts'
import { runningNode } from '../running.ts'

const NOW_SECONDS = Number(new VirtualEnv().now() / 1_000_000_000n)
const { privateKey, publicKey } = await generateKeyPair('ES256')
const KEYS = JSON.stringify({ keys: [await exportJWK(publicKey)] })
const ISSUER = { issuer: 'login', audience: 'skerry' }

const signed = (claims: object = {}) =>
  new SignJWT({ sub: 'ada', iss: 'login', aud: 'skerry', exp: NOW_SECONDS + 3600, ...claims })
    .setProtectedHeader({ alg: 'ES256' })
    .sign(privateKey)

async function withKeyFile(options: Partial<JwtOptions> = {}) {
  const [env, jwks] = [new VirtualEnv(), `${await directory()}/jwks.json`]
  await writeFile(jwks, KEYS)
  const jwt = new Jwt({ jwks, ...ISSUER, ...options }, env, logbook().logger)
  await jwt.load()
  return { env, jwt, jwks }
}

/** A server of keys whose answer the test changes; without one, it fails. */
async function keyServer(keys?: string) {
  const state = { keys, authorizations: [] as unknown[] }
  const server = createServer(({ headers }, response) => {
    state.authorizations.push(headers.authorization)
    response.writeHead(state.keys ? 200 : 500, { connection: 'close' }).end(state.keys)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return { state, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` }
}

test('a token is verified again after a minute, and at once when the keys change', async () => {
  const [{ env, jwt, jwks }, token] = [await withKeyFile(), await signed()]
  const first = await jwt.principalOf(token)
  env.advance(59_999)
  expect(jwt.principalOf(token)).toBe(first)
  env.advance(1)
  expect(await jwt.principalOf(token)).not.toBe(first)
  await writeFile(jwks, '{"keys":[]}')
  await jwt.load()
  await expect(jwt.principalOf(token)).rejects.toMatchObject({ code: 'SKERRY_UNAUTHENTICATED' })
})

test('the clock of the issuer may be 5 s off', async () => {
  const { jwt } = await withKeyFile()
  expect(await jwt.principalOf(await signed({ nbf: NOW_SECONDS + 5 }))).toMatchObject({
    name: 'ada',
  })
  await expect(jwt.principalOf(await signed({ nbf: NOW_SECONDS + 6 }))).rejects.toThrow('nbf')
})

test('the options choose the algorithms and the claims of permissions and nodes', async () => {
  const mine = [{ verbs: ['read'], paths: ['{sub}/{node}'] }]
  const token = await signed({ mine, mine_nodes: ['shop'], skerry: [{ verbs: ['read'] }] })
  const holder = await (await withKeyFile({ rightsClaim: 'mine' })).jwt.principalOf(token)
  expect([holder.paths!('read'), holder.nodes]).toEqual([['ada/shop'], ['shop']])
  const { jwt } = await withKeyFile({ algorithms: ['RS256'] })
  await expect(jwt.principalOf(token)).rejects.toMatchObject({ code: 'SKERRY_UNAUTHENTICATED' })
})

test('the log reports once that fetching keys fails and once that it works, and only new keys count as a change', async () => {
  const [{ state, url }, { logger, lines }, changed] = [await keyServer(), logbook(), vi.fn()]
  const env = new VirtualEnv()
  const keys = new RemoteKeys(url, env, logger, changed)
  await keys.refresh()
  for (const next of [undefined, KEYS, KEYS]) {
    state.keys = next
    env.advance(60_000)
    await expect.poll(() => env.timers, { interval: 2 }).toBe(1)
  }
  expect(lines).toMatchObject([
    ['warn', containing("can't be fetched"), {}],
    ['info', containing('again'), {}],
  ])
  expect([changed.mock.calls.length, state.authorizations]).toEqual([1, Array(4).fill(undefined)])
  state.keys = undefined
  const last = keys.refresh()
  keys.close()
  await last
  expect([lines.length, env.timers]).toEqual([2, 0])
})

test.each([undefined, '{"keys":7}', 'no JSON'])(
  'with the keys %s, a signed token is not treated as an anonymous caller, and a stop ends the fetching',
  async (keys) => {
    const [env, tokenFile] = [new VirtualEnv(), `${await directory()}/tokens.json`]
    await writeFile(tokenFile, '{"tokens":[],"anonymous":[]}')
    const options = resolveOptions({
      tokenFile,
      jwt: { jwks: (await keyServer(keys)).url, ...ISSUER },
    })
    const all = await new Authentication(options, env).start()
    const headers = { authorization: `Bearer ${await signed()}` }
    await expect(all.principalOf({ headers })).rejects.toMatchObject({
      code: 'SKERRY_KEYS_UNAVAILABLE',
    })
    await expect.poll(() => env.timers, { interval: 2 }).toBe(2)
    all.close()
    expect(env.timers).toBe(0)
  },
)

test('a caller with an invalid token is anonymous, and gets the reason when it needs more permissions', async () => {
  const [{ env, jwks }, tokenFile] = [await withKeyFile(), `${await directory()}/tokens.json`]
  const tokens = [
    { name: 'old', token: 'old-0123456789abcdef', rights: [], expires: '2026-01-01T00:00:00Z' },
    { name: 'ada', token: 'ada/0123456789abcdef==', rights: [] },
  ]
  await writeFile(tokenFile, JSON.stringify({ tokens, anonymous: [{ verbs: ['read'] }] }))
  const all = await new Authentication(
    resolveOptions({ tokenFile, jwt: { jwks, ...ISSUER } }),
    env,
  ).start()
  for (const [token, why] of [
    [tokens[0]!.token, 'has expired'],
    ['other', 'unknown token'],
    [await signed({ aud: 'x' }), 'aud'],
  ]) {
    const caller = await all.principalOf({ headers: { authorization: `bearer ${token}` } })
    expect([caller.authenticated, caller.anonymous, caller.may('read', 'a')]).toEqual([
      false,
      true,
      true,
    ])
    expect(() => caller.may('write', 'a')).toThrow(why)
  }
  // Browsers allow neither / nor = in a subprotocol.
  const headers = { 'sec-websocket-protocol': 'chat, bearer, ada%2f0123456789abcdef%3D%3D' }
  expect(all.principalOf({ headers })).toMatchObject({ name: 'ada' })
})

test('a socket outlasts a renewal that cannot be checked, and ends with one that is refused', async () => {
  const jwt = { jwks: (await keyServer()).url, ...ISSUER }
  const node = await runningNode({
    jwt,
    tokenFile: await tokenFileOf({ ada: [{ verbs: ['write'] }] }),
  })
  const principalOf = vi.spyOn(Jwt.prototype, 'principalOf')
  onTestFinished(() => principalOf.mockRestore())
  const caller = new Caller(node, 'ada')
  const { socket } = await caller.open('/_skerry/live?protocol=2')
  socket.send(`bearer ${await signed()}`)
  await expect
    .poll(() => principalOf.mock.settledResults, { interval: 2 })
    .toMatchObject([{ type: 'rejected' }])
  expect(await caller.tell('set', 'a', '1', socket)).toContain('"result"')
  socket.send('bearer unknown')
  expect((await once(socket, 'close'))[0]).toBe(1008)
})

test('a socket that closes leaves no timer for the end of its token', async () => {
  const { env, jwks } = await withKeyFile()
  const setTimer = vi.spyOn(env, 'setTimer')
  const node = await runningNode({ jwt: { jwks, ...ISSUER } }, env)
  const headers = { authorization: `Bearer ${await signed({ skerry: [{ verbs: ['read'] }] })}` }
  await Client.open(node.url, 'a', headers)
  expect(setTimer).toHaveBeenCalledWith(3_660_000, expect.any(Function))
  await node.close()
  await expect.poll(() => env.timers, { interval: 2 }).toBe(0)
})

test('a peer may send only where its token may both write and delete', async () => {
  const permissions = [
    { verbs: ['admin'], paths: ['link'] },
    { verbs: ['read', 'write'], paths: ['a', 'b'] },
    { verbs: ['read', 'delete'], paths: ['b', 'c'] },
  ]
  const [keys, peerTokenFile] = [['a', 'b', 'c'], `${await directory()}/token`]
  const office = await runningNode({ keys, tokenFile: await tokenFileOf({ shop: permissions }) })
  await writeFile(peerTokenFile, 'shop-0123456789abcdef')
  const shop = await runningNode({ keys, peerTokenFile, leader: office.url })
  await expect
    .poll(() => shop.status().sync.links, { interval: 5 })
    .toMatchObject([{ keys, pulled: ['a', 'c'] }])
})

/** Makes a key that a provider can publish, and a token that is signed with it. */
async function keyNamed(kid: string) {
  const pair = await generateKeyPair('ES256')
  const claims = { sub: 'ada', iss: 'login', aud: 'skerry', skerry: [{ verbs: ['read'] }] }
  const jwt = new SignJWT({ ...claims, exp: 2 ** 33 }).setProtectedHeader({ alg: 'ES256', kid })
  const keys = JSON.stringify({ keys: [{ ...(await exportJWK(pair.publicKey)), kid }] })
  return { keys, token: await jwt.sign(pair.privateKey) }
}

test('a rotated key is never refused, and unknown keys share one fetch a second', async () => {
  const [a, b, c] = await Promise.all([keyNamed('a'), keyNamed('b'), keyNamed('c')])
  const [{ state, url }, env] = [await keyServer(a.keys), new VirtualEnv()]
  const jwt = new Jwt({ jwks: url, ...ISSUER }, env, logbook().logger)
  await jwt.principalOf(a.token)
  state.keys = b.keys
  await jwt.principalOf(b.token)
  state.keys = c.keys
  const answers = Promise.allSettled([a, a, c].map(async ({ token }) => jwt.principalOf(token)))
  await expect.poll(() => env.timers, { interval: 2 }).toBe(2)
  expect(state.authorizations).toHaveLength(2)
  env.advance(1000)
  const refused = { reason: { code: 'SKERRY_UNAUTHENTICATED' } }
  expect(await answers).toMatchObject([refused, refused, { value: { name: 'ada' } }])
  expect(state.authorizations).toHaveLength(3)
})

test('a node that starts without its provider has the last keys of that provider, and no others', async () => {
  const [a, b] = await Promise.all([keyNamed('a'), keyNamed('b')])
  const [{ state, url }, data] = [await keyServer(), await directory()]
  const answersAfterStart = async (keys: string | undefined, tokens = [a, b], jwks = url) => {
    state.keys = keys
    const node = await createNode({ data, jwt: { jwks, ...ISSUER } })
    const statuses: number[] = []
    for (const { token } of tokens) {
      const headers = { authorization: `Bearer ${token}` }
      statuses.push((await node.app.inject({ url: '/prices/*', headers })).statusCode)
    }
    await node.close()
    return statuses
  }
  expect(await answersAfterStart(a.keys)).toEqual([200, 401])
  expect(await answersAfterStart(b.keys)).toEqual([401, 200])
  expect(await answersAfterStart(undefined)).toEqual([503, 200])
  expect(await answersAfterStart(undefined, [b], `${url}other`)).toEqual([503])
})
