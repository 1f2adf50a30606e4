import { describe, expect, test } from 'vitest'
import { OPERATIONS } from '../../src/core/protocol/requests.ts'
import type { ServerOptions } from '../../src/index.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { runningNode } from '../server/running.ts'
import { GatedEngine } from '../store/gate.ts'
import { Caller, tokenFileOf } from './caller.ts'
import { DATA, OTHERS, PATH, request, WAYS, type Writing } from './writing.ts'
import { openVolume } from '../support/volume.ts'

// Each way to write keeps each rule of writes.

const PERMISSIONS = {
  ada: [{ verbs: ['read', 'write', 'delete'], paths: ['stock/*'] }],
  operator: [{ verbs: ['read', 'write', 'admin'] }],
  admin: [{ verbs: ['read', 'write', 'delete', 'admin'] }],
  writer: [{ verbs: ['read', 'write'] }, { verbs: ['delete'], paths: ['other/*'] }],
  deleter: [{ verbs: ['read', 'delete'] }, { verbs: ['write'], paths: ['other/*'] }],
}

/** Starts a node; the result puts the stock back, and prepares a write of the caller. */
async function shop(options: ServerOptions = {}) {
  const node = await runningNode({
    tokenFile: await tokenFileOf(PERMISSIONS),
    history: { '**': 1 },
    ...options,
  })
  return async (name = 'ada'): Promise<Writing> => {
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
}

const ways = (but = /^$/) => Object.entries(WAYS).filter(([name]) => !but.test(name))

async function expectRefusal(name: string, writing: Writing, code: string): Promise<void> {
  const { seq } = writing.node.store
  expect.soft(await WAYS[name]!(writing), name).toContain(`"code":"SKERRY_${code}`)
  expect.soft(writing.node.store.seq, name).toBe(seq)
}

function refuse(): never {
  throw new Error('not this one')
}

describe('each way to write', () => {
  test('is in the table', async () => {
    const { routes } = await runningNode()
    const offered = [...routes.keys, ...OPERATIONS].filter(
      (way) => !OTHERS.some((other) => other.test(way)),
    )
    expect(new Set(Object.keys(WAYS).map((name) => name.split(':')[0]))).toEqual(new Set(offered))
  })

  test('makes a version with the name of its author', async () => {
    const prepare = await shop()
    for (const [name, write] of ways()) {
      const writing = await prepare()
      const { store } = writing.node
      const { seq } = store
      expect.soft(await write(writing), name).not.toContain('SKERRY_')
      const { changes } = await store.changesAfter(seq, 10)
      expect
        .soft(changes.at(-1)?.entry, name)
        .toMatchObject({ by: 'ada', data: name.endsWith('delete') ? null : DATA })
    }
  })

  test('leaves what it does not name, or says that it went', async () => {
    const prepare = await shop({ history: { '**': 5 } })
    for (const [name, write] of ways()) {
      const writing = await prepare()
      const { state } = writing.node
      await state.clearHistory(PATH)
      for (const path of ['stock/pot', 'other/tea']) await state.set(path, { note: 'stays' })
      await state.set(PATH, { count: 7, note: 'stays' })
      await state.add(PATH, { sold: 2 })
      await state.patch(PATH, { count: 0 })
      const answer = await write(writing)
      const [own, beside, apart] = await Promise.all(
        [PATH, 'stock/pot', 'other/tea'].map(async (path) => (await state.get(path))?.data),
      )
      const stays = { note: 'stays' }
      expect
        .soft([beside, apart], name)
        .toEqual([name.endsWith(': glob delete') ? undefined : stays, stays])
      // A set, a delete and this JSON Patch name the whole entry.
      if (name.endsWith('restore')) expect.soft(answer, name).toContain('"counts":["sold"]')
      else if (!/(set|delete|JSON Patch)$/.test(name))
        expect.soft(own, name).toEqual({ ...stays, sold: 2, count: name.endsWith('push') ? 0 : 7 })
    }
  })

  test('needs its own permission on its own path', async () => {
    const prepare = await shop()
    for (const [name] of ways())
      await expectRefusal(
        name,
        await prepare(name.endsWith('delete') ? 'writer' : 'deleter'),
        'FORBIDDEN',
      )
  })

  test('passes the filters', async () => {
    const prepare = await shop({ filters: { 'stock/*': { write: refuse, delete: refuse } } })
    for (const [name] of ways()) await expectRefusal(name, await prepare(), 'FILTER_REFUSED')
  })

  test('shows the write filter the entry as it was', async () => {
    let seen: unknown
    const prepare = await shop({
      keys: ['stock/*'],
      filters: { 'stock/*': { write: (_path, _data, { before }) => void (seen = before) } },
    })
    const trial = request('POST', `/_skerry/rollout/${PATH}?on=shop`)
    const pivot = request('POST', `/_pivot/pivot/${PATH}`, (data) => `{"created":1,"data":${data}}`)
    for (const [name, write] of ways(/delete$/).concat(Object.entries({ trial, pivot }))) {
      seen = 'no call'
      await write(await prepare(name === 'trial' ? 'operator' : 'ada'))
      if (name.endsWith('push')) expect.soft(seen, name).toBeUndefined()
      else expect.soft(seen, name).toMatchObject({ path: PATH, data: { count: 0 } })
    }
  })

  test('is checked as well by a revert and by a validation', async () => {
    const filter = { write: refuse, delete: refuse }
    const schema = { properties: { count: { maximum: 1 } } }
    for (const [options, said] of [
      [{ filters: { 'stock/*': filter } }, /not this one/],
      [{ filters: { 'stock/*': { schema } } }, /schema/],
      [{ static: true, filters: { 'stock/*': { read: (_path, entry) => entry } } }, /filter/],
    ] as [ServerOptions, RegExp][]) {
      const { node, caller } = await (await shop(options))('admin')
      const { seq } = node.store
      const timestamp = node.store.readNow(PATH)!.updated
      const since = new Date(Number(timestamp / 1_000_000n))
        .toISOString()
        .replace('Z', `${String(timestamp).slice(-6)}Z`)
      expect
        .soft(await caller.ask('POST', '/_skerry/revert', JSON.stringify({ key: PATH, since })))
        .toMatch(said)
      expect
        .soft(
          await caller.ask(
            'POST',
            '/_skerry/validate',
            `[{"op":"set","path":"${PATH}","data":${DATA}}]`,
          ),
        )
        .toMatch(said)
      expect.soft(node.store.seq).toBe(seq)
    }
  })

  test('passes the schema', async () => {
    const prepare = await shop({
      filters: { 'stock/*': { schema: { properties: { count: { maximum: 1 } } } } },
    })
    for (const [name] of ways(/delete$/))
      await expectRefusal(name, await prepare(), 'SCHEMA_VIOLATED')
  })

  test('is closed on a static node', async () => {
    const prepare = await shop({
      static: true,
      filters: { 'stock/*': { read: (_path, entry) => entry } },
    })
    for (const [name] of ways()) await expectRefusal(name, await prepare(), 'ROUTE_CLOSED')
  })

  test('keeps the limits of data', async () => {
    const prepare = await shop()
    const data = `{${'"count":1,'.repeat(100_000)}"count":2}`
    for (const [name] of ways(/(delete|restore|undo)$/))
      await expectRefusal(name, { ...(await prepare()), data }, 'DATA_TOO_COMPLEX')
  })

  test('counts towards the rate of its address', async () => {
    const writing = await (await shop({ maxRequestsPerMinute: 1 }))()
    await writing.caller.ask('GET', `/${PATH}`)
    writing.socket.setMaxListeners(0)
    for (const [name] of ways()) await expectRefusal(name, writing, 'RATE_LIMITED')
  })

  test('is neither answered nor shown before it is durable', async () => {
    const engine = new GatedEngine(new MemoryEngine())
    const prepare = await shop({
      memory: undefined,
      store: { openVolume, open: (env, node) => LocalStore.open(engine, env, node) },
    })
    for (const [name, write] of ways()) {
      const writing = await prepare()
      const shown = () =>
        Promise.all([PATH, 'stock/*'].map((path) => writing.caller.ask('GET', `/${path}`)))
      const before = await shown()
      const heard: unknown[] = []
      const { socket } = await writing.caller.open('/stock/*')
      socket.on('message', (frame) => heard.push(frame))
      const arrived = engine.hold()
      const written = write(writing).then((answer) => heard.push(answer))
      await arrived
      expect.soft([await shown(), heard], name).toEqual([before, []])
      engine.letGo()
      await written
      expect.soft(await shown(), name).not.toEqual(before)
      socket.terminate()
    }
  })
})
