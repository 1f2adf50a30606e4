import { describe, expect, test } from 'vitest'
import { readDelivery } from '../../src/state/writes/client-write.ts'
import { Cutter } from '../browser/cutter.ts'
import { scratchDir } from '../cli/command.ts'
import { runningNode } from '../server/running.ts'
import { connected, untilOnline } from './connected.ts'

describe.each([false, true])('with offline: %s', (offline) => {
  test('the writes of a batch are one commit, in their order', async () => {
    const { url, state, store } = await runningNode()
    await state.set('carts/1', 1)
    const client = connected(url, { offline })
    await client.get('carts/1')
    await untilOnline(client)
    const commits: string[][] = []
    store.watch(({ changes }) => commits.push(changes.map(({ entry }) => entry.path)))
    const written = await client.batch([
      { op: 'push', path: 'sales/*', data: 1 },
      { op: 'push', path: 'sales/*', data: 2 },
      { op: 'set', path: 'till', data: { open: true, last: 0 } },
      { op: 'patch', path: 'till', data: { open: null, last: 2 } },
      { op: 'delete', path: 'carts/1' },
    ])
    expect(commits).toEqual([written.map(({ path }) => path)])
    expect((await state.list('sales/*')).map(({ data }) => data)).toEqual([2, 1])
    expect((await state.get('till'))?.data).toEqual({ last: 2 })
  })

  test('a batch with a refused or malformed write changes nothing', async () => {
    const { url, store } = await runningNode({ filters: { b: { schema: { type: 'number' } } } })
    const client = connected(url, { offline })
    await untilOnline(client)
    const good = { op: 'set', path: 'a', data: 1 } as const
    for (const [bad, message] of [
      [{ op: 'set', path: 'b', data: 'text' }, /write 1 of the batch/],
      [{ op: 'set', path: 'b//c', data: 1 }, /write 1 of the batch/],
      [{ op: 'put', path: 'b', data: 1 }, /'op'/],
      [{ ...good, ifAbsent: true }, /'ifAbsent'/],
      [{ op: 'set', path: 'b' }, /JSON/],
    ] as const) {
      await expect(client.batch([good, bad as never])).rejects.toThrow(message)
    }
    const refused = client.batch([good, { op: 'set', path: 'b', data: 'text' }])
    await expect(refused).rejects.toMatchObject({ refusal: { item: 1 } })
    await expect(client.batch(Array<typeof good>(1001).fill(good))).rejects.toThrow('1000')
    expect(await client.batch([])).toEqual([])
    expect(store.seq).toBe(0)
    expect(await client.batch(Array<typeof good>(1000).fill(good))).toHaveLength(1000)
  })
})

test('a batch shows at once without a connection, also after a restart, and is delivered later', async () => {
  const { url, state } = await runningNode()
  const line = await Cutter.open(Number(new URL(url).port))
  line.cut()
  const options = { offline: true, directory: scratchDir() }
  const before = connected(line.host, options)
  await before.batch([
    { op: 'push', path: 'sales/*', data: 12 },
    { op: 'push', path: 'moves/*', data: -1 },
    { op: 'delete', path: 'carts/1' },
  ])
  expect(await before.close()).toBe(1)
  const client = connected(line.host, options)
  expect(await client.list('moves/*')).toMatchObject([{ data: -1, pending: true }])
  line.mend()
  await expect.poll(() => state.list('moves/*')).toMatchObject([{ data: -1 }])
  expect(await state.list('sales/*')).toMatchObject([{ data: 12 }])
})

const place = `"outbox":"${'a'.repeat(32)}","after":0`
const part = '{"kind":"set","path":"a","data":1,"stamp":2}'

test.each([
  ['no writes', `"stamp":2,"data":[],${place}`],
  ['no list', `"stamp":2,"data":1,${place}`],
  ['no outbox', `"stamp":2,"data":[${part}]`],
  ['a stamp below that of a write', `"stamp":1,"data":[${part}],${place}`],
  ['too many writes', `"stamp":2,"data":[${Array(1001).fill(part).join()}],${place}`],
])('a delivered batch with %s is refused', (_name, fields) => {
  expect(() => readDelivery(`[{"kind":"batch",${fields}}]`)).toThrow(/batch/)
})
