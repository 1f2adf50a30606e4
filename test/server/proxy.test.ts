import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { createGunzip } from 'node:zlib'
import { generate } from 'selfsigned'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { PING_INTERVAL_MS } from '../../src/server/sockets/heartbeat.ts'
import { connected } from '../client/connected.ts'
import { freePort } from '../support/free-port.ts'
import { directory } from './directory.ts'
import { runningNode } from './running.ts'

const NAME = 'skerry.example'

/** A proxy in front of a node, as browsers and programs see it. */
class Front {
  readonly port: number
  readonly #ca: string

  constructor(port: number, ca: string) {
    this.port = port
    this.#ca = ca
  }

  /** Asks loopback for the public name, as if that name resolved to this machine. */
  #asPublic(headers: Asked = {}) {
    return { ca: this.#ca, servername: NAME, headers: { ...headers, host: `${NAME}:${this.port}` } }
  }

  open(path: string, { method = 'GET', body = '', ...headers }: Asked = {}) {
    return new Promise<IncomingMessage>((resolve, reject) => {
      const given = { port: this.port, path: `/state/${path}`, method, ...this.#asPublic(headers) }
      const sent = request({ host: '127.0.0.1', agent: false, ...given }, resolve)
      sent.on('error', reject).end(body)
      onTestFinished(() => void sent.destroy())
    })
  }

  async ask(path: string, asked: Asked = {}): Promise<Answer> {
    const answer = await this.open(path, asked)
    const { statusCode, headers } = answer
    const packed = headers['content-encoding'] === 'gzip'
    const body = await text(packed ? answer.pipe(createGunzip()) : answer)
    return { status: statusCode!, headers, body }
  }

  async isSocketCompressed(): Promise<boolean> {
    const socket = new WebSocket(`wss://127.0.0.1:${this.port}/state/users/*`, this.#asPublic())
    onTestFinished(() => socket.terminate())
    await once(socket, 'open')
    return socket.extensions.includes('permessage-deflate')
  }

  /** The client of the product, at the address that users give it. */
  client() {
    const options = this.#asPublic()
    class Trusting extends WebSocket {
      constructor(url: string, protocols: string[] = []) {
        super(url.replace(NAME, '127.0.0.1'), protocols, options)
      }
    }
    return connected(`https://${NAME}:${this.port}/state`, { WebSocket: Trusting })
  }
}

type Asked = Readonly<Record<string, string>>

interface Answer {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: string
}

/** What a configuration of the manual is made to run with. */
interface Place {
  readonly path: string
  readonly port: number
  readonly certificate: string
  readonly key: string
}

/** The code block of that language in docs/operate/proxies.md. */
async function documented(language: string): Promise<string> {
  const page = await readFile(new URL('../../docs/operate/proxies.md', import.meta.url), 'utf8')
  return page.split(`\`\`\`${language}\n`)[1]!.split('```')[0]!
}

async function kill(proxy: ChildProcess): Promise<void> {
  // Told to stop, Caddy waits until a live stream has something to say again.
  proxy.kill('SIGKILL')
  if (proxy.exitCode === null && proxy.signalCode === null) await once(proxy, 'close')
}

/** Starts a node and the proxy before it, which `run` starts with the documented configuration. */
async function behind(
  language: string,
  run: (configuration: string, place: Place) => Promise<ChildProcess>,
): Promise<Front> {
  const node = await runningNode({
    allowedHosts: [NAME],
    insecure: true,
    cluster: {},
    events: {},
  })
  const extensions = [
    { name: 'basicConstraints' as const, cA: true },
    { name: 'subjectAltName' as const, altNames: [{ type: 2 as const, value: NAME }] },
  ]
  const { cert, private: secret } = await generate([{ name: 'commonName', value: NAME }], {
    ...{ keyType: 'ec', extensions },
  })
  const [path, port] = [await directory(), await freePort()]
  const place = { path, port, certificate: join(path, 'cert.pem'), key: join(path, 'key.pem') }
  await writeFile(place.certificate, cert)
  await writeFile(place.key, secret)
  const configuration = await documented(language)
  const { host } = new URL(node.url)
  const proxy = await run(configuration.replaceAll('127.0.0.1:8800', host), place)
  onTestFinished(() => kill(proxy))
  const front = new Front(port, cert)
  const status = () => front.ask('healthz').then((answer) => answer.status)
  await expect.poll(() => status().catch(() => 0)).toBe(200)
  return front
}

/** Resolves to the version that an answer had which the proxy may have compressed. */
async function expectItServes(front: Front): Promise<string> {
  const body = JSON.stringify('x'.repeat(500))
  const origin = `https://${NAME}:${front.port}`
  expect((await front.ask('users/1', { method: 'POST', body, origin })).status).toBe(200)
  const read = await front.ask('users/1', { 'accept-encoding': 'gzip' })
  expect(JSON.parse(read.body)).toMatchObject({ data: 'x'.repeat(500) })
  const given = { method: 'POST', body: '2', 'if-match': read.headers.etag! }
  expect((await front.ask('users/1', given)).status).toBe(200)
  expect((await front.ask('users/1', given)).status).toBe(412)

  const client = front.client()
  const watch = client.watch('users/*')
  await expect.poll(() => watch.value?.map(({ data }) => data)).toEqual([2])
  await client.set('users/1', 3)
  await expect.poll(() => watch.value?.map(({ data }) => data)).toEqual([3])

  expect(await front.isSocketCompressed()).toBe(true)

  // Its first line comes at once; the stream itself has no end.
  const stream = await front.open('_skerry/cluster/events')
  expect(String((await once(stream, 'data'))[0])).not.toBe('')
  return read.headers.etag!
}

async function nginx(path: string, server: string): Promise<ChildProcess> {
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
    .map((name) => `${name}_temp_path ${path}/${name};`)
    .join('\n')
  const main = `daemon off; master_process off; pid ${path}/pid; error_log stderr;\nevents {}\n`
  const file = join(path, 'nginx.conf')
  await writeFile(file, `${main}http { access_log off;\n${temporary}\n${server}\n}`)
  return spawn('nginx', ['-p', path, '-c', file], { stdio: ['ignore', 'ignore', 'inherit'] })
}

test('a node without tokens refuses an nginx that sends no forwarding headers', async (context) => {
  if (spawnSync('nginx', ['-v']).status !== 0) return context.skip('nginx is not installed')
  const { url } = await runningNode()
  const port = await freePort()
  // This version is the default of Debian's nginx, but not of all releases.
  const location = `location / { proxy_pass ${url}; proxy_http_version 1.0; }`
  const proxy = await nginx(await directory(), `server { listen 127.0.0.1:${port}; ${location} }`)
  onTestFinished(() => kill(proxy))
  await expect.poll(async () => (await fetch(`http://127.0.0.1:${port}/users/*`)).status).toBe(403)
})

test('behind nginx as documented: TLS, a path prefix, WebSockets, gzip with conditions, live streams', async (context) => {
  if (spawnSync('nginx', ['-v']).status !== 0) return context.skip('nginx is not installed')
  const front = await behind('nginx', async (configuration, { path, port, certificate, key }) => {
    const server = configuration
      .replace('listen 443', `listen 127.0.0.1:${port}`)
      .replace(/ssl_certificate .*;/, `ssl_certificate ${certificate};`)
      .replace(/ssl_certificate_key .*;/, `ssl_certificate_key ${key};`)
    return nginx(path, server)
  })
  expect(await expectItServes(front)).toMatch(/^W\//)
})

test('behind Caddy as documented: TLS, a path prefix, WebSockets, conditions, live streams', async (context) => {
  if (spawnSync('caddy', ['version']).status !== 0) return context.skip('Caddy is not installed')
  const front = await behind('text', async (configuration, { path, port, certificate, key }) => {
    // With a certificate of its own it asks nobody for one.
    const own = `{\n admin off\n auto_https off\n storage file_system ${path}\n`
    const site = `https://${NAME}:${port} {\n bind 127.0.0.1\n tls ${certificate} ${key}`
    const file = join(path, 'Caddyfile')
    await writeFile(file, configuration.replace('{\n', own).replace(`${NAME} {`, site))
    const homes = { HOME: path, XDG_CONFIG_HOME: path, XDG_DATA_HOME: path }
    return spawn('caddy', ['run', '--adapter', 'caddyfile', '--config', file], {
      ...{ stdio: 'ignore', env: { ...process.env, ...homes } },
    })
  })
  await expectItServes(front)
})

test('the documented timeouts of nginx outlast the silence between two pings', async () => {
  const limits = [...(await documented('nginx')).matchAll(/proxy_(?:read|send)_timeout (\d+)s;/g)]
  expect(limits).toHaveLength(2)
  for (const [, seconds] of limits) {
    expect(Number(seconds) * 1000).toBeGreaterThan(2 * PING_INTERVAL_MS)
  }
})
