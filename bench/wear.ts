/** Measures the bytes written to disk for an entry of 200 characters, and for a sale. Checkpoints count too (Linux). */
import { randomBytes, randomInt } from 'node:crypto'
import { startNode } from './lib/node.ts'
import { writtenBytes } from './lib/process.ts'

const ENTRIES = 100_000

const node = await startNode()
let made = 0
const created = () => `rows/${String(made++).padStart(8, '0')}`
const overwritten = () => `rows/${String(randomInt(ENTRIES)).padStart(8, '0')}`

async function post(writes: readonly object[]): Promise<void> {
  const body = JSON.stringify(writes)
  const answer = await fetch(`${node.url}/_skerry/batch`, { method: 'POST', body })
  const text = await answer.text()
  if (!answer.ok) throw new Error(text)
}

/** @returns bytes for each entry */
async function write(path: () => string, atOnce: number, count: number): Promise<number> {
  const before = writtenBytes(node.pid)
  const one = () => ({ op: 'set', path: path(), data: randomBytes(99).toString('hex') })
  for (let done = 0; done < count; done += atOnce) await post(Array.from({ length: atOnce }, one))
  return Math.round((writtenBytes(node.pid) - before) / count)
}

// The reserve is written once, and so stays out of the figures.
await write(created, 1000, ENTRIES)
for (const [atOnce, count] of [
  [1, 3000],
  [64, 32_000],
  [1000, 50_000],
] as const) {
  const [fresh, again] = [
    await write(created, atOnce, count),
    await write(overwritten, atOnce, count),
  ]
  console.log(`${atOnce} at once: ${fresh} bytes for a new entry, ${again} for an overwritten one`)
}

async function sell(atOnce: number, count: number): Promise<number> {
  const before = writtenBytes(node.pid)
  const sales = Array<object>(atOnce).fill({ op: 'add', path: 'stock/lamp', data: { left: -1 } })
  for (let done = 0; done < count; done += atOnce) await post(sales)
  return Math.round((writtenBytes(node.pid) - before) / count)
}

await post([{ op: 'set', path: 'stock/lamp', data: { left: 0 } }])
await sell(100, 6000)
console.log(`${await sell(1, 3000)} bytes for a sale after 6,000 others, with its share of folds`)
await node.stop()
