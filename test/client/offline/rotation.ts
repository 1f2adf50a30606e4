/** Until a node has named the user of a new opaque token, that token has a temporary storage. */
import { writeFileSync } from 'node:fs'
import { expect, onTestFinished, vi } from 'vitest'
import { WebSocket } from 'ws'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { Quota } from './quota.ts'
import { lineTo, tablet } from './tablet.ts'

export const as = (name: string, serial = 1) => ({ token: `token-number-${serial}-of-${name}` })
export const sue = {
  token: `header.${Buffer.from('{"sub":"sue"}').toString('base64url')}.signature`,
}

/** Starts a node that knows the tokens of Ada, Bob and Sue. `arrived` lists its sales in the order of their arrival. */
export async function shop(allowedOrigins: string[] = [], options: ServerOptions = {}) {
  const rights = [{ verbs: ['read', 'write'], paths: ['sales/*', 'shared/*'] }]
  const tokens = [
    ...[1, 2, 3].map((serial) => ({ name: 'ada', ...as('ada', serial), rights })),
    { name: 'sue', ...sue, rights: [{ verbs: ['read', 'write'] }] },
    { name: 'bob', ...as('bob'), rights: [{ verbs: ['read', 'write'] }] },
  ]
  const tokenFile = `${scratchDir()}/tokens.json`
  writeFileSync(tokenFile, JSON.stringify({ tokens }))
  const arrived: string[] = []
  const onChange = ({ path }: { path: string }) => void arrived.push(path)
  const node = await runningNode({
    tokenFile,
    allowedOrigins,
    filters: { 'sales/*': { onChange } },
    ...options,
  })
  return { node, arrived }
}

/** A device that knows Ada by her first token. */
export async function knownDevice() {
  const [{ node, arrived }, quota] = [await shop(), new Quota(Infinity)]
  const device = tablet({ storage: quota.storage })
  await device.visit(node, as('ada'))
  return { node, arrived, quota, device }
}

/** The same, with one unsent write under her second token. */
export async function rotated(path: string) {
  const scene = await knownDevice()
  await (await scene.device.start(undefined, as('ada', 2))).set(path, 'x'.repeat(20_000))
  return scene
}

export function sharedByTabs(quota: Quota): Quota['storage'] {
  const engines = new Map<string, ReturnType<Quota['storage']>>()
  return (name) => engines.get(name) ?? engines.set(name, quota.storage(name)).get(name)!
}

/** A socket that holds its deliveries back. */
export function stalling() {
  const held: (() => void)[] = []
  class Stalling extends WebSocket {
    override send(text: string): void {
      if (text.includes('"op":"deliver"')) held.push(() => super.send(text))
      else super.send(text)
    }
  }
  return { held, WebSocket: Stalling }
}

/** The device of `rotated`, after a node has named the token's user and the connection has ended before the delivery. */
export async function interrupted() {
  const scene = await rotated('sales/1')
  const [{ held, WebSocket }, line] = [stalling(), await lineTo(scene.node)]
  await scene.device.start(line, { ...as('ada', 2), WebSocket })
  await expect.poll(() => held).toHaveLength(1)
  line.cut()
  return scene
}

/** A tab in the temporary storage that has not heard that another tab, `other`, has emptied it. */
export async function unaware(token = () => as('ada', 2).token, nodeOfTab?: Server) {
  const scene = await rotated('sales/1')
  const storage = sharedByTabs(scene.quota)
  const line = await lineTo(nodeOfTab ?? scene.node)
  line.cut()
  const tab = await tablet({ storage }).start(line, { token })
  await tab.get('sales/1')
  const muted = vi.spyOn(BroadcastChannel.prototype, 'postMessage').mockReturnValue()
  onTestFinished(() => muted.mockRestore())
  const other = await scene.device.visit(scene.node, { ...as('ada', 2), storage })
  return { ...scene, storage, line, tab, other }
}
