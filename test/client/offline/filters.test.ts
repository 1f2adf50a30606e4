import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction, runAction } from '../../../src/client.ts'
import type { Filters, ServerOptions } from '../../../src/index.ts'
import { runningNode } from '../../server/running.ts'
import { connected, untilOnline } from '../connected.ts'
import { tablet } from './tablet.ts'

const REFUSED = { code: 'SKERRY_FILTER_REFUSED', status: 400 }

function no(): never {
  throw new Error('not this one')
}

/** A node and a client whose every write is a timestamped delivery. */
async function delivering(filters: Filters, options: ServerOptions = {}) {
  const server = await runningNode({ filters, ...options })
  const client = connected(server.url, { offline: true })
  await untilOnline(client)
  return { server, client }
}

test('a delivered write goes through write filters and schemas, under its own timestamp', async () => {
  const told: string[] = []
  const { server, client } = await delivering({
    'log/*': { write: (_path, line: unknown) => ({ line }), afterWrite: (path) => told.push(path) },
    'log/closed': { write: no },
    'users/*': { schema: { required: ['name'], properties: { name: { type: 'string' } } } },
  })
  expect((await client.set('log/a', 'x')).outcome).toBe('written')
  expect(await server.state.text.get('log/a')).toMatchObject({
    data: '{"line":"x"}',
    origin: expect.stringMatching(/^client\./) as string,
  })
  await expect(client.set('log/closed', 'x')).rejects.toMatchObject(REFUSED)
  await expect(client.set('users/ada', { age: 36 })).rejects.toMatchObject({
    code: 'SKERRY_SCHEMA_VIOLATED',
  })
  expect((await client.set('users/ada', { name: 'Ada' })).outcome).toBe('written')
  await expect(client.patch('users/ada', { name: null })).rejects.toMatchObject({
    code: 'SKERRY_SCHEMA_VIOLATED',
  })
  expect(told).toEqual(['log/a'])
  expect(await server.state.text.keys()).toEqual(['log/a', 'users/ada'])
})

test('a delete filter refuses a delivered delete, and a glob delete entirely', async () => {
  const { server, client } = await delivering({ 'box/kept': { delete: no } })
  for (const name of ['a', 'kept', 'z']) await server.state.text.set(`box/${name}`, '1')
  // A delete is sure to be newer than a write of the same moment only if the client has read that write.
  await client.list('box/*')
  await expect(client.delete('box/kept')).rejects.toMatchObject(REFUSED)
  await expect(client.delete('box/*')).rejects.toMatchObject(REFUSED)
  expect(await server.state.text.list('box/*')).toHaveLength(3)
  await client.delete('box/a')
  expect(await server.state.text.keys()).toEqual(['box/kept', 'box/z'])
})

test('a static node refuses a delivery to a path that no filter opens', async () => {
  const { server, client } = await delivering({ 'open/*': { open: true } }, { static: true })
  const closed = { code: 'SKERRY_ROUTE_CLOSED', status: 403 }
  await expect(client.set('shut/a', 1)).rejects.toMatchObject(closed)
  await expect(client.delete('shut/*')).rejects.toMatchObject(closed)
  expect((await client.set('open/a', 1)).outcome).toBe('written')
  expect((await server.store.list('**')).entries.map(({ path }) => path)).toEqual(['open/a'])
})

test('a late batch whose merge breaks a schema stays on its device, until the entry fits it', async () => {
  const schema = z.object({ from: z.int(), to: z.int() }).refine(({ from, to }) => from <= to)
  const server = await runningNode({ filters: { 'bookings/*': { schema } } })
  await server.state.set('bookings/1', { from: 1, to: 9 })
  const device = tablet({ keep: ['bookings/*'] })
  await device.visit(server)
  const offline = await device.start()
  await offline.batch([
    { op: 'set', path: 'bookings/2', data: { from: 1, to: 2 } },
    { op: 'patch', path: 'bookings/1', data: { from: 7, to: 12 } },
  ])
  const { created } = (await offline.get('bookings/2'))!
  await expect.poll(() => server.store.nextStamp() > created + 1000n).toBe(true)
  await server.state.patch('bookings/1', { to: 3 })

  const { sync } = await device.visit(server)
  await expect
    .poll(() => sync.state.refused)
    .toMatchObject([{ error: { code: 'SKERRY_SCHEMA_VIOLATED' } }])
  expect(await server.state.list('bookings/*')).toMatchObject([{ data: { from: 1, to: 3 } }])
  await server.state.patch('bookings/1', { to: 8 })
  await sync.retry()
  await expect.poll(() => server.state.keys('bookings/*')).toHaveLength(2)
  expect((await server.state.get('bookings/1'))!.data).toEqual({ from: 7, to: 8 })
})

test("an action gets its schema's output once, on the device and on the node", async () => {
  const tip = defineAction()({
    schema: z.object({ euros: z.string().transform((text) => Number(text) * 100) }),
    run: (_read, { euros }) => [{ op: 'set', path: 'tips/1', data: { cents: euros } }],
  })
  const server = await runningNode({ actions: { 'tip/*': tip } })
  const device = tablet({ keep: ['tips/*'] })
  await device.visit(server)
  const offline = await device.start()
  await runAction(offline, 'tip/*', tip, { euros: '2' })
  expect((await offline.get('tips/1'))!.data).toEqual({ cents: 200 })
  await device.visit(server)
  await expect.poll(async () => (await server.state.get('tips/1'))?.data).toEqual({ cents: 200 })
})
