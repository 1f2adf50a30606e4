import { NS_PER_MS } from '../../../src/core/env.ts'
import type { Server } from '../../../src/index.ts'
import { runningNode } from '../../server/running.ts'
import { ManualEnv } from '../../state/manual-env.ts'

/** Delivers sales of a till that reports no steps. */
export function sell(node: Server, agoMs: number, count = 1) {
  const first = node.store.time() - BigInt(agoMs) * NS_PER_MS
  const sale = { kind: 'add', path: 'stock', data: '{"left":-1}' } as const
  return node.state.text.deliver(
    'c'.repeat(32),
    Array.from({ length: count }, (_, at) => ({ ...sale, stamp: first + BigInt(at) })),
  )
}

export const copy = async (from: Server, to: Server) =>
  to.store.merge([(await from.store.newest('stock'))!], { peer: from.store.nodeId })

/** Starts a shop whose clock is an hour behind the machine's, and an office that has its `stock`. */
export async function nodes() {
  const env = new ManualEnv(1, BigInt(Date.now() - 3_600_000) * NS_PER_MS)
  const shop = await runningNode({ id: 'shop' }, env)
  const office = await runningNode({ id: 'office' }, env)
  await shop.state.set('stock', { left: 0 })
  await copy(shop, office)
  env.advance(600_000)
  return { env, shop, office }
}
