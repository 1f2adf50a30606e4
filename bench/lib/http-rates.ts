// The one load behind all published rates of HTTP requests.
import { randomUUID } from 'node:crypto'
import { Load, type NextRequest } from './load.ts'

export const ENTRIES = 50_000
export const CONNECTIONS = 64
const WARMUP_MS = 3000
const LOAD_MS = 3000

/** Returns an entry of about 200 characters. */
export function sale() {
  return { text: Array.from({ length: 5 }, () => randomUUID()).join(), cents: 280 }
}

/** The requests that create and read the entry of a number. */
export interface Requests {
  write(n: number): Buffer
  read(n: number): Buffer
}

/**
 * Measures writes that each create an entry, and reads that are spread over {@link ENTRIES} entries, per second.
 * @param stored the number of entries that the server has already
 */
export async function httpRates(port: number, requests: Requests, stored = 0) {
  const load = await Load.open(port, CONNECTIONS)
  let reads = 0
  const write = () => requests.write(stored++)
  const read = () => requests.read((reads++ * 7919) % ENTRIES)
  async function rate(next: NextRequest): Promise<number> {
    await load.put(next, WARMUP_MS)
    return (await load.put(next, LOAD_MS)).perSecond
  }
  try {
    while (stored < ENTRIES) await load.put(write, 500)
    return { writes: await rate(write), reads: await rate(read) }
  } finally {
    load.close()
  }
}
