import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import http, { createServer, type IncomingMessage, request, type Server } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { type AddressInfo, connect } from 'node:net'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { generate } from 'selfsigned'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { signIn } from '../../src/client.ts'
import { Receiver } from '../../src/server/receivers/receiver.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { receiver } from '../features/webhooks/receiver.ts'
import { send } from '../../src/runtime/http.ts'
import { proxyAgent, proxyRemark } from '../../src/runtime/proxy.ts'
import { diagnoseSync } from '../../src/sync/findings.ts'
import { freePort } from '../support/free-port.ts'
import { tokenFileOf } from '../rules/caller.ts'
import { run } from '../cli/in-process.ts'
import { directory } from './directory.ts'
import { runningNode } from './running.ts'

// Only the proxy knows the names under `.example`; it takes them all for loopback.

afterEach(() => void vi.unstubAllEnvs())

/** Replaces the proxy settings of the machine. */
function setEnvironment(values: Record<string, string>): void {
  for (const name of Object.keys(process.env))
    if (/_proxy$/i.test(name)) vi.stubEnv(name, undefined)
  for (const [name, value] of Object.entries({ NODE_USE_ENV_PROXY: '', ...values }))
    vi.stubEnv(name, value)
}

async function listening(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  return (server.address() as AddressInfo).port
}

/** A forward proxy that wants a password, and records what it is asked for. */
async function webProxy() {
  const asked: string[] = []
  const admits = ({ method, url, headers }: IncomingMessage) => {
    asked.push(`${method} ${url}`)
    return headers['proxy-authorization'] === `Basic ${btoa('shop:p@ss')}`
  }
  const proxy = createServer((near, answer) => {
    if (!admits(near)) return void answer.writeHead(407).end()
    const { port, pathname, search } = new URL(near.url!)
    const { method, headers } = near
    const far = { host: '127.0.0.1', port, path: pathname + search, method, headers, agent: false }
    near.pipe(request(far, (got) => got.pipe(answer.writeHead(got.statusCode!, got.headers))))
  })
  proxy.on('connect', (tunnel, near) => {
    if (!admits(tunnel)) return void near.end('HTTP/1.1 407 Who\r\ncontent-length: 0\r\n\r\n')
    const far = connect(Number(tunnel.url!.split(':')[1]), '127.0.0.1')
    near.write('HTTP/1.1 200 OK\r\n\r\n')
    near.on('error', () => far.destroy()).pipe(far)
    far.on('error', () => near.destroy()).pipe(near)
    onTestFinished(() => void near.destroy())
  })
  const host = `127.0.0.1:${await listening(proxy)}`
  return { asked, host, url: `http://shop:p%40ss@${host}` }
}

async function office(isSecure: boolean) {
  const altNames = [{ type: 2 as const, value: 'office.example' }]
  const made = await generate([{ name: 'commonName', value: 'office' }], {
    keyType: 'ec',
    extensions: [
      { name: 'basicConstraints', cA: true },
      { name: 'subjectAltName', altNames },
    ],
  })
  const folder = await directory()
  const tls = { cert: `${folder}/cert.pem`, key: `${folder}/key.pem`, ca: `${folder}/cert.pem` }
  await Promise.all([writeFile(tls.cert, made.cert), writeFile(tls.key, made.private)])
  const node = await runningNode({
    allowedHosts: ['office.example'],
    insecure: true,
    ...(isSecure && { tls }),
  })
  await node.state.set('prices/tea', 450)
  return { node, tls, url: node.url.replace('127.0.0.1', 'office.example') }
}

test.each([
  ['HTTPS_PROXY', true, { path: 'prices/*' }],
  ['HTTP_PROXY', false, { path: 'prices/*' }],
  ['HTTPS_PROXY', true, { path: 'prices/*', direction: 'pull' as const }],
])('a follower links through %s (TLS: %s, key %o)', async (variable, isSecure, key) => {
  const [proxy, { url, tls }] = [await webProxy(), await office(isSecure)]
  setEnvironment({ [variable]: proxy.url, NODE_USE_ENV_PROXY: '1' })
  const shop = await runningNode({ leader: url, keys: [key], tls })
  await expect.poll(async () => (await shop.state.get('prices/tea'))?.data).toBe(450)
  expect(proxy.asked).toContain(`CONNECT ${new URL(url).host}`)
})

test.each([true, false])('commands accept --use-env-proxy (TLS: %s)', async (isSecure) => {
  const [proxy, { node, url, tls }] = [await webProxy(), await office(isSecure)]
  // Without a scheme, the proxy speaks HTTP whatever the target does.
  setEnvironment({ [isSecure ? 'https_proxy' : 'http_proxy']: proxy.url.replace('http://', '') })
  const flags = ['--url', url, '--tls-ca', tls.ca, '--use-env-proxy']
  expect(await run(['set', 'prices/tea', '500', ...flags])).toMatchObject({ code: 0 })
  expect((await node.state.get('prices/tea'))?.data).toBe(500)
  expect(proxy.asked).toEqual([
    isSecure ? `CONNECT ${new URL(url).host}` : `POST ${url}/prices/tea`,
  ])
})

test('a refusal by the proxy names it, but not its password', async () => {
  const proxy = await webProxy()
  setEnvironment({ HTTPS_PROXY: proxy.url.replace('p%40ss', 'secret') })
  const { code, stderr } = await run(['get', 'a', '--url', 'https://a.example', '--use-env-proxy'])
  expect([code, stderr.includes('secret')]).toEqual([1, false])
  expect(stderr).toContain(`answered 407 (through the proxy ${proxy.host}); check the proxy's user`)
})

test('a link that the proxy refuses advises its password', async () => {
  setEnvironment({ HTTPS_PROXY: `http://${(await webProxy()).host}`, NODE_USE_ENV_PROXY: '1' })
  const shop = await runningNode({ leader: 'https://a.example' })
  await expect
    .poll(() => shop.status().sync.waiting[0]?.lastError)
    .toContain("check the proxy's user")
})

test('commands and links say what is wrong with a certificate', async () => {
  const { node, tls } = await office(true)
  const get = ['get', 'a', '--url', node.url]
  expect((await run(get)).stderr).toMatch(/no connection to .*check that --tls-ca/)
  expect((await run([...get, '--tls-ca', tls.ca])).stderr).toContain('a name of the certificate')
  for (const shared of [{}, { keys: ['prices/*'] }]) {
    const shop = await runningNode({ leader: node.url, ...shared })
    await expect
      .poll(() => shop.status().sync.waiting[0]?.lastError)
      .toContain('check that --tls-ca')
  }
})

test('the keys of tokens are fetched through the proxy', async () => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const keys = JSON.stringify({ keys: [await exportJWK(publicKey)] })
  const names = [{ name: 'commonName', value: 'idp.example' }]
  const { cert, private: key } = await generate(names, { keyType: 'ec', algorithm: 'sha256' })
  const port = await listening(createSecureServer({ cert, key }, (_, answer) => answer.end(keys)))
  const authorities = getCACertificates()
  setDefaultCACertificates([cert])
  onTestFinished(() => setDefaultCACertificates(authorities))
  const proxy = await webProxy()
  setEnvironment({ HTTPS_PROXY: proxy.url, NODE_USE_ENV_PROXY: '1' })
  const jwt = { jwks: `https://idp.example:${port}/keys`, issuer: 'idp', audience: 'shop' }
  const node = await runningNode({ jwt })
  const token = await new SignJWT({ skerry: [{ verbs: ['read'], paths: ['a/*'] }] })
    .setProtectedHeader({ alg: 'ES256' })
    .setIssuer('idp')
    .setAudience('shop')
    .setSubject('ada')
    .setExpirationTime('1h')
    .sign(privateKey)
  const answer = await fetch(`${node.url}/a/*`, { headers: { authorization: `Bearer ${token}` } })
  expect([answer.status, proxy.asked[0]]).toEqual([200, `CONNECT idp.example:${port}`])
})

test('a proxy is used only on request, and never for loopback or NO_PROXY', async () => {
  const far = new URL('wss://office.example')
  setEnvironment({ HTTPS_PROXY: 'http://127.0.0.1:1', NO_PROXY: '.near.example' })
  expect(proxyAgent(far)).toBeUndefined()
  expect(proxyRemark(far)).toContain('--use-env-proxy')
  vi.stubEnv('NODE_USE_ENV_PROXY', '1')
  expect(await proxyAgent(far)).toBeDefined()
  for (const host of ['localhost', '127.0.0.2', '[::1]', 'shop.near.example']) {
    const url = new URL(`https://${host}:8800`)
    expect([proxyAgent(url), proxyRemark(url)]).toEqual([undefined, ''])
  }
  vi.stubEnv('HTTPS_PROXY', 'socks5://127.0.0.1:1')
  await expect(proxyAgent(far)).rejects.toMatchObject({ code: 'SKERRY_OPTION_INVALID' })
})

test("a direct request avoids Node's global agent, which newer versions send through the proxy", async () => {
  const node = await runningNode()
  const connections = vi.spyOn(http.globalAgent, 'createConnection')
  onTestFinished(() => connections.mockRestore())
  setEnvironment({ HTTP_PROXY: (await webProxy()).url, NODE_USE_ENV_PROXY: '1' })
  expect(await run(['set', 'a', '1', '--url', node.url])).toMatchObject({ code: 0 })
  expect(connections).not.toHaveBeenCalled()
})

test('a password with a bare percent sign is refused with the cause, and not printed', async () => {
  setEnvironment({ HTTPS_PROXY: (await webProxy()).url.replace('p%40ss', 'secret%') })
  const { stderr } = await run(['get', 'a', '--url', 'https://a.example', '--use-env-proxy'])
  expect(stderr).toContain('as %25')
  expect(stderr).not.toContain('secret')
})

test.each(['se#cret', '4711#cret', '4711/cret', 'se?cret'])(
  'the proxy password %s is refused with its encoding, and not printed',
  async (password) => {
    setEnvironment({
      HTTPS_PROXY: `http://localhost:${password}@127.0.0.1:1`,
      NODE_USE_ENV_PROXY: '1',
    })
    const url = new URL('https://a.example')
    const said = String(await proxyAgent(url)!.then(() => 'accepted', String)) + proxyRemark(url)
    expect(said).toContain('# as %23')
    expect(said).not.toMatch(/cret|4711/)
  },
)

test('NO_PROXY accepts IPv6 addresses without brackets, and ranges', () => {
  const NO_PROXY =
    'a-b.example, 2001:DB8:0::1,[2001:db8::2],192.0.2.9-192.0.2.20,192.0.2.99-192.0.2.1'
  setEnvironment({ HTTP_PROXY: 'http://127.0.0.1:1', NODE_USE_ENV_PROXY: '1', NO_PROXY })
  const direct = ['a-b.example', '[2001:db8::1]', '[2001:db8::2]', '192.0.2.9', '192.0.2.20']
  const hosts = [...direct, '[2001:db8::3]', '192.0.2.8', '192.0.2.21']
  expect(hosts.filter((host) => !proxyAgent(new URL(`http://${host}:8800`)))).toEqual(direct)
})

test("a proxy's 403 is blamed on the proxy, and a node's 401 on the token", async () => {
  const proxy = createServer().on('connect', (_, near) =>
    near.end('HTTP/1.1 403 No\r\ncontent-length: 0\r\n\r\n'),
  )
  setEnvironment({
    HTTPS_PROXY: `http://127.0.0.1:${await listening(proxy)}`,
    NODE_USE_ENV_PROXY: '1',
  })
  const guarded = await runningNode({
    tokenFile: await tokenFileOf({ ada: [{ verbs: ['read'] }] }),
  })
  for (const [leader, lastErrorCode, advice, kinds] of [
    ['https://a.example', 'HTTP_403', 'check that each proxy', []],
    [guarded.url, 'SKERRY_UNAUTHENTICATED', 'check the token', ['no-rights']],
  ] as const) {
    const shop = await runningNode({ leader })
    await expect.poll(() => shop.status().sync.waiting).toMatchObject([{ lastErrorCode }])
    const { sync } = shop.status()
    expect(sync.waiting[0]!.lastError).toContain(advice)
    expect(diagnoseSync(sync).findings!.map(({ kind }) => kind)).toEqual(kinds)
    await shop.close()
  }
  const { stderr } = await run(['get', 'a', '--url', 'https://a.example'])
  expect(stderr).toMatch(/refused the request .*403.*check that each proxy/)
})

test.each(['', '1'])(
  'a failed fetch of signing keys reports its cause (NODE_USE_ENV_PROXY=%s)',
  async (NODE_USE_ENV_PROXY) => {
    setEnvironment({ NODE_USE_ENV_PROXY })
    const { cert, private: key } = await generate(undefined, { keyType: 'ec' })
    const moved = createServer((_, answer) => answer.writeHead(302, { location: '/new' }).end())
    for (const [jwks, cause] of [
      [
        `https://127.0.0.1:${await listening(createSecureServer({ cert, key }))}`,
        /certificate; .*check that NODE_EXTRA_CA_CERTS/,
      ],
      [`http://127.0.0.1:${await listening(moved)}`, /302, a redirect/],
      [`http://127.0.0.1:${await freePort()}`, /ECONNREFUSED/],
    ] as const) {
      const node = await runningNode({ jwt: { jwks, issuer: 'idp', audience: 'shop' } })
      await expect.poll(() => JSON.stringify(node.status())).toMatch(cause)
    }
  },
)

test('a failed sign-in, and a request to a host with two addresses, report their cause', async () => {
  const port = await freePort()
  await expect(
    signIn(`http://127.0.0.1:${port}`, { name: 'ada', password: 'secret' }),
  ).rejects.toThrow('ECONNREFUSED')
  const addresses = [
    { address: '127.0.0.1', family: 4 },
    { address: '::1', family: 6 },
  ]
  const sent = send({
    url: new URL(`http://localhost:${port}`),
    method: 'GET',
    reach: {
      assertAllowed() {},
      lookup: (_name, _options, done) => process.nextTick(done, null, addresses),
    },
  })
  await expect(sent).rejects.toThrow(/ECONNREFUSED 127\.0\.0\.1.*::1/)
})

test('the failure of a webhook names a proxy that has refused it, or may have', async () => {
  const [proxy, books] = [await webProxy(), await receiver()]
  books.respond = (response) => response.writeHead(403).end()
  const post = (scheme: string, via: string) => {
    setEnvironment({ NODE_USE_ENV_PROXY: '1', ALL_PROXY: via })
    const url = `${scheme}://books.example:${new URL(books.hook.url).port}`
    const message = { id: 'msg_1', body: '{}' }
    return new Receiver('books', { ...books.hook, url }, machineEnv).send(
      message,
      new AbortController().signal,
    )
  }
  for (const scheme of ['http', 'https'])
    await expect(post(scheme, `http://${proxy.host}`)).rejects.toThrow(
      `the proxy ${proxy.host} answers 407`,
    )
  await expect(post('http', proxy.url)).rejects.toThrow(
    `the proxy ${proxy.host} or the receiver answers 403`,
  )
})
