import { expect } from 'vitest'
import type { Client } from '../../../src/client.ts'
import { PATIENT, stored } from '../../features/files/scene.ts'
import { runningNode } from '../../server/running.ts'

export const FAILED = { code: 'SKERRY_STORAGE_FAILED' }
export const KEEP = ['articles/*']

export const files = (client: Client) => expect.poll(() => client.sync.state.files, PATIENT)

/** A node with five articles that have pictures, and five notes. */
export async function shop(options = {}, size = 3000) {
  const node = await runningNode(options)
  for (let n = 0; n < 5; n++) {
    await stored(node, `articles/${n}`, size)
    await node.state.patch(`articles/${n}`, { text: 'a'.repeat(size) })
    await node.state.set(`notes/${n}`, 'n'.repeat(size))
  }
  return node
}

/** Sells until the device refuses. Returns the sales, and each thing that gave way in its order. */
export async function sellUntilFull(client: Client, size = 1000) {
  const [sales, gaveWay] = [[] as string[], new Set<string>()]
  for (;;) {
    const sale = await client.push('sales/*', 's'.repeat(size)).catch((error: Error) => error)
    if (sale instanceof Error) expect(sale).toMatchObject(FAILED)
    for (const what of client.sync.state.noRoomFor) gaveWay.add(what)
    if (sale instanceof Error) return { sales, gaveWay: [...gaveWay] }
    sales.push(sale.path)
  }
}
