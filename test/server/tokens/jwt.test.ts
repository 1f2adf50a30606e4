import { writeFile } from 'node:fs/promises'
import { createServer, type RequestListener } from 'node:http'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import {
  type CryptoKey,
  exportJWK,
  generateKeyPair,
  type JWTPayload,
  SignJWT,
  UnsecuredJWT,
} from 'jose'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { ManualEnv } from '../../state/manual-env.ts'
import { directory } from '../directory.ts'
import { failure, runningNode } from '../running.ts'

const NOW_SECONDS = 1_767_602_580
const permissions = [{ verbs: ['read', 'write'], paths: ['users/*'] }]
const claims = {
  sub: 'ada',
  iss: 'https://issuer.example',
  aud: 'skerry',
  exp: NOW_SECONDS + 3600,
  skerry: permissions,
}

let mine: { publicKey: CryptoKey; privateKey: CryptoKey }
let others: typeof mine
let keySet: string

beforeAll(async () => {
  mine = await generateKeyPair('ES256')
  others = await generateKeyPair('ES256')
  const key = { ...(await exportJWK(mine.publicKey)), kid: 'mine', alg: 'ES256' }
  keySet = JSON.stringify({ keys: [key] })
})

function signed(payload: JWTPayload, key = mine.privateKey): Promise<string> {
  return new SignJWT(payload).setProtectedHeader({ alg: 'ES256', kid: 'mine' }).sign(key)
}

function jwt(jwks: string) {
  return { jwks, issuer: claims.iss, audience: claims.aud }
}

async function keyFile(): Promise<string> {
  const path = `${await directory()}/jwks.json`
  await writeFile(path, keySet)
  return path
}

/** A server of keys, and how often it was asked. */
async function keyServer(listener: RequestListener): Promise<string> {
  const server = createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/jwks`
}

async function get(url: string, token: string): Promise<Response> {
  return fetch(`${url}/users/*`, { headers: { authorization: `Bearer ${token}` } })
}

test('a key file may have a byte order mark, and must be UTF-8', async () => {
  const path = await keyFile()
  await writeFile(path, `\ufeff${keySet}`, 'utf16le')
  await expect(runningNode({ jwt: jwt(path) })).rejects.toThrow(/jwks.*save it as UTF-8/)
  await writeFile(path, `\ufeff${keySet}`)
  const { url } = await runningNode({ jwt: jwt(path) }, new ManualEnv())
  expect((await get(url, await signed(claims))).status).toBe(200)
})

test('a token signed by the issuer has the permissions that its claim holds, and no others', async () => {
  const { url } = await runningNode({ jwt: jwt(await keyFile()) }, new ManualEnv())
  const headers = { authorization: `Bearer ${await signed(claims)}` }
  expect((await fetch(`${url}/users/*`, { headers })).status).toBe(200)
  expect((await fetch(`${url}/users/1`, { method: 'POST', body: '1', headers })).status).toBe(200)
  expect((await fetch(`${url}/users/1`, { method: 'DELETE', headers })).status).toBe(403)
  expect((await fetch(`${url}/settings`, { headers })).status).toBe(403)
  const without = await signed({ ...claims, skerry: undefined })
  expect((await get(url, without)).status).toBe(403)
})

test.each<[string, () => Promise<string> | string]>([
  ['expired', () => signed({ ...claims, exp: NOW_SECONDS - 60 })],
  ['is not valid yet', () => signed({ ...claims, nbf: NOW_SECONDS + 60 })],
  ['never expires', () => signed({ ...claims, exp: undefined })],
  ['names nobody', () => signed({ ...claims, sub: undefined })],
  ['is of another issuer', () => signed({ ...claims, iss: 'https://evil.example' })],
  ['is for somebody else', () => signed({ ...claims, aud: 'another' })],
  ['has rights that are none', () => signed({ ...claims, skerry: 'all' })],
  ['has paths that are none', () => signed({ ...claims, skerry: [{ verbs: [], paths: ['//'] }] })],
  ['is signed by another key', () => signed(claims, others.privateKey)],
  ['is not signed', () => `${new UnsecuredJWT(claims).encode()}x`],
  [
    'is signed with the public key as a secret',
    () =>
      new SignJWT(claims)
        .setProtectedHeader({ alg: 'HS256', kid: 'mine' })
        .sign(new TextEncoder().encode(keySet)),
  ],
  ['was tampered with', async () => (await signed(claims)).replace(/\.[^.]+\./, '.e30.')],
])('a token that %s is refused', async (_name, token) => {
  const { url } = await runningNode({ jwt: jwt(await keyFile()) }, new ManualEnv())
  const response = await get(url, await token())
  expect(await failure(response)).toEqual({ status: 401, code: 'SKERRY_UNAUTHENTICATED' })
})

test('the refusal of a number as the {sub} of a path names its cause', async () => {
  const { url } = await runningNode({ jwt: jwt(await keyFile()) }, new ManualEnv())
  const skerry = [{ verbs: ['read'], paths: ['users/{sub}'] }]
  const response = await get(url, await signed({ ...claims, skerry, sub: 7 as never }))
  expect(await response.text()).toContain('the claim for {sub} must be a string')
})

test('a token that was good is refused once it has expired', async () => {
  const env = new ManualEnv()
  const { url } = await runningNode({ jwt: jwt(await keyFile()) }, env)
  const token = await signed({ ...claims, exp: NOW_SECONDS + 30 })
  expect((await get(url, token)).status).toBe(200)
  expect((await get(url, token)).status).toBe(200)
  env.advance(36_000)
  expect((await get(url, token)).status).toBe(401)
})

test('signing keys are fetched from a URL, once', async () => {
  let asked = 0
  const jwks = await keyServer((_request, response) => {
    asked++
    response.setHeader('content-type', 'application/json').end(keySet)
  })
  const { url } = await runningNode({ jwt: jwt(jwks) }, new ManualEnv())
  const all = await Promise.all(
    Array.from({ length: 20 }, async (_, n) => get(url, await signed({ ...claims, n }))),
  )
  expect(all.map(({ status }) => status)).toEqual(Array(20).fill(200))
  expect(asked).toBe(1)
})

test('without signing keys, a request with a token gets 503', async () => {
  const jwks = await keyServer((_request, response) => response.writeHead(500).end())
  const { url } = await runningNode({ jwt: jwt(jwks) }, new ManualEnv())
  const response = await get(url, await signed(claims))
  expect(await failure(response)).toEqual({ status: 503, code: 'SKERRY_KEYS_UNAVAILABLE' })
})

test('keys are fetched each minute; while that fails the last ones count, and the status says so', async () => {
  let answer: string | undefined = keySet
  const jwks = await keyServer((_request, response) => {
    if (answer === undefined) response.writeHead(500).end()
    else response.setHeader('content-type', 'application/json').end(answer)
  })
  const env = new ManualEnv()
  const server = await runningNode({ jwt: jwt(jwks) }, env)
  const status = async (n: number) => (await get(server.url, await signed({ ...claims, n }))).status
  expect(await status(1)).toBe(200)
  answer = undefined
  env.advance(60_000)
  await expect.poll(() => server.status().accessErrors).toEqual([expect.stringContaining('jwks')])
  expect(await status(2)).toBe(200)
  // The provider is back, and has withdrawn the key.
  const key = { ...(await exportJWK(others.publicKey)), kid: 'other', alg: 'ES256' }
  answer = JSON.stringify({ keys: [key] })
  env.advance(60_000)
  await expect.poll(() => server.status().accessErrors).toEqual([])
  expect(await status(2)).toBe(401)
})

test('the status names a user of the issuer who has reached a quota', async () => {
  const options = { jwt: jwt(await keyFile()), quota: { bytesPerDay: 1 } }
  const node = await runningNode(options, new ManualEnv())
  const headers = { authorization: `Bearer ${await signed(claims)}` }
  const request = { method: 'POST', body: '1', headers }
  for (const status of [200, 429])
    expect((await fetch(`${node.url}/users/1`, request)).status).toBe(status)
  expect(JSON.stringify(node.status().fleet[0]!.findings)).toContain('ada (bytesPerDay)')
})
