import { crc32 } from 'node:zlib'
import { MemoryEngine } from '../../src/store/memory.ts'

/** An engine in memory that lists checksums as SQLite does, so that simulated peers confirm pages too. */
export class SummingEngine extends MemoryEngine {
  checksums(from: string, last: string, limit: number) {
    const items = this.items(from, `${last}\0`).slice(0, limit)
    if (items.length === 0) return undefined
    return {
      keys: items.map(([key]) => key).join(),
      sums: items.map(([, value]) => crc32(value)).join(),
    }
  }
}
