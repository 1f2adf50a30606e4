import { WebSocket } from 'ws'
import { startNode } from '../lib/node.ts'
import { cpuSeconds } from '../lib/process.ts'
import { builtClient } from '../lib/side.ts'
import type { DataSet, Row } from './row.ts'

const SHARES = [0.01, 0.1]
const BATCH = 1000
const WRITES = 2000
const BY_MONTH = { groupBy: 'month', sum: ['cents', 'margin'] }

/** A prime, so that the writes come in no order. */
const STRIDE = 7919

/** Measures the node's processor time for a watched total: its first result, and each patch of an entry in it. */
export async function* watchedTotals(data: DataSet): AsyncGenerator<Row> {
  for (const share of SHARES) yield* measure(data.entries * share)
}

async function* measure(entries: number): AsyncGenerator<Row> {
  const node = await startNode()
  const client = (await builtClient()).connect(node.url, { WebSocket })
  for (let from = 0; from < entries; from += BATCH) {
    const numbers = Array.from({ length: Math.min(BATCH, entries - from) }, (_, n) => from + n)
    const invoice = (n: number) => ({ month: n % 36, cents: n, margin: n % 100, text: `No. ${n}` })
    await client.batch(numbers.map((n) => ({ op: 'set', path: `invoices/${n}`, data: invoice(n) })))
  }
  const measureMs = async (times: number, work: () => Promise<unknown>): Promise<number> => {
    const before = cpuSeconds(node.pid)
    for (let n = 0; n < times; n++) await work()
    return ((cpuSeconds(node.pid) - before) * 1000) / times
  }
  let step = 0
  const patch = () => client.patch(`invoices/${(++step * STRIDE) % entries}`, { cents: step })
  const count = () => client.count('invoices/*', BY_MONTH)
  // The first round of each warms the code up.
  await measureMs(WRITES, patch)
  await count()
  const unwatched = await measureMs(WRITES, patch)
  const counted = await measureMs(3, count)
  const first = await measureMs(
    1,
    () => new Promise((resolve) => client.watchCount('invoices/*', BY_MONTH, resolve)),
  )
  const watched = await measureMs(WRITES, patch)
  await client.close()
  await node.stop()
  yield {
    question: 'the first result of a watched total: processor',
    entries,
    ours: first,
    unit: 'ms',
    peers: [{ name: 'one count', value: counted }],
    goal: { bound: '≤', value: 3 },
  }
  yield {
    question: 'a patch while its total is watched: processor',
    entries,
    ours: watched,
    unit: 'ms',
    peers: [{ name: 'nobody watches', value: unwatched }],
    goal: { bound: '≤', value: 2 },
  }
}
