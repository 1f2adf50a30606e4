import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { directory } from '../directory.ts'
import { failure, runningNode } from '../running.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`

/** The same permissions for every shop: it reads all prices, and writes its own sales. */
const permissions = [
  { verbs: ['read'], paths: ['prices/*'] },
  { verbs: ['read', 'write', 'delete'], paths: ['sales/{node}/*'] },
  { verbs: ['admin'], paths: ['link'] },
]

/** Head office, and how to open a shop. */
async function chain(onDisk: boolean) {
  const dir = await directory()
  const tokens = ['shop1', 'shop2'].map((name) => {
    return { name, token: tokenOf(name), nodes: [name], rights: permissions }
  })
  await writeFile(`${dir}/tokens.json`, JSON.stringify({ tokens }))
  const dataOf = (id: string) => (onDisk ? { memory: false, data: `${dir}/data-${id}` } : {})
  const tokenFile = `${dir}/tokens.json`
  const office = await runningNode({ id: 'office', tokenFile, ...dataOf('office') })
  const open = async (id: string, options: ServerOptions): Promise<Server> => {
    await writeFile(`${dir}/${id}`, tokenOf(id))
    const peerTokenFile = `${dir}/${id}`
    return runningNode({ id, peerTokenFile, leader: office.url, ...dataOf(id), ...options })
  }
  return { office, open }
}

const oneWay = (id: string): ServerOptions => ({
  keys: [
    { path: 'prices/*', direction: 'pull' },
    { path: `sales/${id}/*`, direction: 'push' },
  ],
})

async function paths({ store }: Server): Promise<string[]> {
  return (await store.list('**')).entries.map(({ path }) => path).sort()
}

test('a shop with a node of its own reads all prices, writes its own sales, and nothing else', async () => {
  const { office, open } = await chain(false)
  const [first, second] = [
    await open('shop1', oneWay('shop1')),
    await open('shop2', oneWay('shop2')),
  ]
  await office.state.set('prices/1', 199)
  await office.state.set('wages/1', 1)
  await first.state.set('sales/shop1/1', 2)
  await second.state.set('sales/shop2/1', 3)
  await expect
    .poll(() => Promise.all([office, first, second].map(paths)))
    .toEqual([
      ['prices/1', 'sales/shop1/1', 'sales/shop2/1', 'wages/1'],
      ['prices/1', 'sales/shop1/1'],
      ['prices/1', 'sales/shop2/1'],
    ])
  // One that says to sell for another shop shares no sales, and its status says so.
  await second.close()
  const rogue = await open('shop2', oneWay('shop1'))
  await expect
    .poll(() => rogue.status().sync.links)
    .toMatchObject([{ keys: ['prices/*'], unshared: ['sales/shop1/*'], open: true }])
})

test.each([
  ['POST', 'prices/1', '1'],
  ['POST', 'prices/*', '1'],
  ['PATCH', 'prices/1', '{}'],
  ['DELETE', 'prices/1', undefined],
  ['DELETE', 'prices/*', undefined],
  ['POST', '_skerry/batch', '[{"op":"set","path":"prices/1","data":1}]'],
  ['POST', '_skerry/import', '{"path":"prices/1","created":1,"updated":0,"data":1}'],
])('%s /%s is refused under a pulled pattern', async (method, target, body) => {
  const { url } = await runningNode({ leader: 'http://127.0.0.1:1', ...oneWay('shop1') })
  const answer = await fetch(`${url}/${target}`, { method, ...(body && { body }) })
  expect(await failure(answer)).toEqual({ status: 403, code: 'SKERRY_READ_ONLY' })
})

test('a follower shares only the patterns that its token covers, and its leader confirms no other writes', async () => {
  const { office, open } = await chain(true)
  const shop = await open('shop1', {})
  await office.state.set('prices/1', 199)
  await expect.poll(() => paths(shop)).toEqual(['prices/1'])
  await shop.state.set('sales/shop1/1', 2, { commit: 'QUORUM' })
  expect(await paths(office)).toEqual(['prices/1', 'sales/shop1/1'])
  const [link] = shop.status().sync.links
  expect(link).toMatchObject({
    ...{ keys: ['prices/*', 'sales/shop1/*'], pulled: ['prices/*'], unshared: ['**'] },
  })
  for (const path of ['notes/1', 'prices/1']) {
    const written = shop.state.set(path, 3, { commit: 'QUORUM', commitTimeoutMs: 1 })
    await expect(written).rejects.toMatchObject({ missing: ['office'] })
  }
})
