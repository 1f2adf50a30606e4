/** Measures the bytes written to disk for an entry of 200 characters. Checkpoints count too (Linux). */
import { randomBytes, randomInt } from 'node:crypto'
import { startNode } from './lib/node.ts'
import { writtenBytes } from './lib/process.ts'

const ENTRIES = 100_000

const node = await startNode()
let made = 0
const created = () => `rows/${String(made++).padStart(8, '0')}`
const overwritten = () => `rows/${String(randomInt(ENTRIES)).padStart(8, '0')}`

/** @returns bytes for each entry */
async function write(path: () => string, atOnce: number, count: number): Promise<number> {
  const before = writtenBytes(node.pid)
  const one = () => ({ op: 'set', path: path(), data: randomBytes(99).toString('hex') })
  for (let done = 0; done < count; done += atOnce) {
    const body = JSON.stringify(Array.from({ length: atOnce }, one))
    const answer = await fetch(`${node.url}/_skerry/batch`, { method: 'POST', body })
    const text = await answer.text()
    if (!answer.ok) throw new Error(text)
  }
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
await node.stop()
