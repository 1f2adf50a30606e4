import { expect, onTestFinished, test, vi } from 'vitest'
import { createServer, openStore, type Server, type ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { becomes } from '../../server/shown.ts'
import { overviewOf } from '../../../src/features/status/overview.ts'
import { peerClient } from '../../../src/features/pivot/server/client.ts'
import type { HttpClient } from '../../../src/features/pivot/protocol/http.ts'
import { silent } from '../../../src/server/log.ts'
import { run } from '../../cli/in-process.ts'
import { releasedBuild } from '../../released/builds.ts'
import { freePort } from '../../support/free-port.ts'
import { WebSocket } from 'ws'
import { connect } from '../../../src/client.ts'
import { peerName } from '../../../src/features/pivot/protocol/address.ts'
import { confirmAt } from '../../../src/features/pivot/protocol/collect.ts'
import { pivotKey } from '../../../src/features/pivot/protocol/keys.ts'
import { Receipts } from '../../../src/features/pivot/protocol/receipts.ts'
import { followed, scene } from './scene.ts'

/** Opens a store that takes text that is not JSON while its node runs, as the stores of earlier releases did. */
async function openUnguardedStore() {
  const store = await openStore()
  vi.spyOn(store, 'guardWrites').mockReturnValue(() => undefined)
  return store
}

/** A node whose users lie in a store of their own. */
async function nodeWithStore(
  id: string,
  leader?: string,
  options: ServerOptions = {},
  open = openUnguardedStore,
) {
  const warn = vi.fn()
  const store = await open()
  const server = await runningNode({
    ...{ id, keys: [{ path: 'users/*', store }, 'settings'], nodeCheckIntervalMs: 3_600_000 },
    ...(leader !== undefined && { leader }),
    logger: { ...silent, warn },
    ...options,
  })
  onTestFinished(() => store.close())
  const set = (path: string, data: string | null) => store.write([{ path, decide: () => data }])
  const read = async (path: string) => (await store.read(path))?.data
  return { server, set, read, warn }
}

const statusOf = async ({ url }: Server) => (await run(['status', '--check', '--url', url])).stdout

test('under a native link, changes in a store of its own reach the other node both ways, without the interval of polls', async () => {
  const leader = await nodeWithStore('leader')
  const node = await nodeWithStore('node', leader.server.url)
  await becomes(() => node.server.status().sync.links.length, 1)
  await node.set('users/a', '1')
  await becomes(() => leader.read('users/a'), '1')
  await leader.set('users/b', '2')
  await becomes(() => node.read('users/b'), '2')
  await leader.set('users/a', null)
  await becomes(async () => (await node.read('users/a')) === undefined)
  await node.set('users/b', null)
  await becomes(async () => (await leader.read('users/b')) === undefined)
})

test('a store in a directory keeps its entries, and has one user at a time', async () => {
  const directory = scratchDir()
  const first = await openStore(directory)
  await first.write([{ path: 'users/a', decide: () => '1' }])
  await expect(openStore(directory)).rejects.toMatchObject({ code: 'SKERRY_DATA_DIR_IN_USE' })
  await expect(openStore('')).rejects.toMatchObject({ code: 'SKERRY_OPTION_INVALID' })
  await first.close()
  const second = await openStore(directory)
  onTestFinished(() => second.close())
  expect((await second.read('users/a'))?.data).toBe('1')
})

test('a write that misses the own store is logged once, and is a finding until it is deleted', async () => {
  const { server, set, warn } = await nodeWithStore('node')
  await set('users/secret', '1')
  for (const name of ['ada', 'bob'])
    await server.store.write([{ path: `users/${name}`, decide: () => '{}' }])
  expect(await server.state.list('users/*')).toHaveLength(2)
  expect(warn.mock.calls).toEqual([[{}, expect.stringContaining("'users/*' in the main store")]])
  expect(await statusOf(server)).toContain('has 2 entries under users/* in the main store')
  await server.state.delete('users/*')
  expect(await statusOf(server)).toContain('All is well')
})

test.each(['leader', 'node'] as const)(
  'text that is not JSON at the %s holds up no other entry, and deletes no earlier version',
  async (side) => {
    const leader = await nodeWithStore('leader')
    const node = await nodeWithStore('node', leader.server.url)
    const [writer, reader] = side === 'leader' ? [leader, node] : [node, leader]
    const send = async (path: string, data: string) => {
      await writer.set(path, data)
      await becomes(() => reader.read(path), data)
    }
    await send('users/ada', '1')
    await writer.set('users/ada', 'hash')
    await send('users/bob', '2')
    await node.server.pivot.synchronize()
    expect([await writer.read('users/ada'), await reader.read('users/ada')]).toEqual(['hash', '1'])
    // A Go node deletes whatever a list omits.
    const forGo = await fetch(`${writer.server.url}/_pivot/pivot/users/*`)
    expect([forGo.status, await forGo.text()]).toEqual([503, expect.stringContaining('users/ada')])
    expect(await statusOf(leader.server)).toContain('not JSON: see users/ada')
    await send('users/ada', '"hash"')
    await expect.poll(() => statusOf(leader.server)).toContain('All is well')
  },
)

test.each([
  ['0.9.0', 'users/*', 'users/ada'],
  ['0.9.0', 'owner', 'owner'],
  ['this release', 'owner', 'owner'],
])(
  'a follower of %s keeps its version under %s while that of its leader is not JSON',
  async (release, pattern, path) => {
    const build =
      release === '0.9.0' ? await releasedBuild('c1dcbf44') : { createServer, openStore }
    const [store, copy] = [await openUnguardedStore(), await build.openStore()]
    for (const each of [store, copy]) onTestFinished(() => each.close())
    const leader = await runningNode({ keys: [{ path: pattern, store }], logger: { ...silent } })
    const follower = await build.createServer({
      ...{ port: 0, memory: true, leader: leader.url, nativeLink: false },
      keys: [{ path: pattern, store: copy }],
    })
    onTestFinished(() => follower.close())
    await follower.listen()
    const copyAfter = async (data: string) => {
      await store.write([{ path, decide: () => data }])
      await Promise.allSettled([follower.pivot.synchronize()])
      return (await copy.read(path))?.data
    }
    expect(await copyAfter('1')).toBe('1')
    expect(await copyAfter('hash')).toBe('1')
    expect(follower.pivot.status.leaders).toMatchObject([{ failures: 0 }])
    expect(await copyAfter('2')).toBe('2')
  },
)

test('a delete that a node made while it was stopped removes text that is not JSON at its leader', async () => {
  const leader = await nodeWithStore('leader')
  await leader.set('users/ada', 'hash')
  const store = await openStore()
  onTestFinished(() => store.close())
  for (const data of ['1', null]) await store.write([{ path: 'users/ada', decide: () => data }])
  const keys = [{ path: 'users/*', store }]
  await runningNode({ keys, leader: leader.server.url, nativeLink: false })
  await expect.poll(() => leader.read('users/ada')).toBeUndefined()
})

test('a hash that looks like a huge number fails the list for a Go node, and is not left out', async () => {
  const { server, set } = await nodeWithStore('leader')
  await set('users/ada', '5e884898da28')
  expect((await fetch(`${server.url}/_pivot/pivot/users/*`)).status).toBe(503)
})

test('text that is not JSON is never sent, since the leader could read a part of it as its data', async () => {
  const leader = await nodeWithStore('leader')
  const node = await nodeWithStore('node', leader.server.url, { nativeLink: false })
  await node.set('users/ada', '1,"rest":2')
  await expect
    .poll(() => followed(node.server.pivot).undeliverable.named)
    .toMatchObject([{ path: 'users/ada', status: 0 }])
  expect(await leader.read('users/ada')).toBeUndefined()
})

test('a follower confirms the writes that it has, but no delete of text that it still has', async () => {
  const [{ store, write }, follower] = [await scene(), await nodeWithStore('node')]
  await follower.set('users/ada', 'hash')
  const paths = ['users/ada', 'users/gone', 'users/unsent']
  await write(paths, '1')
  await write(['users/ada', 'users/gone'], null)
  const [http, receipts] = [peerClient({}), new Receipts()]
  onTestFinished(() => http.close())
  receipts.await(paths)
  const { host } = new URL(follower.server.url)
  await confirmAt({ http, receipts }, host, pivotKey('users/*', store, undefined))
  const confirmed = paths.filter((path) => receipts.has(peerName(host), new Map([[path, 0]])))
  expect(confirmed).toEqual(['users/gone'])
})

test('a Go node is refused its poll of a single path until the text there is JSON', async () => {
  const store = await openUnguardedStore()
  onTestFinished(() => store.close())
  const { url } = await runningNode({ keys: [{ path: 'owner', store }], logger: { ...silent } })
  const pollAfter = async (data: string) => {
    await store.write([{ path: 'owner', decide: () => data }])
    return (await fetch(`${url}/_pivot/activity/owner`)).status
  }
  expect([await pollAfter('hash'), await pollAfter('"hash"')]).toEqual([503, 200])
})

test('text from before the start is found, also beyond the limit of remembered paths', async () => {
  const store = await openStore()
  onTestFinished(() => store.close())
  const fill = (length: number, data: string) =>
    store.write(
      Array.from({ length }, (_, n) => ({ path: `users/${1000 + n}`, decide: () => data })),
    )
  await fill(1001, 'hash')
  const server = await runningNode({
    keys: [{ path: 'users/*', store }],
    logger: { ...silent },
  })
  expect(await statusOf(server)).toContain('at least 1,000 entries')
  await fill(1000, '1')
  await expect.poll(() => statusOf(server)).toContain('not JSON: see users/2000')
})

test('a node refuses text that is not JSON at shared paths, until it is closed', async () => {
  const { server, set, read } = await nodeWithStore('node', undefined, {}, openStore)
  await set('users/ada', '1')
  await expect(set('users/ada', 'hash')).rejects.toMatchObject({ code: 'SKERRY_CALL_MISTAKEN' })
  expect(await read('users/ada')).toBe('1')
  await set('local/ada', 'hash')
  await server.close()
  await set('users/ada', 'hash')
})

test('a leader counts as one node, and a failing sync of an own store is a finding', async () => {
  const client = peerClient({})
  const request = vi.fn<HttpClient['request']>((asked) => client.request(asked))
  const leader = await nodeWithStore('leader')
  const node = await nodeWithStore('node', leader.server.url, {
    httpClient: { request, close: () => client.close() },
  })
  await node.set('users/a', '1')
  await becomes(() => leader.read('users/a'), '1')
  for (const { server } of [leader, node])
    await expect
      .poll(() =>
        overviewOf(server.status())
          .nodes.map(({ id }) => id)
          .sort(),
      )
      .toEqual(['leader', 'node'])
  request.mockRejectedValue(new Error('blocked'))
  await expect.poll(() => statusOf(node.server)).toContain('can’t sync the patterns')
})

test('a link that fails beside a working httpClient names both options, and does not fall back', async () => {
  const leader = await nodeWithStore('leader')
  const [client, url] = [peerClient({}), `http://127.0.0.1:${await freePort()}`]
  const httpClient: HttpClient = {
    request: (asked) =>
      client.request({ ...asked, url: asked.url.replace(url, leader.server.url) }),
    close: () => client.close(),
  }
  const { server } = await nodeWithStore('node', url, { httpClient })
  await expect
    .poll(() => server.status().sync.waiting[0]?.lastError)
    .toMatch(/httpClient.*nativeLink: false.*overwrite/s)
  expect(server.pivot.status.leaders).toMatchObject([{ active: false }])
})

test('a shared pattern under the wrong name is answered with the right one', async () => {
  const { server } = await nodeWithStore('node')
  const answer = async (route: string) => (await fetch(`${server.url}/_pivot/${route}`)).text()
  expect(await answer('pivot/users')).toContain("use 'users/*'")
  expect(await answer('activity/users/*')).toContain("use 'users'")
  expect(await answer('pivot/orders')).toContain("add it to 'keys'")
})

test('a node refuses writes that miss the own store, but takes and reports those of an outbox', async () => {
  const { server } = await nodeWithStore('node')
  const refusal = { code: 'SKERRY_CALL_MISTAKEN' }
  await expect(server.state.push('users/*', {})).rejects.toMatchObject(refusal)
  const posted = await fetch(`${server.url}/users/ada`, { method: 'POST', body: '{}' })
  expect(await posted.json()).toMatchObject(refusal)
  await server.state.set('settings', {})
  const [online, device] = [
    connect(server.url, { WebSocket }),
    connect(server.url, { WebSocket, offline: true, directory: scratchDir() }),
  ]
  onTestFinished(async () => void (await Promise.all([online.close(), device.close()])))
  await expect(online.set('users/ada', {})).rejects.toMatchObject(refusal)
  await device.set('users/bob', {})
  await expect.poll(() => statusOf(server)).toContain('see users/bob')
  expect(await server.state.delete('users/*')).toBe(1)
})
