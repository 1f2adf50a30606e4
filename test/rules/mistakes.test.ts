import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Client } from '../../src/client.ts'
import type { ClientOptions } from '../../src/client/options.ts'
import { generateKey } from '../../src/events.ts'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { LinkProxy } from '../../src/testing/proxy.ts'
import { run } from '../cli/in-process.ts'
import { connected, untilOnline } from '../client/connected.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'

// Each mistake is tried through each interface that can express it, with and without `strict`.

const [PATH, GLOB] = ['tasks/1', 'tasks/*']
const TASK = { status: 'open', kind: 'secret', price: { net: 10 }, items: [{ n: 0 }, { n: 1 }] }
const TICK = { items: { 1: { done: true } } }
const MS = Date.UTC(2026, 0)

const INTERFACES = ['client', 'offline', 'state', 'rest', 'command'] as const
type Interface = (typeof INTERFACES)[number]
type Call = readonly [method: string, path: string, ...given: unknown[]]

/**
 * The outcome through each interface, in their order: R is refused, W warns or is refused under `strict`, `+` passes
 * silently, and `.` can't be expressed. The offline client has no connection.
 */
const TABLE: Record<string, readonly [outcomes: string, ...Call]> = {
  'a patch as text': ['RRRRR', 'patch', PATH, '{"status":"secret"}'],
  'a number as patch': ['RRRRR', 'patch', PATH, 7],
  'null as patch': ['RRRRR', 'patch', PATH, null],
  'undefined as patch': ['RRR..', 'patch', PATH, undefined],
  'a JSON Patch': ['RRRR+', 'patch', PATH, [{ op: 'add', path: '/a', value: 1 }]],
  'an empty JSON Patch': ['RRRR+', 'patch', PATH, []],
  'another array as patch': ['WWWRR', 'patch', PATH, ['secret']],
  'a number over a number': ['WWWRW', 'patch', 'tasks/count', 7],
  'a named format': ['..+..', 'patch', PATH, 7, { form: 'merge-patch' }],
  'an item by its index': ['RRR+R', 'patch', PATH, TICK],
  'all items by their indexes': ['WWW+W', 'patch', PATH, { items: { 0: { n: 0 }, 1: { n: 5 } } }],
  'one whole item by its index': ['RRR+R', 'patch', PATH, { items: { 0: { n: 0 } } }],
  'all items, one in part': ['RRR+R', 'patch', PATH, { items: { 0: { n: 0 }, ...TICK.items } }],
  'an index behind another doubt': ['RRRWR', 'patch', PATH, { $inc: 1, ...TICK }],
  'a missing index': ['WWWRW', 'patch', PATH, { items: { 2: { done: true } } }],
  'a number at an index': ['WWWRW', 'patch', PATH, { items: { 1: 5 } }],
  'an array turned into a map': ['+++R+', 'patch', PATH, { items: { oil: {} } }],
  'a dotted key': ['WWWWW', 'patch', PATH, { 'price.net': 12 }],
  'an operator': ['WWWWW', 'patch', PATH, { price: { net: { $inc: 1 } } }],
  'harmless keys': ['+++++', 'patch', PATH, { 'a.b': 1, $schema: 1, price: { 1: {} } }],
  'an invalid Date': ['WWW..', 'patch', PATH, { price: { net: new Date(NaN) } }],
  'a valid Date': ['+++..', 'patch', PATH, { due: new Date(MS) }],
  'merge that loses a field': ['RRRW.', 'set', PATH, { status: 'a' }, { merge: true }],
  'merge that loses a nested field': [
    'RRRW.',
    'set',
    PATH,
    { ...TASK, price: {} },
    { merge: true },
  ],
  'merge that loses nothing': ['RRWW.', 'set', PATH, { ...TASK, a: 1 }, { merge: true }],
  'ifNotExists over an entry': ['RRRW.', 'set', PATH, {}, { ifNotExists: true }],
  'ifNotExists without an entry': ['RRWW.', 'set', 'tasks/new', {}, { ifNotExists: true }],
  'ifNoneMatch: true over an entry': ['RRRR.', 'set', PATH, {}, { ifNoneMatch: true }],
  'ttl of a push': ['RRWW.', 'push', GLOB, {}, { ttl: 60 }],
  'upsert of a patch': ['RRW..', 'patch', PATH, { a: 1 }, { upsert: true }],
  'a delete after milliseconds': ['R.RRR', 'delete', GLOB, { where: { $created: { gt: MS } } }],
  'milliseconds in $or': ['R.RR.', 'delete', GLOB, { where: { $or: [{ $updated: { gte: MS } }] } }],
  'a delete before milliseconds': ['W.WWW', 'delete', GLOB, { where: { $created: { lt: MS } } }],
  'an empty range': ['W.WW.', 'delete', GLOB, { where: { $created: { gt: MS, lt: MS + 9 } } }],
  'a bound of 0': ['+.+++', 'delete', GLOB, { where: { $created: { gt: 0 } } }],
  'an id after a glob': ['RRR..', 'delete', GLOB, 7],
  'a glob from map': ['WWW..', 'delete', GLOB, 1, ['drafts/*', GLOB]],
  'an id from map after a bound glob': ['RRR..', 'delete', GLOB, 7, 0, [7]],
  'ids after a glob': ['RRR..', 'delete', GLOB, new Set([7])],
  'no ids after a glob': ['RRR..', 'delete', GLOB, []],
  'conditions as a Map': ['RRR..', 'delete', GLOB, new Map([['status', 'done']])],
  'options that are not awaited': ['RRR..', 'delete', GLOB, Promise.resolve({ where: { a: 1 } })],
  'an id after a path': ['WWW..', 'delete', 'tasks', 7],
  'where: undefined': ['WWW..', 'delete', GLOB, { where: undefined }],
  'a misspelt field': ['R.RRR', 'delete', GLOB, { where: { staus: { ne: 'open' } } }],
  'swapped letters': ['R.RR.', 'delete', GLOB, { where: { 'pirce.net': { notIn: [9, 10] } } }],
  'a similar field with other values': ['W.WRR', 'delete', GLOB, { where: { staus: { ne: 'a' } } }],
  'a field two edits away': ['W.WRR', 'delete', GLOB, { where: { Staus: { ne: 'open' } } }],
  'a numbered field': ['W.WRR', 'delete', GLOB, { where: { status2: { ne: 'open' } } }],
  'a short similar field': ['W.WRR', 'delete', GLOB, { where: { kint: { ne: 'secret' } } }],
  'a field of some entries': ['+.+++', 'delete', GLOB, { where: { status: { ne: 'open' } } }],
  'a subtree': ['RRRRR', 'delete', 'tasks/**'],
  'milliseconds in a list': ['WWWWW', 'list', GLOB, { where: { $created: { gt: MS } } }],
  'milliseconds in a count': ['WWW..', 'count', GLOB, { from: BigInt(MS) }],
  'milliseconds in a watch': ['WWW..', 'watch', GLOB, { to: BigInt(MS) }],
  'a function as a query': ['WWW..', 'list', GLOB, () => false],
  'a Map as a query': ['WWW..', 'count', GLOB, new Map()],
  'a promise as a query': ['WWW..', 'watch', GLOB, Promise.resolve({})],
  'a list without a *': ['WWW.R', 'list', PATH],
  'options after a listener': ['WWW..', 'watch', GLOB, () => undefined, { limit: 1 }],
}

async function nodeWithLog(options: ServerOptions = {}) {
  const logged: string[] = []
  const warn = (_fields: object, message: string) => void logged.push(message)
  const node = await runningNode({ ...options, logger: { info() {}, error() {}, warn } })
  await reset(node.state)
  logged.length = 0
  return { node, logged }
}

async function reset(state: Server['state'] | Client): Promise<void> {
  await state.delete(GLOB)
  await state.set(PATH, TASK)
  await state.set('tasks/count', 1)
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
  const [method, target] = route.split(' ')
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
  const query = new URLSearchParams(options as Record<string, string>).toString()
  return send(node, `${method === 'patch' ? 'PATCH' : 'POST'} ${path}?${query}`, given)
}

async function byCommand(node: Server, [method, path, given]: Call): Promise<void> {
  const rest =
    method === 'patch'
      ? [JSON.stringify(given)]
      : conditionsIn(given).flatMap((each) => ['--where', each])
  const { code, stderr } = await run([method, path, ...rest, '--url', node.url])
  if (code !== 0) throw Object.assign(new Error(stderr), { code: /SKERRY_\w+/.exec(stderr)?.[0] })
}

async function callOn(api: object, [method, ...given]: Call): Promise<void> {
  const result = await (api as Record<string, (...all: unknown[]) => unknown>)[method]!(...given)
  if (method === 'watch') (result as { close(): void }).close()
}

async function open(way: Interface, strict: boolean) {
  const isClient = way === 'client' || way === 'offline'
  const { node, logged } = await nodeWithLog({ strict: strict && !isClient })
  const api =
    way === 'offline'
      ? await disconnected(node, { strict, keep: [GLOB] })
      : isClient
        ? connected(node.url, { strict })
        : node.state
  const remote = way === 'rest' ? overRest : way === 'command' ? byCommand : undefined
  return {
    api,
    warnings: isClient ? consoleWarnings() : logged,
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

  test('refuses certain mistakes, and changes nothing', async () => {
    const { make, read } = await open(way, false)
    const before = await read()
    for (const [name, call] of rowsWith('R')) {
      await expect(make(call), name).rejects.toMatchObject(refusal(''))
      expect(await read(), name).toBe(before)
    }
  })

  test('warns once of doubtful calls, and refuses only those under strict', async () => {
    const [strict, lenient] = [await open(way, true), await open(way, false)]
    const before = await strict.read()
    for (const [name, call] of rowsWith('W')) {
      const error = await strict.make(call).catch((thrown: unknown) => thrown)
      expect(error, name).toMatchObject(refusal('CALL_DOUBTFUL'))
      expect(await strict.read(), name).toBe(before)
      await lenient.make(call)
      const isSame = (text: string) => String(error).includes(text.replace('Skerry: ', ''))
      expect(lenient.warnings.filter(isSame), name).toHaveLength(1)
      await reset(lenient.api)
    }
    expect(lenient.warnings.join()).not.toContain('secret')
    for (const [, call] of rowsWith('+')) {
      await strict.make(call)
      await reset(strict.api)
    }
  })
})

test('a doubtful call keeps its effect, and its repeat gives no second warning', async () => {
  const [{ node, logged }, warnings] = [await nodeWithLog(), consoleWarnings()]
  const client = connected(node.url)
  for (const net of [11, 12]) await client.patch(PATH, { 'price.net': net })
  expect((await client.get(PATH))!.data).toEqual({ ...TASK, 'price.net': 12 })
  expect([logged.length, warnings.length]).toEqual([1, 1])
  await connected(node.url, { strict: true }).patch(PATH, { 'price.net': null })
  expect((await client.get(PATH))!.data).toEqual(TASK)
  for (const api of [client, node.state]) {
    expect((await api.list('tasks')).hints).toEqual([expect.stringContaining("add '/*'")])
    expect((await api.list(GLOB, { to: BigInt(MS) })).hints!.join()).toContain('nanoseconds')
  }
})

test('a batch is checked against the results of its earlier writes', async () => {
  const { node } = await nodeWithLog({ strict: true })
  const device = await disconnected(node, { keep: [GLOB], strict: true })
  const tick = { op: 'patch', path: PATH, data: TICK } as const
  for (const api of [node.state, connected(node.url, { strict: true }), device]) {
    await reset(node.state)
    const other = { op: 'set', path: 'tasks/2', data: 1 } as const
    await expect(api.batch([other, tick])).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
    const all = { op: 'delete', path: GLOB, where: undefined } as const
    await expect(api.batch([other, all])).rejects.toMatchObject(refusal('CALL_DOUBTFUL'))
    await api.batch([{ op: 'set', path: PATH, data: { items: {} } }, tick])
    expect((await api.get(PATH))!.data).toEqual(TICK)
  }
})

test('a number or an empty list replaces {} with a warning, unless a read filter could hide fields', async () => {
  const lenient = await nodeWithLog()
  const strict = await nodeWithLog({ strict: true })
  const filtered = await nodeWithLog({ filters: { [GLOB]: { read: () => ({ data: {} }) } } })
  const patchOf = async ({ state }: Server, patch: unknown) => {
    await state.set(PATH, {})
    return state.patch(PATH, patch)
  }
  for (const patch of [7, []]) {
    expect((await patchOf(lenient.node, patch)).data).toEqual(patch)
    await expect(patchOf(strict.node, patch)).rejects.toMatchObject(refusal('CALL_DOUBTFUL'))
    const hidden = filtered.node.state.patch(PATH, patch)
    await expect(hidden).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  }
  expect(lenient.logged.join()).toContain('replaces the whole entry')
  for (const patch of ['{"a":1}', [{ op: 'add', path: '/a', value: 1 }]])
    await expect(patchOf(lenient.node, patch)).rejects.toMatchObject(refusal('CALL_MISTAKEN'))

  // The copy of a device is empty too, so only the node can refuse.
  consoleWarnings()
  const device = connected(filtered.node.url, { offline: true, keep: [GLOB] })
  await device.sync.caughtUp()
  await expect(device.patch(PATH, 7)).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  expect(JSON.parse((await filtered.node.store.read(PATH))!.data!)).toEqual(TASK)
})

test('a device does not judge a patch by an entry that an unfinished write replaces', async () => {
  const device = await disconnected((await nodeWithLog()).node, { keep: [GLOB] })
  await Promise.all([device.set(PATH, { items: {} }), device.patch(PATH, TICK)])
  expect((await device.get(PATH))!.data).toEqual(TICK)
})

test('the node checks the patch of a device that lacks the entry', async () => {
  const { node } = await nodeWithLog()
  const device = connected(node.url, { offline: true })
  await untilOnline(device)
  await expect(device.patch(PATH, TICK)).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  expect((await node.state.get(PATH))!.data).toEqual(TASK)
})

test('a strict node checks its clients, but no named format and no outbox of an earlier release', async () => {
  const { node } = await nodeWithLog({ strict: true })
  const patching = connected(node.url).patch(PATH, { $set: {} })
  await expect(patching).rejects.toMatchObject(refusal('CALL_DOUBTFUL'))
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

test('entries that were written under an unset clock can be deleted by their times', async () => {
  const { node } = await nodeWithLog()
  const created = 3_600_000_000_000n
  const queued = `[{"kind":"set","stamp":${created},"path":"tasks/early","data":1}]`
  await new Caller(node, '').tell('deliver', '', queued)
  expect(await node.state.get('tasks/early')).toMatchObject({ created })
  const where = { $created: { gte: created, lt: 10n ** 18n } }
  expect(await node.state.delete(GLOB, { where })).toBe(1)
})

test('a delete after milliseconds is refused where an index finds its entries', async () => {
  const { node } = await nodeWithLog({ index: { [GLOB]: ['status'] } })
  for (const field of ['$created', '$updated']) {
    const deleting = node.state.delete(GLOB, { where: { status: 'open', [field]: { gt: MS } } })
    await expect(deleting).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  }
})

test('the options of a set are checked against the entry only if the writer may read it', async () => {
  const { state } = (await nodeWithLog()).node
  const setWith = (...verbs: string[]) => {
    const by = { name: 'ada', may: (verb: string) => verbs.includes(verb) }
    return state.set(PATH, {}, { by, merge: true } as never)
  }
  await expect(setWith('read', 'write')).rejects.toMatchObject(refusal('CALL_MISTAKEN'))
  await expect(setWith('write')).resolves.toMatchObject({ path: PATH })
})

test('no check reveals what permissions or read filters hide', async () => {
  const tokenFile = await tokenFileOf({ writer: [{ paths: [GLOB], verbs: ['write'] }] })
  const { node } = await nodeWithLog({ strict: true, tokenFile })
  const patch = { ...TICK, 'price.net': 1 }
  expect(await new Caller(node, 'writer').tell('patch', PATH, JSON.stringify(patch))).toBe(
    `1\n{"result":{"path":"${PATH}","index":"1"}}`,
  )
  const filtered = await nodeWithLog({
    filters: { [GLOB]: { read: () => ({ data: {} }) } },
  })
  const [client, warnings] = [connected(filtered.node.url), consoleWarnings()]
  await client.patch(PATH, patch)
  await client.delete(GLOB, { where: { staus: { ne: 'open' } } })
  expect(warnings).toEqual([expect.not.stringContaining('status')])
})

test.each([
  ['write', 'returned a value that is not an object', () => true],
  ['write', 'returned a value that is not an object', (path: string) => path],
  ['write', 'returned false or an Error', () => new Error('secret')],
  ['write', 'changed the data', (_: string, data: { kind?: string }) => void delete data.kind],
  ['delete', 'returned false', () => false],
])('a %s filter that %s warns once, and refuses under strict', async (hook, words, run) => {
  const filters = { 'notes/*': { [hook]: run } }
  const [{ node, logged }, strict] = [
    await nodeWithLog({ filters }),
    await nodeWithLog({ filters, strict: true }),
  ]
  const use = ({ state }: Server, path: string) =>
    state.set(path, TASK).then(() => state.delete(path))
  expect([await use(node, 'notes/1'), await use(node, 'notes/2')]).toEqual([1, 1])
  expect(logged).toEqual([expect.stringContaining(`filters['notes/*'].${hook} ${words}`)])
  await expect(use(strict.node, 'notes/1')).rejects.toMatchObject(refusal('FILTER_REFUSED'))
  expect(await strict.node.state.keys('notes/*')).toHaveLength(hook === 'delete' ? 1 : 0)
})

test('filters that only check, or return the data, pass under strict', async () => {
  for (const write of [() => undefined, (_: string, data: unknown) => data]) {
    const { node } = await nodeWithLog({
      strict: true,
      filters: { [GLOB]: { write, delete: () => true } },
    })
    await node.state.text.set(PATH, '{ "b": -0, "1": 1e999, "__proto__": [1.0, null] }')
    expect(await node.state.delete(GLOB)).toBe(2)
  }
})

test.each([
  { filters: Promise.resolve({}) },
  { filters: { [GLOB]: Promise.resolve({}) } },
  { unique: new Map([[GLOB, ['kind']]]) },
])('a node reports that it ignores %o', async (options: object) => {
  const warn = vi.fn()
  await runningNode({ ...options, logger: { info() {}, error() {}, warn } })
  expect(warn).toHaveBeenCalledWith({}, expect.stringContaining('is ignored'))
  await expect(runningNode({ ...options, strict: true })).rejects.toMatchObject(
    refusal('CALL_DOUBTFUL'),
  )
})

test.each([Promise.resolve({}), { token: 'secret' }, 'secret\n', 'Bearer secret'])(
  "a client says that it can't send the token %j",
  async (given) => {
    const [{ url }, warnings, token] = [await runningNode(), consoleWarnings(), given as string]
    expect(() => connected(url, { token, strict: true })).toThrow("the token can't be sent")
    connected(url, { token })
    connected(url, { token: () => token })
    await expect.poll(() => warnings.filter((each) => each.includes('the token'))).toHaveLength(2)
    expect(warnings.join()).not.toContain('secret')
  },
)

test('strict refuses a dismissal that does not select what it names', async () => {
  const { sync } = connected((await runningNode()).url, { offline: true, strict: true })
  for (const given of [['conflicts'], [PATH, 'conflict'], [{ only: 'files' }], [null]])
    await expect(sync.dismiss(...(given as []))).rejects.toMatchObject(refusal('CALL_DOUBTFUL'))
  await sync.dismiss('files', 'refused')
  await sync.dismiss()
})

test('arguments that change after the call do not change a write', async () => {
  const { node } = await nodeWithLog()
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

test.each([false, true])('listen() reports an argument, with strict %s', async (strict) => {
  const warn = vi.fn()
  const logger = { info() {}, error() {}, warn }
  const node = await createServer({ memory: true, port: 0, strict, logger })
  onTestFinished(() => node.close())
  // @ts-expect-error -- only JavaScript allows this call
  const listening = node.listen(3000)
  if (strict) return expect(listening).rejects.toMatchObject({ code: 'SKERRY_CALL_DOUBTFUL' })
  await listening
  expect(warn).toHaveBeenCalledWith(expect.anything(), expect.stringContaining('listen() ignores'))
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
  }
  const doubtful: typeof refused = {
    'an Error': put(Object.assign(new Error('secret'), { code: 1 })),
    'a Map': put(new Map()),
    'a promise': put(Promise.resolve()),
    NaN: put([NaN]),
    'an invalid Date': put(new Date(NaN)),
    'a field beside an object': post('events/batch', [{ ...record, event: {} }]),
    'an unknown option of a scan': (node) => node.events.scan({ since: 1 } as never).next(),
    'options before a handler': async (node) => node.events.consume('a', {} as never).close(),
    'an unknown field of a request': post('cluster/reset', { reason: 'secret' }),
  }

  async function member(strict: boolean) {
    const opened = await nodeWithLog({ id: 'own', events: { replicationFactor: 1 }, strict })
    await opened.node.joined()
    return opened
  }

  test('refuse certain mistakes, and honour an id in the URL or the body', async () => {
    const { node } = await member(false)
    const port = Number(new URL(node.url).port)
    await node.cluster.join({ id: 'other', address: '127.0.0.1', port, path: '/healthz' })
    for (const [name, call] of Object.entries(refused))
      await expect(call(node), name).rejects.toThrow('as a mistake')
    await expect(post('cluster/join?id=other')(node)).rejects.toThrow('as the body')
    for (const type of ['application/json', 'text/plain']) {
      const asking = post('events/decommission', { id: 'gone' }, { 'content-type': type })(node)
      await expect(asking).rejects.toMatchObject(refusal('MEMBER_UNKNOWN'))
    }
    await post('cluster/leave?id=other')(node)
    expect(node.cluster.status().members.map(({ id }) => id)).toEqual(['own'])
    expect((await node.events.scan().next()).done).toBe(true)
  })

  test('store a text with its key, although the sender keeps another field beside them', async () => {
    const { node, logged } = await member(false)
    const row = () => ({ key: generateKey(), event: 'a line of a log', offset: 7 })
    await node.events.putMany([row()])
    await post('events/batch', [row()])(node)
    const stored: unknown[] = []
    for await (const { event } of node.events.scan()) stored.push(event)
    expect(stored).toEqual(['a line of a log', 'a line of a log'])
    expect(logged).toContainEqual(expect.stringContaining('stores only'))
  })

  test('warn once of doubtful calls, and refuse them under strict', async () => {
    const [{ node, logged }, strict] = [await member(false), await member(true)]
    for (const [name, call] of Object.entries(doubtful)) {
      logged.length = 0
      await call(node)
      await call(node)
      expect(logged, name).toEqual([expect.not.stringContaining('secret')])
      await expect(call(strict.node), name).rejects.toThrow("'strict'")
    }
    await expect(send(strict.node, 'GET _skerry/events?since=1')).rejects.toThrow("'strict'")
    expect((await strict.node.events.scan().next()).done).toBe(true)
    await put({ at: new Date(MS), missing: undefined })(strict.node)
  })

  test('a number has the owner of its digits', async () => {
    const { cluster, url } = (await member(false)).node
    const port = Number(new URL(url).port)
    await cluster.join({ id: 'other', address: '127.0.0.1', port, path: '/healthz' })
    const owners = Array.from({ length: 50 }, (_, key) => cluster.getKeyNode(key))
    expect(owners).toEqual(owners.map((_, key) => cluster.getKeyNode(`${key}`)))
    expect(new Set(owners).size).toBe(2)
  })
})
