import { expect, onTestFinished, test } from 'vitest'
import { createServer, openStore } from '../../../src/index.ts'
import { peerClient } from '../../../src/features/pivot/server/client.ts'
import { silent } from '../../../src/server/log.ts'
import { peerName } from '../../../src/features/pivot/protocol/address.ts'
import { confirmAt } from '../../../src/features/pivot/protocol/collect.ts'
import { pivotKey } from '../../../src/features/pivot/protocol/keys.ts'
import { Receipts } from '../../../src/features/pivot/protocol/receipts.ts'
import { runningNode } from '../../server/running.ts'
import { becomes } from '../../server/shown.ts'
import { releasedBuild } from '../../released/builds.ts'
import { followed, scene } from './scene.ts'
import { openUnguardedStore, nodeWithStore, statusOf } from './own-stores-scene.ts'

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
