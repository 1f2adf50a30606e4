import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { defineAction, defineModel, isFileReference } from '../../../src/client.ts'
import { defineRoles } from '../../../src/index.ts'
import { startTestNode } from '../../../src/testing.ts'
import { connected } from '../connected.ts'
import { NOWHERE } from '../offline/tablet.ts'

const VIOLATED = { code: 'SKERRY_SCHEMA_VIOLATED', status: 400 }
const MISTAKEN = { code: 'SKERRY_CALL_MISTAKEN' }

const Job = z.object({
  title: z.string().min(1),
  state: z.enum(['todo', 'done']),
  owner: z.string().nullable(),
  photo: z.custom(isFileReference).optional(),
})
const JOB = { title: 'Logo', state: 'todo', owner: 'ada' } as const

/** Starts a node with a model in JavaScript, and cuts off Ada's device once it has the job. */
async function offlineWith(declared: object, options: object = {}, cast: object = {}) {
  const model = defineModel<unknown>({
    'jobs/*': { schema: Job, keep: true, ...declared },
  })
  const world = await startTestNode({ model, ...options }, { users: { ada: [] }, ...cast })
  onTestFinished(() => world.close())
  const { ada } = world.users
  const stored = async (id: number) => (await world.state.get(`jobs/${id}`))?.data
  await world.state.set('jobs/1', JOB)
  await ada.disconnect()
  return { ...world, ada, stored }
}

test('a device refuses a write that breaks its schema, and queues the later ones in order', async () => {
  const { ada, stored } = await offlineWith({})
  const { client } = ada
  const writes = [
    client.set('jobs/2', { ...JOB, title: '' }),
    client.push('jobs/*', { ...JOB, photo: { $file: 'x' } }),
    client.patch('jobs/1', { title: null }),
    client.batch([
      { op: 'set', path: 'jobs/3', data: JOB },
      { op: 'patch', path: 'jobs/1', data: { state: 'doen' } },
    ]),
  ]
  const later = client.patch('jobs/1', { state: 'done' })
  for (const [at, field] of ['title', 'photo', 'title', 'state'].entries())
    await expect(writes[at]).rejects.toMatchObject({ ...VIOLATED, issues: [{ path: [field] }] })
  await later
  expect(client.sync.state.pending).toBe(1)
  await ada.reconnect()
  expect([await stored(1), await stored(3)]).toEqual([{ ...JOB, state: 'done' }, undefined])
})

test('a patch stores null in a nullable field on the device as on the node', async () => {
  const { ada, stored } = await offlineWith({})
  await ada.client.patch('jobs/1', { owner: null, photo: null })
  const cleared = { ...JOB, owner: null }
  expect((await ada.client.get('jobs/1'))?.data).toEqual(cleared)
  await ada.reload()
  expect((await ada.client.get('jobs/1'))?.data).toEqual(cleared)
  await ada.reconnect()
  expect(await stored(1)).toEqual(cleared)
})

test('a patch with null corrects a refused creation', async () => {
  const { ada, stored } = await offlineWith({ unique: ['owner'] })
  await ada.client.set('jobs/2', JOB)
  await ada.reconnect()
  expect(ada.client.sync.state.refused).toHaveLength(1)
  await ada.client.patch('jobs/2', { owner: null })
  expect(await stored(2)).toEqual({ ...JOB, owner: null })
})

test("a newer app's value stops no edit", async () => {
  const { node, state, ada, stored } = await offlineWith({
    schema: Job.extend({ state: z.string() }),
  })
  await state.patch('jobs/1', { state: 'paused' })
  const model = defineModel({ 'jobs/*': { schema: Job, keep: true } })
  const old = connected(node.url, { model, offline: true, token: ada.token } as object)
  await old.sync.caughtUp()
  await old.set('jobs/1', { ...JOB, state: 'paused', title: 'Flyer' })
  expect(await stored(1)).toMatchObject({ state: 'paused', title: 'Flyer' })
  await expect(old.set('jobs/2', { ...JOB, state: 'paused' })).rejects.toMatchObject(VIOLATED)
})

const withoutTitle = { state: 'todo', owner: null }
const fillTitle = (_path: string, data: object) => ({ title: 'Filled', ...data })

test.each<[string, object, object, object]>([
  [
    'a dropped field',
    { schema: Job.strict(), migrations: [{ drop: 'km' }] },
    {},
    { ...JOB, km: 1 },
  ],
  ['a default of a migration', { migrations: [{ to: 'title', default: 'x' }] }, {}, withoutTitle],
  ['a filter', { check: false }, { filters: { 'jobs/*': { write: fillTitle } } }, withoutTitle],
])('a device passes what the node takes thanks to %s', async (_, declared, options, data) => {
  const { ada, stored } = await offlineWith(declared, options)
  await ada.client.set('jobs/2', data)
  await ada.reconnect()
  expect(await stored(2)).toHaveProperty('title')
})

test('a device passes a write without a hidden field, which the node keeps', async () => {
  const paths = ['jobs/*']
  const clerk = [
    { verbs: ['read'], paths, hide: ['title'] },
    { verbs: ['write'], paths },
  ]
  const cast = { roles: { clerk }, users: { ada: ['clerk'] } }
  const { ada, stored } = await offlineWith({ keep: false }, {}, cast)
  await ada.client.set('jobs/1', withoutTitle)
  await expect(ada.client.set('jobs/1', { state: 'doen' })).rejects.toMatchObject(VIOLATED)
  await ada.reconnect()
  expect(await stored(1)).toEqual({ ...JOB, owner: null })
})

test('a device passes a move without the field that a read filter hides', async () => {
  const read = (_path: string, entry: object) => ({
    ...entry,
    data: { state: 'todo', owner: 'ada' },
  })
  const { ada, stored } = await offlineWith({}, { filters: { 'jobs/*': { read } } })
  const { data } = (await ada.client.get('jobs/1'))!
  await ada.client.batch([
    { op: 'delete', path: 'jobs/1' },
    { op: 'set', path: 'jobs/2', data },
  ])
  await ada.reconnect()
  expect([await stored(1), await stored(2)]).toEqual([undefined, data])
})

test('a device passes a set over an unread entry, whose hidden fields it cannot know', async () => {
  const read = (_path: string, { data }: { data: object }) => ({
    data: { ...data, title: undefined },
  })
  const { ada, node } = await offlineWith({ keep: false }, { filters: { 'jobs/*': { read } } })
  await ada.client.set('jobs/1', withoutTitle)
  await ada.reconnect()
  expect(JSON.parse(node.store.readNow('jobs/1')!.data!)).toEqual({ ...JOB, owner: null })
})

test.each([
  ['a JSON Schema', { type: 'object', required: ['title'] }],
  ['a check that throws', z.any().refine((job: typeof JOB) => job.title.length > 0)],
])('a device leaves %s to the node', async (_, schema) => {
  const { ada } = await offlineWith({ schema })
  await ada.client.set('jobs/2', withoutTitle)
  await ada.reconnect()
  expect(ada.client.sync.state.refused).toHaveLength(1)
})

test('a call fills its pattern, and shows its guess', async () => {
  const model = defineModel({ 'shops/{shop}/state': { keep: true }, 'shops/{shop}/calls/*/*': {} })
  const open = defineAction(model, 'shops/{shop}/calls/open/*', {
    guess: (_read, _args, { params }) => [
      { op: 'set', path: `shops/${params.shop}/state`, data: 'soon' },
    ],
    run: (_read, by: string, { params }) => [
      { op: 'set', path: `shops/${params.shop}/state`, data: by },
    ],
  })
  const roles = defineRoles(model, {
    clerk: [{ verbs: ['read', 'write'], paths: ['shops/{team}/**'] }],
  })
  const users = { ada: ['clerk:north'] }
  await using world = await startTestNode({ model, actions: [open] }, { roles, users })
  const { ada } = world.users
  await ada.disconnect()
  for (const shop of [undefined, '', 'a/b', '*'])
    await expect(ada.client.call(open, { shop: shop! }, 'ada')).rejects.toMatchObject(MISTAKEN)
  await expect(ada.client.call({ run() {} } as never, {})).rejects.toMatchObject(MISTAKEN)
  await ada.client.call(open, { shop: 'north' }, 'ada')
  expect((await ada.client.get('shops/north/state'))?.data).toBe('soon')
  await ada.reconnect()
  expect((await world.state.get('shops/north/state'))?.data).toBe('ada')
})

test('a client refuses a glob that its model lacks', async () => {
  const model = defineModel({ 'jobs/*': {} })
  const options = (more: object) => ({ model, offline: true, ...more }) as object
  expect(() => connected(NOWHERE, options({ keep: ['jbos/*'] }))).toThrow("no 'jbos/*'")
  expect(() => connected(NOWHERE, options({ model: {} }))).toThrow('defineModel')
  const { sync } = connected(NOWHERE, options({}))
  await expect(sync.keep('today', [{ glob: 'jbos/*' }])).rejects.toMatchObject(MISTAKEN)
  expect(() => defineAction(model, 'jobs/*/*' as never, { run: () => [] })).toThrow('jobs/*/*')
  // @ts-expect-error: JavaScript has no compiler to find this.
  expect(() => defineModel({ 'jobs/*': { kepe: true } })).toThrow("'kepe'")
  expect(() => defineModel({ 'a/{b}': {}, 'a/*': {} })).toThrow('twice')
})
