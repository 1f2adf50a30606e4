/** Measures a node's processor time for a backlog of 400 sales: as single writes, as batches and as calls. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createServer, type Reads } from '../src/index.ts'
import { readDelivery } from '../src/state/writes/client-write.ts'
import { median, printRatio } from './lib/figures.ts'

const SALES = 400
const ARTICLES = 600
const ROUNDS = 7
/** The number of items that a client sends in one message. */
const MESSAGE_ITEMS = 100
const CLIENT = 'c'.repeat(32)

const listWrites = (id: number) => [
  { op: 'set', path: `sales/${id}`, data: { cents: 250 } },
  { op: 'add', path: `articles/${id % ARTICLES}`, data: { stock: -1 } },
]
const sell = {
  run: async (read: Reads, id: number) => ((await read.get(`sales/${id}`)) ? [] : listWrites(id)),
}

const data = mkdtempSync(join(tmpdir(), 'skerry-deliveries-'))
const node = await createServer({ data, port: 0, actions: { 'sell/*': sell } })
await node.state.batch(
  Array.from({ length: ARTICLES }, (_, n) => ({ op: 'set', path: `articles/${n}`, data: {} })),
)

let stamp = node.store.time()
let sold = 0

/** Prints a write as a client sends it. A batch has the timestamp of its last part. */
function printItem(kind: string, path: string, json: string, parts = 1): string {
  const place = `"outbox":"${CLIENT}","after":${stamp},"stamp":${(stamp += BigInt(parts))}`
  return `{"kind":"${kind}","path":"${path}","data":${json},${place}}`
}

const WAYS: Record<string, (id: number) => string[]> = {
  writes: (id) =>
    listWrites(id).map(({ op, path, data }) => printItem(op, path, JSON.stringify(data))),
  batches: (id) => {
    const parts = listWrites(id).map(({ op, path, data }, at) => {
      const json = JSON.stringify({ kind: op, path, data })
      return `${json.slice(0, -1)},"stamp":${stamp + BigInt(at + 1)}}`
    })
    return [printItem('batch', `sales/${id}`, `[${parts.join()}]`, parts.length)]
  },
  calls: (id) => [printItem('set', `_skerry/call/sell/${id}`, `${id}`)],
}

async function measureCpuMs(way: string): Promise<number> {
  const items = Array.from({ length: SALES }, () => WAYS[way]!(sold++)).flat()
  const from = { caller: 'till', ended: new Set<() => void>() }
  const before = process.cpuUsage()
  for (let at = 0; at < items.length; at += MESSAGE_ITEMS) {
    const message = readDelivery(`[${items.slice(at, at + MESSAGE_ITEMS).join()}]`)
    const results = await node.state.text.deliver(CLIENT, message, from)
    if (results.some((each) => each !== 'written')) throw new Error(`${way}: ${results.join()}`)
  }
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1000 / SALES
}

const costs = new Map(Object.keys(WAYS).map((way) => [way, [] as number[]]))
for (let round = 0; round < ROUNDS; round++)
  for (const [way, all] of costs) all.push(await measureCpuMs(way))
const theirs = median(costs.get('writes')!)
for (const way of ['batches', 'calls']) {
  const ours = median(costs.get(way)!)
  printRatio(`a sale in a backlog of ${way}`, { ours, theirs, peer: 'as two writes', unit: 'ms' })
}
await node.close()
rmSync(data, { recursive: true })
