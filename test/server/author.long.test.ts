import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { entryFault, entryTuple, pack, readEntry, unpack } from '../../src/core/codec.ts'
import { type Entry, fingerprint } from '../../src/core/entry.ts'
import type { Server, ServerOptions } from '../../src/index.ts'
import { restamped } from '../../src/store/commit/outcome.ts'
import { run } from '../cli/command.ts'
import { connected, untilOnline } from '../client/connected.ts'
import { directory } from './directory.ts'
import { runningNode } from './running.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`

async function shopWith(options: ServerOptions = {}): Promise<Server> {
  const tokenFile = `${await directory()}/tokens.json`
  const permissions = [{ verbs: ['read', 'write', 'delete', 'admin'], paths: ['**'] }]
  const tokens = ['ada', 'bob'].map((name) => ({ name, token: tokenOf(name), rights: permissions }))
  await writeFile(tokenFile, JSON.stringify({ tokens }))
  return runningNode({ id: 'shop', tokenFile, history: { '**': 5 }, ...options })
}

async function asAda({ url }: Server, method: string, path: string, body?: string) {
  const headers = { authorization: `Bearer ${tokenOf('ada')}` }
  const response = await fetch(`${url}/${path}`, { method, headers, body: body ?? null })
  expect(response.ok).toBe(true)
  return response.text()
}

async function authorOf(server: Server, path: string) {
  const { by, via } = (await server.state.history(path)).versions[0] ?? {}
  return { by, via }
}

test('each way to write or delete passes the principal to filters, and stores it with the version', async () => {
  const told = new Set<string | undefined>()
  const shop = await shopWith({
    filters: {
      'a/*': {
        write: (_path, _data, { principal }) => void told.add(principal),
        delete: (_path, { principal }) => told.add(principal),
      },
    },
  })
  const ways: [write: () => Promise<unknown>, via?: string | undefined][] = [
    [() => asAda(shop, 'POST', 'a/1', '{"by":"bob"}')],
    [() => asAda(shop, 'PATCH', 'a/1', '{"n":1}')],
    [() => asAda(shop, 'DELETE', 'a/1')],
    [() => asAda(shop, 'DELETE', 'a/*')],
    [() => asAda(shop, 'POST', '_skerry/batch', '[{"op":"delete","path":"a/1"}]')],
  ]
  for (const offline of [false, true]) {
    const client = connected(shop.url, { offline, token: tokenOf('ada') })
    await untilOnline(client)
    const via = offline ? 'shop' : undefined
    const read = () => client.get('a/1')
    ways.push([() => read().then(() => client.set('a/1', 1)), via])
    ways.push([() => read().then(() => client.patch('a/1', { n: 1 })), via])
    ways.push([() => read().then(() => client.delete('a/*')), via])
  }
  for (const [write, via] of ways) {
    await shop.state.set('a/1', {})
    expect(await authorOf(shop, 'a/1')).toEqual({})
    told.clear()
    await write()
    expect([[...told], await authorOf(shop, 'a/1')], String(write)).toEqual([
      ['ada'],
      { by: 'ada', via },
    ])
  }
})

test("the leader reports the author and origin of a follower's write, also after a restart and an export", async () => {
  const disk = { memory: false, data: await directory() }
  const before = await runningNode(disk)
  const shop = await shopWith({ leader: before.url })
  const till = connected(shop.url, { offline: true, token: tokenOf('bob') })
  await asAda(shop, 'POST', 'prices/lamp', '12')
  await till.set('sales/1', 12)
  await expect.poll(() => authorOf(before, 'sales/1')).toEqual({ by: 'bob', via: 'shop' })
  await before.close()

  const office = await runningNode(disk)
  await office.state.set('prices/desk', 90)
  const history = async (...flags: string[]) => {
    const { stdout } = await run(['history', '--url', office.url, ...flags])
    return stdout
      .trim()
      .split('\n')
      .map((line) => line.split('\t')[4]!)
      .sort()
  }
  expect(await history('--by', 'bob')).toEqual(['bob at shop'])
  expect(await history('--origin', 'shop')).toEqual(['ada at shop', 'bob at shop'])

  const copy = await runningNode()
  await asAda(copy, 'POST', '_skerry/import', await asAda(office, 'GET', '_skerry/export'))
  expect(await authorOf(copy, 'sales/1')).toEqual({ by: 'bob', via: 'shop' })
})

test('a delete too large for one commit records its author in each tombstone', async () => {
  const shop = await shopWith({ history: {} })
  const lines = Array.from({ length: 2500 }, (_, n) => `{"path":"a/${n}","created":1,"data":1}\n`)
  await asAda(shop, 'POST', '_skerry/import', lines.join(''))
  await asAda(shop, 'DELETE', 'a/*')
  await expect.poll(() => authorOf(shop, 'a/2499')).toEqual({ by: 'ada' })
})

const plain: Entry = { path: 'a', created: 1n, updated: 2n, origin: 'shop', data: '1' }
/** An entry names a node as `via` only if that node has relayed the write of another origin. */
const ofDevice: Entry = { ...plain, origin: 'client.till' }

test.each([{ by: 'Zoë' }, { via: 'shop' }, { by: 'ada', via: 'shop' }])(
  'the author %j survives the codec and a new timestamp, and changes no digest',
  (author) => {
    const entry = { ...ofDevice, ...author }
    expect(readEntry(unpack(pack(entryTuple(entry))))).toStrictEqual(entry)
    expect(restamped(entry, 5n)).toStrictEqual({ ...entry, updated: 5n })
    expect(fingerprint(entry, String)).toBe(fingerprint(ofDevice, String))
  },
)

test('an author beyond the limits is refused', () => {
  expect(entryFault({ ...plain, by: 'a'.repeat(256) })).toBeUndefined()
  expect(entryFault({ ...plain, by: 'a'.repeat(257) })).toMatch(/too long/)
  expect(entryFault({ ...plain, via: 'a b' })).toMatch(/node id/)
})

test('a deferred version and the visible one below it each keep their author on the disk', async () => {
  const disk = { memory: false, data: await directory() }
  const visible = { ...plain, by: 'ada' }
  const deferred = { ...plain, updated: 2n ** 62n, by: 'bob', via: 'shop' }
  const before = await runningNode(disk)
  await before.store.merge([visible, deferred], { peer: 'shop' })
  await before.close()
  const { store } = await runningNode(disk)
  expect([await store.read('a'), await store.newest('a')]).toEqual([visible, deferred])
})
