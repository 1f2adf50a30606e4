import { writeFile } from 'node:fs/promises'
import { expect, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { Holder, type Permission } from '../../../src/server/tokens/permissions.ts'
import { parseTokenFile } from '../../../src/server/tokens/token-file.ts'
import { connected } from '../../client/connected.ts'
import { names } from '../../core/query/shop.ts'
import { directory } from '../directory.ts'
import { runningNode } from '../running.ts'

const paths = ['visits/*']
const OWN: Permission = {
  ...{ verbs: ['read', 'write'], paths },
  ...{ where: { carer: '{sub}' }, fields: ['status', 'reports.{sub}'] },
}
const LATE: Permission = {
  ...{ verbs: ['write'], paths },
  ...{ where: { formerCarers: { has: '{sub}' } }, fields: ['reports.{sub}'] },
}
const TOKEN = 'ada-0123456789abcdef'
const JSON_PATCH = { 'content-type': 'application/json-patch+json' }
const MERGE_PATCH = { 'content-type': 'application/merge-patch+json' }

async function office(permissions: readonly Permission[], options: ServerOptions = {}, more = {}) {
  const tokenFile = `${await directory()}/tokens.json`
  const tokens = [{ name: 'ada', token: TOKEN, rights: permissions }]
  await writeFile(tokenFile, JSON.stringify({ tokens, ...more }), { mode: 0o600 })
  const node = await runningNode({ tokenFile, ...options })
  await node.state.set('visits/own', { carer: 'ada', keySafe: 1, reports: { bob: 'early' } })
  await node.state.set('visits/other', { carer: 'bob', keySafe: 2 })
  const ask = async (method: string, target: string, body?: unknown, headers = {}) => {
    const response = await fetch(`${node.url}/${target}`, {
      method,
      headers: { authorization: `Bearer ${TOKEN}`, ...headers },
      ...(body !== undefined && { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    })
    return { status: response.status, text: await response.text() }
  }
  return { node, state: node.state, ask, client: () => connected(node.url, { token: TOKEN }) }
}

test.each<[object, RegExp]>([
  [{ where: { carer: { equals: '{sub}' } } }, /where\.carer can't be 'equals'/],
  [{ where: { carer: '{user}' } }, /only placeholder/],
  [{ where: { carer: 'user-{sub}' } }, /only placeholder/],
  [{ where: { 'team.{node}': true } }, /only placeholder/],
  [{ where: {} }, /has no condition/],
  [{ where: { $or: [{}] } }, /at least one condition/],
  [{ where: { $or: [{ $updated: { gt: 0 } }] } }, /can't test \$updated/],
  [{ where: { id: 2 ** 60 } }, /is rounded/],
  [{ where: 'carer = sub' }, /where must be an object/],
  [{ fields: [] }, /fields is empty/],
  [{ fields: ['reports.*'] }, /name a field/],
  [{ fields: ['reports.'] }, /name a field/],
  [{ fields: ['reports-{sub}'] }, /only placeholder/],
  [{ verbs: ['read'], fields: ['status'] }, /hides nothing/],
  [{ verbs: ['admin'], where: { a: 1 } }, /'admin' takes no/],
  [{ verbs: ['monitor'], where: { a: 1 } }, /'monitor' takes no/],
])('a token file is refused with the role and the cause: %j', (mistake, cause) => {
  const text = JSON.stringify({ roles: { carer: [{ verbs: ['write'], ...mistake }] } })
  expect(() => parseTokenFile(text)).toThrow(cause)
  expect(() => parseTokenFile(text)).toThrow(/role 'carer'|roles\/carer/)
})

test('without a subject a permission with {sub} grants nothing, and a subject stays one name', () => {
  for (const subject of [undefined, '', { ne: '' }] as string[])
    expect(new Holder('x', [OWN], { subject }).conditions('read', 'visits/*')).toEqual([])
  const permission = { ...OWN, where: { 'team.{sub}': true } }
  const holder = new Holder('x', [permission], { subject: 'a.b@example.org' })
  const { scope, fields } = holder.conditions('write', 'visits/1')[0]!
  expect(scope.members).toEqual(['"team"."a.b@example.org"'])
  expect(fields).toEqual([['status'], ['reports', 'a.b@example.org']])
  expect([holder.may('read', 'visits/1'), holder.paths('read')]).toEqual([false, []])
})

test('permissions combine by or, also with a plain permission on a part of the glob', async () => {
  const pool: Permission = { verbs: ['read'], paths: ['*/*'], where: { pool: true } }
  const { state, client } = await office([OWN, pool, { verbs: ['read'], paths: ['visits/sample'] }])
  await state.set('visits/pool', { pool: true })
  await state.set('visits/sample', {})
  await state.set('notes/ada', { carer: 'ada' })
  expect(names(await client().list('*/*'))).toBe('sample pool own')
  expect(names(await client().list('*/*', { readable: true, limit: 2 }))).toBe('sample pool')
})

test.each([
  { field: 'blocked', condition: { ne: '{sub}' }, isIndexed: false },
  { field: 'blocked', condition: { notIn: ['all', '{sub}'] }, isIndexed: true },
  { field: 'acl.blocked', condition: { ne: '{sub}' }, isIndexed: true },
])('a permission excludes an array by any element: %j', async ({ field, condition, isIndexed }) => {
  const { node, state, client, ask } = await office(
    [{ verbs: ['read', 'write', 'delete'], paths: ['posts/*'], where: { [field]: condition } }],
    isIndexed ? { index: { 'posts/*': [field] } } : {},
  )
  const post = (blocked: unknown) => ({ blocked, acl: { blocked } })
  const posts = { listed: ['bob', 'ada'], named: 'ada', empty: [], others: ['bob'] }
  for (const [id, blocked] of Object.entries(posts)) await state.set(`posts/${id}`, post(blocked))
  const ada = client()
  const watch = ada.watch('posts/*')
  await expect.poll(() => names(watch.value)).toBe('others empty')
  expect(names(await ada.list('posts/*'))).toBe('others empty')
  expect(await ada.count('posts/*')).toMatchObject({
    count: 2,
    source: isIndexed ? 'index' : 'scan',
  })
  expect(await ada.get('posts/listed')).toBeNull()
  await expect(ada.patch('posts/listed', post([]))).rejects.toMatchObject({ status: 403 })
  await expect(ada.delete('posts/listed')).rejects.toMatchObject({ status: 403 })
  // A query takes an array as one value.
  const where = { [field]: { ne: 'bob' } }
  expect(names(await ada.list('posts/*', { where }))).toBe('others empty')

  const photo = await node.putFile(new Blob(['photo']))
  await state.patch('posts/listed', { photo })
  await ada.patch('posts/empty', { photo })
  expect(
    (await ask('GET', `_skerry/files/posts/empty?file=${photo.$file}&waitMs=200`)).text,
  ).not.toBe('photo')

  await state.patch('posts/others', post(['bob', 'ada']))
  await state.patch('posts/listed', post(['bob']))
  await expect.poll(() => names(watch.value)).toBe('empty listed')
})

test('a condition tests the stored field that a read filter hides', async () => {
  const read = (_path: string, entry: { data: unknown }) => ({ ...entry, data: { shown: true } })
  const { state, client } = await office([OWN], {
    filters: { 'visits/*': { read: read as never } },
  })
  const ada = client()
  const [all, one] = [ada.watch('visits/*'), ada.watch('visits/other')]
  expect(await ada.list('visits/*')).toMatchObject([{ index: 'own', data: { shown: true } }])
  expect((await ada.count('visits/*')).count).toBe(1)
  await expect.poll(() => [names(all.value), one.value]).toEqual(['own', null])
  await state.patch('visits/other', { carer: 'ada' })
  await state.patch('visits/own', { carer: 'bob' })
  await expect.poll(() => [names(all.value), one.value?.data]).toEqual(['other', { shown: true }])
})

test('a watch receives no changes to the entries of other users', async () => {
  const { state, client } = await office([OWN])
  const [ada, heard] = [client(), vi.fn()]
  ada.watch('visits/other', heard)
  const own = ada.watch('visits/*')
  await expect.poll(() => [names(own.value), heard.mock.calls.length]).toEqual(['own', 1])
  await state.patch('visits/other', { keySafe: 3 })
  await state.delete('visits/other')
  await state.delete('visits/own')
  await expect.poll(() => own.value).toEqual([])
  expect(heard).toHaveBeenCalledTimes(1)
})

test('a patch replaces nothing outside its fields', async () => {
  const { state, ask } = await office([OWN])
  const patch = async (body: unknown, headers = MERGE_PATCH, id = 'own') =>
    (await ask('PATCH', `visits/${id}`, body, headers)).status
  const before = await state.get('visits/own')
  for (const body of [{ carer: 'ada' }, { reports: {} }, { reports: [] }, '"text"', 'null'])
    expect(await patch(body), JSON.stringify(body)).toBe(403)
  for (const operation of [
    { op: 'move', from: '/keySafe', path: '/status' },
    { op: 'move', from: '/reports/bob', path: '/reports/ada' },
    { op: 'remove', path: '/reports' },
    { op: 'replace', path: '', value: { carer: 'ada' } },
  ])
    expect(await patch([operation], JSON_PATCH), JSON.stringify(operation)).toBe(403)
  // Beyond the limits of merging, a patch would count as a write of all reports.
  const many = Object.fromEntries(Array.from({ length: 9000 }, (_, at) => [`n${at}`, 1]))
  expect(await patch({ reports: { ada: many } })).toBe(403)
  expect(await state.get('visits/own')).toEqual(before)
  await state.set('visits/odd', { carer: 'ada', reports: 'closed' })
  expect(await patch({ reports: { ada: 'done' } }, MERGE_PATCH, 'odd')).toBe(403)
  expect(await patch({ status: null, reports: { ada: { text: 'done' } } })).toBe(200)
  expect(await patch([{ op: 'copy', from: '/keySafe', path: '/status' }], JSON_PATCH)).toBe(200)
})

test('a writer who may not read the entry learns nothing of it', async () => {
  const schema = { properties: { reports: { additionalProperties: { type: 'string' } } } }
  const { state, ask } = await office([OWN, LATE], { filters: { 'visits/*': { schema } } })
  await state.patch('visits/other', { formerCarers: ['ada'] })
  const patch = (id: string, body: unknown, headers = {}) =>
    ask('PATCH', `visits/${id}`, body, headers)
  for (const operation of [
    { op: 'test', path: '/keySafe', value: 2 },
    { op: 'copy', from: '/keySafe', path: '/reports/ada' },
  ])
    expect((await patch('other', [operation], JSON_PATCH)).status).toBe(403)
  const wrong = { reports: { ada: 5 } }
  expect((await patch('own', wrong)).text).toContain('SKERRY_SCHEMA_VIOLATED')
  expect((await patch('other', wrong)).text).toContain('which you may not read')
  const stale = { 'if-match': '"0"' }
  expect((await patch('own', { status: 1 }, stale)).text).toMatch(/exists with version \\"\w{24}/)
  expect((await patch('other', { reports: { ada: '' } }, stale)).text).not.toMatch(/[\da-f]{24}/)
  expect((await patch('other', { reports: { ada: 'late' } })).status).toBe(200)
})

test('a write-only permission without a condition lets no patch read past a conditional one', async () => {
  const { ask } = await office([
    { verbs: ['read'], paths, where: { carer: '{sub}' } },
    { verbs: ['write'], paths },
  ])
  const guess = async (id: string, value: number) =>
    (await ask('PATCH', `visits/${id}`, [{ op: 'test', path: '/keySafe', value }], JSON_PATCH))
      .status
  expect([await guess('own', 1), await guess('other', 2), await guess('absent', 2)]).toEqual([
    200, 403, 403,
  ])
})

test("a creation is authorized on the write filter's result, and a delete runs no afterWrite", async () => {
  const afterWrite = vi.fn()
  const write = (_path: string, data: unknown, { principal }: { principal?: string | undefined }) =>
    principal && { carer: principal, ...(data as object) }
  const permission: Permission = { verbs: ['write', 'delete'], paths, where: { carer: '{sub}' } }
  const filters = {
    'visits/*': {
      write: (...given: Parameters<typeof write>) => write(...given) || undefined,
      afterWrite,
    },
  }
  const { node, ask } = await office([permission], { filters })
  expect((await ask('POST', 'visits/*', {})).status).toBe(200)
  expect((await ask('POST', 'visits/*', { carer: 'bob' })).status).toBe(403)
  expect((await ask('POST', 'visits/new', {}, { 'if-match': '*' })).status).toBe(403)
  afterWrite.mockClear()
  expect(await deliver(node, permission, 'a', { kind: 'delete', data: '' })).toEqual(['written'])
  expect(afterWrite).not.toHaveBeenCalled()
})

function deliver(node: Server, permission: Permission, client: string, write: object) {
  const by = new Holder('ada', [permission], { subject: 'ada' })
  const stamp = node.store.time() + 1_000_000n
  return node.state.text
    .deliver(client.repeat(32), [{ path: 'visits/own', stamp, by, ...write } as never])
    .then((results) => results.map((each) => (typeof each === 'string' ? each : each.code)))
}

test('a delivery is authorized although it loses, but not again once it is written', async () => {
  const { node, state } = await office([OWN], { history: { 'visits/*': 5 } })
  const report = { kind: 'patch', data: '{"status":"done"}', stamp: node.store.time() + 1_000_000n }
  expect(await deliver(node, OWN, 'a', report)).toEqual(['written'])
  await state.set('visits/own', { carer: 'bob' })
  const { seq } = node.store
  expect(await deliver(node, OWN, 'a', report)).toEqual(['known'])
  expect(await deliver(node, OWN, 'b', { ...report, stamp: 5n })).toEqual(['SKERRY_FORBIDDEN'])
  expect(node.store.seq).toBe(seq)
})

test('a delivery is refused if its merged result is outside the permission', async () => {
  const permission: Permission = { verbs: ['write'], paths, where: { $or: [{ a: 1 }, { b: 1 }] } }
  const { node, state } = await office([permission])
  await state.set('visits/own', { a: 1, b: 1 })
  const stamp = node.store.time() + 1_000_000n
  await expect.poll(() => node.store.time() > stamp + 1_000_000n).toBe(true)
  await state.patch('visits/own', { b: 0 })
  const late = { kind: 'patch', data: '{"a":0,"b":1}', stamp }
  expect(await deliver(node, permission, 'a', late)).toEqual(['SKERRY_FORBIDDEN'])
})

test('a patch does not overrule a future-dated reassignment that it cannot see', async () => {
  const { node, ask } = await office([OWN])
  const updated = node.store.time() + 3_600_000_000_000n
  const entry = {
    path: 'visits/own',
    created: 1n,
    updated,
    origin: 'fast',
    data: '{"carer":"bob"}',
  }
  await node.store.merge([entry], { peer: 'fast' })
  expect((await ask('GET', 'visits/own')).status).toBe(200)
  expect((await ask('PATCH', 'visits/own', { status: 'done' })).status).toBe(403)
})

test('files follow the current version of a readable entry', async () => {
  const { node, state, ask } = await office([OWN], { history: { 'visits/*': 5 } })
  const [earlier, plan, secret] = await Promise.all(
    ['earlier', 'plan', 'secret'].map((text) => node.putFile(new Blob([text]))),
  )
  await state.patch('visits/own', { plan: earlier })
  await state.patch('visits/own', { plan })
  await state.patch('visits/other', { plan: secret })
  await state.set('visits/next', { carer: 'ada' })
  const download = (id: string, { $file }: { $file: string }) =>
    ask('GET', `_skerry/files/visits/${id}?file=${$file}&waitMs=0`)
  await expect.poll(async () => (await download('own', plan!)).text).toBe('plan')
  expect((await download('own', earlier!)).status).toBe(404)
  expect((await download('other', secret!)).status).toBe(404)
  // An upload does not confirm the guess that a hidden entry has a file.
  const probe = `_skerry/files?path=visits/other&file=${secret!.$file}&size=6`
  expect(JSON.parse((await ask('POST', probe, '')).text)).toMatchObject({ complete: false })
  await ask('PATCH', 'visits/next', { reports: { ada: { secret, plan } } })
  await expect.poll(async () => (await download('next', plan!)).text).toBe('plan')
  expect((await download('next', secret!)).text).not.toBe('secret')
})

test('anonymous permissions take conditions, and a refusal asks for a token', async () => {
  const anonymous = [{ verbs: ['read', 'write'], paths, where: { keySafe: 2 } }]
  const { node, client } = await office([OWN], {}, { anonymous })
  expect(names(await connected(node.url).list('visits/*'))).toBe('other')
  expect(names(await client().list('visits/*'))).toBe('other own')
  expect((await fetch(`${node.url}/visits/own`, { method: 'PATCH', body: '{}' })).status).toBe(401)
})

test.each([
  [{ 'visits/*': ['carer'] }, 'index', 0],
  [{}, 'scan', 1],
])(
  'the log lists the fields of a permission that lack an index: %j',
  async (index, source, times) => {
    const warn = vi.fn()
    const logger = { warn, info: vi.fn(), error: vi.fn(), debug: vi.fn() }
    const ada = (await office([OWN], { index, logger })).client()
    for (const limit of [1, 2]) expect((await ada.list('visits/*', { limit })).source).toBe(source)
    const named = warn.mock.calls.filter(
      ([about]) => (about as { fields?: string[] }).fields?.[0] === 'carer',
    )
    expect(named).toHaveLength(times)
  },
)

test('a refusal by fields names the field, but not for a hidden or missing entry', async () => {
  const { ask } = await office([OWN, { ...OWN, fields: ['note'] }])
  const refusal = async (id: string, body: object) =>
    (await ask('PATCH', `visits/${id}`, body, MERGE_PATCH)).text.replace(id, '')
  expect(await refusal('own', { status: 1, note: 1, keySafe: { code: 1 } })).toContain("'keySafe'")
  expect(await refusal('own', { reports: { ada: 1, bob: 1 } })).toContain("'reports.bob'")
  expect(await refusal('own', { status: 1, note: 1 })).toContain("'note'")
  expect(await refusal('other', { keySafe: 1 })).toBe(await refusal('absent', { keySafe: 1 }))
})

test('a queued delete is overruled for a missing or hidden entry, and refused for a visible one', async () => {
  const permissions: Permission[] = [
    { verbs: ['delete'], paths, where: { carer: '{sub}' } },
    { verbs: ['read'], paths, where: { pool: true } },
  ]
  const { node, state, ask, client } = await office(permissions, {
    history: { 'visits/*': 5 },
    filters: { 'visits/filtered': { read: () => undefined } },
  })
  for (const id of ['pool', 'filtered', 'deleted']) await state.set(`visits/${id}`, { pool: true })
  await state.delete('visits/deleted')
  const before = [node.store.seq, await state.history('visits/other')]
  const [phone, direct] = [connected(node.url, { token: TOKEN, offline: true }), client()]
  await phone.sync.caughtUp()
  const absent = ['absent', 'deleted', 'other', 'filtered'].map((id) => `visits/${id}`)
  for (const path of absent) {
    await phone.delete(path)
    expect((await ask('DELETE', path)).status).toBe(403)
    await expect(direct.delete(path)).rejects.toMatchObject({ status: 403 })
  }
  await phone.sync.caughtUp()
  expect(phone.sync.state.overruled.map(({ write }) => write.path)).toEqual(absent)
  for (const path of ['visits/pool', 'notes/absent'])
    await expect(phone.delete(path)).rejects.toMatchObject({ status: 403 })
  expect([node.store.seq, await state.history('visits/other')]).toEqual(before)
})

test('a queued delete of a hidden entry stays refused for a client that does not send ifExists', async () => {
  const { node } = await office([{ verbs: ['delete'], paths, where: { carer: '{sub}' } }])
  class WithoutIfExists extends WebSocket {
    override send(text: string): void {
      super.send(text.replace('"ifExists":true', '"ifExists":false'))
    }
  }
  const phone = connected(node.url, { token: TOKEN, offline: true, WebSocket: WithoutIfExists })
  await phone.sync.caughtUp()
  await expect(phone.delete('visits/other')).rejects.toMatchObject({ status: 403 })
})
