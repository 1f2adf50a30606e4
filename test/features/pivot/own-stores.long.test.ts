import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { openStore } from '../../../src/index.ts'
import { overviewOf } from '../../../src/features/status/overview.ts'
import { peerClient } from '../../../src/features/pivot/server/client.ts'
import type { HttpClient } from '../../../src/features/pivot/protocol/http.ts'
import { silent } from '../../../src/server/log.ts'
import { connect } from '../../../src/client.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { becomes } from '../../server/shown.ts'
import { freePort } from '../../support/free-port.ts'
import { openUnguardedStore, nodeWithStore, statusOf } from './own-stores-scene.ts'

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

test('a hash that looks like a huge number fails the list for a Go node, and is not left out', async () => {
  const { server, set } = await nodeWithStore('leader')
  await set('users/ada', '5e884898da28')
  expect((await fetch(`${server.url}/_pivot/pivot/users/*`)).status).toBe(503)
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
