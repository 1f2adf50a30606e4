import { writeFile } from 'node:fs/promises'
import { get, type IncomingMessage } from 'node:http'
import { json } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { Client } from '../server/client.ts'
import { directory } from '../server/directory.ts'
import { failure, runningNode, sharedNode } from '../server/running.ts'

interface Keys {
  readonly keys: string[]
  readonly total: number
}

test('pages of keys are exact: together they have every path once, in order', async () => {
  const {
    url,
    state: { text: state },
  } = await runningNode()
  const paths = Array.from({ length: 120 }, (_, n) => `box/${String(n).padStart(3, '0')}`)
  for (const path of paths) await state.set(path, '1')
  const page = async (query: string) =>
    (await (await fetch(`${url}/?api=keys${query}`)).json()) as Keys
  expect(await page('')).toEqual({
    keys: paths.slice(0, 50),
    total: 120,
    page: 1,
    limit: 50,
    filter: '',
  })
  const all = [await page('&page=1'), await page('&page=2'), await page('&page=3')]
  expect(all.flatMap(({ keys }) => keys)).toEqual(paths)
  expect(await page('&page=4')).toMatchObject({ keys: [], total: 120 })
  expect(await page('&limit=500')).toMatchObject({ keys: paths, limit: 500 })
  expect(await page('&limit=501')).toMatchObject({ limit: 500 })
  expect(await page('&filter=box/*&limit=1')).toMatchObject({ keys: ['box/000'], total: 120 })
  expect(await page('&filter=*')).toMatchObject({ keys: [], total: 0 })
  expect(await page('&filter=x/01')).toMatchObject({ total: 10 })
  expect(await page('&filter=nowhere')).toMatchObject({ keys: [], total: 0 })
})

const emptyNode = sharedNode()

test.each([
  ['api=keys&page=0', 'SKERRY_RANGE_INVALID'],
  ['api=keys&page=-1', 'SKERRY_RANGE_INVALID'],
  ['api=keys&page=x', 'SKERRY_RANGE_INVALID'],
  ['api=keys&limit=0', 'SKERRY_RANGE_INVALID'],
  ['api=keys&limit=1e3', 'SKERRY_RANGE_INVALID'],
  ['api=keys&filter=a//*', 'SKERRY_PATH_INVALID'],
  ['api=toString', 'SKERRY_REQUEST_INVALID'],
  ['api=', 'SKERRY_REQUEST_INVALID'],
])('GET /?%s is refused', async (query, code) => {
  const { url } = emptyNode()
  expect(await failure(await fetch(`${url}/?${query}`))).toEqual({ status: 400, code })
})

test('the node, what is watched, and the links have pages', async () => {
  const { url, id } = await runningNode()
  const list = await Client.open(url, 'box/*')
  await list.watcher.frames(1)
  const get = async (name: string) => (await fetch(`${url}/?api=${name}`)).json()
  expect(await get('info')).toMatchObject({ id, url, sockets: 1 })
  expect(await get('state')).toEqual([{ pattern: 'box/*', subscribers: 1 }])
  expect(await get('pivot')).toMatchObject({ nodeId: id, links: [] })
})

test('the page of filters shows all that each is made of, limits and ttl included', async () => {
  const limit = { count: 3, maxAgeMs: 60_000, keep: 'oldest' } as const
  const filters = {
    'log/*': { limit },
    'seats/*': { limit: { countOf: () => 4, cleanupIntervalMs: 50 }, write: () => undefined },
    'sessions/*': { ttlMs: 1000, schema: { type: 'object' } },
  }
  const { url } = await runningNode({ filters })
  expect(await (await fetch(`${url}/?api=filters`)).json()).toEqual([
    { pattern: 'log/*', verbs: [], hooks: [], limit },
    {
      ...{ pattern: 'seats/*', verbs: ['write'], hooks: ['write'] },
      limit: { countOf: true, cleanupIntervalMs: 50 },
    },
    {
      ...{ pattern: 'sessions/*', verbs: ['write'], hooks: [] },
      ...{ schema: { type: 'object' }, ttlMs: 1000 },
    },
  ])
})

test('a user who may read some paths is shown those, and nothing of the node', async () => {
  const tokenFile = `${await directory()}/tokens.json`
  const token = 'ada-0123456789abcdef'
  const permissions = [{ verbs: ['read'], paths: ['users/*'] }]
  await writeFile(
    tokenFile,
    JSON.stringify({ tokens: [{ name: 'ada', token, rights: permissions }] }),
  )
  const {
    url,
    state: { text: state },
  } = await runningNode({ tokenFile, filters: { 'users/*': { schema: { type: 'number' } } } })
  for (const path of ['users/1', 'secrets/1', 'users/1/deep']) await state.set(path, '1')
  const get = (query: string, headers = {}) => fetch(`${url}/?api=${query}`, { headers })
  const headers = { authorization: `Bearer ${token}` }
  expect(await (await get('keys', headers)).json()).toMatchObject({ keys: ['users/1'], total: 1 })
  expect(await (await get('found', headers)).json()).toEqual({
    found: [{ path: 'users/1', text: '1', stamp: String((await state.get('users/1'))!.created) }],
  })
  expect(await (await get('members&path=users/1', headers)).json()).toEqual({ counts: [] })
  expect((await get('members&path=secrets/1', headers)).status).toBe(403)
  expect(await (await get('rights', headers)).json()).toEqual({
    name: 'ada',
    rights: { read: ['users/*'], write: [], delete: [], monitor: [], admin: [] },
  })
  for (const name of ['keys', 'rights', 'info', 'state', 'pivot']) {
    expect((await get(name)).status).toBe(401)
    if (name === 'rights') continue
    if (name !== 'keys') expect((await get(name, headers)).status).toBe(403)
  }
})

test('browsed entries come in groups with counts, and with the beginning of each value', async () => {
  const { url, state } = await runningNode()
  for (const path of ['users/1', 'users/2', 'settings']) await state.text.set(path, '{"n":1.10}')
  await state.text.set('users/long', JSON.stringify('x'.repeat(5000)))
  const browse = async (query: string): Promise<unknown> =>
    (await fetch(`${url}/?api=browse${query}`)).json()
  const line = { characters: 10, text: '{"n":1.10}', changedMs: expect.any(Number) as number }
  expect(await browse('&filter=s/&limit=2')).toEqual({
    groups: [
      { name: 'settings', count: 1 },
      { name: 'users', count: 3 },
    ],
    ...{ groupCount: 2, held: 4 },
    entries: [
      { path: 'users/1', ...line },
      { path: 'users/2', ...line },
    ],
    ...{ total: 3, page: 1, limit: 2 },
  })
  expect(await browse('&group=settings')).toMatchObject({ total: 1 })
  expect(await browse('&group=users&filter=s')).toMatchObject({ total: 3 })
  expect(await browse('&group=settings&filter=users/*')).toMatchObject({ total: 0 })
  const { entries } = (await browse('&filter=long')) as { entries: { text: string }[] }
  expect(entries).toMatchObject([{ characters: 5002 }])
  expect(entries[0]!.text).toHaveLength(1000)
})

test('of a page with large values the first ones are read, and the others named', async () => {
  const { url, state } = await runningNode()
  const large = JSON.stringify('x'.repeat(9_000_000))
  for (const path of ['a', 'b', 'c']) await state.text.set(path, large)
  const { entries } = (await (await fetch(`${url}/?api=browse`)).json()) as { entries: object[] }
  expect(entries).toMatchObject([{ characters: 9_000_002 }, { characters: 9_000_002 }, {}])
  expect(entries[2]).toEqual({ path: 'c', unread: true })
})

test('recent deletes are listed newest first with their restorable values, for users who may read them', async () => {
  const tokenFile = `${await directory()}/tokens.json`
  const token = 'ada-0123456789abcdef'
  const permissions = [{ verbs: ['read', 'history'], paths: ['docs/*'] }]
  await writeFile(
    tokenFile,
    JSON.stringify({ tokens: [{ name: 'ada', token, rights: permissions }] }),
  )
  const history = { 'docs/*': 2 }
  const filters = { 'docs/secret': { read: () => undefined } }
  const { url, id, state } = await runningNode({ tokenFile, history, filters })
  const paths = ['docs/a', 'docs/back', 'docs/secret', 'loose/a', 'docs/b']
  for (const path of paths) await state.text.set(path, '"held"')
  for (const path of paths) await state.text.delete(path)
  await state.text.set('docs/back', '1')
  const headers = { authorization: `Bearer ${token}` }
  const deletes = (await (await fetch(`${url}/?api=deletes`, { headers })).json()) as {
    path: string
    version: string
  }[]
  expect(deletes).toMatchObject([
    { path: 'docs/b', by: id },
    { path: 'docs/a', by: id },
  ])
  await state.text.restore('docs/b', deletes[0]!.version)
  expect((await state.text.get('docs/b'))?.data).toBe('"held"')
  const loose = (await state.text.deletes(9)).find(({ path }) => path === 'loose/a')
  expect(loose).toMatchObject({ version: undefined })
})

test('an absolute target without a path asks for the front route', async () => {
  const { url, state } = await runningNode()
  await state.set('a', 1)
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    get(url, { path: `${url}?api=keys`, agent: false }, resolve).on('error', reject)
  })
  expect(answer.statusCode).toBe(200)
  expect(await json(answer)).toMatchObject({ keys: ['a'] })
})

test('the main page is there', async () => {
  const { url } = await runningNode()
  const response = await fetch(url)
  expect(response.status).toBe(200)
  expect(response.headers.get('content-type')).toBe('text/html; charset=utf-8')
  expect(await response.text()).toMatch(/<(h1|title)>Skerry<\/\1>/)
})

test('a download beyond its limit is refused, and not cut short', async () => {
  const { url, state } = await runningNode()
  for (let n = 0; n < 9; n++) await state.set(`big/${n}`, 'x'.repeat(1_000_000))
  expect(await failure(await fetch(`${url}/?api=found`))).toMatchObject({
    code: 'SKERRY_REQUEST_INVALID',
  })
})
