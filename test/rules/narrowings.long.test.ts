import { expect, test } from 'vitest'
import { OPERATIONS } from '../../src/core/protocol/requests.ts'
import type { Server } from '../../src/index.ts'
import { operations } from '../../src/server/openapi/operations.ts'
import { NARROWINGS } from '../../src/core/mistakes/narrowing.ts'
import { run } from '../cli/in-process.ts'
import { connected, untilOnline } from '../client/connected.ts'
import { runningNode } from '../server/running.ts'
import { Caller } from './caller.ts'

// Whatever narrows or conditions a write is honoured or refused, on each way in. The values here let no write through.

const VALUES: Record<string, unknown> = { where: { n: 2 }, ifMatch: '0', ifNoneMatch: '*' }
const NAMES = [
  ...new Set([...operations['GET /*']!.query!, ...NARROWINGS]),
  'Where',
  'wher',
  'where[n]',
  'if-match',
]
/** Only writes to a whole glob refuse these. */
const SEARCH = ['search', 'searchFields', 'typos']
const OPTIONS = NAMES.map((name) => ({ [name]: VALUES[name] ?? 1 }))
const HEADERS = {
  'If-Match': '"0"',
  'If-None-Match': '*',
  'If-Unmodified-Since': 'Thu, 01 Jan 1970 00:00:00 GMT',
}

const data = { n: 3 }
const WRITES = [
  ...['set', 'patch', 'add'].map((op) => ({ op, path: 'x/1', data })),
  { op: 'push', path: 'x/*', data },
  { op: 'delete', path: 'x/1' },
  { op: 'delete', path: 'x/*' },
]
type Write = (typeof WRITES)[number]
type Way = (write: Write, options: object) => Promise<unknown>

/** Calls the method of a write, as the embedded state and the client have it. */
function methodsOf(name: string, api: object): Record<string, Way> {
  const call = async (op: string, ...given: unknown[]) =>
    (api as Record<string, (...given: unknown[]) => unknown>)[op]!(...given)
  return {
    [name]: ({ op, path }, options) =>
      op === 'delete' ? call(op, path, options) : call(op, path, data, options),
    [`${name}, in a batch`]: (write, options) => call('batch', [{ ...write, ...options }]),
    [`${name}, on a batch`]: (write, options) => call('batch', [write, write], options),
  }
}

async function waysTo(node: Server): Promise<Record<string, Way>> {
  const caller = new Caller(node, 'ada')
  const { socket } = await caller.open('/_skerry/live?protocol=2')
  const device = connected(node.url, { offline: true })
  await untilOnline(device)
  const fields = (options: object) => JSON.stringify(options).slice(1, -1)
  const tell = (op: string, path: string, json: string, options: object = { t: 1 }) =>
    caller.tell(op, path, `${json},${fields(options)}`, socket.removeAllListeners('message'))
  const queued = ({ op, path }: Write, options = {}) => {
    const write = op === 'push' ? { kind: 'set', path: 'x/2' } : { kind: op, path }
    return `[{"stamp":${node.store.time() + 1n},${fields({ ...write, data, ...options })}}]`
  }
  return {
    ...methodsOf('embedded', node.state),
    ...methodsOf('client', connected(node.url)),
    ...methodsOf('offline client', device),
    REST: ({ op, path }, options) => {
      const [[name, value]] = Object.entries(options) as [[string, unknown]]
      const target = `/${path}?${name}=${JSON.stringify(value)}`
      if (op === 'delete') return caller.ask('DELETE', target)
      return caller.ask(
        op === 'set' || op === 'push' ? 'POST' : 'PATCH',
        target,
        JSON.stringify(data),
      )
    },
    'REST, in a batch': (write, options) =>
      caller.ask('POST', '/_skerry/batch', JSON.stringify([{ ...write, ...options }])),
    command: async ({ op, path }, options) => {
      const flags = Object.entries(options).map(
        ([name, value]) =>
          `--${name.replace(/\B[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}=${JSON.stringify(value)}`,
      )
      const body = op === 'delete' ? [] : [JSON.stringify(data)]
      return (await run([op, path, ...body, ...flags, '--url', node.url])).stderr
    },
    socket: ({ op, path }, options) => tell(op, path, JSON.stringify(data), options),
    'socket, in a batch': (write, options) =>
      tell('batch', '', JSON.stringify([{ ...write, ...options }])),
    'socket, on a batch': (write, options) => tell('batch', '', JSON.stringify([write]), options),
    'in a delivery': (write, options) => tell('deliver', '', queued(write, options)),
    'on a delivery': (write, options) => tell('deliver', '', queued(write), options),
  }
}

test('no way in ignores what narrows a write', async () => {
  const tried = [...WRITES.map(({ op }) => op), 'batch', 'deliver']
  expect(
    OPERATIONS.filter(
      (op) =>
        !tried.includes(op) &&
        !/^(ping|(un)?watch|get|list|keep|compare|applied|recover|presence)$/.test(op),
    ),
  ).toEqual([])
  const node = await runningNode()
  for (const [name, way] of Object.entries(await waysTo(node))) {
    for (const write of WRITES) {
      await node.state.set('x/1', { n: 1 })
      const { seq } = node.store
      for (const options of OPTIONS) {
        // A delivered write names its place in the outbox so.
        if (name === 'in a delivery' && 'after' in options) continue
        const isGlobDelete = write.op === 'delete' && write.path === 'x/*'
        if (!isGlobDelete && SEARCH.some((each) => each in options)) continue
        const answer = await way(write, options).catch(
          ({ code }: { code?: string }) => code ?? 'SKERRY_INTERNAL',
        )
        const about = `${name}: ${JSON.stringify([write, options])}`
        expect(node.store.seq, about).toBe(seq)
        expect(String(answer), about).not.toContain('SKERRY_INTERNAL')
      }
      // An offline client timestamps its writes itself, so a plain one may lose.
      if (name.startsWith('offline')) continue
      await way(
        write,
        /^(REST|socket|socket, on a batch)$|delivery/.test(name) ? { cacheBuster: 1 } : {},
      )
      expect(node.store.seq, `${name}: a plain ${write.op}`).toBeGreaterThan(seq)
    }
  }
})

test('each writing route refuses the narrowings that its description does not list', async () => {
  const { url, routes } = await runningNode({ history: { '**': 1 } })
  for (const key of routes.keys.filter((each) => !each.startsWith('GET '))) {
    const [method, route] = key.split(' ') as [string, string]
    const { query = [], headers = [], isBulk } = routes.operations[key]!
    const accepted = isBulk ? query : [...query, ...SEARCH]
    const ask = async (search: string, more = {}) => {
      const asked = { method, body: '{}', headers: { 'content-type': 'application/json', ...more } }
      return (await fetch(`${url}${route.replace('*', 'x/1')}?${search}`, asked)).text()
    }
    for (const name of NAMES.filter((each) => !accepted.includes(each)))
      expect(await ask(`${name}=1`), `${key} ${name}`).toContain('SKERRY_CONDITION_INVALID')
    for (const [name, value] of Object.entries(HEADERS).filter(([each]) => !headers.includes(each)))
      expect(await ask('', { [name]: value }), `${key} ${name}`).toContain(
        'SKERRY_CONDITION_INVALID',
      )
    expect(await ask('_=1&v=2&t=3&utm_source=a'), key).not.toContain('SKERRY_CONDITION_INVALID')
  }
})
