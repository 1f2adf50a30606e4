import type { Server, ServerOptions } from '../../../src/index.ts'
import { runningNode } from '../../server/running.ts'

export interface Article {
  barcode: string
  group: string
  stock?: number
}

/** A node with four articles, created in this order. */
export async function shop(options: ServerOptions = {}): Promise<Server> {
  const index = { 'articles/*': ['barcode', 'stock'] }
  const node = await runningNode({ index, ...options })
  await node.state.set('articles/assam', { barcode: '4006', group: 'tea', stock: 3 })
  await node.state.set('articles/mocha', { barcode: '0042', group: 'coffee', stock: 1 })
  await node.state.set('articles/sencha', { barcode: '4007', group: 'tea', stock: 12 })
  await node.state.set('articles/pot', { barcode: '5', group: 'cups, pots' })
  return node
}

export function names(entries: unknown): string | undefined {
  return (entries as { index: string }[] | undefined)?.map(({ index }) => index).join(' ')
}
