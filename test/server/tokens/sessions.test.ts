import { writeFile } from 'node:fs/promises'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { NS_PER_MS } from '../../../src/core/env.ts'
import { Authentication } from '../../../src/server/tokens/authentication.ts'
import { Holder } from '../../../src/server/tokens/permissions.ts'
import { Sessions } from '../../../src/server/tokens/sessions.ts'
import { Tokens } from '../../../src/server/tokens/tokens.ts'
import { EVERYONE } from '../../../src/server/access/access.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { outcomeOf } from '../../state/scene.ts'
import { directory } from '../directory.ts'

const { privateKey, publicKey } = await generateKeyPair('ES256')
const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn(), debug: vi.fn() }
const bearer = (token: string) => ({ headers: { authorization: `Bearer ${token}` } })
const reading = (path: string) => [{ verbs: ['read' as const], paths: [path] }]

describe('tokens', () => {
  const ada = { name: 'ada', token: 'ada-0123456789abcdef', rights: reading('a') }

  async function opened(file: object) {
    const [env, folder] = [new VirtualEnv(), await directory()]
    const [tokenFile, jwks] = [`${folder}/tokens.json`, `${folder}/jwks.json`]
    await writeFile(tokenFile, JSON.stringify(file))
    await writeFile(jwks, JSON.stringify({ keys: [await exportJWK(publicKey)] }))
    const jwt = { jwks, issuer: 'issuer', audience: 'skerry' }
    const all = await new Authentication(
      { tokenFile, jwt, tokenGraceMs: 0, askedHistory: {}, logger } as never,
      env,
    ).start()
    onTestFinished(() => all.close())
    const rewrite = async (next: object) => {
      logger.info.mockClear()
      await writeFile(tokenFile, JSON.stringify(next, null, 1))
      env.advance(1000)
      await expect.poll(() => logger.info.mock.calls, { interval: 2 }).not.toEqual([])
    }
    return { all, rewrite }
  }

  const signed = (claims: object) =>
    new SignJWT({ sub: 'bob', iss: 'issuer', aud: 'skerry', exp: 1_767_229_200, ...claims })
      .setProtectedHeader({ alg: 'ES256' })
      .sign(privateKey)

  const own = { ...reading('visits/*')[0], where: { carer: '{sub}' } }
  test.each([
    ['the same permissions', {}, 'ok'],
    ['wider permissions', { skerry: reading('**') }, 'ok'],
    ['a permission less', { skerry: [own] }, 'UNAUTHENTICATED'],
    [
      'another condition',
      { skerry: [...reading('a'), { ...own, where: { a: 1 } }] },
      'UNAUTHENTICATED',
    ],
    ['another user', { sub: 'eve', skerry: reading('**') }, 'UNAUTHENTICATED'],
    ['other nodes', { skerry_nodes: ['shop'] }, 'UNAUTHENTICATED'],
  ])('renew a session or are refused, with %s', async (_, change, outcome) => {
    const { all } = await opened({ tokens: [] })
    const claims = { skerry: [...reading('a'), own] }
    const principal = await all.principalOf(bearer(await signed(claims)))
    const next = await signed({ ...claims, ...change })
    expect(await outcomeOf(() => all.follow({ principal, end: vi.fn() }).renew(next))).toBe(outcome)
  })

  test('from an issuer are refused if a permission or the place is invalid', async () => {
    const { all } = await opened({ tokens: [] })
    // Ignoring the misspelt `paths` would grant everything.
    for (const claims of [{ skerry: [{ verbs: ['read'], path: 'a' }] }, { skerry_place: '*' }]) {
      const token = await signed(claims)
      expect(await outcomeOf(() => all.principalOf(bearer(token)))).toBe('UNAUTHENTICATED')
    }
  })

  test('that are malformed are refused, even where no token is needed', async () => {
    const { all } = await opened({ tokens: [ada], anonymous: reading('public') })
    const offering = (protocols: string) => ({ headers: { 'sec-websocket-protocol': protocols } })
    expect(await all.principalOf(offering(`json, bearer, ${ada.token}`))).toMatchObject({
      name: 'ada',
    })
    expect(await all.principalOf(offering('json'))).toMatchObject({ anonymous: true })
    expect(() => all.principalOf(offering('bearer'))).toThrow('followed by a token')
    expect(() => all.principalOf({ headers: { authorization: 'Basic YTpi' } })).toThrow(
      "'Authorization' is malformed",
    )
  })

  test('from an issuer add the anonymous permissions to their own, and keep their expiry and nodes', async () => {
    const { all } = await opened({ tokens: [], anonymous: reading('public') })
    const token = await signed({ skerry: reading('own'), skerry_nodes: ['shop'] })
    for (const bob of [
      await all.principalOf(bearer(token)),
      await all.principalOf(bearer(token)),
    ]) {
      expect(bob).toMatchObject({
        name: 'bob',
        authenticated: true,
        anonymous: false,
        nodes: ['shop'],
      })
      expect(['own', 'public', 'other'].map((path) => bob.may('read', path))).toEqual([
        true,
        true,
        false,
      ])
      expect([bob.paths!('read'), bob.expiresMs]).toEqual([['own', 'public'], 1_767_229_200_000])
    }
  })

  test('from an issuer are refused if their nodes claim is not an array', async () => {
    const { all } = await opened({ tokens: [] })
    await expect(all.principalOf(bearer(await signed({ skerry_nodes: 'shop' })))).rejects.toThrow(
      /node ids/,
    )
  })

  test.each([
    ['stay', { tokens: [], anonymous: reading('public') }, []],
    ['change', { tokens: [], anonymous: reading('other') }, ['visitor', 'unknown', 'bob']],
  ])('keep their sessions only while the anonymous permissions %s', async (_, next, ended) => {
    const { all, rewrite } = await opened({ tokens: [ada], anonymous: reading('public') })
    const callers = {
      visitor: { headers: {} },
      unknown: bearer('unknown'),
      bob: bearer(await signed({})),
      ada: bearer(ada.token),
    }
    const found: string[] = []
    for (const [name, asked] of Object.entries(callers))
      all.follow({ principal: await all.principalOf(asked), end: () => found.push(name) })
    await rewrite(next)
    expect(found).toEqual([...ended, 'ada'])
  })

  test('from an issuer keep their sessions when the token file changes', async () => {
    const { all, rewrite } = await opened({ tokens: [ada] })
    const end = vi.fn()
    all.follow({ principal: await all.principalOf(bearer(await signed({}))), end })
    await rewrite({ tokens: [] })
    expect(end).not.toHaveBeenCalled()
  })

  test('are not renewed by one for other nodes, nor by the anonymous permissions', async () => {
    const other = { ...ada, token: `${ada.token}2`, nodes: ['shop'] }
    const { all } = await opened({ tokens: [ada, other], anonymous: [] })
    const [holder, visitor] = [
      await all.principalOf(bearer(ada.token)),
      await all.principalOf({ headers: {} }),
    ]
    await expect(
      all.follow({ principal: holder, end: vi.fn() }).renew(other.token),
    ).rejects.toThrow(/same holder/)
    await expect(all.follow({ principal: visitor, end: vi.fn() }).renew('unknown')).rejects.toThrow(
      /same holder/,
    )
    expect(await all.principalOf({ headers: { 'sec-websocket-protocol': 'chat' } })).toBe(visitor)
  })

  test('that have expired end a long response at the first check after the grace period', () => {
    const [env, end, lasting] = [new VirtualEnv(), vi.fn(), vi.fn()]
    const sessions = new Sessions(env, 4000)
    const expiresMs = Number(env.now() / 1_000_000n) + 2000
    sessions.include(() => [
      { principal: new Holder('a', [], { expiresMs }), end },
      { principal: new Holder('b', []), end: lasting },
    ])
    env.advance(9999)
    expect(end).not.toHaveBeenCalled()
    env.advance(1)
    sessions.stop()
    expect([end.mock.calls.length, lasting.mock.calls.length, env.timers]).toEqual([1, 0, 0])
  })
})

test.each([500, 2000])('a renewed session ends with its new token, after %i ms', (lifeMs) => {
  const env = new VirtualEnv()
  const holderFor = (ms: number) =>
    new Holder('ada', [], { expiresMs: Number(env.now() / NS_PER_MS) + ms })
  const endedMs: number[] = []
  const session = new Sessions(env, 0).begin(holderFor(1000), () => endedMs.push(env.monotonicMs()))
  session.renew(holderFor(lifeMs))
  env.advance(5000)
  expect(endedMs).toEqual([lifeMs])
})

test('a renewed session ends with its new token, not with the old one', () => {
  const env = new VirtualEnv()
  const expiringIn = (ms: number) => ({
    ...EVERYONE,
    expiresMs: Number(env.now() / NS_PER_MS) + ms,
  })
  const end = vi.fn()
  new Sessions(env, 0).begin(expiringIn(100), end).renew(expiringIn(200))
  env.advance(199)
  expect(end).not.toHaveBeenCalled()
  env.advance(1)
  expect(end).toHaveBeenCalledOnce()
})

test('a withdrawn token ends a session that is just beginning, and an open response', () => {
  const env = new VirtualEnv()
  const sessions = new Sessions(env, 0)
  const principal = new Holder('ada', [], { isWithdrawn: () => true })
  const [endSession, endResponse] = [vi.fn(), vi.fn()]
  sessions.begin(principal, endSession).close()
  sessions.include(() => [{ principal, end: endResponse }])
  sessions.stop()
  expect(endSession).toHaveBeenCalledOnce()
  expect(endResponse).toHaveBeenCalledOnce()
})

test('a token that is limited to places is valid only there', () => {
  const till = { name: 'till', token: 'till-0123456789abcdef', rights: [], at: ['north/*'] }
  const isValidAt = (place?: string) =>
    new Tokens({ tokens: [till] }, undefined, place).principalOf(till.token) !== undefined
  expect(['north/depot', 'south/depot', undefined].filter(isValidAt)).toEqual(['north/depot'])
})
