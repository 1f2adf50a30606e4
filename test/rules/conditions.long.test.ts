import { describe, expect, test } from 'vitest'
import type { Server, ServerOptions } from '../../src/index.ts'
import { postgresStore } from '../../src/postgres.ts'
import { leaseMs, newName, timeoutMs, withPostgres } from '../features/postgres/scene.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'
import { withhold } from '../server/withheld.ts'
import { Caller, tokenFileOf } from './caller.ts'
import { COUNTED, FOUND, QUERIES, waysThatTell } from './reading.ts'
import { DATA, OTHERS, PATH, WAYS, type Writing } from './writing.ts'

// Each way to the data either enforces the conditions of a permission, or treats a conditional permission as none.

const postgres = withPostgres()

const LEAK = /CLASSIFIED|^(1\n\{"result":)?\{"(count|lastEntry)":[1-9](?!.*withheld)/
const VERBS = ['read', 'write', 'delete']
const NEWS = { verbs: VERBS, paths: ['news/*'] }

const CALLERS = {
  operator: [{ verbs: [...VERBS, 'admin'] }],
  guest: [NEWS],
  owner: [NEWS, { verbs: VERBS, where: { owner: '{sub}' } }],
  stranger: [{ verbs: VERBS, where: { $or: [{ owner: '{sub}' }, { level: { gt: 5 } }] } }],
  any: [{ verbs: VERBS, where: { count: { gte: 0 } } }],
  small: [{ verbs: VERBS, where: { count: { lt: 5 } } }],
  // Each permission holds on one side of the write only.
  split: [0, 7].map((count) => ({ verbs: ['write'], where: { count } })),
  large: [{ verbs: VERBS, where: { count: { gt: 5 } } }],
  counter: [{ verbs: ['read', 'write'], fields: ['count'] }],
  noter: [{ verbs: ['read', 'write'], fields: ['note'] }],
}

/** The ways to write that no conditional permission opens. */
const UNCONDITIONAL = /glob delete$|^POST \/_skerry\/(history|revert)/

const codeIn = (answer: string) => /SKERRY_\w+/.exec(answer)?.[0]

describe.each(['SQLite', 'PostgreSQL'])('on %s', (engine) => {
  async function started(options: ServerOptions = {}): Promise<Server> {
    const storage =
      engine === 'SQLite'
        ? { data: await directory() }
        : { store: postgresStore(postgres.url, { leaseMs, timeoutMs, name: newName() }) }
    const tokenFile = await tokenFileOf(CALLERS)
    return runningNode({
      memory: undefined,
      ...storage,
      tokenFile,
      history: { '**': 5 },
      ...options,
    })
  }

  /** A node with wages of `owner` that are current, earlier, deleted, withheld and watched. */
  async function office(options: ServerOptions = {}): Promise<Server> {
    const index = { 'wages/*': ['level', 'owner'] }
    const node = await started({ keys: ['wages/*'], index, ...options })
    const file = await node.putFile(new Blob(['CLASSIFIED']))
    const write = (path: string, data: string | null) =>
      node.store.write([{ path, decide: () => data }])
    for (const path of ['wages/ada', 'wages/CLASSIFIED', 'wages/CLASSIFIED-deleted']) {
      for (const level of [0, 1])
        await write(path, JSON.stringify({ level, owner: 'owner', note: 'CLASSIFIED', file }))
    }
    await write('wages/CLASSIFIED-deleted', null)
    await withhold(node, ['wages/CLASSIFIED-withheld'])
    for (const name of ['operator', 'owner'])
      for (const target of ['/wages/ada', '/wages/*']) await new Caller(node, name).open(target)
    return node
  }

  test('a permission whose condition holds opens the current entries, and no other way', async () => {
    const urls = QUERIES.flatMap((query) =>
      ['wages/*', '*/*', 'wages/ada'].map((path) => `/${path}${query}`),
    )
    expect(new Set(await waysThatTell(await office(), 'owner', LEAK))).toEqual(
      new Set([
        ...urls,
        // The socket of a list refuses `count`.
        ...urls.filter((url) => !url.endsWith('*?count')).map((url) => `socket ${url}`),
        '/_skerry/files/wages/ada',
        'get wages/ada',
        ...['wages/ada', 'wages/*', '*/*', FOUND, COUNTED].flatMap((path) => [
          `list ${path}`,
          `watch ${path}`,
        ]),
      ]),
    )
  })

  test.each<[string, ServerOptions]>([
    ['by index', {}],
    ['by scan', { index: {} }],
    [
      'that only a read filter makes true',
      {
        filters: {
          'wages/*': {
            read: (_path, entry) => ({ ...entry, data: { note: 'CLASSIFIED', owner: 'stranger' } }),
            readList: (_path, entries) => entries,
          },
        },
      },
    ],
  ])('no way to read shows an entry under a condition %s', async (_, options) => {
    expect(await waysThatTell(await office(options), 'stranger', LEAK)).toEqual([])
  })

  test('a device that keeps a glob gets no entry, count or timestamp of others', async () => {
    const node = await office()
    const answersOf = async (name: string) => {
      const caller = new Caller(node, name)
      const { socket } = await caller.open('/_skerry/live?protocol=2')
      await caller.tell('keep', 'wages/*', undefined, socket)
      const compare = () => caller.tell('compare', 'wages/*', '[["",0]]')
      await expect.poll(compare).not.toContain('null')
      return compare()
    }
    expect(await answersOf('owner')).toContain('CLASSIFIED')
    expect(await answersOf('stranger')).toBe('1\n{"result":[[]]}')
    const { socket } = await new Caller(node, 'stranger').open('/_skerry/live?protocol=2')
    for (const path of ['wages/ada', 'wages/CLASSIFIED-deleted', 'wages/absent']) {
      const answer = new Promise((resolve) => socket.once('message', resolve))
      socket.send(JSON.stringify({ id: 1, op: 'get', path, version: 'any' }))
      expect(String(await answer)).toBe('1\n{"result":null}')
    }
  })

  /** Tries each way to write on the same stock, and returns its answer and whether it has stored something. */
  async function outcomes(node: Server, name: string, stock: string | null = '{"count":0}') {
    const caller = new Caller(node, name)
    const found: [way: string, answer: string, isStored: boolean][] = []
    for (const [way, write] of Object.entries(WAYS)) {
      for (const data of [DATA, stock]) await node.store.write([{ path: PATH, decide: () => data }])
      const { socket } = await caller.open('/_skerry/live?protocol=2')
      const writing: Writing = { node, caller, socket, data: DATA }
      const { seq } = node.store
      found.push([way, await write(writing), node.store.seq > seq])
      socket.terminate()
    }
    return found
  }

  test('each way to write needs one permission that holds before and after it', async () => {
    const node = await started()
    const allowed: Record<string, RegExp> = {
      any: /./,
      stranger: /^$/,
      small: /delete$/,
      large: /push$/,
      split: /push$/,
      counter: /(merge|patch|add)$/,
      noter: /^$/,
    }
    for (const [name, ways] of Object.entries(allowed)) {
      for (const [way, answer, isStored] of await outcomes(node, name)) {
        const isAllowed = ways.test(way) && !UNCONDITIONAL.test(way)
        // These two may delete other entries at this path, and can't see this one.
        const isOverruled = /^(stranger|large) deliver: .*delete$/.test(`${name} ${way}`)
        const refusal = isOverruled ? 'overruled' : 'SKERRY_FORBIDDEN'
        expect
          .soft([codeIn(answer) ?? /overruled/.exec(answer)?.[0], isStored], `${name}, ${way}`)
          .toEqual(isAllowed ? [undefined, true] : [refusal, false])
      }
    }
  })

  test('each way to change an entry answers alike for a hidden and a missing one', async () => {
    const node = await started()
    const changes = async (stock: string | null) =>
      (await outcomes(node, 'large', stock)).filter(([way]) => !/(set|push)$/.test(way))
    expect(await changes(null)).toEqual(await changes('{"count":0}'))
  })

  test('the routes of operators and peers treat a conditional permission as no permission', async () => {
    const node = await office()
    const routes = [...node.routes.keys].filter(
      (route) => !/^GET |files$/.test(route) && OTHERS.some((other) => other.test(route)),
    )
    const data = { level: 2, owner: 'owner' }
    const bodies = [
      { created: 1, data },
      { path: 'wages/ada', created: 1, data },
      [{ op: 'set', path: 'wages/ada', data }],
    ]
    const { seq } = node.store
    for (const route of routes) {
      const [method, url] = route.replace(/:\w+/, 'a').replace('*', 'wages/ada').split(' ')
      for (const body of bodies) {
        const ask = (name: string) =>
          new Caller(node, name).ask(method!, url!, JSON.stringify(body))
        expect.soft(codeIn(await ask('owner')), route).toBe(codeIn(await ask('guest')))
      }
    }
    expect(await new Caller(node, 'owner').tell('applied', 'wages/ada', '{}')).toContain(
      'FORBIDDEN',
    )
    expect((await new Caller(node, 'owner').open('/_skerry/link')).first).toContain('403')
    expect(node.store.seq).toBe(seq)
  })
})
