import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo, Server } from 'node:net'
import { generate } from 'selfsigned'
import { expect, onTestFinished, test } from 'vitest'
import { createCluster, type ProbeOptions } from '../../src/cluster.ts'

/** A cluster of one member that this server answers for. */
async function watching(server: Server, probe: ProbeOptions, address = '127.0.0.1') {
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  const cluster = createCluster({ probe, heartbeatTimeoutMs: 20_000 })
  onTestFinished(() => cluster.destroy())
  await cluster.start()
  const { port } = server.address() as AddressInfo
  await cluster.join({ id: 'a', address, port, path: '/health' })
  return cluster
}

const secretive: RequestListener = ({ headers }, response) => {
  response.writeHead(headers['authorization'] === 'Bearer abc' ? 200 : 401).end()
}

test('health checks carry the headers that they were given', async () => {
  const probe = { headers: { authorization: 'Bearer abc' } }
  const cluster = await watching(createServer(secretive), probe)
  expect(await cluster.pingNode('a')).toMatchObject({ outcome: 'alive' })
})

test('health checks show a client certificate', async () => {
  const extensions = [
    { name: 'basicConstraints' as const, cA: true },
    { name: 'subjectAltName' as const, altNames: [{ type: 7 as const, ip: '127.0.0.1' }] },
  ]
  const { cert, private: key } = await generate([{ name: 'commonName', value: 'one' }], {
    ...{ keyType: 'ec', extensions },
  })
  const secure = () =>
    createSecureServer({ cert, key, ca: cert, requestCert: true }, (_, response) => response.end())
  const at = 'https://127.0.0.1'
  const shown = await watching(secure(), { tls: { ca: cert, cert, key } }, at)
  expect(await shown.pingNode('a')).toMatchObject({ outcome: 'alive' })
  const stranger = await watching(secure(), { tls: { ca: cert } }, at)
  expect(await stranger.pingNode('a')).toMatchObject({ outcome: 'missed' })
})

test("health checks go by a function of one's own", async () => {
  const asked: string[] = []
  const probe: ProbeOptions = {
    headers: { authorization: 'Bearer abc' },
    fetch: (url, request) => {
      asked.push(new URL(url).pathname)
      return fetch(url, request)
    },
  }
  const cluster = await watching(createServer(secretive), probe)
  expect(await cluster.pingNode('a')).toMatchObject({ outcome: 'alive', status: 200 })
  expect(asked).toContain('/health')
})

test('a function that fails or never answers is a miss', async () => {
  const answers = [
    () => Promise.reject(new Error('no way')),
    () => new Promise<never>(() => undefined),
  ]
  for (const [at, reason] of ['no way', 'no answer within 50 ms'].entries()) {
    const cluster = createCluster({ probe: { fetch: answers[at]! }, heartbeatTimeoutMs: 50 })
    await cluster.start()
    await cluster.join({ id: 'a', address: 'nowhere', port: 1 })
    expect(await cluster.pingNode('a')).toMatchObject({ outcome: 'missed', reason })
    await cluster.destroy()
  }
})

test.each([
  ['a header that HTTP does not take', { headers: { authorization: 'a\nb' } }, 'probe.headers'],
  ['a certificate that is none', { tls: { cert: 'x', key: 'y' } }, 'probe.tls'],
  ['an address as function', { fetch: 'http://proxy' }, 'probe.fetch'],
  ['an unknown option', { header: {} }, 'probe.header'],
  ['no object', 'http://proxy', 'probe'],
])('is refused at once: %s', (_, probe, name) => {
  const options = { probe: probe as ProbeOptions }
  expect(() => createCluster(options)).toThrow(`'${name}'`)
})
