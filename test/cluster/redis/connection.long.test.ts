import { spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import {
  type AddressInfo,
  createConnection,
  createServer,
  type Server,
  type Socket,
} from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { Redis } from 'ioredis'
import { generate } from 'selfsigned'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { type Client, connect, subscribe } from '../../../src/cluster/redis/connection.ts'
import { newClient } from '../../../src/cluster/redis/driver.ts'
import {
  RedisKind,
  startRedisCluster,
  startSentinel,
  startSentinelBeside,
  startTls,
} from './kinds.ts'
import { freePort } from '../../support/free-port.ts'
import { RedisServer, until, whyNoRedis } from '../../support/redis-server.ts'
import { HeldLink } from '../../store/held-link.ts'
import { createCluster } from '../../../src/cluster.ts'
import { RedisRegistry } from '../../../src/cluster/redis/registry.ts'

const cleanUp: (() => unknown)[] = []
beforeEach((context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
})
afterEach(async () => {
  for (const step of cleanUp.splice(0).reverse()) await step()
})

function closing<T extends Client>(client: T): T {
  client.on('error', () => undefined)
  cleanUp.push(() => client.disconnect())
  return client
}

// An unhandled rejection fails the run of the tests, as it would end a node.
test('a connection that breaks while it subscribes again is replaced, and ends nothing', async () => {
  const redis = await RedisServer.start()
  cleanUp.push(() => redis.stop())
  const link = await HeldLink.to(redis.port)
  cleanUp.push(() => link.close())
  const client = closing(newClient({ url: link.url }))
  const heard: string[] = []
  client.on('message', (_channel: string, text: string) => heard.push(text))
  let again = 0
  await connect(client)
  await subscribe(client, 'news', () => again++)

  const held = link.standStillAt('subscribe')
  link.cut()
  await held
  link.cut()
  link.release()

  await until(() => again === 1, 'the next subscription')
  const admin = closing(new Redis(redis.url))
  expect(await admin.publish('news', 'hello')).toBe(1)
  await until(() => heard.length === 1, 'the message')
  expect(heard).toEqual(['hello'])
})

test('on Redis Cluster a command whose answer got lost is not sent again', async () => {
  const port = await freePort()
  const link = await HeldLink.to(port)
  cleanUp.push(() => link.close())
  const announced = ['--cluster-announce-ip', '127.0.0.1', '--cluster-announce-port', link.port]
  const bus = ['--cluster-port', `${await freePort()}`]
  const redis = new RedisServer(port, 'redis-server', [
    ...['--cluster-enabled', 'yes', ...bus, ...announced],
  ])
  cleanUp.push(() => redis.stop())
  await redis.start()
  const admin = closing(new Redis(redis.url))
  await admin.call('CLUSTER', 'ADDSLOTSRANGE', '0', '16383')
  await until(async () => String(await admin.call('CLUSTER', 'INFO')).includes('cluster_state:ok'))

  const client = closing(newClient({ cluster: [`127.0.0.1:${link.port}`] }))
  await connect(client)
  await client.set('count', '0')
  link.cutAfter('incr')
  await expect(client.incr('count')).rejects.toThrow(/closed/)
  expect(await admin.get('count')).toBe('1')
})

test('rediss:// with Sentinel speaks TLS to the sentinels and to the master', async (context) => {
  const tls = await startTls()
  if (typeof tls === 'string') return context.skip(tls)
  cleanUp.push(() => tls.stop())
  const sentinel = await startSentinelBeside(tls)
  const given = { ca: readFileSync(tls.certificate), servername: 'localhost' }
  const client = closing(newClient({ url: 'rediss://ignored', tls: given, sentinel }))
  await connect(client)
  await client.set('told', 'in private')
  const admin = tls.admin(tls.servers[0]!.port)
  expect(await admin.get('told')).toBe('in private')
})

test('Redis Cluster speaks TLS where certificates name hosts, not addresses', async (context) => {
  const tls = await startTls(
    ...['--cluster-enabled', 'yes', '--cluster-port', `${await freePort()}`],
    ...['--cluster-announce-ip', '127.0.0.1', '--cluster-announce-hostname', 'localhost'],
    ...['--cluster-preferred-endpoint-type', 'hostname', '--tls-cluster', 'yes'],
  )
  if (typeof tls === 'string') return context.skip(tls)
  cleanUp.push(() => tls.stop())
  const admin = tls.admin(tls.servers[0]!.port)
  await admin.call('CLUSTER', 'ADDSLOTSRANGE', '0', '16383')
  await until(async () => String(await admin.call('CLUSTER', 'INFO')).includes('cluster_state:ok'))
  const given = { ca: readFileSync(tls.certificate) }
  const client = closing(newClient({ cluster: [`localhost:${tls.tlsPort}`], tls: given }))
  await connect(client)
  await client.set('told', 'in private')
  expect(await admin.get('told')).toBe('in private')
})

/** A TLS record of application data that no key decrypts. */
const CORRUPT_RECORD = Buffer.from([23, 3, 3, 0, 32, ...new Array<number>(32).fill(1)])

/**
 * Starts a proxy that lets each TLS handshake pass, and answers the next request with a corrupt record.
 * Once the client has reacted with an alert or by closing, it resets the connection.
 */
async function corruptingProxy(port: number): Promise<{ port: number; resets: number }> {
  const server = createServer({ allowHalfOpen: true }, (near) => {
    const far = createConnection(port, '127.0.0.1')
    for (const socket of [near, far]) socket.on('error', () => undefined)
    near.on('close', () => far.destroy())
    near.once('data', (hello: Buffer) => far.write(hello))
    far.pipe(near)
    far.once('data', () => near.once('data', corrupt))
    const reset = (): void => {
      if (!near.destroyed) proxy.resets++
      near.resetAndDestroy()
    }
    const corrupt = (): void =>
      void near.once('data', reset).once('end', reset).write(CORRUPT_RECORD)
  })
  cleanUp.push(() => server.close())
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const proxy = { port: (server.address() as AddressInfo).port, resets: 0 }
  return proxy
}

// An uncaught error fails the run of the tests, as it would end a node.
test('a corrupt TLS record and then a reset end nothing, whoever opened the socket', async (context) => {
  const tls = await startTls()
  if (typeof tls === 'string') return context.skip(tls)
  cleanUp.push(() => tls.stop())
  const proxy = await corruptingProxy(tls.tlsPort)
  const nodes = [`127.0.0.1:${proxy.port}`]
  const given = { ca: readFileSync(tls.certificate), servername: 'localhost' }
  const kinds = [
    { url: `rediss://${nodes[0]}` },
    { sentinel: { name: 'main', nodes } },
    { cluster: nodes },
  ]
  for (const kind of kinds) {
    const client = closing(newClient({ ...kind, tls: given }))
    const enough = proxy.resets + 3
    client.connect().catch(() => undefined)
    await until(() => proxy.resets >= enough, 'three resets')
    client.disconnect()
  }
})

test('a user with the documented permissions can keep a registry', async () => {
  const redis = await RedisServer.start()
  cleanUp.push(() => redis.stop())
  const admin = closing(new Redis(redis.url))
  const manual = readFileSync(new URL('../../../docs/features/redis.md', import.meta.url), 'utf8')
  const permissions = /ACL SETUSER skerry on >password (.*)/.exec(manual)![1]!.split(' ')
  await admin.call('ACL', 'SETUSER', 'skerry', 'on', '>password', ...permissions)
  const registry = { url: redis.url, username: 'skerry', password: 'password' }
  const cluster = createCluster({ registry, monitor: false })
  cleanUp.push(() => cluster.destroy())
  await cluster.start()
  await cluster.join({ id: 'a', address: '127.0.0.1', port: 1 })
  expect(await cluster.distribute(['a'])).toBe(1)
  expect(await admin.call('ACL', 'LOG')).toEqual([])
})

test.each([
  ['Sentinel', startSentinel],
  ['Cluster', startRedisCluster],
])('one address names a Redis with %s', async (_, startKind) => {
  const kind = await startKind()
  cleanUp.push(() => kind.stop())
  const { sentinel, cluster: nodes } = kind.options
  const address = sentinel
    ? `redis+sentinel://${sentinel.nodes.join()}/${sentinel.name}`
    : `redis+cluster://${nodes!.join()}`
  const cluster = createCluster({ registry: address, monitor: false })
  cleanUp.push(() => cluster.destroy())
  await cluster.start()
  expect(await cluster.distribute(['a'])).toBe(1)
})

async function listening(server: Server): Promise<number> {
  cleanUp.push(() => server.close())
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return (server.address() as AddressInfo).port
}

/** Passes a connection on to a port, and returns a function that silences it without closing it. */
function forward(near: Socket, port: number): () => void {
  const far = createConnection(port, '127.0.0.1')
  for (const socket of [near, far]) {
    socket.on('error', () => undefined)
    cleanUp.push(() => socket.destroy())
  }
  near.pipe(far).pipe(near)
  return () => [near, far].forEach((socket) => socket.unpipe())
}

const KINDS = ['one server', 'Sentinel', 'Cluster'] as const

/** Starts a Redis whose servers are all reached as `localhost`, each through a proxy that `proxyTo` makes. */
async function behindProxies(kind: (typeof KINDS)[number], proxyTo: (port: number) => Server) {
  const [all, port] = [new RedisKind(), await freePort()]
  cleanUp.push(() => all.stop())
  const front = await listening(proxyTo(port))
  const clustered = [
    ...['--cluster-enabled', 'yes', '--cluster-port', `${await freePort()}`],
    ...['--cluster-announce-hostname', 'localhost', '--cluster-announce-port', `${front}`],
    ...['--cluster-preferred-endpoint-type', 'hostname'],
  ]
  const redis = new RedisServer(port, 'redis-server', kind === 'Cluster' ? clustered : [])
  cleanUp.push(() => redis.stop())
  await redis.start()
  if (kind === 'one server') return { url: `redis://localhost:${front}` }
  if (kind === 'Cluster') {
    const admin = all.admin(port)
    await admin.call('CLUSTER', 'ADDSLOTSRANGE', '0', '16383')
    await until(async () => String(await admin.call('CLUSTER', 'INFO')).includes('state:ok'))
    return { cluster: [`localhost:${front}`] }
  }
  const [file, watching] = [`${all.directory()}/sentinel.conf`, await freePort()]
  const lines = [
    'resolve-hostnames yes',
    'announce-hostnames yes',
    `monitor main localhost ${front} 1`,
  ]
  writeFileSync(file, [`port ${watching}`, ...lines].join('\nsentinel '))
  const child = spawn('redis-server', [file, '--sentinel'], { stdio: 'ignore' })
  all.atEnd(() => void child.kill('SIGKILL'))
  await all.admin(watching).ping()
  return { sentinel: { name: 'main', nodes: [`localhost:${await listening(proxyTo(watching))}`] } }
}

test.each(KINDS)(
  '%s: connections that fall silent are replaced, also that of a subscriber',
  async (kind) => {
    const silencers: (() => void)[] = []
    const options = await behindProxies(kind, (port) =>
      createServer((near) => silencers.push(forward(near, port))),
    )
    // The first sentinel never answers.
    options.sentinel?.nodes.unshift(
      `127.0.0.1:${await listening(createServer((near) => near.on('error', () => undefined).resume()))}`,
    )
    const open = () => closing(newClient({ ...options, timeoutMs: 1000 }))
    const [sender, subscriber] = [open(), open()]
    await Promise.all([sender, subscriber].map((client) => connect(client, 30_000)))
    let heard = 0
    subscriber.on('message', () => heard++)
    await subscribe(subscriber, 'news')
    for (const silence of silencers) silence()
    await expect.poll(() => sender.publish('news', 'hello').then(() => heard)).toBeGreaterThan(0)
  },
)

test.each(KINDS)('%s: each TLS connection sends the name of its host', async (kind) => {
  const names = new Set<unknown>()
  const { cert, private: key } = await generate([{ name: 'commonName', value: 'localhost' }], {
    keyType: 'ec',
    algorithm: 'sha256',
  })
  const options = await behindProxies(kind, (port) =>
    createTlsServer({ cert, key }, (near) => {
      names.add(near.servername)
      forward(near, port)
    }),
  )
  const client = closing(newClient({ ...options, tls: { ca: cert } }))
  await connect(client, 30_000)
  await client.set('a', '1')
  await subscribe(client, 'news')
  expect([...names]).toEqual(['localhost'])
})

test('a connection whose database is refused never works in database 0, also after a reconnect', async () => {
  const redis = await RedisServer.start()
  cleanUp.push(() => redis.stop())
  await expect(connect(closing(newClient({ url: `${redis.url}/16` })), 2000)).rejects.toThrow(
    'DB index',
  )
  const [admin, client] = [
    closing(new Redis(redis.url)),
    closing(newClient({ url: `${redis.url}/1` })),
  ]
  await connect(client)
  const events: string[] = []
  for (const event of ['ready', 'close']) client.on(event, () => events.push(event))
  await admin.call('ACL', 'SETUSER', 'default', '-select')
  client.disconnect(true)
  await until(() => events.length >= 2)
  expect(events).not.toContain('ready')
  await admin.call('ACL', 'SETUSER', 'default', '+select')
  await until(() => events.includes('ready'))
  expect(await client.client('INFO')).toContain(' db=1 ')
})

test('registries of one name in different databases share no channel', async () => {
  const redis = await RedisServer.start()
  cleanUp.push(() => redis.stop())
  for (const url of [redis.url, `${redis.url}/2`]) {
    const registry = new RedisRegistry({ url }, 'skerry', 'a')
    cleanUp.push(() => registry.close())
    await registry.open(16)
  }
  const channels = (await closing(new Redis(redis.url)).pubsub('CHANNELS')) as string[]
  expect(channels.sort()).toEqual(['skerry:a:notices', 'skerry:a:notices@2'])
})
