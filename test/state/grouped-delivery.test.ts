import { expect, test } from 'vitest'
import { SkerryError } from '../../src/core/errors.ts'
import type { ServerOptions } from '../../src/index.ts'
import type { ClientWrite, DeliveryItem } from '../../src/state/writes/client-write.ts'
import { runningNode } from '../server/running.ts'
import { ManualEnv } from './manual-env.ts'

const CLIENT = '0123456789abcdef0123456789abcdef'
/** Where the clock of the tests stands, in nanoseconds. */
const NOW = 1_767_602_580_000_000_000n

type Call = readonly [kind: ClientWrite['kind'], path: string, data?: unknown]

/** Starts a node, and an outbox that timestamps its writes in order, shortly after the node's. */
async function shop(options: ServerOptions = {}) {
  const node = await runningNode(options, new ManualEnv())
  let last = NOW + 1_000_000n
  function batch(...calls: Call[]): ClientWrite[] {
    const span = [last, last + BigInt(calls.length)] as const
    const place = { outbox: `client.${CLIENT}`, span }
    return calls.map(([kind, path, data]) => {
      return { kind, path, data: JSON.stringify(data) ?? '', stamp: ++last, place }
    })
  }
  /** Resolves to the outcomes or error codes, and to the number of commits that changed entries. */
  async function deliver(items: readonly DeliveryItem[]) {
    let commits = 0
    const unwatch = node.store.watch(() => commits++)
    const results = await node.state.text.deliver(CLIENT, items).finally(unwatch)
    return { commits, results: results.map((one) => (one instanceof SkerryError ? one.code : one)) }
  }
  return {
    node,
    deliver,
    batch,
    single: (call: Call) => batch(call)[0]!,
    sale: (id: number, amount = 1) =>
      batch(['set', `sales/${id}`, { amount }], ['add', 'stock/tea', { left: -amount }]),
    dataAt: async (path: string) => (await node.state.get(path))?.data,
    pathsOf: async (glob: string) => (await node.state.list(glob)).map(({ path }) => path).sort(),
  }
}

test.each([5, 50])('%i batches and the single writes between them share one commit', async (n) => {
  const { node, deliver, sale, single, dataAt } = await shop()
  await node.state.set('stock/tea', { left: 100 })
  const items = Array.from({ length: n }, (_, id) => [sale(id), single(['set', 'last', id])]).flat()
  expect(await deliver(items)).toEqual({ commits: 1, results: items.map(() => 'written') })
  expect(await deliver(items)).toEqual({ commits: 0, results: items.map(() => 'known') })
  expect(await dataAt('stock/tea')).toEqual({ left: 100 - n })
  expect(await dataAt('last')).toBe(n - 1)
})

test('a refused batch is left out whole, and the other items are applied once and in order', async () => {
  const hooked: string[] = []
  const { node, deliver, batch, sale, single, dataAt, pathsOf } = await shop({
    filters: {
      'stock/*': {
        schema: { type: 'object', properties: { left: { type: 'number', minimum: 0 } } },
      },
      'sales/*': { afterWrite: (path) => void hooked.push(path) },
    },
  })
  await node.state.set('stock/tea', { left: 5 })
  const items = [
    sale(1, 3),
    single(['patch', 'missing', {}]),
    single(['set', 'note', 1]),
    sale(2, 3),
    batch(['set', 'sales/invalid', {}], ['set', 'a//b', {}]),
    sale(3, 2),
  ]
  expect((await deliver(items)).results).toEqual([
    'written',
    'SKERRY_NOT_FOUND',
    'written',
    'SKERRY_SCHEMA_VIOLATED',
    'SKERRY_PATH_INVALID',
    'written',
  ])
  expect(await dataAt('stock/tea')).toEqual({ left: 0 })
  expect(await pathsOf('sales/*')).toEqual(['sales/1', 'sales/3'])
  expect(hooked).toEqual(['sales/1', 'sales/3'])
})

test('each batch of a commit has its own outcome, also when it is repeated', async () => {
  const { node, deliver, batch } = await shop()
  const items = [
    batch(['set', 'a', 1], ['set', 'b', 1]),
    batch(['set', 'c', 1], ['set', 'newer/1', 1]),
    batch(['set', 'newer/2', 1]),
  ]
  const later = [1, 2].map((id): ClientWrite => {
    return { kind: 'set', path: `newer/${id}`, data: '2', stamp: NOW + 2_000_000n + BigInt(id) }
  })
  await node.state.text.deliver('f'.repeat(32), later)
  expect(await deliver(items)).toEqual({ commits: 1, results: ['written', 'partly', 'overruled'] })
  expect((await deliver(items)).results).toEqual(['known', 'partly-known', 'overruled'])
})

test('a glob in a batch matches what the batches before it have written', async () => {
  const { deliver, batch, pathsOf } = await shop()
  await deliver([
    batch(['set', 'cart/1', 1]),
    batch(['delete', 'cart/*'], ['set', 'cart/2', 1]),
    batch(['set', 'cart/3', 1]),
  ])
  expect(await pathsOf('cart/*')).toEqual(['cart/2', 'cart/3'])
})

const UNIQUE_NAMES = { unique: { 'users/*': ['name'] } }

test('a batch may take a unique value only after an earlier one has given it up', async () => {
  const { node, deliver, batch } = await shop(UNIQUE_NAMES)
  await node.state.set('users/1', { name: 'ada' })
  const freed = [
    batch(['patch', 'users/1', { name: 'bob' }]),
    batch(['set', 'users/2', { name: 'ada' }]),
  ]
  expect(await deliver(freed)).toEqual({ commits: 1, results: ['written', 'written'] })
  const { results } = await deliver([
    batch(['set', 'users/3', { name: 'cy' }]),
    batch(['set', 'users/4', { name: 'cy' }]),
    batch(['set', 'users/5', { name: 'bob' }]),
    batch(['delete', 'users/1']),
  ])
  expect(results).toEqual(['written', 'SKERRY_VALUE_TAKEN', 'SKERRY_VALUE_TAKEN', 'written'])
})

test.each(['set', 'patch'] as const)(
  'a delete that meets a later %s frees a unique value only if it removes the entry',
  async (kind) => {
    const { node, deliver, batch } = await shop(UNIQUE_NAMES)
    await node.state.set('users/1', { name: 'ada' })
    const data = '{"name":"ada","age":36}'
    await node.state.text.deliver('f'.repeat(32), [
      { kind, path: 'users/1', data, stamp: NOW + 2_000_000n },
    ])
    await deliver([batch(['delete', 'users/1']), batch(['set', 'users/2', { name: 'ada' }])])
    expect(await node.state.list('users/*')).toHaveLength(1)
  },
)
