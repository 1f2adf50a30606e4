import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { directory } from '../../server/directory.ts'
import { GoPeer } from './go-peer.ts'
import { runningNode } from '../../server/running.ts'

const KEYS = ['prices/*', 'sales/*']
const SHOP = 'shop-0123456789abcdef'
const TILL = 'till-0123456789abcdef'
const OFFICE = 'office-0123456789abcdef'

const tokens = [
  {
    name: 'shop',
    token: SHOP,
    rights: [
      { verbs: ['read', 'write', 'delete'], paths: ['sales/*', 'things/*'] },
      { verbs: ['admin'], paths: ['link'] },
    ],
  },
  { name: 'till', token: TILL, rights: [{ verbs: ['write'], paths: ['things/till'] }] },
  {
    name: 'office',
    token: OFFICE,
    rights: [{ verbs: ['read', 'write', 'delete', 'admin'] }],
  },
]

async function leading(options: ServerOptions = {}): Promise<Server> {
  const tokenFile = `${await directory()}/tokens.json`
  await writeFile(tokenFile, JSON.stringify({ tokens }))
  const server = await runningNode({
    ...{ keys: KEYS, nodesKey: 'things/*', nodeCheckIntervalMs: 50, tokenFile },
    ...options,
  })
  if ((await server.store.read('prices/tea')) === undefined) {
    await server.state.text.set('prices/tea', '199')
  }
  return server
}

/** A Go node that offers another price, and a sale. */
async function offering(): Promise<{ node: GoPeer; data: string }> {
  const node = await GoPeer.start({ keys: KEYS })
  const created = (BigInt(Date.now()) + 5000n) * 1_000_000n
  node.entries.set('prices/tea', { created, updated: 0n, data: '1' })
  node.entries.set('sales/s1', { created, updated: 0n, data: '"sold"' })
  const [ip, port] = node.address.split(':')
  return { node, data: JSON.stringify({ ip, port: Number(port) }) }
}

const send = (server: Server, token: string, path: string, body: string) =>
  fetch(`${server.url}/${path}`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}` },
    body,
  })

const text = async ({ store }: Server, path: string) => (await store.read(path))?.data
const asked = ({ requests }: GoPeer, key: string) => requests.some((line) => line.includes(key))

test('a permission to write where nodes register is no permission to write all shared keys', async () => {
  const server = await leading()
  const { node, data } = await offering()
  expect((await send(server, SHOP, 'things/till', data)).status).toBe(200)
  await expect.poll(() => text(server, 'sales/s1')).toBe('"sold"')
  await expect.poll(() => asked(node, 'synchronize/pivot?key=sales/*')).toBe(true)
  expect(await text(server, 'prices/tea')).toBe('199')
  // Told to fetch them, it would delete what it alone has.
  expect(asked(node, 'prices')).toBe(false)
  expect(server.pivot.status.nodes[0]?.barredKeys).toEqual(['prices/*'])
  expect((await send(server, OFFICE, 'things/till', data)).status).toBe(200)
  await expect.poll(() => text(server, 'prices/tea')).toBe('1')
})

test('an address whose registrar may write no shared key is listed, and never called', async () => {
  const data = await directory()
  const options = { memory: false, data, keys: ['prices/*'] }
  const first = await leading(options)
  const { node, data: address } = await offering()
  const batch = ['{}', address, '{}', address].map((value) => {
    return `{"op":"set","path":"things/till","data":${value}}`
  })
  expect((await send(first, TILL, '_skerry/batch', `[${batch.join()}]`)).status).toBe(200)
  const listed = ({ pivot }: Server) => pivot.status.nodes.map(({ reason }) => reason)
  const why = expect.stringContaining('who registered it may write none') as string
  expect(listed(first)).toEqual([why])
  // A new timestamp on the entry is no new registration.
  await first.store.write([
    { path: 'things/till', restated: true, decide: (stored) => stored!.data },
  ])
  await first.close()
  const second = await leading(options)
  expect(listed(second)).toEqual([why])
  expect(await text(second, 'prices/tea')).toBe('199')
  expect(node.requests).toEqual([])
})

test('a registration made at a follower is limited to the permissions of that follower’s link', async () => {
  const leader = await leading()
  const peerTokenFile = `${await directory()}/token`
  await writeFile(peerTokenFile, SHOP)
  const keys = [...KEYS, 'things/*']
  const shop = await runningNode({ id: 'shop', leader: leader.url, peerTokenFile, keys })
  const { node, data } = await offering()
  await shop.state.text.set('things/till', data)
  await expect.poll(() => text(leader, 'sales/s1')).toBe('"sold"')
  expect(asked(node, 'prices')).toBe(false)
  expect(await text(leader, 'prices/tea')).toBe('199')
})
