import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { Browser, shareChromium, whyNoChromium } from '../browser/chromium.ts'
import { run, scratchDir } from '../cli/command.ts'
import { connected } from '../client/connected.ts'
import { builtNode } from './built-node.ts'
import { Gate } from '../features/pivot/interop/gate.ts'
import { becomes } from './shown.ts'
import { releasedBuild } from '../released/builds.ts'
import { runningNode } from './running.ts'

shareChromium()

const TEXT = 'Grüner Tee, lose. '.repeat(500)
const THIN = { metered: true, first: ['prices/*'] }

const gateTo = ({ url }: Server) => Gate.open(() => Number(new URL(url).port))
const countAt = async ({ url }: Server, glob: string) =>
  ((await (await fetch(`${url}/${glob}`)).json()) as unknown[]).length

async function fill({ store }: Server, base: string, count: number): Promise<void> {
  const decide = () => JSON.stringify(TEXT)
  await store.write(Array.from({ length: count }, (_, at) => ({ path: `${base}/${at}`, decide })))
}

test.each([
  [{}, false],
  [THIN, true],
])('a sealed link on loopback with %j is compressed: %s', async (options, isCompressed) => {
  const secretFile = join(scratchDir(), 'secret')
  writeFileSync(secretFile, 'a1'.repeat(32), { mode: 0o600 })
  const office = await runningNode({ id: 'office', secretFile })
  await fill(office, 'prices', 10)
  const shop = await runningNode({ leader: office.url, secretFile, ...options })
  await becomes(() => shop.store.seq, 10)
  const metric = /^skerry_link_today_bytes\{peer="office",key="prices.*"received"\} (\d+)/m
  const bytes = Number(metric.exec(await shop.metrics.metrics())![1])
  expect(bytes < TEXT.length).toBe(isCompressed)
})

/** An office whose metered shop has fetched prices. */
async function costlyOffice(): Promise<Server> {
  const office = await builtNode({ id: 'office', compress: 'never' })
  await fill(office, 'prices', 10)
  const shop = await runningNode({ id: 'van', leader: office.url, ...THIN })
  await becomes(() => shop.store.seq, 10)
  return office
}

test('skerry status shows the cost of a metered link, the costliest pattern first', async () => {
  const { stdout } = await run(['status', '--url', (await costlyOffice()).url])
  expect(stdout).toMatch(
    /^metered +van +9\d kB today, 9\d kB in 31 days: prices\/\* 9\d kB, \(link\) \d kB$/m,
  )
})

test(
  'in Chromium: the Sync page shows bytes by pattern and day',
  { timeout: 120_000 },
  async (context) => {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    const page = await (await Browser.open()).visit(`${(await costlyOffice()).url}/#sync`)
    await expect
      .poll(() => page.evaluate(`document.body.innerText.replace(/\\s+/g, ' ')`))
      .toMatch(/van prices\/\* (9\d kB) 0 B 0 B \1 \1/)
  },
)

test('thin links stay in sync with 0.9.0, as its follower and as its leader', async () => {
  const start = async (create: typeof createServer, options: ServerOptions) => {
    const node = await create({ port: 0, memory: true, ...options })
    onTestFinished(() => node.close())
    await node.listen()
    return node
  }
  const top = await start(createServer, THIN)
  const old = await start((await releasedBuild('c1dcbf44')).createServer, { leader: top.url })
  const low = await start(createServer, { ...THIN, leader: old.url })
  await fill(old, 'notes', 1)
  for (const node of [top, low]) await becomes(() => countAt(node, 'notes/*'), 1)
  await Promise.all([fill(top, 'sales', 40), fill(top, 'prices', 40), fill(low, 'stock', 40)])
  for (const node of [top, old, low]) await becomes(() => countAt(node, '*/*'), 121)
})

test.each([
  ['always', true],
  ['auto', false],
] as const)(
  'with compress %s, a client on loopback gets compressed messages: %s',
  async (compress, is) => {
    const node = await runningNode({ compress })
    // So long a list goes in several fragments.
    await fill(node, 'prices', 300)
    const gate = await gateTo(node)
    const client = connected(`http://${gate.address}`)
    const watch = client.watch('prices/*')
    await becomes(() => watch.value?.length, 300)
    await client.set('prices/short', 1)
    await client.set('prices/long', TEXT)
    await becomes(() => watch.value?.filter(({ data }) => data === TEXT).length, 301)
    expect((await client.get('prices/long'))?.data).toBe(TEXT)
    expect(gate.bytes < 30 * TEXT.length).toBe(is)
  },
)

/** Opens a compressed socket, and calls `act` when the first bytes of a long snapshot arrive. */
async function duringSnapshot(node: Server, path: string, act: (socket: WebSocket) => unknown) {
  const socket = new WebSocket(`${node.url.replace('http', 'ws')}/${path}`)
  onTestFinished(() => socket.terminate())
  const messages: string[] = []
  socket.on('message', (data: Buffer) => messages.push(data.toString()))
  socket.once('upgrade', ({ socket: stream }) => {
    const onData = () => {
      // The greeting alone is shorter.
      if (stream.bytesRead < 1000) return
      stream.off('data', onData)
      act(socket)
    }
    socket.once('open', () => stream.on('data', onData))
  })
  await once(socket, 'open')
  return { socket, messages }
}

test('a request during a long compressed snapshot leaves the socket open to further ones', async () => {
  const node = await runningNode({ compress: 'always' })
  await fill(node, 'prices', 1000)
  const ping = (id: number) => (socket: WebSocket) => socket.send(`{"id":${id},"op":"ping"}`)
  const { socket, messages } = await duringSnapshot(node, '_skerry/live?protocol=2', ping(2))
  socket.send('{"id":1,"op":"watch","path":"prices/*"}')
  await becomes(() => messages.some((text) => text.startsWith('1\n{"snapshot":true')))
  ping(3)(socket)
  await becomes(() => messages.slice(-2), ['2\n{"result":null}', '3\n{"result":null}'])
})

test.each(['prices/*', '_skerry/live?protocol=2'])(
  'a subscriber at %s that falls behind during a long compressed snapshot gets the next one',
  async (path) => {
    const node = await runningNode({ compress: 'always' })
    await fill(node, 'prices', 1000)
    const { socket, messages } = await duringSnapshot(node, path, () =>
      node.state.delete('prices/*'),
    )
    if (path === '_skerry/live?protocol=2') socket.send('{"id":1,"op":"watch","path":"prices/*"}')
    await becomes(() => messages.at(-1)?.slice(-10), '"data":[]}')
  },
)

test('in Chromium: compressed messages arrive whole', { timeout: 120_000 }, async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const node = await runningNode({ compress: 'always' })
  await fill(node, 'prices', 300)
  const page = await (await Browser.open()).visit(`${node.url}/healthz`)
  const seen = await page.evaluate(`new Promise((resolve, reject) => {
    const socket = new WebSocket('ws://' + location.host + '/_skerry/live?protocol=2')
    socket.onopen = () => socket.send('{"id":7,"op":"watch","path":"prices/*"}')
    socket.onclose = ({ code }) => reject(new Error('closed with ' + code))
    socket.onmessage = ({ data }) => {
      if (data.startsWith('7')) resolve([socket.extensions, JSON.parse(data.slice(2)).data.map((entry) => entry.data)])
    }
  })`)
  expect(seen).toEqual([expect.stringContaining('permessage-deflate'), Array(300).fill(TEXT)])
})
