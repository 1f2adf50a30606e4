import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction, defineModel } from '../../../src/client.ts'
import { defineRoles, defineTask } from '../../../src/index.ts'
import { startTestNode } from '../../../src/testing.ts'

const Job = z.object({ tag: z.string(), title: z.string() })

test("a model gives the node its schemas, indexes, migrations and tasks' parameters", async () => {
  const model = defineModel({
    'shops/{shop}/jobs/*': {
      schema: Job,
      index: ['title'],
      textIndex: ['title'],
      unique: ['tag:folder'],
      migrations: [{ to: 'title', default: 'New' }],
    },
    'shops/{shop}/mails/*': {},
  })
  const mailed: string[] = []
  const mail = defineTask(model, 'shops/{shop}/mails/*', {
    effect: (_read, _data, { params }) => void mailed.push(params.shop),
  })
  await using world = await startTestNode({ model, tasks: [mail] })
  const { state } = world.node
  for (const shop of ['a', 'b']) await state.set(`shops/${shop}/jobs/1`, { tag: 'x' })
  await expect(state.set('shops/a/jobs/2', { tag: 'x' })).rejects.toThrow('unique')
  await expect(state.set('shops/a/jobs/2', { tag: 1 })).rejects.toThrow('schema')
  for (const query of [{ where: { title: 'New' } }, { search: { text: 'ne', fields: ['title'] } }])
    expect(await state.count('shops/*/jobs/*', query)).toEqual({ count: 2, source: 'index' })
  await state.set('shops/b/mails/1', { dueAt: 0 })
  await world.node.runDueTasks()
  expect(mailed).toEqual(['b'])
})

const model = defineModel({ 'jobs/*': { schema: Job }, 'calls/*/*': {} })
const finish = defineAction(model, 'calls/finish/*', { run: () => [] })
const write = () => undefined

test.each<[string, object]>([
  ['missing from the list', { actions: undefined }],
  ['missing from the list', { actions: [] }],
  ['two of them', { actions: [finish, finish] }],
  ['list what defineAction', { actions: { 'calls/finish/*': { run: () => [] } } }],
  ['list what defineTask', { tasks: [{ effect() {} }] }],
  ['no such path', { filters: { 'jbos/*': { write } } }],
  ['check: false', { filters: { 'jobs/*': { write } } }],
  ['check: false', { filters: { '**': { write } } }],
  ['in the model', { filters: { 'jobs/1': { schema: Job } } }],
  ['in the model', { index: { 'jobs/*': ['title'] } }],
  ['defineModel', { model: { 'jobs/*': {} } }],
])('a node refuses to start, and says "%s", with %j', (why, options) =>
  expect(startTestNode({ model, actions: [finish], ...options })).rejects.toThrow(why),
)

test('a role may name only paths of the model', () => {
  const define = (path: string) => defineRoles(model, { a: [{ verbs: ['read'], paths: [path] }] })
  expect(define('jobs/{sub}').a).toHaveLength(1)
  expect(() => define('jbos/*')).toThrow('no such path')
})
