import { describe, expect, test } from 'vitest'
import type { Filters, Server, ServerOptions } from '../../../src/index.ts'
import { failure, runningNode } from '../../server/running.ts'

const keys = ['users/*', 'notes/*']

const filters: Filters = {
  'users/*': {
    read: (_path, entry) => ({ data: { ...(entry.data as object), password: undefined } }),
  },
  'notes/*': {
    schema: { type: 'object', required: ['text'] },
    write: (_path, data: object) => ({ ...data, checked: true }),
  },
  'notes/protected': {
    delete: () => {
      throw new Error('it stays')
    },
  },
}

async function guarded(options: ServerOptions = {}): Promise<Server> {
  const server = await runningNode({ keys, filters, ...options })
  await server.store.write([
    { path: 'users/ada', decide: () => '{"name":"Ada","password":"x1"}' },
    { path: 'notes/protected', decide: () => '{"text":"stay"}' },
  ])
  return server
}

const later = () => (BigInt(Date.now()) + 1000n) * 1_000_000n
const posted = (data: string) => `{"created":${later()},"updated":0,"data":${data}}`
const text = async ({ store }: Server, path: string) => (await store.read(path))?.data

describe('the pivot protocol bypasses no filter, schema or static option', () => {
  test('fields that a filter hides are not read', async () => {
    const { url } = await guarded()
    for (const target of ['users/*', 'users/ada']) {
      const answer = await fetch(`${url}/_pivot/pivot/${target}`)
      expect(await failure(answer)).toEqual({ status: 403, code: 'SKERRY_NODE_UNPROVEN' })
    }
  })

  test('data that a schema refuses is not stored, and filters change the rest', async () => {
    const server = await guarded()
    const post = (data: string) =>
      fetch(`${server.url}/_pivot/pivot/notes/1`, { method: 'POST', body: posted(data) })
    expect(await failure(await post('{"no":"text"}'))).toEqual({
      status: 400,
      code: 'SKERRY_SCHEMA_VIOLATED',
    })
    expect(await text(server, 'notes/1')).toBeUndefined()
    expect((await post('{"text":"a"}')).status).toBe(200)
    expect(await text(server, 'notes/1')).toBe('{"text":"a","checked":true}')
  })

  test('an entry that a filter protects is not deleted', async () => {
    const server = await guarded()
    const target = `${server.url}/_pivot/pivot/notes/protected/${later()}`
    expect(await failure(await fetch(target, { method: 'DELETE' }))).toEqual({
      status: 400,
      code: 'SKERRY_FILTER_REFUSED',
    })
    expect(await text(server, 'notes/protected')).toBe('{"text":"stay"}')
  })

  test('nodes at listed addresses get and send data as it is stored', async () => {
    const server = await guarded({ allowUnsigned: ['127.0.0.0/8'] })
    const read = await fetch(`${server.url}/_pivot/pivot/users/*`)
    expect(await read.text()).toContain('"password":"x1"')
    const target = `${server.url}/_pivot/pivot/notes/1`
    expect((await fetch(target, { method: 'POST', body: posted('{}') })).status).toBe(200)
    expect(await text(server, 'notes/1')).toBe('{}')
  })

  test('a static node neither sends nor accepts data', async () => {
    const server = await guarded({ static: true, filters: { 'notes/*': { open: true } } })
    const ways = [
      ['GET', '_pivot/pivot/users/*'],
      ['POST', '_pivot/pivot/users/eve', posted('{}')],
      ['DELETE', `_pivot/pivot/users/ada/${later()}`],
      ['GET', '_skerry/export'],
      ['GET', '_skerry/backup'],
      ['POST', '_skerry/import', `{"path":"users/eve","created":1,"updated":0,"data":1}`],
    ] as const
    for (const [method, path, body] of ways) {
      const answer = await fetch(`${server.url}/${path}`, { method, ...(body && { body }) })
      expect([path, answer.status]).toEqual([path, 403])
    }
    expect(await text(server, 'users/eve')).toBeUndefined()
    expect((await fetch(`${server.url}/_pivot/pivot/notes/*`)).status).toBe(200)
  })

  test('a static node accepts links only from listed nodes', async () => {
    const options = { static: true, filters: {} }
    const [closed, open] = [
      await guarded(options),
      await guarded({ ...options, allowUnsigned: ['127.0.0.0/8'] }),
    ]
    const stranger = await runningNode({ leader: closed.url })
    await expect
      .poll(() => JSON.stringify(stranger.status().sync.waiting))
      .toContain('Unexpected server response: 403')
    expect(await text(stranger, 'users/ada')).toBeUndefined()
    const node = await runningNode({ leader: open.url })
    await expect.poll(() => text(node, 'users/ada')).toContain('x1')
  })
})

test('strangers get no news of keys with a filter', async () => {
  const filters = { 'users/*': { read: () => undefined } }
  const server = await runningNode({ keys: ['users/*'], filters })
  await server.store.write([{ path: 'users/ada', decide: () => '1' }])
  const answer = await fetch(`${server.url}/_pivot/activity/users`)
  expect(await failure(answer)).toEqual({ status: 403, code: 'SKERRY_NODE_UNPROVEN' })
})
