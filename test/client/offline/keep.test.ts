import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { addArticles, article } from '../../../bench/lib/articles.ts'
import { HashTree } from '../../../src/core/hash-tree.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { dataOf, tablet } from './tablet.ts'
import { expectSameAnswers, keep } from './keep-scene.ts'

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

test('the hashes stay those that other releases compute', () => {
  const tree = new HashTree()
  tree.set('a/ä', { path: 'a/ä', created: 1n, updated: 2n, data: '{"n":1}' })
  expect(tree.sums('').join(' ')).toMatchInlineSnapshot(`"0 0 0 0 0 0 263n7fsize 0"`)
})
