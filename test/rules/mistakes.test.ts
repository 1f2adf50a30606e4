import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import type { Client } from '../../src/client.ts'
import type { ClientOptions } from '../../src/client/options.ts'
import { generateKey } from '../../src/events.ts'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { LinkProxy } from '../../src/testing/proxy.ts'
import { run } from '../cli/in-process.ts'
import { connected, untilOnline } from '../client/connected.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'

// Each mistake is tried through each interface that can express it.

const [PATH, GLOB] = ['tasks/1', 'tasks/*']
const TASK = {
  status: 'open',
  kind: 'secret',
  price: { net: 10 },
  items: [{ n: 0 }, { n: 1 }],
  tags: ['bug', 'ui'],
  scores: [0, 0],
}
const TICK = { items: { 1: { done: true } } }
/** Has a field of its own, as each event in a browser has. */
const INPUT = Object.defineProperty(new Event('input'), 'isTrusted', {
  value: true,
  enumerable: true,
})
const MS = Date.UTC(2026, 0)

const INTERFACES = ['client', 'offline', 'state', 'rest', 'command'] as const
type Interface = (typeof INTERFACES)[number]
type Call = readonly [method: string, path: string, ...given: unknown[]]

/**
 * The outcome through each interface, in their order: R is refused, `+` passes
 * silently, and `.` can't be expressed. The offline client has no connection.
 */
const TABLE: Record<string, readonly [outcomes: string, ...Call]> = {
  'a patch as text': ['RRRRR', 'patch', PATH, '{"status":"secret"}'],
  'a number as patch': ['RRRRR', 'patch', PATH, 7],
  'null as patch': ['RRRRR', 'patch', PATH, null],
  'undefined as patch': ['RRR..', 'patch', PATH, undefined],
  'a JSON Patch': ['RRRR+', 'patch', PATH, [{ op: 'add', path: '/a', value: 1 }]],
  'an empty JSON Patch': ['RRRR+', 'patch', PATH, []],
  'another array as patch': ['RRRRR', 'patch', PATH, ['secret']],
  'a number over a number': ['RRRRR', 'patch', 'tasks/count', 7],
  'a named format': ['+++..', 'patch', PATH, 7, { form: 'merge-patch' }],
  'an item by its index': ['RRR+R', 'patch', PATH, TICK],
  'all items by their indexes': ['RRR+R', 'patch', PATH, { items: { 0: { n: 0 }, 1: { n: 5 } } }],
  'one whole item by its index': ['RRR+R', 'patch', PATH, { items: { 0: { n: 0 } } }],
  'all items, one in part': ['RRR+R', 'patch', PATH, { items: { 0: { n: 0 }, ...TICK.items } }],
  'an index behind an operator': ['RRRRR', 'patch', PATH, { $inc: 1, ...TICK }],
  'a missing index': ['RRRRR', 'patch', PATH, { items: { 2: { done: true } } }],
  'a number at an index': ['RRRRR', 'patch', PATH, { items: { 1: 5 } }],
  'an array turned into a map': ['RRRRR', 'patch', PATH, { items: { oil: {} } }],
  'a key added to an array': ['RRRRR', 'patch', PATH, { tags: { urgent: true } }],
  'an array turned into a set': ['+++R+', 'patch', PATH, { tags: { bug: true, ui: true } }],
  'an array replaced on purpose': ['+++..', 'patch', PATH, { tags: {} }, { form: 'merge-patch' }],
  'an index that equals the elements': ['RRR+R', 'patch', PATH, { scores: { 0: 5 } }],
  'an object over an entry that is an array': ['RRRRR', 'patch', 'tasks/list', { a: 1 }],
  'a dotted key of a new field': ['RRRRR', 'patch', PATH, { 'price.gross': 12 }],
  'a dotted key that removes': ['RRRRR', 'patch', PATH, { 'price.net': null }],
  'dots in nested keys': ['+++++', 'patch', PATH, { price: { 'net.2026': 1 }, 'kind.of': 1 }],
  'an invalid Date in a set': ['RRR..', 'set', PATH, { dates: [new Date(NaN)] }],
  'an Error in a push': ['RRR..', 'push', GLOB, { error: Object.assign(new Error(), { code: 1 }) }],
  'ifMatch: undefined in a set': ['RRR..', 'set', PATH, {}, { ifMatch: undefined }],
  'ifMatch: undefined in a patch': ['RRR..', 'patch', PATH, { a: 1 }, { ifMatch: undefined }],
  'ifMatch: undefined in an addition': ['RRR..', 'add', PATH, { a: 1 }, { ifMatch: undefined }],
  'ifMatch: undefined in a delete': ['RRR..', 'delete', PATH, { ifMatch: undefined }],
  'ifMatch: undefined beside ifNoneMatch': [
    '+.+..',
    'set',
    'tasks/new',
    {},
    { ifMatch: undefined, ifNoneMatch: '*' },
  ],
  'options of a set that are not awaited': ['RRR..', 'set', PATH, {}, Promise.resolve({})],
  'options of a patch that are not awaited': [
    'RRR..',
    'patch',
    PATH,
    { a: 1 },
    Promise.resolve({}),
  ],
  'a version in the place of options': ['RRR..', 'add', PATH, { a: 1 }, 7],
  'a condition without where': ['RRR..', 'list', GLOB, { status: 'done' }],
  'URLSearchParams as a query': ['RRR..', 'list', GLOB, new URLSearchParams('where=a:1')],
  'a shortened entry as after': [
    'RRR..',
    'list',
    GLOB,
    { orderBy: 'kind', after: { path: PATH, created: 1n } },
  ],
  'an undefined id': ['RRRRR', 'set', 'tasks/undefined', {}],
  'a null id': ['RRRRR', 'set', 'tasks/null', {}],
  'an id that is not awaited': ['RRRRR', 'set', 'tasks/[object Promise]', {}],
  'a push below an id that is NaN': ['RRRRR', 'push', 'users/NaN/tasks/*', {}],
  'an id that only contains such a word': ['+++++', 'set', 'tasks/nullable', {}],
  'a delete of an undefined id': ['+++..', 'delete', 'tasks/undefined'],
  'a dotted key': ['RRRRR', 'patch', PATH, { 'price.net': 12 }],
  'an operator': ['RRRRR', 'patch', PATH, { price: { net: { $inc: 1 } } }],
  'an operator in an addition': ['RRRRR', 'add', PATH, { $inc: { votes: 1 } }],
  'a dollar in an addition': ['+++++', 'add', PATH, { $cents: 1 }],
  'harmless keys': ['+++++', 'patch', PATH, { 'a.b': 1, $schema: 1, price: { 1: {} } }],
  'an invalid Date': ['RRR..', 'patch', PATH, { price: { net: new Date(NaN) } }],
  'an event in the place of its value': ['RRR..', 'patch', PATH, { status: INPUT }],
  'a field that events have too': ['+++++', 'patch', PATH, { isTrusted: true }],
  'a valid Date': ['+++..', 'patch', PATH, { due: new Date(MS) }],
  'merge in a set': ['RRRR.', 'set', PATH, { status: 'a' }, { merge: true }],
  'ifNotExists over an entry': ['RRRR.', 'set', PATH, {}, { ifNotExists: true }],
  'ifNoneMatch: true over an entry': ['RRRR.', 'set', PATH, {}, { ifNoneMatch: true }],
  'ttl of a push': ['RRRR.', 'push', GLOB, {}, { ttl: 60 }],
  'upsert of a patch': ['RRR..', 'patch', PATH, { a: 1 }, { upsert: true }],
  'a delete after milliseconds': ['R.RRR', 'delete', GLOB, { where: { $created: { gt: MS } } }],
  'milliseconds in $or': ['R.RR.', 'delete', GLOB, { where: { $or: [{ $updated: { gte: MS } }] } }],
  'a delete before milliseconds': ['R.RRR', 'delete', GLOB, { where: { $created: { lt: MS } } }],
  'an empty range': ['R.RR.', 'delete', GLOB, { where: { $created: { gt: MS, lt: MS + 9 } } }],
  'a bound of 0': ['+.+++', 'delete', GLOB, { where: { $created: { gt: 0 } } }],
  'an id after a glob': ['RRR..', 'delete', GLOB, 7],
  'a glob from map': ['RRR..', 'delete', GLOB, 1],
  'ids after a glob': ['RRR..', 'delete', GLOB, new Set([7])],
  'no ids after a glob': ['RRR..', 'delete', GLOB, []],
  'conditions as a Map': ['RRR..', 'delete', GLOB, new Map([['status', 'done']])],
  'options that are not awaited': ['RRR..', 'delete', GLOB, Promise.resolve({ where: { a: 1 } })],
  'an id after a path': ['RRR..', 'delete', 'tasks', 7],
  'where: undefined': ['RRR..', 'delete', GLOB, { where: undefined }],
  'an undefined id after a glob': ['RRR..', 'delete', GLOB, { id: undefined }],
  'an option without a value': ['+++..', 'delete', GLOB, { commit: undefined }],
  'a misspelt field': ['R.RRR', 'delete', GLOB, { where: { staus: { ne: 'open' } } }],
  'swapped letters': ['R.RR.', 'delete', GLOB, { where: { 'pirce.net': { notIn: [9, 10] } } }],
  'a missing field with exists': [
    '+.++.',
    'delete',
    GLOB,
    { where: { $or: [{ done: { exists: false } }, { done: { ne: true } }] } },
  ],
  'a field of some entries': ['+.+++', 'delete', GLOB, { where: { status: { ne: 'open' } } }],
  'a subtree': ['RRRRR', 'delete', 'tasks/**'],
  'milliseconds in a list': ['RRRRR', 'list', GLOB, { where: { $created: { gt: MS } } }],
  'milliseconds in a count': ['RRR..', 'count', GLOB, { from: BigInt(MS) }],
  'milliseconds in a watch': ['RRR..', 'watch', GLOB, { to: BigInt(MS) }],
  'a function as a query': ['RRR..', 'list', GLOB, () => false],
  'a Map as a query': ['RRR..', 'count', GLOB, new Map()],
  'a promise as a query': ['RRR..', 'watch', GLOB, Promise.resolve({})],
  'a list without a *': ['RRR.R', 'list', PATH],
  'options after a listener': ['RRR..', 'watch', GLOB, () => undefined, { limit: 1 }],
}

async function filledNode(options: ServerOptions = {}) {
  const node = await runningNode(options)
  await reset(node.state)
  return node
}

async function reset(state: Server['state'] | Client): Promise<void> {
  await state.delete(GLOB)
  await state.set(PATH, TASK)
  await state.set('tasks/count', 1)
  await state.set('tasks/list', [1])
}

function consoleWarnings(): string[] {
  const warnings: string[] = []
  const spy = vi.spyOn(console, 'warn').mockImplementation((text: string) => warnings.push(text))
  onTestFinished(() => spy.mockRestore())
  return warnings
}

async function disconnected(node: Server, options: ClientOptions) {
  const proxy = await LinkProxy.open(node.url)
  onTestFinished(() => proxy.close())
  const client = connected(proxy.url, { offline: true, ...options })
  await client.sync.caughtUp()
  proxy.cut()
  await untilOnline(client, false)
  return client
}

async function send(node: Server, route: string, body?: unknown, headers = {}) {
  const [, method, target] = /(\S+) (.*)/.exec(route)!
  const response = await fetch(`${node.url}/${target}`, {
    method,
    headers: { ...(body !== undefined && { 'content-type': 'application/json' }), ...headers },
    body: JSON.stringify(body),
  })
  const answer: unknown = await response.json()
  if (!response.ok) throw Object.assign(new Error(), answer)
  return answer
}

/** Writes the conditions of options as a URL or a command takes them. */
function conditionsIn(options: unknown): string[] {
  const { where = {} } = (options ?? {}) as { where?: Record<string, object> }
  return Object.entries(where).map(([field, test]) =>
    [field, ...Object.entries(test)[0]!].join(':'),
  )
}

function overRest(node: Server, [method, path, given, options]: Call): Promise<unknown> {
  if (method === 'list') return send(node, `GET ${path}?where=${conditionsIn(given)[0]}`)
  if (method === 'delete')
    return send(node, 'POST _skerry/batch', [{ op: method, path, ...(given as object) }])
  if (method === 'add')
    return send(node, `PATCH ${path}`, given, { 'content-type': 'application/add+json' })
  const query = new URLSearchParams(options as Record<string, string>).toString()
  return send(node, `${method === 'patch' ? 'PATCH' : 'POST'} ${path}?${query}`, given)
}

async function byCommand(node: Server, [method, path, given]: Call): Promise<void> {
  const rest =
    method === 'list' || method === 'delete'
      ? conditionsIn(given).flatMap((each) => ['--where', each])
      : [JSON.stringify(given)]
  const { code, stderr } = await run([method, path, ...rest, '--url', node.url])
  if (code !== 0) throw Object.assign(new Error(stderr), { code: /SKERRY_\w+/.exec(stderr)?.[0] })
}

async function callOn(api: object, [method, ...given]: Call): Promise<void> {
  const result = await (api as Record<string, (...all: unknown[]) => unknown>)[method]!(...given)
  if (method === 'watch') (result as { close(): void }).close()
}

async function open(way: Interface) {
  const node = await filledNode()
  const api =
    way === 'offline'
      ? await disconnected(node, { keep: [GLOB] })
      : way === 'client'
        ? connected(node.url)
        : node.state
  const remote = way === 'rest' ? overRest : way === 'command' ? byCommand : undefined
  return {
    api,
    make: (call: Call) => remote?.(node, call) ?? callOn(api, call),
    read: async () => JSON.stringify(await api.list(GLOB)),
  }
}

const refusal = (code: string) => ({ code: expect.stringContaining(`SKERRY_${code}`) as unknown })

describe.each(INTERFACES)('%s', (way) => {
  const rowsWith = (outcome: string) =>
    Object.entries(TABLE)
      .filter(([, [outcomes]]) => outcomes[INTERFACES.indexOf(way)] === outcome)
      .map(([name, [, ...call]]) => [name, call] as const)

  test('refuses mistakes, and changes nothing', async () => {
    const { make, read } = await open(way)
    const before = await read()
    for (const [name, call] of rowsWith('R')) {
      await expect(make(call), name).rejects.toMatchObject(refusal(''))
      expect(await read(), name).toBe(before)
    }
  })

  test('accepts calls that only resemble mistakes', async () => {
    const { make, api } = await open(way)
    for (const [name, call] of rowsWith('+')) {
      await expect(
        make(call).then(() => 'done'),
        name,
      ).resolves.toBe('done')
      await reset(api)
    }
  })
})

test.for([true, false])('strict: %s fails with its upgrade step', async (strict) => {
  await expect(runningNode({ strict } as never)).rejects.toMatchObject(refusal('OPTION_REMOVED'))
  expect(() => connected('127.0.0.1:1', { strict } as never)).toThrow('leave it out')
})

test('no way to write creates an entry without an id, and a stored one can be changed', async () => {
  const node = await filledNode()
  const path = 'tasks/undefined'
  const batch = [{ op: 'set', path, data: {} }]
  const queued = `[{"kind":"set","stamp":${node.store.time()},"path":"${path}","data":{}}]`
  await expect(node.state.text.set(path, '{}')).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  const sending = send(node, 'POST _skerry/batch', batch)
  await expect(sending).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  const caller = new Caller(node, '')
  expect(await caller.tell('set', path, '{}')).toContain('CALL_MISTAKEN')
  expect(await caller.tell('deliver', '', queued)).toContain('CALL_MISTAKEN')
  expect(await node.state.get(path)).toBeNull()
  await node.store.write([{ path, decide: () => '{}' }])
  await send(node, `POST ${path}`, { a: 1 })
  expect((await node.state.patch(path, { b: 2 })).data).toEqual({ a: 1, b: 2 })
})

test('a patch replaces no array that is hidden from its caller, whatever keys it guesses', async () => {
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['write'] }] })
  const read = (_path: string, entry: object) => ({ ...entry, data: {} })
  for (const options of [{ tokenFile }, { filters: { [GLOB]: { read } } }]) {
    const node = await filledNode(options)
    for (const patch of ['{"tags":{"urgent":true}}', '{"tags":{"bug":true,"ui":true}}'])
      expect(await new Caller(node, 'ada').tell('patch', PATH, patch)).toContain('CALL_MISTAKEN')
    expect(JSON.parse(node.store.readNow(PATH)!.data!)).toEqual(TASK)
  }
})

test('an export refuses a parameter that would not narrow it', async () => {
  const caller = new Caller(await filledNode(), '')
  const target = `/_skerry/export?key=${GLOB}`
  expect(await caller.ask('GET', `${target}&where=status:done`)).toContain("not support 'where'")
  expect(await caller.ask('GET', `${target}&_=${MS}`)).toContain(PATH)
})

test('a field that an earlier mistake has left can be removed', async () => {
  const { state } = await filledNode()
  await state.set(PATH, { ...TASK, 'price.net': 12, $inc: {} })
  expect((await state.patch(PATH, { 'price.net': null, $inc: null })).data).toEqual(TASK)
})

test('a named form replaces an array, alone and in a batch, also from an outbox', async () => {
  const node = await filledNode()
  const form = 'merge-patch'
  for (const api of [node.state, connected(node.url), connected(node.url, { offline: true })]) {
    await reset(node.state)
    await api.patch(PATH, { tags: { urgent: true } }, { form })
    await api.batch([
      { op: 'patch', path: PATH, data: TICK, form },
      { op: 'set', path: 'tasks/2', data: 1 },
    ])
    expect((await node.state.get(PATH))!.data).toEqual({ ...TASK, ...TICK, tags: { urgent: true } })
  }
})

test('a client lets no patch of a batch go unchecked because another names its form', async () => {
  const node = await filledNode()
  const tick = { op: 'patch', path: PATH, data: TICK } as const
  const writing = connected(node.url).batch([{ ...tick, data: {}, form: 'merge-patch' }, tick])
  await expect(writing).rejects.toThrow('give it to all patches')
})

test('transactions, restores and JSON text are checked too', async () => {
  const { state } = await filledNode()
  const { version } = (await state.get(PATH))!
  for (const call of [
    () => state.transaction(() => [{ op: 'set', path: PATH, data: 1, ifMatch: undefined }]),
    () => state.restore(PATH, version, { ifMatch: undefined }),
    () => state.keys(...([GLOB, { where: { status: 'done' } }] as unknown as [])),
    () => state.text.batch([{ op: 'delete', path: GLOB, where: undefined }]),
    () => state.text.patch(PATH, '{"price.net":12}'),
    () => state.text.list(GLOB, { status: 'done' } as object),
    () => state.text.count(GLOB, { from: BigInt(MS) }),
  ])
    await expect(call(), String(call)).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  expect(await state.get(PATH)).toMatchObject({ version })
})

test('a list and its socket refuse what would not narrow them, but no cache buster or version', async () => {
  const node = await filledNode()
  const subscribe = (query: string) =>
    new Promise((resolve) => {
      const socket = new WebSocket(`${node.url.replace('http', 'ws')}/${GLOB}?${query}`)
      onTestFinished(() => socket.terminate())
      socket.on('message', () => resolve('snapshot')).on('error', ({ message }) => resolve(message))
    })
  for (const query of ['status=done', 'where[status]=done', 'search=open', `from=${MS}`]) {
    await expect(send(node, `GET ${GLOB}?${query}`), query).rejects.toMatchObject(refusal(''))
    expect(await subscribe(query), query).toContain('400')
  }
  expect(await send(node, `GET ${GLOB}?where=status:open&_=${MS}`)).toHaveLength(1)
  expect(await subscribe(`v=1887c92e6cf6c80105402438&t=${MS}`)).toBe('snapshot')
})

test("a POST refuses a patch's content type, and ignores the parameters of a page", async () => {
  const node = await filledNode()
  for (const form of ['merge-patch', 'json-patch', 'add']) {
    const posting = send(node, `POST ${PATH}`, {}, { 'content-type': `application/${form}+json` })
    await expect(posting).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  }
  expect((await node.state.get(PATH))!.data).toEqual(TASK)
  expect(await send(node, `POST ${PATH}?utm_source=mail`, {})).toEqual({ index: '1' })
})

test('a batch is checked against the results of its earlier writes', async () => {
  const node = await filledNode()
  const device = await disconnected(node, { keep: [GLOB] })
  const tick = { op: 'patch', path: PATH, data: TICK } as const
  for (const api of [node.state, connected(node.url), device]) {
    await reset(node.state)
    const other = { op: 'set', path: 'tasks/2', data: 1 } as const
    await expect(api.batch([other, tick])).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
    const all = { op: 'delete', path: GLOB, where: undefined } as const
    await expect(api.batch([other, all])).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
    await api.batch([{ op: 'set', path: PATH, data: { items: {} } }, tick])
    expect((await api.get(PATH))!.data).toEqual(TICK)
  }
})

test('a device does not judge a patch by an entry that an unfinished write replaces', async () => {
  const device = await disconnected(await filledNode(), { keep: [GLOB] })
  await Promise.all([device.set(PATH, { items: {} }), device.patch(PATH, TICK)])
  expect((await device.get(PATH))!.data).toEqual(TICK)
})

test('the node checks the patch of a device that lacks the entry', async () => {
  const node = await filledNode()
  const device = connected(node.url, { offline: true })
  await untilOnline(device)
  await expect(device.patch(PATH, TICK)).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  await expect(device.patch('tasks/list', { a: 1 })).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  expect((await node.state.get(PATH))!.data).toEqual(TASK)
})

test('a node checks its clients, but no named format and no outbox of an earlier release', async () => {
  const node = await filledNode()
  const patching = connected(node.url).patch(PATH, { $set: {} })
  await expect(patching).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  const queued = () =>
    `[{"kind":"patch","stamp":${node.store.time() + 10n ** 9n},"path":"${PATH}","data":7}]`
  const named = JSON.stringify([{ op: 'patch', path: PATH, data: 7, form: 'merge-patch' }])
  for (const replace of [
    () => new Caller(node, '').tell('batch', '', named),
    () => send(node, `PATCH ${PATH}`, 7, { 'content-type': 'application/merge-patch+json' }),
    () => node.state.text.patch(PATH, '7', { form: 'merge-patch' }),
    () => new Caller(node, '').tell('deliver', '', queued()),
  ]) {
    await replace()
    expect((await node.state.get(PATH))!.data).toBe(7)
    await reset(node.state)
  }
  const misspelt = [{ op: 'delete', path: GLOB, where: { staus: { ne: 'open' } } }]
  await send(node, 'POST _skerry/batch', misspelt, { prefer: 'allow-unknown-fields' })
  expect(await node.state.list(GLOB)).toEqual([])
})

test('a delete after milliseconds is refused where an index finds its entries', async () => {
  const node = await filledNode({ index: { [GLOB]: ['status'] } })
  for (const field of ['$created', '$updated']) {
    const deleting = node.state.delete(GLOB, { where: { status: 'open', [field]: { gt: MS } } })
    await expect(deleting).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  }
})

test('the check of a delete does not reveal a field that read filters hide', async () => {
  const filtered = await filledNode({ filters: { [GLOB]: { read: () => ({ data: {} }) } } })
  const client = connected(filtered.url)
  const deleting = client.delete(GLOB, { where: { status: { ne: 'open' } } })
  await expect(deleting).rejects.toMatchObject(refusal('CONDITION_FIELD_UNKNOWN'))
})

test.each([
  ['write', 'returned a value that is not an object', () => true],
  ['write', 'returned a value that is not an object', (path: string) => path],
  ['write', 'returned false or an Error', () => new Error('secret')],
  ['delete', 'returned false', () => false],
])('a %s filter that %s refuses the request', async (hook, _words, run) => {
  const { state } = await filledNode({ filters: { 'notes/*': { [hook]: run } } })
  const using = state.set('notes/1', TASK).then(() => state.delete('notes/1'))
  await expect(using).rejects.toMatchObject(refusal('FILTER_REFUSED'))
  expect(await state.keys('notes/*')).toHaveLength(hook === 'delete' ? 1 : 0)
})

test.each([
  { op: 'delete', path: GLOB, data: { status: 'done' } },
  { op: 'delete', path: GLOB, id: undefined },
  { op: 'set', path: 'tasks/undefined', data: {} },
] as const)('a batch or a transaction with %o is refused', async (write) => {
  const node = await filledNode()
  for (const api of [node.state, connected(node.url), await disconnected(node, {})])
    await expect(api.batch([write])).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  const deciding = node.state.transaction(() => [write])
  await expect(deciding).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  expect(await node.state.keys(GLOB)).toHaveLength(3)
})

test('an entry that is stored under an undefined id can be read, patched and deleted', async () => {
  const node = await runningNode()
  for (const api of [node.state, connected(node.url)]) {
    await node.store.write([{ path: 'tasks/undefined', decide: () => '{"a":1}' }])
    await api.patch('tasks/undefined', { b: 2 })
    expect((await api.get('tasks/undefined'))?.data).toEqual({ a: 1, b: 2 })
    await api.delete('tasks/undefined')
    expect(await node.state.keys()).toEqual([])
  }
})

test('a get that is not awaited does not pass for an entry without data', async () => {
  const node = await filledNode()
  for (const api of [node.state, connected(node.url), connected(node.url, { offline: true })]) {
    const task = api.get(PATH)
    // @ts-expect-error -- only JavaScript allows this
    expect(() => ({ ...task.data, done: true }) as object).toThrow('await it')
    expect((await task)?.data).toEqual(TASK)
  }
})

test.each([{ keep: [GLOB] }, null, 0])('offline: %j is refused', async (offline) => {
  const { url } = await runningNode()
  expect(() => connected(url, { offline } as never)).toThrow("option 'offline'")
})

test('filters that only check, or return the data, pass', async () => {
  for (const write of [() => undefined, (_: string, data: unknown) => data]) {
    const node = await filledNode({
      filters: { [GLOB]: { write, delete: () => true } },
    })
    await node.state.text.set(PATH, '{ "b": -0, "1": 1e999, "__proto__": [1.0, null] }')
    expect(await node.state.delete(GLOB)).toBe(3)
  }
})

test.each([
  { filters: Promise.resolve({}) },
  { filters: { [GLOB]: Promise.resolve({}) } },
  { unique: new Map([[GLOB, ['kind']]]) },
])('a node refuses %o, which it would ignore', async (options: object) => {
  await expect(runningNode(options)).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
})

test.each([Promise.resolve({}), { token: 'secret' }, 'secret\n', 'Bearer secret'])(
  "a client says that it can't send the token %j",
  async (given) => {
    const [{ url }, warnings, token] = [await runningNode(), consoleWarnings(), given as string]
    expect(() => connected(url, { token })).toThrow("the token can't be sent")
    connected(url, { token: () => token })
    await expect.poll(() => warnings.filter((each) => each.includes('the token'))).toHaveLength(1)
    expect(warnings.join()).not.toContain('secret')
  },
)

test('a dismissal that does not select what it names is refused', async () => {
  const { sync } = connected((await runningNode()).url, { offline: true })
  for (const given of [['conflicts'], [PATH, 'conflict'], [{ only: 'files' }], [null], [], ['a/*']])
    await expect(sync.dismiss(...(given as [string]))).rejects.toMatchObject(
      refusal('CALL_MISTAKEN'),
    )
  await sync.dismiss('files', 'refused')
  await sync.dismiss(PATH)
})

test('arguments that change after the call do not change a write', async () => {
  const node = await filledNode()
  for (const api of [node.state, connected(node.url), connected(node.url, { offline: true })]) {
    const where = { status: { in: ['done'] } }
    const writes = [{ op: 'delete', path: GLOB, where } as const]
    const calls = [api.delete(GLOB, { where }), api.batch(writes)]
    where.status.in[0] = 'open'
    writes.length = 0
    await Promise.all(calls)
    expect(await node.state.get(PATH)).not.toBeNull()
  }
})

test('close() delivers or counts a write that was not awaited', async () => {
  const node = await runningNode()
  const client = connected(node.url, { offline: true })
  await client.sync.caughtUp()
  for (const [device, left] of [
    [client, 0],
    [await disconnected(node, {}), 1],
  ] as const) {
    const writing = device.set(`tasks/${left}`, TASK)
    expect(await device.close()).toBe(left)
    await writing
  }
  expect(await node.state.keys(GLOB)).toEqual(['tasks/0'])
  const starting = connected(node.url, { offline: true })
  const results = await Promise.all([starting.set(PATH, TASK), starting.close()])
  expect(results[1]).toBe(0)
  expect(await node.state.get(PATH)).not.toBeNull()
})

test('listen() refuses an argument', async () => {
  const node = await createServer({ memory: true, port: 0 })
  onTestFinished(() => node.close())
  // @ts-expect-error -- only JavaScript allows this call
  await expect(node.listen(3000)).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
})

test('overlapping calls of listen() start a feature once', async () => {
  const start = vi.fn()
  const node = (await createServer({ memory: true, port: 0 })).use({ name: 'mailer', start })
  onTestFinished(() => node.close())
  await Promise.all([node.listen(), node.listen()])
  expect(start).toHaveBeenCalledOnce()
})

describe('events and cluster', () => {
  const record = { event: 'purchase', user: 'secret' }
  const put = (value: unknown) => (node: Server) => node.events.put(generateKey(), { value })
  const post = (route: string, body?: unknown, headers?: object) => (node: Server) =>
    send(node, `POST _skerry/${route}`, body, headers)
  const refused: Record<string, (node: Server) => Promise<unknown>> = {
    'a bare record in a batch': post('events/batch', [record]),
    'a bare record in putMany': (node) => node.events.putMany([record as never]),
    'a misspelt id in a body': post('cluster/leave', { nodeId: 'gone' }),
    'a misspelt id in a URL': post('cluster/drain?ID=gone'),
    'a member under any name': post('cluster/reset', { who: 'other' }),
    'a misspelt id of a decommission': post('events/decommission?node=other'),
    'a field beside an object': post('events/batch', [{ ...record, event: {} }]),
    'an unknown option of a scan': (node) => node.events.scan({ since: 1 } as never).next(),
    'an unknown parameter of a scan': (node) => send(node, 'GET _skerry/events?user=ada'),
    'options before a handler': async (node) => node.events.consume('a', {} as never).close(),
    'an unknown field of a request': post('cluster/reset', { reason: 'secret' }),
  }

  async function member() {
    const node = await filledNode({ id: 'own', events: { replicationFactor: 1 } })
    await node.joined()
    return node
  }

  test('refuse mistakes, and honour an id in the URL or the body', async () => {
    const node = await member()
    const port = Number(new URL(node.url).port)
    await node.cluster.join({ id: 'other', address: '127.0.0.1', port, path: '/healthz' })
    for (const [name, call] of Object.entries(refused))
      await expect(call(node), name).rejects.toThrow('as a mistake')
    await expect(post('cluster/join?id=other')(node)).rejects.toThrow('as the body')
    for (const type of ['application/json', 'text/plain']) {
      const asking = post('events/decommission', { id: 'gone' }, { 'content-type': type })(node)
      await expect(asking).rejects.toMatchObject(refusal('MEMBER_UNKNOWN'))
    }
    await post('cluster/leave?id=other', { force: true })(node)
    expect(node.cluster.status().members.map(({ id }) => id)).toEqual(['own'])
    expect((await node.events.scan().next()).done).toBe(true)
  })

  test('refuse an event that JSON would change', async () => {
    const node = await member()
    const error = Object.assign(new Error('secret'), { code: 1 })
    for (const value of [error, new Map(), Promise.resolve(), [NaN], new Date(NaN)])
      await expect(put(value)(node)).rejects.toMatchObject(refusal('JSON_INVALID'))
    expect((await node.events.scan().next()).done).toBe(true)
  })

  test('store a valid Date, and leave out an undefined field', async () => {
    const node = await member()
    await put({ at: new Date(MS), missing: undefined })(node)
    const { value } = await node.events.scan().next()
    expect(value!.event).toEqual({ value: { at: '2026-01-01T00:00:00.000Z' } })
  })

  test('a number has the owner of its digits', async () => {
    const { cluster, url } = await member()
    const port = Number(new URL(url).port)
    await cluster.join({ id: 'other', address: '127.0.0.1', port, path: '/healthz' })
    const owners = Array.from({ length: 50 }, (_, key) => cluster.getKeyNode(key))
    expect(owners).toEqual(owners.map((_, key) => cluster.getKeyNode(`${key}`)))
    expect(new Set(owners).size).toBe(2)
  })
})
