import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type Action, type Client, runAction } from '../../../src/client.ts'
import { NS_PER_MS } from '../../../src/core/env.ts'
import type { Server } from '../../../src/index.ts'
import { readDelivery } from '../../../src/state/writes/client-write.ts'
import { runningNode } from '../../server/running.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { runCount } from '../../support/tiers.ts'
import { FastEnv } from './clock-scene.ts'
import { lineTo, tablet } from './tablet.ts'

const sell: Action<null> = { run: () => [{ op: 'add', path: 'stock/1', data: { left: -1 } }] }

/** A connected device whose time lags by less than the step of which a node tells it. */
async function connectLagging() {
  const env = new FastEnv()
  const node = await runningNode({ actions: { 'sell/*': sell } }, env)
  const line = await lineTo(node)
  const device = tablet()
  const client = await device.visit(line)
  await client.set('first', 1)
  env.aheadNs += 1900n * NS_PER_MS
  await node.state.set('stock/1', { left: 10, note: 'new' })
  const read = async () => (await node.state.get('stock/1'))?.data
  return { node, line, device, client, read }
}

test.each<[string, (client: Client) => Promise<unknown>, unknown]>([
  ['set', (client) => client.set('stock/1', { left: 3 }), { left: 3 }],
  ['patch', (client) => client.patch('stock/1', { note: 'old' }), { left: 10, note: 'old' }],
  ['addition', (client) => client.add('stock/1', { left: -1 }), { left: 9, note: 'new' }],
  ['call', (client) => runAction(client, 'sell/*', sell, null), { left: 9, note: 'new' }],
  ['delete', (client) => client.delete('stock/1'), undefined],
  ['delete by glob', (client) => client.delete('stock/*'), undefined],
  [
    'batch',
    (client) =>
      client.batch([
        { op: 'set', path: 'stock/1', data: { left: 3 } },
        { op: 'add', path: 'stock/1', data: { left: -1 } },
      ]),
    { left: 2 },
  ],
  [
    'burst',
    (client) => Promise.all([1, 2, 3].map((left) => client.patch('stock/1', { left }))),
    { left: 3, note: 'new' },
  ],
])('the %s of a connected device follows a write that had finished', async (_, write, data) => {
  const { client, read } = await connectLagging()
  await write(client)
  expect(await read()).toEqual(data)
  expect(client.sync.state.overruled).toEqual([])
})

test('a write that was made offline keeps its time, however young it is', async () => {
  const { node, line, device, client, read } = await connectLagging()
  line.cut()
  await client.patch('stock/1', { note: 'old' })
  const { overruled } = (await device.visit(node)).sync.state
  expect(await read()).toEqual({ left: 10, note: 'new' })
  expect(overruled).toHaveLength(1)
})

const CLIENT = 'c'.repeat(32)

interface Sent {
  readonly kind: string
  readonly data: unknown
  readonly stamp: bigint
  readonly after: bigint
}

async function deliver(node: Server, { kind, data, stamp, after }: Sent, immediate: boolean) {
  const rest = JSON.stringify({ kind, path: 'stock', data, outbox: CLIENT, stepMs: 0, immediate })
  const items = readDelivery(`[{"stamp":${stamp},"after":${after},${rest.slice(1)}]`)
  return (await node.state.text.deliver(CLIENT, items))[0]
}

test.each([
  [10_000, 'written', 'device'],
  [10_001, 'overruled', 'later'],
])('a write that has hung for %i ms is %s', async (ageMs, outcome, data) => {
  const env = new ManualEnv()
  const node = await runningNode({}, env)
  const stamp = env.now()
  env.advance(ageMs)
  await node.state.set('stock', 'later')
  expect(await deliver(node, { kind: 'set', data: 'device', stamp, after: 0n }, true)).toBe(outcome)
  expect((await node.state.get('stock'))?.data).toBe(data)
})

interface Stock {
  left: number
  note: number
}

const WRITE = fc.oneof(
  fc.record({ kind: fc.constant('set'), data: fc.record({ left: fc.nat(99), note: fc.nat(9) }) }),
  fc.record({ kind: fc.constant('patch'), data: fc.record({ note: fc.nat(9) }) }),
  fc.record({ kind: fc.constant('patch'), data: fc.record({ left: fc.nat(99) }) }),
  fc.record({ kind: fc.constant('add'), data: fc.constant({ left: -1 }) }),
)

const STEP = fc.record({
  other: WRITE,
  own: WRITE,
  lostAnswer: fc.constantFrom('no', 'same node', 'failover before a sync', 'failover after a sync'),
  /** Made while the connection is down, so it has no mark. */
  next: fc.option(WRITE),
})

function apply(stock: Stock, { kind, data }: Pick<Sent, 'kind' | 'data'>): Stock {
  return kind === 'add' ? { ...stock, left: stock.left - 1 } : { ...stock, ...(data as object) }
}

test('through lost answers and failovers, both nodes end with the writes in their real order', async () => {
  const play = async (
    lagMs: number,
    steps: (typeof STEP extends fc.Arbitrary<infer T> ? T : never)[],
  ) => {
    const env = new ManualEnv()
    const first = await runningNode({ id: 'first' }, env)
    const second = await runningNode({ id: 'second' }, env)
    const copy = async (from: Server, to: Server) =>
      to.store.merge([(await from.store.newest('stock'))!], { peer: from.id })
    const sync = () => copy(second, first).then(() => copy(first, second))
    let stock: Stock = { left: 50, note: 0 }
    await first.state.set('stock', stock)
    await copy(first, second)
    let after = 0n
    const make = (write: Pick<Sent, 'kind' | 'data'>): Sent => {
      env.advance(5)
      stock = apply(stock, write)
      const sent = { ...write, stamp: env.now() - BigInt(lagMs) * NS_PER_MS, after }
      after = sent.stamp
      return sent
    }
    for (const { other, own, lostAnswer, next } of steps) {
      env.advance(5)
      await first.state[other.kind]('stock', other.data)
      stock = apply(stock, other)
      const sent = make(own)
      expect(await deliver(first, sent, true)).toBe('written')
      if (lostAnswer === 'same node') expect(await deliver(first, sent, false)).toBe('known')
      if (lostAnswer === 'failover after a sync') {
        await sync()
        expect(['known', 'written']).toContain(await deliver(second, sent, false))
      }
      if (lostAnswer === 'failover before a sync') await deliver(second, sent, false)
      const hasFailedOver = lostAnswer.startsWith('failover')
      // Within the lag, only the node that has raised a write knows that the next assignment of its fields follows it.
      const hasSameFields =
        next?.kind === own.kind &&
        own.kind !== 'add' &&
        Object.keys(next.data).join() === Object.keys(own.data).join()
      if (hasFailedOver || !hasSameFields) env.advance(lagMs)
      if (next) await deliver(hasFailedOver ? second : first, make(next), false)
      await sync()
      for (const node of [first, second])
        expect((await node.state.get('stock'))?.data).toEqual(stock)
    }
    await Promise.all([first.close(), second.close()])
  }
  await fc.assert(
    fc.asyncProperty(fc.integer({ min: 0, max: 3000 }), fc.array(STEP, { maxLength: 6 }), play),
    { numRuns: runCount(15, { soak: 500 }) },
  )
})
