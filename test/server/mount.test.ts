import dns from 'node:dns'
import { once } from 'node:events'
import {
  createServer as createHttpServer,
  get,
  type IncomingMessage,
  type Server as HttpServer,
} from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { fastify } from 'fastify'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { createServer } from '../../src/index.ts'
import { connected } from '../client/connected.ts'
import { tokenFileOf } from '../rules/caller.ts'
import { failure, runningNode } from './running.ts'

async function listening(server: HttpServer): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const refusalOf = async (url: string) => String((await once(new WebSocket(url), 'error'))[0])

test('a node in Fastify serves REST, clients and links below its prefix, and leaves the rest', async () => {
  const [node, app] = [await runningNode(), fastify()]
  app.all('/*', async ({ url }) => `the app has ${url}`)
  node.mount(app.server, '/api/db')
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  onTestFinished(async () => {
    await node.close()
    app.server.closeAllConnections()
    await app.close()
  })
  const watch = connected(`${url}/api/db`).watch('notes/1')
  const headers = { 'content-type': 'application/json' }
  await fetch(`${url}/api/db/notes/1`, { method: 'POST', headers, body: '{"n":1}' })
  await expect.poll(() => watch.value?.data).toEqual({ n: 1 })
  const shop = await runningNode({ leader: `${url}/api/db` })
  await expect.poll(async () => (await shop.state.get('notes/1'))?.data).toEqual({ n: 1 })
  for (const path of ['/', '/api', '/api/dbx', '/notes/1'])
    expect(await (await fetch(url + path)).text()).toBe(`the app has ${path}`)
  expect(await refusalOf(`${url}/other`)).toContain('400')
})

test("an application's own WebSockets stay its own", async () => {
  const [node, server] = [await runningNode(), createHttpServer()]
  node.mount(server, '/db')
  new WebSocketServer({ server }).on('connection', (socket) => socket.send('mine'))
  const url = await listening(server)
  const firstMessage = async (path: string) => {
    const socket = new WebSocket(url + path)
    onTestFinished(() => socket.terminate())
    return String((await once(socket, 'message'))[0])
  }
  expect(await firstMessage('/chat')).toBe('mine')
  expect(await firstMessage('/db/notes/*')).toContain('"snapshot":true')
})

test('beyond loopback, a mounted node needs tokens or insecure', async () => {
  const tokenFile = await tokenFileOf({})
  const answers: unknown[] = []
  for (const options of [{}, { insecure: true }, { tokenFile }]) {
    const [node, server] = [await runningNode(options), createHttpServer()]
    server.on('connection', (socket) =>
      Object.defineProperty(socket, 'localAddress', { value: '192.0.2.1' }),
    )
    node.mount(server, '/db')
    const url = `${await listening(server)}/db/notes/1`
    answers.push((await failure(await fetch(url))).code)
    if (answers.length === 1) expect(await refusalOf(url)).toContain('400')
  }
  expect(answers).toEqual(['SKERRY_HOST_INSECURE', 'SKERRY_NOT_FOUND', 'SKERRY_UNAUTHENTICATED'])
})

test('a wrong call of mount is refused with its cause', async () => {
  const [node, early] = [await runningNode(), await createServer({ memory: true })]
  onTestFinished(() => early.close())
  for (const prefix of ['', '/', 'db', '/db/', '/a/../b'])
    expect(() => node.mount(createHttpServer(), prefix)).toThrow('a path such as')
  expect(() => node.mount(fastify() as never, '/db')).toThrow('must be an HTTP server')
  expect(() => early.mount(createHttpServer(), '/db')).toThrow('after listen()')
})

test('a write whose body a middleware has read fails with the cause', async () => {
  const node = await runningNode()
  const parsing = createHttpServer((request, response) => {
    void text(request).then(() => node.app.routing(request, response))
  })
  const url = `${await listening(parsing)}/notes/1`
  const refused = await fetch(url, { method: 'POST', body: '1' })
  expect(await failure(refused)).toEqual({ status: 500, code: 'SKERRY_BODY_CONSUMED' })
  expect((await fetch(url)).status).toBe(404)
})

test('with two nodes on one server, other upgrades are still answered', async () => {
  const server = createHttpServer((_request, response) => response.end())
  for (const prefix of ['/a', '/b']) (await runningNode()).mount(server, prefix)
  const url = await listening(server)
  expect(await refusalOf(`${url}/other`)).toContain('400')
  for (const path of ['/other', '/a/healthz', '/b/healthz']) {
    const headers = { connection: 'Upgrade', upgrade: 'h2c' }
    const asked = get(url + path, { headers, agent: false })
    const [answer] = (await once(asked, 'response')) as [IncomingMessage]
    expect(answer.resume().statusCode).toBe(200)
  }
})

test('a closed node cuts off a request that never ends, and no longer reports health', async () => {
  const [node, server] = [await runningNode(), createHttpServer()]
  node.mount(server, '/db')
  const url = await listening(server)
  const socket = connect(Number(new URL(url).port), '127.0.0.1')
  socket.write(
    'POST /db/a HTTP/1.1\r\nhost: localhost\r\nexpect: 100-continue\r\ncontent-length: 9\r\n\r\n',
  )
  await once(socket, 'data')
  await Promise.all([node.close(), once(socket, 'close')])
  expect((await failure(await fetch(`${url}/db/healthz`))).code).toBe('SKERRY_NOT_READY')
})

test.for(['before', 'after'])(
  'a node mounted %s listen() answers at both addresses of Fastify',
  async (when, context) => {
    const [node, app] = [await runningNode(), fastify({ forceCloseConnections: true })]
    const both = [
      { address: '127.0.0.1', family: 4 },
      { address: '::1', family: 6 },
    ]
    const lookup = (name: string, options: { all?: true }, done: (...found: unknown[]) => void) => {
      const found = both.filter(({ address }) => name === 'localhost' || name === address)
      const result = options.all ? [found] : [found[0]!.address, found[0]!.family]
      process.nextTick(done ?? options, null, ...result)
    }
    const resolver = vi.spyOn(dns, 'lookup').mockImplementation(lookup as never)
    if (when === 'before') node.mount(app.server, '/db')
    await app.listen({ port: 0 }).finally(() => resolver.mockRestore())
    if (when === 'after') node.mount(app.server, '/db')
    onTestFinished(() => node.close().then(() => app.close()))
    if (app.addresses().length < 2) return context.skip('this machine has no IPv6 loopback')
    for (const host of ['127.0.0.1', '[::1]']) {
      const url = `http://${host}:${(app.server.address() as AddressInfo).port}/db`
      await connected(url).set('notes/1', host)
      expect(await (await fetch(`${url}/notes/1`)).json()).toMatchObject({ data: host })
    }
    const sameApp = createHttpServer(app.server.listeners('request')[0] as never)
    const otherPort = await listening(sameApp.on('upgrade', () => undefined))
    expect((await fetch(`${otherPort}/db/notes/1`)).status).toBe(404)
  },
)

test.for(['no mount', 'its own mount', 'another app', 'another address'])(
  'a node is not served by a second server on the same port with %s',
  async (kind, context) => {
    const [node, first] = [await runningNode(), createHttpServer((_, answer) => answer.end('app'))]
    const second =
      kind === 'another app'
        ? createHttpServer((_, answer) => answer.end('other'))
        : createHttpServer(first.listeners('request')[0] as never)
    if (kind !== 'no mount') second.on('upgrade', () => undefined)
    if (kind === 'its own mount') (await runningNode()).mount(second, '/db')
    await node.state.set('notes/1', 'private')
    node.mount(first, '/db')
    const { port } = new URL(await listening(first))
    const host = kind === 'another address' ? '127.0.0.2' : '[::1]'
    onTestFinished(() => second.close().closeAllConnections())
    await once(second.listen(Number(port), host.replace(/[[\]]/g, '')), 'listening').catch(() =>
      context.skip(`this machine can't listen at ${host}`),
    )
    expect(await (await fetch(`http://${host}:${port}/db/notes/1`)).text()).not.toContain('private')
  },
)
