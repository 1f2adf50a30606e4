/** Measures a node's processor time for an `add` beside a `set`, with 32 callers in its process. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createServer } from '../src/index.ts'
import { median, printRatio } from './lib/figures.ts'

const CALLERS = 32
const WRITES = 3200
const ENTRIES = 1000
const ROUNDS = 5

const data = mkdtempSync(join(tmpdir(), 'skerry-additions-'))
const node = await createServer({ data, port: 0 })
const { state } = node
await state.batch(
  Array.from({ length: ENTRIES }, (_, n) => ({ op: 'set', path: `stock/${n}`, data: { left: 0 } })),
)
await state.set('total', { left: 0 })

const WAYS: Record<string, (n: number) => Promise<unknown>> = {
  set: (n) => state.set(`prices/${n % ENTRIES}`, { cents: n }),
  [`add, to one of ${ENTRIES.toLocaleString('en')} counters`]: (n) =>
    state.add(`stock/${n % ENTRIES}`, { left: -1 }),
  'add, to one counter with a full ledger': () => state.add('total', { left: -1 }),
}

/** Returns the microseconds of all threads for one write. */
async function measureCpu(write: (n: number) => Promise<unknown>): Promise<number> {
  let next = 0
  const call = async () => {
    while (next < WRITES) await write(next++)
  }
  const before = process.cpuUsage()
  await Promise.all(Array.from({ length: CALLERS }, call))
  const { user, system } = process.cpuUsage(before)
  return (user + system) / WRITES
}

const costs = new Map(Object.keys(WAYS).map((way) => [way, [] as number[]]))
for (let round = 0; round < ROUNDS; round++)
  for (const [way, all] of costs) all.push(await measureCpu(WAYS[way]!))
const theirs = median(costs.get('set')!)
for (const [way, all] of costs)
  if (way !== 'set') printRatio(way, { ours: median(all), theirs, peer: 'set', unit: 'µs' })
await node.close()
rmSync(data, { recursive: true })
