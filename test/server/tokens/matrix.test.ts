import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { describe, expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { OPERATIONS } from '../../../src/core/protocol/requests.ts'
import type { Server } from '../../../src/index.ts'
import { FORMATS } from '../../../src/sync/protocol/frame.ts'
import { directory } from '../directory.ts'
import { runningNode } from '../running.ts'

/** Callers with a token; `nobody` brings none. */
const CALLERS = {
  guest: [{ verbs: ['read'], paths: ['public/*'] }],
  reader: [{ verbs: ['read'] }],
  writer: [{ verbs: ['write'], paths: ['users/*'] }],
  sensor: [{ verbs: ['publish'] }],
  scraper: [{ verbs: ['monitor'] }],
  caretaker: [{ verbs: ['admin'] }],
  edge: [
    { verbs: ['read', 'write', 'delete'], paths: ['users/*'] },
    { verbs: ['admin'], paths: ['link'] },
  ],
  operator: [{ verbs: ['read', 'write', 'delete', 'admin'] }],
}
const NAMES = ['nobody', ...Object.keys(CALLERS)]

// The expected access is written out, not derived: a change here changes the promises of SECURITY.md.
const ALL = 'nobody guest reader writer sensor scraper caretaker edge operator'
const KNOWN = 'guest reader writer sensor scraper caretaker edge operator'
const MONITORS = 'scraper caretaker operator'
const OPERATORS = 'caretaker operator'
const PUBLISHERS = 'sensor caretaker operator'
const READERS = 'reader edge operator'
const WRITERS = 'writer edge operator'
const DELETERS = 'edge operator'

const line = '{"path":"users/a","created":1,"updated":0,"data":1}'

/** Of each route who is let in, and where it needs more than `[]` at `users/a`, what is sent. */
const ROUTES: Record<string, [callers: string, sent?: { target?: string; body?: string }]> = {
  'GET /': [ALL],
  'GET /healthz': [ALL],
  'GET /readyz': [ALL],
  'GET /openapi.json': [ALL],
  'GET /_skerry/dashboard/:file': [ALL],
  'GET /_skerry/worker.js': [ALL],
  'POST /_skerry/sign-in': [ALL],
  'POST /_skerry/refresh': [KNOWN],
  'GET /_skerry/password': [ALL],
  'POST /_skerry/password': [ALL],
  'POST /_skerry/invitation': [ALL],
  'GET /_skerry/people': [OPERATORS],
  'POST /_skerry/people': [OPERATORS],
  'PATCH /_skerry/people/:id': [OPERATORS],
  'DELETE /_skerry/people/:id': [OPERATORS],
  'POST /_skerry/people/:id/invite': [OPERATORS],
  'POST /_skerry/people/:id/unlock': [OPERATORS],
  'GET /metrics': [MONITORS],
  'GET /_skerry/status': [MONITORS],
  'GET /_skerry/devices': [MONITORS],
  'GET /*': [READERS],
  'POST /*': [WRITERS],
  'PATCH /*': [WRITERS],
  'DELETE /*': [DELETERS],
  'POST /_skerry/batch': [WRITERS, { body: '[{"op":"set","path":"users/a","data":1}]' }],
  'GET /_skerry/feed/*': [READERS],
  'GET /_skerry/history/*': [READERS],
  'POST /_skerry/history/*': [DELETERS],
  'DELETE /_skerry/history/*': [OPERATORS],
  'POST /_skerry/files': [WRITERS],
  'GET /_skerry/files': [KNOWN],
  'GET /_skerry/files/*': [READERS],
  'GET /_skerry/export': ['operator'],
  'GET /_skerry/backup': ['operator'],
  'POST /_skerry/backup': ['operator'],
  'POST /_skerry/backup/now': ['operator'],
  'POST /_skerry/import': ['operator', { body: line }],
  'POST /_skerry/compare': [DELETERS, { body: '[{"op":"set","path":"users/a","data":1}]' }],
  'POST /_skerry/validate': [WRITERS, { body: '[{"op":"set","path":"users/a","data":1}]' }],
  'POST /_skerry/revert': [
    'operator',
    { body: '{"key":"users/*","since":"2001-01-01T00:00Z","until":"2001-01-02T00:00Z"}' },
  ],
  'POST /_skerry/forget': [OPERATORS],
  'GET /_skerry/audit': [OPERATORS],
  'POST /_skerry/recover': [OPERATORS],
  'POST /_skerry/leader': [OPERATORS],
  'POST /_skerry/refused': [OPERATORS],
  'GET /_skerry/consumers': [OPERATORS],
  'GET /_skerry/consumers/dead-letters': [OPERATORS],
  'POST /_skerry/consumers': [OPERATORS],
  'GET /_skerry/tasks': [OPERATORS],
  'GET /_skerry/tasks/list': [OPERATORS],
  'POST /_skerry/tasks': [OPERATORS],
  'GET /_skerry/webhooks': [OPERATORS],
  'POST /_skerry/webhooks': [OPERATORS],
  'POST /_skerry/applied/*': [READERS],
  'GET /_skerry/rollout': [MONITORS],
  'GET /_skerry/rollout/*': ['operator'],
  'POST /_skerry/rollout/*': ['operator'],
  'DELETE /_skerry/rollout/*': ['operator'],
  'GET /_skerry/changes': [OPERATORS],
  'GET /_skerry/withheld': [OPERATORS],
  'POST /_skerry/withheld': ['operator', { body: '{"release":["users/a"]}' }],
  'GET /_skerry/pivot/removed': ['operator'],
  'POST /_skerry/pivot/restore': ['operator', { target: '_skerry/pivot/restore?path=users/a' }],
  'POST /_skerry/pivot/release': ['operator'],
  'POST /_skerry/pivot/drop': ['operator'],
  'POST /_skerry/pivot/retry': [OPERATORS],
  'POST /_skerry/events': [PUBLISHERS],
  'POST /_skerry/events/batch': [PUBLISHERS],
  'GET /_pivot/version': [ALL],
  'GET /_pivot/pivot': [ALL],
  'GET /_pivot/synchronize/pivot': [ALL],
  'GET /_pivot/synchronize/node': [ALL],
  'GET /_pivot/health/nodes': [MONITORS],
  'GET /_pivot/activity/*': [READERS, { target: '_pivot/activity/users' }],
  'GET /_pivot/pivot/*': [READERS],
  'POST /_pivot/pivot/*': [WRITERS],
  'DELETE /_pivot/pivot/*': [DELETERS, { target: '_pivot/pivot/users/a/1' }],
  ...Object.fromEntries(
    [
      ...['join', 'leave', 'drain', 'reset', 'ping', 'distribute', 'release', 'registry'].map(
        (name) => `POST /_skerry/cluster/${name}`,
      ),
      ...['members', 'owner', 'health', 'keys', 'events', 'registry/notices'].map(
        (name) => `GET /_skerry/cluster/${name}`,
      ),
      ...[
        'tail',
        ':key',
        'intervals',
        'latest',
        'status',
        'under-replicated',
        'replicas',
        'replicas/:key',
        'decommission',
        'audit',
      ].map((name) => `GET /_skerry/events/${name}`),
      ...['GET /_skerry/cluster', 'GET /_skerry/events'],
      ...[
        'POST /_skerry/events/repair',
        'POST /_skerry/events/replicas',
        'POST /_skerry/events/replicas/progress',
        'POST /_skerry/events/decommission',
        'DELETE /_skerry/events/decommission',
      ],
    ].map((route) => [route, [OPERATORS]]),
  ),
}

/** Where sockets are opened. */
const SOCKETS: Record<string, string> = {
  '': KNOWN,
  'users/*': READERS,
  '_skerry/live?protocol=2': KNOWN,
  '_skerry/link': 'caretaker edge operator',
  'pivot/status': 'operator',
}

/** Messages of the client on its socket, about `users/a`. */
const MESSAGES: Record<(typeof OPERATIONS)[number], string> = {
  ping: KNOWN,
  unwatch: KNOWN,
  watch: READERS,
  get: READERS,
  list: READERS,
  set: WRITERS,
  push: WRITERS,
  patch: WRITERS,
  add: WRITERS,
  delete: DELETERS,
  deliver: WRITERS,
  batch: WRITERS,
  applied: READERS,
  keep: READERS,
  compare: READERS,
  recover: KNOWN,
  presence: READERS,
}

async function start(): Promise<Server> {
  const tokens = Object.entries(CALLERS).map(([name, permissions]) => {
    return { name, token: tokenOf(name), rights: permissions }
  })
  const tokenFile = `${await directory()}/tokens.json`
  await writeFile(tokenFile, JSON.stringify({ tokens }))
  return runningNode({
    tokenFile,
    managePeople: true,
    cluster: {},
    events: {},
    keys: ['users/*'],
  })
}

const tokenOf = (name: string) => `${name}-0123456789abcdef`
const headersOf = (name: string): Record<string, string> =>
  name === 'nobody' ? {} : { authorization: `Bearer ${tokenOf(name)}` }

async function letIn(asked: (name: string) => Promise<boolean>): Promise<string> {
  const found: string[] = []
  for (const name of NAMES) if (await asked(name)) found.push(name)
  return found.join(' ')
}

describe('access by caller and entry point', () => {
  test('every route admits exactly the expected callers', async () => {
    const server = await start()
    expect([...server.routes.keys].sort()).toEqual(Object.keys(ROUTES).sort())
    const seen: Record<string, string> = {}
    for (const [route, [, sent = {}]] of Object.entries(ROUTES)) {
      const [method = '', url = ''] = route.split(' ')
      const { target = url.slice(1).replace('*', 'users/a').replace(/:\w+/, 'a'), body = '[]' } =
        sent
      seen[route] = await letIn(async (name) => {
        const end = new AbortController()
        const answer = await fetch(`${server.url}/${target}`, {
          ...{ method, signal: end.signal, headers: headersOf(name) },
          ...(method !== 'GET' && { body }),
        })
        // Some answers have no end of their own.
        end.abort()
        return answer.status !== 401 && answer.status !== 403
      })
    }
    const expected = Object.entries(ROUTES).map(([route, [callers]]) => [route, callers])
    expect(seen).toEqual(Object.fromEntries(expected))
  })

  test('sockets open for exactly the expected callers', async () => {
    const { url } = await start()
    const seen: Record<string, string> = {}
    for (const path of Object.keys(SOCKETS)) {
      seen[path] = await letIn(async (name) => {
        const socket = new WebSocket(`${url.replace('http', 'ws')}/${path}`, {
          headers: headersOf(name),
        })
        const opened = await once(socket, 'open').then(
          () => true,
          () => false,
        )
        socket.on('error', () => undefined).terminate()
        return opened
      })
    }
    expect(seen).toEqual(SOCKETS)
  })

  test('every live socket message succeeds for exactly the expected callers', async () => {
    const { url } = await start()
    const seen = Object.fromEntries(OPERATIONS.map((op) => [op, [] as string[]]))
    for (const name of Object.keys(CALLERS)) {
      const socket = new WebSocket(`${url.replace('http', 'ws')}/_skerry/live?protocol=2`, {
        headers: headersOf(name),
      })
      const answers = new Map<number, string>()
      socket.on('message', (data: Buffer) => {
        const [id, ...text] = data.toString().split('\n')
        answers.set(Number(id), `${answers.get(Number(id)) ?? ''}${text.join('')}`)
      })
      await once(socket, 'open')
      for (const [at, op] of OPERATIONS.entries()) {
        const timestamp = `${BigInt(Date.now()) * 1_000_000n}`
        const write = `[{"kind":"set","path":"users/a","data":1,"stamp":${timestamp}}]`
        const batch = '[{"op":"set","path":"users/a","data":1}]'
        const data = { deliver: write, batch, presence: 'null' }[op as string] ?? '{}'
        const path =
          { push: 'users/*', list: 'users/*', presence: 'users' }[op as string] ?? 'users/a'
        const client = 'c'.repeat(32)
        socket.send(
          `{"id":${at + 1},"op":"${op}","path":"${path}","client":"${client}","data":${data}}`,
        )
      }
      // Nothing answers an unwatch.
      await expect.poll(() => answers.size).toBe(OPERATIONS.length)
      for (const [at, op] of OPERATIONS.entries()) {
        if (!/FORBIDDEN|UNAUTHENTICATED/.test(answers.get(at + 1) ?? '')) seen[op]!.push(name)
      }
      socket.terminate()
    }
    const found = Object.entries(seen).map(([op, names]) => [op, names.join(' ')])
    expect(Object.fromEntries(found)).toEqual(MESSAGES)
  })

  test('cluster-wide link messages are accepted only from peers that may share everything', () => {
    const whole = Object.entries(FORMATS).filter(([, { rights }]) => rights === 'all')
    expect(whole.map(([kind]) => kind)).toEqual(['forget'])
  })
})
