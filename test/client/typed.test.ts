import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import {
  type Client,
  connect,
  type ClientOptions,
  type KeptList,
  type Where,
  type Entry,
  type TypedClient,
  type TypedEntry,
} from '../../src/client.ts'
import { useWatch } from '../../src/react.ts'
import { runningNode } from '../server/running.ts'

// The compiler holds most of this file, in `npm run check`.

interface Sale {
  cents: number
  note?: string
}

interface Paths {
  'sales/*': Sale
  'sales/count': number
  'shops/*/name': string
  'notes/**': string[]
}

test('a client with types by path gives each read the type of its path', async () => {
  const client = connect<Paths>((await runningNode()).url, { WebSocket })
  onTestFinished(async () => void (await client.close()))
  const { index, path } = await client.push('sales/*', { cents: 1, note: 'gift' })
  await client.patch(`sales/${index}`, { note: null })
  const sale = await client.get(`sales/${index}`)
  expect(sale?.data).toEqual({ cents: 1 })
  expectTypeOf(sale).toEqualTypeOf<TypedEntry<Sale> | null>()
  expectTypeOf(await client.get('sales/count')).toEqualTypeOf<TypedEntry<number> | null>()
  expectTypeOf(await client.get('shops/1/name')).toEqualTypeOf<TypedEntry<string> | null>()
  expectTypeOf(await client.get('notes/a/b')).toEqualTypeOf<TypedEntry<string[]> | null>()
  const glob = 'sales/*'
  type List<T> = readonly TypedEntry<T>[] | undefined
  expectTypeOf(client.watch(glob).value).toEqualTypeOf<List<Sale>>()
  expectTypeOf(client.watch(glob, { limit: 1 }).value).toEqualTypeOf<List<Sale>>()
  expectTypeOf(client.watch(path).value).toEqualTypeOf<TypedEntry<Sale> | null | undefined>()
  type Unknown = readonly Entry[] | Entry | null | undefined
  expectTypeOf(client.watch(String(path)).value).toEqualTypeOf<Unknown>()
  expectTypeOf(() => useWatch(client, glob).value).returns.toEqualTypeOf<List<Sale>>()
  expectTypeOf<ReturnType<typeof connect>>().toEqualTypeOf<Client>()
})

export const mistakes = (client: TypedClient<Paths>) => [
  // @ts-expect-error a typo in the path
  client.push('sale/*', { cents: 1 }),
  // @ts-expect-error a star is one segment
  client.get('sales/1/lines'),
  // @ts-expect-error a typo in the path
  client.watch('sale/*'),
  // @ts-expect-error a typo in the path
  useWatch(client, 'sale/*'),
  // @ts-expect-error a field is missing
  client.set('sales/1', {}),
  // @ts-expect-error a required field can't be removed
  client.patch('sales/1', { cents: null }),
  // @ts-expect-error only numbers add up
  client.add('sales/1', { note: 1 }),
  // @ts-expect-error the data of another path
  client.batch([{ op: 'push', path: 'sales/*', data: 'text' }]),
]

export async function byThePathOfAnEntry(client: TypedClient<Paths>, text: string) {
  const sales = await client.list('sales/*')
  const [sale, name] = [sales[0]!, (await client.get('shops/1/name'))!]
  await client.patch(sale.path, { cents: 2 })
  await client.batch([
    { op: 'patch', path: sale.path, data: { note: null } },
    { op: 'add', path: sale.path, data: { cents: 1 }, ifMatch: sale },
    { op: 'set', path: name.path, data: 'North' },
    { op: 'set', path: 'notes/a', data: ['text'] },
    { op: 'push', path: 'sales/*', data: { cents: 1 } },
    { op: 'delete', path: 'anything/*' },
  ])
  await client.batch(sales.map(({ path }) => ({ op: 'patch', path, data: { cents: 0 } })))
  await client.batch([
    ...sales.map(({ path }) => ({ op: 'delete' as const, path })),
    { op: 'set', path: name.path, data: 'North' },
  ])
  // @ts-expect-error a wrong type
  await client.patch(sale.path, { cents: '2' })
  // @ts-expect-error a field is missing
  await client.set((await client.push('sales/*', { cents: 1 })).path, {})
  // @ts-expect-error a wrong type
  await client.batch([{ op: 'patch', path: sale.path, data: { cents: '2' } }])
  // @ts-expect-error a wrong type
  await client.batch(sales.map(({ path }) => ({ op: 'patch', path, data: { cents: '2' } })))
  await client.batch([
    { op: 'patch', path: sale.path, data: { cents: 2 } },
    // @ts-expect-error a typo in the path
    { op: 'set', path: 'sale/1', data: { cents: 2 } },
  ])

  // A path stays a string, and an entry an `Entry`.
  const byPath = new Map(sales.map((each) => [each.path, each]))
  const plain: Entry<Sale> = byPath.get(text) ?? byPath.get(name.path)!
  sales.push(plain)
  const save = <T>({ path }: Entry<T>, data: T) => client.set(path, data)
  await save(sale, sale.data)
  await client.patch(text, { any: 'thing' })
}

export const keeping = (url: string, shop: string, options: ClientOptions, keep: string[]) => [
  connect<Paths>(url, { keep: ['sales/*', 'shops/*/*', 'shops/7/name', `shops/${shop}/name`] })
    .sync,
  connect<Paths>(url, { keep: [{ glob: 'sales/*', files: false }] }).sync,
  connect<Paths>(url, options).sync,
  connect<Paths>(url, { keep }).sync,
  connect<Paths>(url, { keep: ['sales/*', shop, `${shop}/*`] }).sync,
  connect<Paths>(url, { keep: ['sales/*', 'shops/*/*', shop] }).sync,
  // @ts-expect-error a typo in the glob
  connect<Paths>(url, { offline: true, keep: ['sales/*', 'shop/*/name'] }).sync as unknown,
]

export const readingKeep = (plain: ClientOptions, narrowed: ClientOptions<string | KeptList>) => [
  connect('', { ...plain, keep: ['shops/*/*', { glob: 'sales/*', where: { cents: 1 } }] }).sync,
  connect('', narrowed).sync,
  connect<Paths>('', narrowed).sync,
]

export const readingWhere = (client: TypedClient<Paths>, where: Where) => [
  client.list('sales/*', { where }),
  Object.values(where).map((each) => (typeof each === 'object' ? each?.gt : each)),
]

export async function removingKeys(
  client: TypedClient<{ task: { byId: Record<string, Sale>; fixed: Record<'a' | 'b', true> } }>,
  id: string,
) {
  await client.patch('task', { byId: { ada: null, [id]: null } })
  // @ts-expect-error each of these keys is required
  await client.patch('task', { fixed: { a: null } })
}

export async function throughThePathOfAnEntry(client: TypedClient<Paths>, parsed: unknown) {
  const { path, data } = (await client.get('sales/1'))!
  expectTypeOf(data).toEqualTypeOf<Sale>()
  expectTypeOf(useWatch(client, 'sales/*').value![0]!.data).toEqualTypeOf<Sale>()
  await client.set(path, data)
  await client.patch(path, { note: null })
  await client.batch([{ op: 'add', path: 'sales/1', data: { cents: 1 } }])
  // @ts-expect-error a typo in the path
  await client.get('sale/1')
  // @ts-expect-error a value of an unknown type
  await client.set(path, parsed)
  // @ts-expect-error an undeclared field
  await client.patch(path, { refunded: true })
  // @ts-expect-error an undeclared field
  await client.add(path, { prints: 1 })
  // @ts-expect-error an undeclared field
  await client.batch([{ op: 'patch', path, data: { refunded: true } }])
}
