import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { ServerOptions } from '../../src/index.ts'
import { findPlainRefusal } from '../../src/server/trust/credentials.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { tokenFileWith, tokenOf } from '../features/users/fleet.ts'
import { runningNode } from './running.ts'

/** Records the credentials that it is shown. 0.0.0.0 leads to this machine, but is no loopback address. */
async function listenElsewhere() {
  const shown: (string | undefined)[] = []
  const server = createServer(({ headers }, response) => {
    shown.push(headers.authorization)
    response.writeHead(503).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  return { shown, url: `http://0.0.0.0:${(server.address() as AddressInfo).port}` }
}

function startShop(options: ServerOptions) {
  const peerTokenFile = join(scratchDir(), 'token')
  writeFileSync(peerTokenFile, tokenOf('shop'))
  return runningNode({ peerTokenFile, ...options })
}

const USES: [string, (url: string) => ServerOptions][] = [
  ['a leader', (url) => ({ leader: url })],
  ['a peer', (url) => ({ peers: [url] })],
  [
    'a leader of the pivot protocol',
    (url) => ({ leader: url, nativeLink: false, keys: ['sales/*'] }),
  ],
  ['the host of a registry', (url) => ({ cluster: { registry: url } })],
]

test.each(USES)(
  '%s gets no token without TLS: the shop reports that, and serves',
  async (_, use) => {
    const { shown, url } = await listenElsewhere()
    const shop = await startShop(use(url))
    const readStatus = async () => (await run(['status', '--url', shop.url])).stdout
    await expect.poll(readStatus).toContain('--allow-plain-peer-token')
    expect((await fetch(`${shop.url}/sales/1`, { method: 'POST', body: '{}' })).status).toBe(200)
    expect(shown.filter(Boolean)).toEqual([])
  },
)

test.each(USES)('%s gets it in a trusted network', async (_, use) => {
  const { shown, url } = await listenElsewhere()
  await startShop({ ...use(url), allowPlainPeerToken: true })
  await expect.poll(() => shown).toContain(`Bearer ${tokenOf('shop')}`)
})

test('enroll sets up no shop that would not link', async () => {
  const out = join(scratchDir(), 'shop')
  const { path } = await tokenFileWith({})
  const words = ['enroll', 'shop', '--leader', 'office.example:8800', '--key', 'a/*']
  const enroll = (...more: string[]) => run([...words, '--out', out, '--token-file', path, ...more])
  expect((await enroll()).stderr).toContain('SKERRY_PEER_TOKEN_PLAIN')
  expect(existsSync(out)).toBe(false)
  expect(await enroll('--allow-plain-peer-token')).toMatchObject({ code: 0 })
  expect(JSON.parse(readFileSync(join(out, 'skerry.json'), 'utf8'))).toMatchObject({
    allowPlainPeerToken: true,
  })
})

test.each(['https://b.test', 'wss://b.test/state', 'http://[::1]:1', 'localhost:8800'])(
  'nobody listens on the way to %s',
  (address) => expect(findPlainRefusal(address)).toBeUndefined(),
)
