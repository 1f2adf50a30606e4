import { writeFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import type { Client } from '../../../src/client.ts'
import { runningNode } from '../../server/running.ts'
import { connected, untilOnline } from '../connected.ts'
import { dataOf, lineTo, NOWHERE, tablet } from './tablet.ts'
import { unzipped } from '../../released/directory.ts'

async function watched(watch: { live: boolean; value: unknown; close(): void }) {
  await expect.poll(() => watch.live, { interval: 2 }).toBe(true)
  watch.close()
}

const READS: Record<string, (client: Client) => Promise<unknown>> = {
  get: (client) => Promise.all([client.get('a/1'), client.get('a/2')]),
  list: (client) => client.list('*/*'),
  query: (client) => client.list('a/*', { where: { n: { lt: 2 } }, limit: 5 }),
  'watch of a path': (client) => Promise.all([1, 2].map((n) => watched(client.watch(`a/${n}`)))),
  'watch of a query': (client) => watched(client.watch('a/*', { where: { n: 1 } })),
}

test.each(Object.keys(READS))(
  'data received by a %s is visible to every kind of read after a reload',
  async (way) => {
    const [node, device] = [await runningNode(), tablet()]
    for (const path of ['a/1', 'a/2']) await node.state.set(path, { n: 1 })
    const client = await device.visit(node)
    for (const read of Object.values(READS)) await read(client)
    await node.state.set('a/1', { n: 2 })
    await node.state.delete('a/2')
    await READS[way]!(client)
    await client.set('a/own', { n: 3 })
    const away = await device.start()
    expect(await READS['get']!(away)).toMatchObject([{ data: { n: 2 } }, null])
    expect(dataOf(await away.list('a/*', { orderBy: 'n' }))).toEqual({ 1: { n: 2 }, own: { n: 3 } })
    expect(await READS['query']!(away)).toEqual([])
  },
)

test('an entry that is patched offline moves from one watched query to the other', async () => {
  const node = await runningNode()
  await node.state.set('jobs/a', { done: false })
  const client = await tablet().visit(node)
  const lists = [false, true].map((done) => client.watch('jobs/*', { where: { done } }))
  await expect.poll(() => lists.every(({ live }) => live)).toBe(true)
  await node.close()
  await client.patch('jobs/a', { done: true })
  expect(lists.map(({ value }) => dataOf(value))).toEqual([{}, { a: { done: true } }])
})

test('long numbers select, sort and page as on the node', async () => {
  const node = await runningNode()
  for (const n of [1, 2, 3]) await node.state.text.set(`a/${n}`, `{"n":900719925474099300${4 - n}}`)
  const client = await tablet().visit(node)
  const watch = client.watch('a/*', { orderBy: 'n', where: { n: { gt: 9007199254740993001n } } })
  await expect.poll(() => watch.value?.map(({ index }) => index)).toEqual(['2', '1'])
  expect(await client.list('a/*', { orderBy: 'n', after: watch.value![0] })).toMatchObject([
    { index: '1' },
  ])
})

test('an entry that a filter keeps out of lists stays out of them', async () => {
  const node = await runningNode({ filters: { 'a/*': { readList: (_, all) => all.slice(0, 1) } } })
  const client = await tablet().visit(node)
  for (const n of [1, 2]) await client.set(`a/${n}`, n)
  expect(dataOf(await client.list('a/*'))).toEqual({ 2: 2 })
  expect((await client.get('a/1'))?.data).toBe(1)
  await node.state.delete('a/2')
  expect(dataOf(await client.list('a/*'))).toEqual({ 1: 1 })
})

test.each([{}, { keep: ['a/*'] }])(
  "a lagging node does not roll back a device's newer data, with %j",
  async (options) => {
    const office = await runningNode()
    const link = await lineTo(office)
    const shop = await runningNode({ leader: link.url })
    for (const id of ['changed', 'deleted', 'sold']) await office.state.set(`a/${id}`, 1)
    await expect.poll(() => shop.state.list('a/*')).toHaveLength(3)
    const device = tablet(options)
    await (await device.visit(shop)).list('a/*')
    link.cut()
    await office.state.set('a/changed', 2)
    await office.state.delete('a/deleted')
    await office.state.set('a/new', {})
    await shop.state.delete('a/sold')
    await (await device.visit(office)).list('a/*')
    await (await device.start()).patch('a/new', { done: true })

    const client = await device.visit({ url: [NOWHERE, shop.url] })
    expect(dataOf(await client.list('a/*'))).toEqual({ changed: 2, new: {} })
    expect(await client.get('a/deleted')).toBeNull()
    link.heal()
    await expect.poll(() => office.state.get('a/new')).toMatchObject({ data: { done: true } })
  },
)

test('a write whose answer one node loses goes to the next, and counts once', async () => {
  const office = await runningNode()
  const link = await lineTo(office)
  const shop = await runningNode({ leader: link.url })
  await office.state.set('stock', { left: 9 })
  await expect.poll(() => shop.state.get('stock')).not.toBeNull()
  const line = await lineTo(shop)
  const client = await tablet().visit({ url: [line.url, office.url] })
  link.cut()
  shop.store.watch(() => line.cut())
  await client.add('stock', { left: -1 })
  await client.sync.caughtUp()
  expect(client.node).toBe(office.store.nodeId)
  await shop.state.add('stock', { left: -2, sold: 2 })
  link.heal()
  await expect.poll(async () => (await client.get('stock'))?.data).toEqual({ left: 6, sold: 2 })
})

test('a device adopts the data of a standalone node that replaces another, even if it is older', async () => {
  const [first, second, device] = [
    await runningNode(),
    await runningNode(),
    tablet({ keep: ['a/*'] }),
  ]
  await second.state.set('a/1', 'older')
  for (const path of ['a/1', 'a/2']) await first.state.set(path, 'newer')
  for (const node of [first, second]) await device.visit(node)
  expect(dataOf(await (await device.start()).list('a/*'))).toEqual({ 1: 'older' })
})

test('an overruled write stays in the sync state until it is dismissed', async () => {
  const [node, device] = [await runningNode(), tablet()]
  await node.state.set('b', {})
  await (await device.visit(node)).get('b')
  const away = await device.start()
  await away.set('a', 'mine')
  await away.patch('b', { x: 1, y: 1 })
  await away.set('bad//path', 1)
  const { updated } = (await away.get('b'))!
  await expect.poll(() => node.store.time()).toBeGreaterThan(updated)
  await node.state.set('a', 'theirs')
  await node.state.patch('b', { x: 2 })
  await device.visit(node)
  const { sync } = await device.visit(node)
  expect(sync.state.overruled).toMatchObject([
    { write: { path: 'a', data: 'mine' }, partly: false },
    { write: { path: 'b' }, partly: true },
  ])
  await sync.dismiss('**', 'overruled')
  expect(sync.state).toMatchObject({ overruled: [], refused: [{}] })
})

test('the storage of af1b43ed opens with its newest answers and its outbox', async () => {
  const [node, device] = [await runningNode(), tablet()]
  writeFileSync(`${device.directory}/skerry%20app.log`, await unzipped('af1b43ed/answers.log.gz'))
  for (let starts = 0; starts < 2; starts++) {
    const list = await (await device.start()).list('x/*')
    expect([dataOf(list), list.complete]).toEqual([{ a: 2, c: 1, own: 3 }, true])
  }
  await device.visit(node)
  expect((await node.state.get('x/own'))?.data).toBe(3)
})

test.each(['never', 'always'] as const)(
  'a long answer comes in pieces, with compress %s',
  async (compress) => {
    const [node, device, text] = [
      await runningNode({ compress }),
      tablet({ offline: false }),
      'ä🦭x'.repeat(140_000),
    ]
    await node.state.set('a', text)
    const client = await device.visit(node)
    const watch = client.watch('a')
    expect((await client.get('a'))?.data === text).toBe(true)
    await expect.poll(() => watch.value?.data === text).toBe(true)
    expect(device.line.longest).toBeLessThan(17_000)
  },
)

describe.each([false, true])('with offline: %s', (offline) => {
  test('conditions are checked in the order of the writes', async () => {
    const node = await runningNode()
    const client = connected(node.url, { offline })
    const outcomes = await Promise.allSettled([
      client.set('seat', 'first'),
      client.set('seat', 'second', { ifNoneMatch: '*' }),
      client.set('seat', 'third', { ifMatch: '*' }),
      client.set('seat', 'fourth'),
    ])
    const written = { value: { outcome: 'written' } }
    expect(outcomes).toMatchObject([written, { reason: { status: 412 } }, written, written])
    const ifMatch = (await client.get('seat'))!
    expect(ifMatch.data).toBe('fourth')
    await client.set('seat', 'fifth', { ifMatch })
    await expect(client.delete('seat', { ifMatch })).rejects.toMatchObject({ status: 412 })
    await expect(client.set('seat', 1, { ifAbsent: true } as never)).rejects.toThrow("'ifAbsent'")
    if (!offline) return
    await node.close()
    await untilOnline(client, false)
    await expect(client.delete('seat', { ifMatch: '*' })).rejects.toMatchObject({
      code: 'SKERRY_CONDITION_UNCHECKED',
    })
    expect((await client.get('seat'))?.data).toBe('fifth')
  })

  test('binary data is refused', async () => {
    const client = connected(NOWHERE, { offline })
    for (const photo of [
      new Blob(['a']),
      new File([], 'a'),
      new ArrayBuffer(1),
      Uint8Array.of(1),
      Promise.resolve(),
    ])
      await expect(client.set('a', { photo })).rejects.toMatchObject({
        code: 'SKERRY_VALUE_INVALID',
      })
  })
})
