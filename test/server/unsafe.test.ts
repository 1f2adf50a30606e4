import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { createServer, type ServerOptions } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { tokenFileWith } from '../features/users/fleet.ts'
import { failure, runningNode } from './running.ts'

const leader = '127.0.0.1:1'
const limited = { 'sales/*': { limit: { count: 9 } } }

test.each<[ServerOptions, string]>([
  [{ allowedHosts: ['shop.example'] }, "the host name 'shop.example' without authentication"],
  [{ allowedHosts: ['*'] }, "the host name '*' without authentication"],
  [{ allowedOrigins: ['*'] }, "the origin '*' without authentication"],
  [{ openRead: ['prices/*'] }, "without 'static'"],
  [{ quota: { writesPerMinute: 5 } }, "it needs 'tokenFile'"],
  [{ data: '~/skerry' }, "only a shell expands '~'"],
  [{ backup: { dir: '~/backups' } }, "only a shell expands '~'"],
  [{ data: 'postgres://app:secret@127.0.0.1/app' }, "'postgres://…': it takes a path"],
  [{ backup: { dir: 's3://bucket/app' } }, 'to a bucket by --backup-to'],
  [{ leader, filters: limited }, "delete the leader's entries"],
  [
    { leader, pushKey: ['sales/*'], filters: { '**': { ttlMs: 9 } } },
    "delete the leader's entries",
  ],
])('%j is refused before the data directory is made', async (options, cause) => {
  const data = join(scratchDir(), 'data')
  await expect(createServer({ data, ...options })).rejects.toThrow(cause)
  expect([existsSync(data), existsSync('~')]).toEqual([false, false])
})

test.each<ServerOptions>([
  { allowedHosts: ['shop.localhost', '::1'], allowedOrigins: ['http://localhost:5173'] },
  { allowedHosts: ['shop.example'], allowedOrigins: ['*'], insecure: true },
  { allowedHosts: ['shop.example'], allowedOrigins: ['*'], static: true, openRead: ['prices/*'] },
  { filters: limited },
  { leader, filters: limited, keys: ['prices/*'] },
  { leader, filters: limited, keys: [{ path: 'sales/*', local: true }] },
])('%j is accepted', async (options) => {
  const node = await createServer({ memory: true, ...options })
  await expect(node.close()).resolves.toBeUndefined()
})

const PROXIED = { 'x-forwarded-for': '192.0.2.7' }
const REFUSAL = { status: 403, code: 'SKERRY_PROXY_REFUSED' }

test.each([
  'forwarded',
  'via',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-proto',
  'x-real-ip',
])('a node without tokens refuses a request with %s', async (name) => {
  const { url, state } = await runningNode()
  await state.set('customers/mia', {})
  const request = { method: 'DELETE', headers: { [name]: 'any' } }
  expect(await failure(await fetch(`${url}/customers/*`, request))).toEqual(REFUSAL)
  expect(await state.get('customers/mia')).not.toBeNull()
})

test('it does so when it is mounted, and for sockets and links', async () => {
  const node = await runningNode()
  const host = createHttpServer()
  node.mount(host, '/db')
  await once(host.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void host.close().closeAllConnections())
  for (const url of [node.url, `http://127.0.0.1:${(host.address() as AddressInfo).port}/db`]) {
    expect(await failure(await fetch(`${url}/a/*`, { headers: PROXIED }))).toEqual(REFUSAL)
    for (const path of ['a/*', '_skerry/live?protocol=2', '_skerry/link']) {
      const socket = new WebSocket(`${url}/${path}`, { headers: PROXIED })
      expect(String((await once(socket, 'error'))[0])).toContain('403')
    }
  }
})

test.each([
  ['Host: localhost\r\n', 403],
  ['', 200],
])('HTTP/1.0 with the headers %j gets %i', async (headers, status) => {
  const socket = connect(Number(new URL((await runningNode()).url).port), '127.0.0.1')
  socket.write(`GET /healthz HTTP/1.0\r\n${headers}\r\n`)
  expect(await text(socket)).toContain(`HTTP/1.1 ${status}`)
})

test('a proxy may call a node that has tokens, is static, or is insecure on purpose', async () => {
  const tokenFile = (await tokenFileWith({})).path
  for (const options of [{ tokenFile }, { static: true }, { insecure: true }]) {
    const { url } = await runningNode(options)
    expect((await fetch(`${url}/healthz`, { headers: PROXIED })).status).toBe(200)
  }
})
