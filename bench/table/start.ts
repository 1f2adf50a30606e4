import { median } from '../lib/figures.ts'
import { elapsed } from '../lib/load.ts'
import { startNode } from '../lib/node.ts'
import { POCKETBASE, startPocketBase } from '../lib/pocketbase.ts'
import { residentBytes } from '../lib/process.ts'
import { isInstalled } from '../lib/program.ts'
import type { Row } from './row.ts'

const ROUNDS = 3
const SETTLE_MS = 1000

/** Measures the resident memory of an empty server, a second after it has begun to serve. */
export async function* memoryAtStart(): AsyncGenerator<Row> {
  const ours = await megabytesOf(startNode)
  const peers = isInstalled(POCKETBASE)
    ? [{ name: 'PocketBase', value: await megabytesOf(startPocketBase) }]
    : []
  yield { question: 'memory at the start', ours, unit: 'MB', peers, ratiosOnly: peers.length > 0 }
}

async function megabytesOf(start: () => Promise<{ pid: number; stop(): Promise<void> }>) {
  const megabytes: number[] = []
  for (let round = 0; round < ROUNDS; round++) {
    const server = await start()
    await elapsed(SETTLE_MS)
    megabytes.push(residentBytes(server.pid) / 1e6)
    await server.stop()
  }
  return median(megabytes)
}
