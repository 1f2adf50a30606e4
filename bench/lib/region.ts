// The shops of a region. They share one process, keep their data in memory, and serve no HTTP.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { machineEnv } from '../../src/server/machine/env.ts'
import { socketTransport } from '../../src/server/sockets/transport.ts'
import { VERSION } from '../../src/server/version.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { Sync } from '../../src/sync/sync.ts'
import type { ServedNode } from './node.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`

export interface Shop {
  readonly store: LocalStore
  readonly sync: Sync
}

export async function openShop(
  nodeId: string,
  leader: string,
  ...otherLeaders: string[]
): Promise<Shop> {
  // A region keeps more of a peer that has a disk.
  const engine = Object.assign(new MemoryEngine(machineEnv), { durable: true })
  const store = await LocalStore.open(engine, machineEnv, { nodeId })
  const headers = () => ({ authorization: `Bearer ${tokenOf(nodeId)}` })
  const directions = new Map([
    ['prices/*', 'pull'],
    [`sales/${nodeId}/*`, 'push'],
  ] as const)
  const sync = new Sync({
    ...{ store, env: machineEnv, transport: socketTransport(headers, machineEnv) },
    ...{
      leader,
      otherLeaders,
      keys: [...directions.keys()],
      directions,
    },
    about: () => ({ version: VERSION, findings: [], onlyHere: [] }),
  })
  return { store, sync }
}

export function writeTokens(folder: string, ids: readonly string[]): string {
  const permissions = [
    { verbs: ['read'], paths: ['prices/*'] },
    { verbs: ['read', 'write', 'delete'], paths: ['sales/{node}/*'] },
    { verbs: ['admin'], paths: ['link'] },
  ]
  const tokens = [
    { name: 'operator', token: tokenOf('operator'), rights: [{ verbs: ['read', 'write'] }] },
    ...ids.map((name) => ({ name, token: tokenOf(name), nodes: [name], rights: permissions })),
  ]
  writeFileSync(join(folder, 'tokens.json'), JSON.stringify({ tokens }), { mode: 0o600 })
  return join(folder, 'tokens.json')
}

export async function post({ url }: ServedNode, path: string, value: number): Promise<void> {
  const headers = { authorization: `Bearer ${tokenOf('operator')}` }
  const answer = await fetch(`${url}/${path}`, { method: 'POST', headers, body: `${value}` })
  const text = await answer.text()
  if (!answer.ok) throw new Error(text)
}

export async function leads({ url }: ServedNode): Promise<boolean> {
  return (await fetch(`${url}/readyz?leads`, { method: 'HEAD' })).ok
}

/** Sets a price, and resolves to the milliseconds until each shop has it. */
export async function priceEverywhere(server: ServedNode, shops: readonly Shop[], price: number) {
  const arrivals = shops.map(({ store }) => {
    return new Promise<void>((resolve) => {
      const stop = store.watch(({ changes }) => {
        if (!changes.some(({ entry }) => entry.data === `${price}`)) return
        stop()
        resolve()
      })
    })
  })
  const fromMs = performance.now()
  await Promise.all([post(server, 'prices/tea', price), ...arrivals])
  return performance.now() - fromMs
}
