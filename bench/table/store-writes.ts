import { measureTarget } from '../lib/durable-target.ts'
import { median } from '../lib/figures.ts'
import type { Row } from './row.ts'

const ROUNDS = 3
const WRITERS = 64

/** Measures durable writes of a program that has the node in its own process. */
export async function* storeWrites(): AsyncGenerator<Row> {
  const rates = { skerry: [] as number[], log: [] as number[], sqlite: [] as number[] }
  for (let round = 0; round < ROUNDS; round++) {
    for (const [name, of] of Object.entries(rates)) of.push(measureTarget(name, WRITERS).perSecond)
  }
  yield {
    question: 'durable writes in the process, 64 writers',
    ...{ ours: median(rates.skerry), unit: 'writes/s' },
    peers: [{ name: 'bare log, append and fdatasync', value: median(rates.log) }],
    bare: { name: 'bare SQLite, one table of keys and values', value: median(rates.sqlite) },
    goal: { bound: '≥', value: 0.45 },
  }
}
