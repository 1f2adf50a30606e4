import { MemoryEngine } from '../../src/store/memory.ts'
import type { SyncEvent } from '../../src/sync/event.ts'
import type { SyncOptions } from '../../src/sync/options.ts'
import { Loop, loopNode, type LoopNode, put } from './loop.ts'

/** How long tombstones live in these tests: the least that a node takes. */
export const TTL_MS = 60_000

/** An office, a shop whose line to it a test may cut, and a till that is always linked with the office. */
export interface Shops {
  readonly office: LoopNode
  readonly shop: LoopNode
  readonly till: LoopNode
  /** Between the shop and the office. */
  readonly line: Loop
  /** What all were told. */
  readonly events: SyncEvent[]
}

/** A disk that outlives its node. */
export function disk(engine = new MemoryEngine()): MemoryEngine {
  return Object.assign(engine, { durable: true })
}

export async function openShops(options: Partial<SyncOptions> = {}): Promise<Shops> {
  const [line, wire] = [new Loop(), new Loop()]
  const events: SyncEvent[] = []
  const common = {
    ...{ keys: ['users/*', 'prices/*'], tombstoneTtlMs: TTL_MS, collectIntervalMs: 1000 },
    onEvent: (event: SyncEvent) => void events.push(event),
    ...options,
  }
  const office = await loopNode(line, 'office', { ...common, engine: disk() })
  wire.serve('office', office.sync)
  const below = { ...common, leader: 'office' }
  const shops = {
    ...{ line, events, office },
    shop: await loopNode(line, 'shop', { ...below, engine: disk() }),
    till: await loopNode(wire, 'till', { ...below, engine: disk() }),
  }
  await pass(shops, 20_000)
  return shops
}

/** Lets time pass for all. */
export async function pass({ line, office, shop, till }: Shops, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 5000) {
    for (const { env } of [office, shop, till]) env.advance(5000)
    await line.settled()
  }
}

/** The shop is disconnected for longer than tombstones live, while `meanwhile` happens; then it is linked again. */
export async function stayAway(shops: Shops, meanwhile: () => Promise<void>): Promise<void> {
  await pass(shops, 20_000)
  shops.line.cut()
  await shops.line.settled()
  await meanwhile()
  await pass(shops, 3 * TTL_MS)
  shops.line.cut(false)
  await pass(shops, 60_000)
}

export async function remove({ store }: LoopNode, ...paths: string[]): Promise<void> {
  await store.write(paths.map((path) => ({ path, decide: () => null })))
}

export async function putAll(node: LoopNode, ...paths: string[]): Promise<void> {
  for (const path of paths) await put(node, path, node.store.nodeId)
}

/** What readers of the node see, by path. */
export async function seen({ store }: LoopNode): Promise<string[]> {
  return (await store.list('**')).entries.map(({ path }) => path).toSorted()
}
