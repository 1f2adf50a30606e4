import { expect } from 'vitest'
import { WebSocket } from 'ws'
import type { ServerOptions } from '../../../../src/index.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { LoneNode } from './scene.ts'

export const call = (node: LoneNode, seat = 'a') => node.state.push('book/*', { seat })
export const count = (node: LoneNode) =>
  node.state.transaction(() => [{ op: 'push', path: 'invoices/*', data: { number: 1 } }])

export async function restored(options: ServerOptions) {
  const node = await LoneNode.open(options)
  await node.state.set('notes/1', 'in the backup')
  const restore = await node.backup()
  await restore()
  return node
}

/** Connects a device whose offers never arrive. Resolves once it has begun to compare. */
export async function startComparing(device: ReturnType<typeof tablet>, node: LoneNode) {
  const offers: string[] = []
  class Stalling extends WebSocket {
    override send(text: string): void {
      if (text.includes('"path":"offer"')) offers.push(text)
      else super.send(text)
    }
  }
  await device.start(node, { WebSocket: Stalling })
  await expect.poll(() => offers).toHaveLength(1)
}
