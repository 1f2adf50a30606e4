import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { z } from 'zod'
import { connect } from '../../../src/client.ts'
import { type AnyTask, createServer, type ServerConfig } from '../../../src/index.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { logbook } from '../../server/logbook.ts'
import { runningNode } from '../../server/running.ts'
import { outcome, photo, tokenOf } from '../files/scene.ts'
import { controlledEffect, openNode, provider } from './scene.ts'

const effect = () => undefined
const HELD = { dueAt: null }
const order = { run: () => [{ op: 'set', path: 'mails/ordered', data: HELD }] }
const FORBIDDEN = { code: 'SKERRY_TASK_FORBIDDEN', status: 403 }

test('only actions and administrators change tasks, whatever else a user may write', async () => {
  const verbs = ['read', 'write', 'delete']
  const tokenFile = await tokenFileOf({ ada: [{ verbs }], boss: [{ verbs: [...verbs, 'admin'] }] })
  const tasks = { 'mails/*': { effect } }
  const node = await runningNode({ tokenFile, tasks, actions: { 'order/*': order } })
  const ada = connect(node.url, { token: tokenOf('ada'), WebSocket })
  const boss = connect(node.url, { token: tokenOf('boss'), WebSocket })
  await ada.push('order/*', {})
  await boss.set('mails/boss', HELD)
  const device = await tablet({ token: tokenOf('ada'), keep: ['mails/*'] }).visit(node)
  for (const client of [ada, device])
    for (const write of [
      () => client.set('mails/own', { dueAt: 0 }),
      () => client.push('mails/*', { dueAt: 0 }),
      () => client.patch('mails/boss', { dueAt: 0 }),
      () => client.add('mails/boss', { cents: 1 }),
      () => client.delete('mails/boss'),
      () => client.delete('mails/*'),
      () => client.delete('mails/*', { where: { dueAt: null } }),
      () =>
        client.batch([
          { op: 'set', path: 'notes/1', data: 1 },
          { op: 'delete', path: 'mails/boss' },
        ]),
    ])
      await expect(write(), String(write)).rejects.toMatchObject(FORBIDDEN)
  expect(await ada.list('mails/*')).toMatchObject([{ data: HELD }, { data: HELD }])
  await Promise.all([ada.close(), boss.close()])
})

test("a user changes no task by its history, by the pivot protocol or by the operator's route", async () => {
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read', 'write', 'delete'] }] })
  const tasks = { 'mails/*': { effect } }
  const node = await runningNode({ tokenFile, tasks, history: { '**': 5 }, keys: ['mails/*'] })
  const { version } = await node.state.set('mails/1', { ...HELD, to: 'ada' })
  const stored = await node.state.set('mails/1', { ...HELD, to: 'bob' })
  const later = `${Date.now() + 1000}000000`
  const pushed = `{"created":${later},"updated":0,"index":"2","path":"mails/2","data":{"dueAt":0}}`
  const headers = { authorization: `Bearer ${tokenOf('ada')}`, 'content-type': 'application/json' }
  for (const [method, route, body, code] of [
    ['POST', '_skerry/history/mails/1', JSON.stringify({ restore: version }), FORBIDDEN.code],
    ['POST', '_pivot/pivot/mails/2', pushed, FORBIDDEN.code],
    ['DELETE', `_pivot/pivot/mails/1/${later}`, null, FORBIDDEN.code],
    ['DELETE', `_pivot/pivot/mails/*/${later}`, null, FORBIDDEN.code],
    ['POST', '_skerry/tasks', '{"retry":"mails/1"}', 'SKERRY_FORBIDDEN'],
    ['GET', '_skerry/tasks', null, 'SKERRY_FORBIDDEN'],
    ['GET', '_skerry/tasks/list', null, 'SKERRY_FORBIDDEN'],
  ] as const) {
    const response = await fetch(`${node.url}/${route}`, { method, headers, body })
    expect(await response.json(), route).toMatchObject({ code })
  }
  expect(await node.state.list('mails/*')).toMatchObject([{ version: stored.version }])
})

test('the list has only the tasks that an operator may read', async () => {
  const tokenFile = await tokenFileOf({
    ada: [{ verbs: ['admin'] }, { verbs: ['read'], paths: ['mails/1'] }],
  })
  const node = await runningNode({ tokenFile, tasks: { 'mails/*': { effect } } })
  for (const path of ['mails/1', 'mails/2']) await node.state.set(path, HELD)
  const headers = { authorization: `Bearer ${tokenOf('ada')}` }
  const listed = await fetch(`${node.url}/_skerry/tasks/list`, { headers })
  expect(await listed.json()).toMatchObject({ total: 1, rows: [{ path: 'mails/1' }] })
})

test('the examples name only the failed tasks that an operator may read', async () => {
  const tokenFile = await tokenFileOf({
    ada: [{ verbs: ['admin'] }, { verbs: ['read'], paths: ['mails/1'] }],
  })
  const refuse: AnyTask['effect'] = (_read, _data, { path }) =>
    Promise.reject(new Error(`no mailbox for ${path}`))
  const tasks = { 'mails/*': { effect: refuse, attempts: 1 } }
  const node = await runningNode({ tokenFile, tasks, logger: logbook().logger })
  for (const path of ['mails/1', 'mails/2']) await node.state.set(path, { dueAt: 0 })
  await node.runDueTasks()
  const headers = { authorization: `Bearer ${tokenOf('ada')}` }
  for (const route of ['tasks', 'tasks/list']) {
    const answer = await (await fetch(`${node.url}/_skerry/${route}`, { headers })).text()
    expect(answer).toContain('no mailbox for mails/1')
    expect(answer).not.toContain('mails/2')
  }
})

test('only an operator who may read a cancelled task is told of its lost outcome', async () => {
  const tokenFile = await tokenFileOf({
    ada: [{ verbs: ['admin', 'monitor', 'read'] }],
    bob: [{ verbs: ['admin', 'monitor'] }],
  })
  const charge = controlledEffect()
  const run = () => Promise.reject(new Error('no booking for card 4242'))
  const tasks = { 'charges/*': { effect: charge.effect, run } }
  const node = await openNode({ tokenFile, tasks })
  await node.state.set('charges/1', { dueAt: 0 })
  const charging = await charge.next()
  await node.state.delete('charges/1')
  charging.resolve('paid')
  await node.step(0)
  const ask = async (name: string, route: string) => {
    const headers = { authorization: `Bearer ${tokenOf(name)}` }
    const response = await fetch(`${node.server.url}/_skerry/${route}`, { headers })
    expect(response.status).toBe(200)
    return response.text()
  }
  for (const route of ['tasks', 'tasks/list', 'status']) {
    expect(await ask('ada', route)).toContain('card 4242')
    expect(await ask('bob', route)).not.toMatch(/card 4242|charges\/1/)
  }
})

test('a visitor of a static node sets no task, and a task uses closed paths', async () => {
  const run = () => [{ op: 'set', path: 'closed/1', data: 1 }]
  const node = await runningNode({ static: true, open: ['mails/*'], tasks: { 'mails/*': { run } } })
  const response = await fetch(`${node.url}/mails/1`, { method: 'POST', body: '{"dueAt":0}' })
  expect(await response.json()).toMatchObject({ code: FORBIDDEN.code })
  await node.state.set('mails/1', { dueAt: 0 })
  await node.runDueTasks()
  expect(await node.store.read('closed/1')).toBeDefined()
})

test('a try attaches no file that the caller of the action could not', async () => {
  const verbs = ['read', 'write']
  const tokenFile = await tokenFileOf({ eve: [{ verbs, paths: ['mails/*', 'order/*'] }] })
  const mail = provider()
  mail.isDown = true
  const run = (_read: unknown, file: unknown) => [
    { op: 'set', path: 'mails/1', data: { dueAt: 0, file } },
  ]
  const tasks = { 'mails/*': { effect: mail.effect } }
  const { server, step } = await openNode({ tokenFile, tasks, actions: { 'order/*': { run } } })
  const file = await server.putFile(photo().blob)
  await server.state.set('secrets/1', { file })
  const eve = connect(server.url, { token: tokenOf('eve'), WebSocket })
  await eve.push('order/*', file)
  await eve.close()
  await step(0)
  expect(mail.tries).toHaveLength(1)
  expect(await outcome(server, 'mails/1', file, 'eve')).not.toBe('whole')
})

test.for([
  ['no time', {}],
  ['seconds', { dueAt: 1_800_000_000 }],
  ['microseconds', { dueAt: 1_800_000_000_000_000 }],
  ['a date', { dueAt: new Date(0) }],
  ['a negative time', { dueAt: -1 }],
  ['no object', [0]],
  ['its own tries', { dueAt: 0, tries: 3 }],
] as const)('a task with %s is refused', async ([, data]) => {
  const { state } = await runningNode({ tasks: { 'mails/*': { effect } } })
  await expect(state.set('mails/1', data)).rejects.toMatchObject({ code: 'SKERRY_TASK_INVALID' })
})

test('a patch changes neither the tries nor the key, and a set chooses no key', async () => {
  const mail = provider()
  mail.isDown = true
  const node = await openNode({ tasks: { 'mails/*': { effect: mail.effect } } })
  await node.state.set('mails/1', { dueAt: 0, _task: { key: 'chosen' } })
  await node.step(0)
  expect(mail.keys()).not.toContain('chosen')
  for (const patch of [{ tries: 0 }, { tries: null }, { _task: { key: 'a' } }, { dueAt: 5 }])
    await expect(node.state.patch('mails/1', patch)).rejects.toMatchObject({
      code: 'SKERRY_TASK_INVALID',
    })
})

test("a schema checks the app's fields of a task, and not those of the node", async () => {
  const mail = provider()
  mail.isDown = true
  const schema = z.strictObject({ dueAt: z.number().nullable(), to: z.string() })
  const node = await openNode({
    filters: { 'mails/*': { schema } },
    tasks: { 'mails/*': { effect: mail.effect } },
  })
  await expect(node.state.set('mails/1', HELD)).rejects.toMatchObject({
    code: 'SKERRY_SCHEMA_VIOLATED',
  })
  await node.state.set('mails/1', { dueAt: 0, to: 'ada' })
  await node.step(0)
  await node.state.patch('mails/1', { to: 'bob' })
  expect(await node.dataAt('mails/1')).toMatchObject({ to: 'bob', tries: 1 })
})

const LINKED = { leader: 'http://127.0.0.1:1', id: 'shop' }
const NIGHTLY = { effect, cron: '0 2 * * *', timeZone: 'UTC' }
const mails = (task: object) => ({ tasks: { 'mails/*': { effect, ...task } } })
const job = (task: object) => ({ tasks: { 'jobs/a': { ...NIGHTLY, ...task } } })
const onShop = { ...LINKED, ...mails({ runsOn: 'shop' }) }

test.for<[string, object]>([
  ["'effect' or 'run'", mails({ effect: undefined })],
  ['a function', mails({ run: 'later' })],
  ['whole number', mails({ attempts: 0 })],
  ['whole number', mails({ timeoutMs: '60s' })],
  ['whole number', mails({ concurrency: 1.5 })],
  ['an object with count, perMs', mails({ rate: 2 })],
  ['rate.perMs', mails({ rate: { count: 2 } })],
  ['rate.count', mails({ rate: { count: 0, perMs: 1000 } })],
  ["and 'rate'", job({ rate: { count: 1, perMs: 1000 } })],
  ['retries', mails({ retries: 3 })],
  ["needs 'cron'", mails({ timeZone: 'UTC' })],
  ['name it by a path', mails(NIGHTLY)],
  ['name it by a glob', job({ cron: undefined })],
  ["needs a 'timeZone'", job({ timeZone: undefined })],
  ['Europe/Berlin', job({ timeZone: 'Berlin' })],
  ['has 6 parts', job({ cron: '0 0 2 * * *' })],
  ['Invalid value for hour: 25', job({ cron: '0 25 * * *' })],
  ['this time never comes', job({ cron: '0 2 30 2 *' })],
  ['five fields', job({ cron: '02:00' })],
  ["leave out 'attempts'", job({ attempts: 3 })],
  ["'runsOn'", { ...LINKED, ...mails({}) }],
  ["'runsOn'", { peers: [LINKED.leader], ...mails({}) }],
  ['overlaps the scheduled task', { tasks: { 'mails/*': { effect }, '*/1': { effect } } }],
  ['overlaps the action', { ...mails({}), actions: { 'mails/*': order } }],
  ['ttlMs or limit', { ...mails({}), filters: { '**': { ttlMs: 1000 } } }],
  ['ttlMs or limit', { ...mails({}), filters: { 'mails/*': { limit: { count: 5 } } } }],
  ['read filter', { ...mails({}), filters: { 'mails/*': { read: () => undefined } } }],
  ['evict', { ...onShop, pushKey: ['mails/*'], evict: { 'mails/*': '30d' } }],
  ['one way', { ...onShop, pushKey: ['mails/*'] }],
  ['one way', { ...onShop, pullKey: ['mails/*'] }],
])('the start refuses tasks, and says %s (%#)', async ([words, options]) => {
  const starting = createServer({ memory: true, port: 0, ...(options as ServerConfig) })
  await expect(starting).rejects.toThrow(words)
})

test('a node runs only the tasks that name it', async () => {
  const { effect, tries } = provider()
  const tasks = { 'a/*': { effect, runsOn: 'shop' }, 'b/*': { effect, runsOn: 'office' } }
  const node = await openNode({ id: 'shop', tasks })
  for (const path of ['a/1', 'b/1']) await node.state.set(path, { dueAt: 0 })
  await node.step(600_000)
  expect(tries).toMatchObject([{ path: 'a/1' }])
  expect(await node.status()).toContain("Only the node 'office' runs them")
})
