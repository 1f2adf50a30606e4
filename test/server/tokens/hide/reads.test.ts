import { writeFile } from 'node:fs/promises'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { expect, test } from 'vitest'
import type { Permission } from '../../../../src/server/tokens/permissions.ts'
import { assertLimitsHold } from '../../../../src/server/tokens/pitfalls.ts'
import { checkTokenFile } from '../../../../src/server/tokens/token-file.ts'
import { connected, untilOnline } from '../../../client/connected.ts'
import { bearer, tokenOf } from '../../../features/users/fleet.ts'
import { directory } from '../../directory.ts'
import { firm, HIDDEN, PARTS, PUMP, ROLES, SHOWN, tokenFor } from './firm.ts'

const hiding = (hide: string[], more: Partial<Permission> = {}): Permission => ({
  verbs: ['read'],
  paths: ['parts/*'],
  hide,
  ...more,
})

test('a role sees entries without its hidden fields, also through an index, and the office sees them', async () => {
  const { ada, olga } = await firm({ index: { 'firms/*/parts/*': ['name'] } })
  const found = await ada.list(PARTS, { where: { name: 'Pump' } })
  expect([found.source, found[0]!.data]).toEqual(['index', SHOWN])
  expect((await ada.get(PUMP))!.data).toEqual(SHOWN)
  expect((await olga.get(PUMP))!.data).toEqual({ ...SHOWN, cents: 700 })
  expect(await olga.count(PARTS, { sum: 'cents' })).toMatchObject({ sum: 700 })
  await expect(ada.count(PARTS, { sum: 'cents' })).rejects.toMatchObject(HIDDEN)
  await expect(ada.list(PARTS, { orderBy: 'offer.size' })).rejects.toMatchObject(HIDDEN)
  expect(ada.sync.state.hidden).toMatchObject({ [PARTS]: ['cents', 'offer'] })
  expect(olga.sync.state.hidden).toBeUndefined()
})

test('a field is hidden only if every permission that accepts the entry hides it', async () => {
  const all = { verbs: ['read', 'write'], paths: [PARTS] } as const
  const rights = [
    { ...all, hide: ['cents', 'stock'] },
    { ...all, where: { name: 'Pump' }, hide: ['stock'] },
    { verbs: ['read'], paths: ['firms/x/parts/sample'] },
  ] satisfies Permission[]
  const { node, ada } = await firm({}, { tokens: [{ name: 'ada', token: tokenOf('ada'), rights }] })
  await node.state.set('firms/x/parts/hose', { name: 'Hose', stock: 2, cents: 5 })
  await node.state.set('firms/x/parts/sample', { stock: 3, cents: 0 })
  const list = await ada.list(PARTS, { orderBy: '$path' })
  expect(list.map(({ data }) => data)).toEqual([
    { name: 'Hose' },
    { name: 'Pump', cents: 700 },
    { stock: 3, cents: 0 },
  ])
  await expect(ada.list(PARTS, { where: { cents: 5 } })).rejects.toMatchObject(HIDDEN)
  await ada.patch(PUMP, { cents: 800 })
  await expect(ada.patch('firms/x/parts/hose', { cents: 6 })).rejects.toMatchObject(HIDDEN)
})

test('a permission that shows a field of one entry allows no query by it over the others', async () => {
  const roles = { ...ROLES, buyer: [hiding(['offer'], { paths: [PUMP] })] }
  const { node, ada } = await firm({}, { roles, tokens: [tokenFor('ada', 'tech:x', 'buyer')] })
  await node.state.set('firms/x/parts/hose', { cents: 5 })
  expect((await ada.get(PUMP))!.data).toMatchObject({ cents: 700 })
  await expect(ada.list(PARTS, { where: { cents: 5 } })).rejects.toMatchObject(HIDDEN)
  await expect(ada.count(PARTS, { sum: 'cents' })).rejects.toMatchObject(HIDDEN)
})

test('a second role shows the fields of its own paths, also to a query on the device', async () => {
  const roles = { ...ROLES, auditor: [hiding(['cents'], { paths: ['firms/*/parts/*'] })] }
  const { node } = await firm({}, { roles, tokens: [tokenFor('ada', 'auditor', 'office:x')] })
  const phone = connected(node.url, {
    token: tokenOf('ada'),
    offline: true,
    keep: ['firms/*/parts/*'],
  })
  await phone.sync.caughtUp()
  const query = { where: { cents: 700 } }
  expect(await phone.list(PARTS, query)).toHaveLength(1)
  await expect(phone.list('firms/*/parts/*', query)).rejects.toMatchObject(HIDDEN)
})

test('a version of a role with `hide` works as a condition, and differs from that of the office', async () => {
  const { node } = await firm()
  const ask = (name: string, headers = {}, body?: string) =>
    fetch(`${node.url}/${PUMP}`, {
      method: body ? 'PATCH' : 'GET',
      headers: { ...bearer(tokenOf(name)), ...headers },
      body,
    })
  const own = (await ask('ada')).headers.get('etag')!
  const ofOffice = (await ask('olga')).headers.get('etag')!
  expect((await ask('ada', { 'if-none-match': own })).status).toBe(304)
  expect((await ask('olga', { 'if-none-match': own })).status).toBe(200)
  expect((await ask('ada', { 'if-match': ofOffice }, '{"stock":2}')).status).toBe(412)
  const written = await ask('ada', { 'if-match': own }, '{"stock":2}')
  expect(written.headers.get('etag')).toBe((await ask('ada')).headers.get('etag'))
  expect((await ask('ada', { 'if-match': own }, '{"stock":3}')).status).toBe(412)
})

test.each<[string, Permission[], string]>([
  ['a nested field', [hiding(['price.cents'])], 'one top-level field'],
  ['a list in one string', [hiding(['cents,margin'])], 'one top-level field'],
  ['a wildcard', [hiding(['cost*'])], 'one top-level field'],
  ['a placeholder', [hiding(['{sub}'])], 'one top-level field'],
  ['a timestamp', [hiding(['$updated'])], 'one top-level field'],
  ['no field', [hiding([])], 'is empty'],
  ['a write alone', [hiding(['cents'], { verbs: ['write'] })], "needs the verb 'read'"],
  ['the history', [hiding(['cents'], { verbs: ['read', 'history'] })], "'history' takes no"],
  ['a plain permission beside it', [hiding(['cents']), { verbs: ['read'] }], 'does not limit'],
  ['another list beside it', [hiding(['cents']), hiding(['margin'])], 'does not limit'],
  [
    'a reading permission with `fields` under the same condition',
    [
      hiding(['cents'], { where: { open: true } }),
      { verbs: ['read', 'write'], paths: ['parts/*'], where: { open: true }, fields: ['stock'] },
    ],
    "'hide' of the role 'tech' does not limit 'read' on 'parts/*'",
  ],
])('a token file is refused for `hide` with %s', (_, tech, message) => {
  expect(() => assertLimitsHold(checkTokenFile({ roles: { tech } }))).toThrow(message)
})

test('both names of a renamed field must be hidden, and its checksums are hidden with them', async () => {
  const migrating = (to: string) => ({ migrations: { 'firms/*/parts/*': [{ from: 'cents', to }] } })
  await expect(firm(migrating('price.net'))).rejects.toThrow(
    "hides 'cents', but not the other name",
  )
  const { node, ada } = await firm(migrating('offer.net'))
  expect((await ada.get(PUMP))!.data).toEqual(SHOWN)
  await ada.set(PUMP, { ...SHOWN, stock: 2 })
  await node.state.patch(PUMP, { cents: 800 })
  expect((await node.state.get(PUMP))!.data).toMatchObject({ stock: 2, offer: { net: 800 } })
})

test('a JWT gets `hide` by a role, and is refused if it brings its own', async () => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const jwks = `${await directory()}/keys.json`
  await writeFile(jwks, JSON.stringify({ keys: [await exportJWK(publicKey)] }))
  const claims = [{ role: 'tech', when: { firm: '{team}' } }]
  const { node } = await firm({ jwt: { jwks, issuer: 'id', audience: 'app' } }, { claims })
  const sign = (payload: object) =>
    new SignJWT({ sub: 'eve', iss: 'id', aud: 'app', ...payload })
      .setProtectedHeader({ alg: 'ES256' })
      .setExpirationTime('1h')
      .sign(privateKey)
  const eve = connected(node.url, { token: await sign({ firm: 'x' }) })
  await untilOnline(eve)
  expect((await eve.get(PUMP))!.data).toEqual(SHOWN)
  const own = await sign({ skerry: [hiding(['name'], { paths: [PARTS] })] })
  const answer = await fetch(`${node.url}/${PUMP}`, { headers: bearer(own) })
  expect([answer.status, await answer.text()]).toEqual([401, expect.stringContaining("has 'hide'")])
})
