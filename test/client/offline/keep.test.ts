import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { addArticles, article } from '../../../bench/lib/articles.ts'
import type { Client, ListOptions } from '../../../src/client.ts'
import { HashTree } from '../../../src/core/hash-tree.ts'
import type { Server } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { releasedBuild, RELEASES } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { connected, untilOnline } from '../connected.ts'
import { dataOf, lineTo, tablet } from './tablet.ts'

const keep = ['articles/*']

const QUERIES: ListOptions[] = [
  {},
  { where: { barcode: article(7).barcode } },
  { where: { name: { contains: 'cafe no. 1' } }, orderBy: 'name', collate: 'de', limit: 5 },
  { where: { cents: { in: [1, 101] } }, orderBy: '$updated' },
]

async function expectSameAnswers(client: Client, { state }: Server): Promise<void> {
  for (const query of QUERIES) {
    const found = await client.list('articles/*', query)
    expect([found.source, found.complete]).toEqual(['device', true])
    expect(await state.list('articles/*', query)).toMatchObject(found)
  }
}

test('a synced glob loads in pages, resumes after a disconnect, and then fetches only what differs', async () => {
  const node = await runningNode()
  await addArticles(node, 3000)
  const [line, device] = [await lineTo(node), tablet({ keep })]
  const first = await device.start(line)
  for await (const { loading } of first.sync.watch()) {
    if (loading && loading.loaded > 2000) break
  }
  line.cut()
  const { bytes } = device.line
  expect(first.sync.state).toMatchObject({ complete: false, loading: { total: 3000 } })
  expect((await (await device.start()).list('articles/*')).complete).toBe(false)
  expect((await device.visit(node)).sync.state).toMatchObject({
    complete: true,
    loading: undefined,
  })
  expect(device.line.bytes).toBeLessThan(bytes / 2)

  await device.start()
  for (let n = 0; n < 5; n++) {
    await node.state.patch(`articles/${n}`, { cents: 1 })
    await node.state.delete(`articles/${100 + n}`)
  }
  const rule = { waitFor: [], expired: 0n, keys: ['**'], linked: false }
  expect(await node.store.collect(rule)).toBe(5)
  await device.visit(node)
  expect(device.line.bytes).toBeLessThan(10_000)
  await expectSameAnswers(await device.start(), node)
})

test('watches and indexes of a synced glob follow changes and large deletes, over one subscription', async () => {
  const node = await runningNode()
  await addArticles(node, 300)
  const client = await tablet({ keep }).visit(node)
  const cheapest = client.watch('articles/*', { orderBy: 'cents', limit: 2 })
  await expectSameAnswers(client, node)
  await node.state.delete('articles/0')
  await node.state.patch('articles/9', { barcode: article(7).barcode })
  await expect.poll(() => Object.keys(dataOf(cheapest.value))).toEqual(['1', '2'])
  await client.sync.caughtUp()
  await expectSameAnswers(client, node)
  await client.delete('articles/*', { where: { cents: { gt: 390 } } })
  await expectSameAnswers(client, node)
  await node.state.delete('articles/*')
  await expect.poll(() => cheapest.value).toEqual([])
  expect([cheapest.live, node.state.text.subscribers]).toEqual([true, 1])
})

test('a device stores entries as the filters show them, including its own writes', async () => {
  const node = await runningNode({
    filters: {
      'articles/*': { read: (_, entry) => (entry.data === 'secret' ? undefined : entry) },
    },
  })
  await node.state.set('articles/a', 'secret')
  const client = await tablet({ keep }).visit(node)
  for (const word of ['secret', 'plain']) await client.set(`articles/${word}`, word)
  await expect.poll(async () => dataOf(await client.list('articles/*'))).toEqual({ plain: 'plain' })
})

test('while a synced glob fails, the device and the status report it, and reads go to the node', async () => {
  const read = (_: string, entry: { data: unknown }) => {
    if (entry.data === 'broken') throw new Error('the filter has a fault')
    return entry
  }
  const node = await runningNode({ filters: { 'articles/*': { read } } })
  await node.state.set('articles/lamp', 100)
  const client = await tablet({ keep }).visit(node)
  const lamp = client.watch('articles/lamp')
  const findings = () => node.status().fleet[0]!.findings
  await node.state.set('articles/other', 'broken')
  for await (const { complete } of client.sync.watch()) if (!complete) break
  await expect(client.sync.caughtUp()).rejects.toMatchObject({ code: 'SKERRY_KEEP_FAILED' })
  expect(findings()).toMatchObject([{ kind: 'keep', paths: ['articles/*'] }])
  await node.state.set('articles/lamp', 200)
  for await (const entry of lamp) if (entry?.data === 200) break
  await node.state.set('articles/desk', 300)
  expect((await client.get('articles/desk'))?.data).toBe(300)

  await node.state.delete('articles/other')
  for await (const { complete } of client.sync.watch()) if (complete) break
  expect(findings()).toEqual([])
  expect(dataOf(await client.list('articles/*'))).toEqual({ lamp: 200, desk: 300 })
})

test('a user lists, watches and syncs what the token may read, and loses it with the permission', async () => {
  const token = 'ada-0123456789abcdef'
  const nodeFor = async (...paths: string[]) => {
    const tokenFile = `${scratchDir()}/tokens.json`
    const tokens = [{ name: 'ada', token, rights: [{ verbs: ['read'], paths }] }]
    await writeFile(tokenFile, JSON.stringify({ tokens }))
    const node = await runningNode({ tokenFile, index: { 'jobs/*/*': ['n'] } })
    for (const name of ['ada', 'crew', 'bob'])
      await node.state.set(`jobs/${name}/${name}`, { n: 1 })
    return node
  }
  const node = await nodeFor('jobs/ada/**', 'jobs/crew/*')
  const [mine, readable] = [{ ada: { n: 1 }, crew: { n: 1 } }, { readable: true }]
  const device = tablet({ token, keep: ['jobs/*/*'] })
  for (const client of [
    connected(node.url, { token }),
    connected(node.url, { token, offline: true }),
    await device.visit(node),
  ]) {
    await expect(client.list('jobs/*/*')).rejects.toMatchObject({ status: 403 })
    for (const query of [readable, { ...readable, where: { n: 1 } }]) {
      const watch = client.watch('jobs/*/*', { ...query, limit: 2 })
      await expect.poll(() => dataOf(watch.value)).toEqual(mine)
      expect(dataOf(await client.list('jobs/*/*', query))).toEqual(mine)
      expect((await client.count('jobs/*/*', query)).count).toBe(2)
    }
    expect(await client.list('jobs/bob/*', readable)).toEqual([])
  }
  const rest = (query: string) =>
    fetch(`${node.url}/jobs/*/*?${query}`, { headers: { authorization: `Bearer ${token}` } })
  expect(await (await rest('readable=true')).json()).toHaveLength(2)
  expect([(await rest('readable=false')).status, (await rest('readable=yes')).status]).toEqual([
    403, 400,
  ])

  await device.visit(await nodeFor('jobs/ada/**'))
  const away = await device.start()
  const left = await away.list('jobs/*/*', readable)
  expect([dataOf(left), left.complete]).toEqual([{ ada: { n: 1 } }, true])
  await expect(away.get('jobs/crew/crew')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  await expect(device.visit(await nodeFor('other'))).rejects.toMatchObject({ status: 403 })
})

test.each(RELEASES)('a glob is synced from a node of %s too', async (commit) => {
  const node = await (await releasedBuild(commit)).createServer({ memory: true, port: 0 })
  await node.listen()
  const ask = (method: string, id: string) =>
    fetch(`${node.url}/articles/${id}`, { method, body: '{}' })
  for (const id of 'ab') await ask('POST', id)
  const client = await tablet({ keep }).visit(node)
  await ask('DELETE', 'a')
  await expect.poll(() => client.get('articles/a')).toBeNull()
  await node.close()
  await untilOnline(client, false)
  expect(dataOf(await client.list('articles/*'))).toEqual({ b: {} })
})

test('the hashes stay those that other releases compute', () => {
  const tree = new HashTree()
  tree.set('a/ä', { path: 'a/ä', created: 1n, updated: 2n, data: '{"n":1}' })
  expect(tree.sums('').join(' ')).toMatchInlineSnapshot(`"0 0 0 0 0 0 263n7fsize 0"`)
})
