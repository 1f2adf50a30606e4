import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { tokenFileWith } from '../features/users/fleet.ts'
import type { ServerOptions } from '../../src/index.ts'
import { tokenOf } from '../features/files/scene.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'
import { DATA, PATH, request, WAYS, type Writing } from './writing.ts'

// Each way to write is charged to its caller's quota.

const EXCEEDED = '"code":"SKERRY_QUOTA_EXCEEDED"'
const STOCK = { verbs: ['read', 'write', 'delete', 'admin'], paths: ['stock/*', 'count/*'] }
const HASH = createHash('sha256').update(DATA).digest('hex')

/** The ways that `WAYS` leaves out, since they keep other rules than ordinary writes. */
const FURTHER_WAYS: typeof WAYS = {
  'POST /_skerry/import': request(
    'POST',
    '/_skerry/import?key=stock/*',
    (data) => `{"path":"stock/new","created":1,"updated":0,"data":${data}}`,
  ),
  'POST /_pivot/pivot/*': request(
    'POST',
    '/_pivot/pivot/stock/posted',
    (data) => `{"created":1,"updated":0,"index":"posted","path":"stock/posted","data":${data}}`,
  ),
  'POST /*: call': request('POST', '/count/*'),
  'push: call': ({ caller, socket, data }) =>
    caller.tell('push', '_skerry/call/count/*', data, socket),
  'deliver: call': ({ node, caller, socket, data }) => {
    const stamp = node.store.time() + 1_000_000n
    const call = `{"kind":"set","path":"_skerry/call/count/${stamp}","stamp":${stamp},"data":${data}}`
    return caller.tell('deliver', '', `[${call}]`, socket)
  },
  'POST /_skerry/files: whole': request('POST', '/_skerry/files'),
  'POST /_skerry/files: piece': request(
    'POST',
    `/_skerry/files?file=${HASH}&size=${DATA.length + 1}`,
  ),
}

const set = WAYS['set']!
const ALL_WAYS = Object.entries({ ...WAYS, ...FURTHER_WAYS })

async function shop(quota: ServerOptions['quota'], options: ServerOptions = {}) {
  const users = Object.fromEntries(ALL_WAYS.map((_, at) => [`user${at}`, [STOCK]]))
  const tokenFile = await tokenFileOf({
    ...users,
    operator: [{ verbs: ['read', 'write', 'admin'] }],
    follower: [{ verbs: ['read', 'write'] }, { verbs: ['admin'], paths: ['link'] }],
  })
  const given = { tokenFile, quota, history: { '**': 1 }, keys: ['stock/*'] }
  const node = await runningNode({
    ...given,
    actions: { 'count/*': { run: () => [] } },
    ...options,
  })
  const prepare = async (name: string): Promise<Writing> => {
    for (const data of [DATA, '{"count":0}'])
      await node.store.write([{ path: PATH, decide: () => data }])
    const caller = new Caller(node, name)
    return {
      node,
      caller,
      socket: (await caller.open('/_skerry/live?protocol=2')).socket,
      data: DATA,
    }
  }
  return { node, prepare, quota: node.state.text.parts.quota! }
}

test('each way to write is charged, and waits once the quota is used up; deletes are free', async () => {
  const { node, prepare, quota } = await shop({ bytesPerDay: 500, fileBytesPerDay: 1 })
  for (const [at, [name, write]] of ALL_WAYS.entries()) {
    const user = `user${at}`
    expect.soft(await write(await prepare(user)), name).not.toContain('SKERRY_')
    const { writes = 0, fileBytes = 0 } = quota.useOf(user) ?? {}
    const isDelete = name.endsWith('delete')
    const isFile = name.includes('/files')
    expect.soft([writes, fileBytes], name).toEqual([isDelete || isFile ? 0 : 1, isFile ? 4107 : 0])
    if (isDelete) await set(await prepare(user))
    const again = await prepare(user)
    const { seq } = node.store
    const answer = await write(again)
    expect
      .soft([answer.includes(EXCEEDED), node.store.seq === seq], name)
      .toEqual([!isDelete, !isDelete])
  }
})

test('operators, links, callers without a token and the process itself have no quota', async () => {
  const { node, prepare } = await shop({ bytesPerDay: 1 })
  const { path: tokenFile } = await tokenFileWith({ anonymous: [{ verbs: ['write'] }] })
  const open = await runningNode({ tokenFile, quota: { bytesPerDay: 1 } })
  for (const round of [1, 2]) {
    for (const name of ['operator', 'follower'])
      expect(await set(await prepare(name))).not.toContain('SKERRY_')
    await node.state.set(PATH, round)
    expect((await fetch(`${open.url}/a`, { method: 'POST', body: DATA })).status).toBe(200)
  }
})

test('a user at the limit is told how long to wait, and the operator who it is', async () => {
  const { node, prepare } = await shop({ bytesPerDay: 1000 })
  await set(await prepare('user0'))
  expect(node.status().fleet[0]!.findings).toEqual([])
  const headers = { authorization: `Bearer ${tokenOf('user0')}` }
  const answer = await fetch(`${node.url}/${PATH}`, { method: 'POST', headers, body: DATA })
  // The debt of 20 bytes is paid off in a fiftieth of a day.
  expect([answer.status, Number(answer.headers.get('retry-after'))]).toEqual([
    429,
    expect.closeTo(1700, -3),
  ])
  expect(await answer.text()).toContain('1000 bytes a day (bytesPerDay)')
  expect(await set(await prepare('user1'))).not.toContain('SKERRY_')
  expect(node.status().fleet[0]!.findings).toMatchObject([
    {
      kind: 'quota',
      urgency: 'later',
      says: expect.stringContaining('user0 (bytesPerDay).') as string,
    },
  ])
  const metrics = await node.metrics.metrics()
  expect(metrics).toContain('\nskerry_quota_delays_total 1\n')
  expect(metrics).toContain('\nskerry_quota_limited_users 1\n')
})

test("a pivot peer's deletes can't leave tombstones without end", async () => {
  const { node, quota } = await shop({ bytesPerDay: 1 })
  const caller = new Caller(node, 'user0')
  quota
    .allowanceOf({ name: 'user0', authenticated: true, may: () => false })!
    .charge({ records: 999.5 })
  expect(await caller.ask('DELETE', '/_pivot/pivot/stock/a/5')).toBe('')
  expect(await caller.ask('DELETE', '/_pivot/pivot/stock/b/5')).toContain(EXCEEDED)
})

test('files have their own quota, and 0 refuses them for good', async () => {
  const none = await shop({ fileBytesPerDay: 0 })
  for (const way of ['whole', 'piece'])
    expect(
      await FURTHER_WAYS[`POST /_skerry/files: ${way}`]!(await none.prepare('user0')),
    ).toContain('SKERRY_UPLOADS_FORBIDDEN')

  const { node, prepare, quota } = await shop(
    { bytesPerDay: 5000, fileBytesPerDay: 1e6 },
    { memory: false, data: await directory() },
  )
  const upload = (user: string, body: RequestInit['body']) =>
    fetch(`${node.url}/_skerry/files`, {
      method: 'POST',
      headers: { authorization: `Bearer ${tokenOf(user)}` },
      body,
      duplex: 'half',
    })
  const large = new Blob([new Uint8Array(5e6)])
  // With or without a declared length, an upload ends at the quota, and leaves nothing to pay for.
  for (const body of [large, large.stream()]) expect((await upload('user0', body)).status).toBe(429)
  expect(quota.useOf('user0')).toMatchObject({ fileBytes: 0 })
  expect((await upload('user0', large.slice(0, 1e6))).status).toBe(200)
  expect((await upload('user0', 'more')).status).toBe(429)
  expect(await set(await prepare('user0'))).not.toContain('SKERRY_')
})

test("a file that is here can't be attached to paths without end", async () => {
  const { node, quota } = await shop({ bytesPerDay: 1 })
  const caller = new Caller(node, 'user0')
  await caller.ask('POST', '/_skerry/files', DATA)
  quota
    .allowanceOf({ name: 'user0', authenticated: true, may: () => false })!
    .charge({ records: 998.5 })
  const attach = (paths: string) =>
    caller.ask('POST', `/_skerry/files?file=${HASH}&size=${DATA.length}&${paths}`, '')
  // Only the last piece of an upload attaches its file.
  const unfinished = `/_skerry/files?file=${'0'.repeat(64)}&size=9&path=stock/a&path=stock/b`
  expect(await caller.ask('POST', unfinished, 'a')).toContain('"complete":false')
  expect(await attach('path=stock/a&path=stock/b')).toContain('"complete":true')
  expect(await attach('path=stock/c')).toContain(EXCEEDED)
})
