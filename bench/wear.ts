/**
 * Measures the bytes written to disk for an entry of 200 characters, and for a sale. Checkpoints count too (Linux).
 * The figures with the journal are those of the whole file system, so set `TMPDIR` to an ext4 that nothing else uses.
 */
import { randomBytes, randomInt } from 'node:crypto'
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename } from 'node:path'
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

/** The bytes that the file system of the node has sent to its device; NaN unless it is an ext4. */
function deviceBytes(): number {
  const { dev } = statSync(tmpdir())
  const link = `/sys/dev/block/${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`
  const file =
    existsSync(link) && `/sys/fs/ext4/${basename(realpathSync(link))}/session_write_kbytes`
  return file && existsSync(file) ? 1024 * Number(readFileSync(file, 'utf8')) : NaN
}

/** Makes `count` writes, and tells the bytes for each. */
async function measure(one: () => object, atOnce: number, count: number): Promise<string> {
  const [own, all] = [writtenBytes(node.pid), deviceBytes()]
  for (let done = 0; done < count; done += atOnce) await post(Array.from({ length: atOnce }, one))
  const each = (bytes: number) => Math.round(bytes / count)
  return `${each(writtenBytes(node.pid) - own)} bytes (${each(deviceBytes() - all)} with the journal)`
}

const write = (path: () => string, atOnce: number, count: number) =>
  measure(() => ({ op: 'set', path: path(), data: randomBytes(99).toString('hex') }), atOnce, count)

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
  console.log(`${atOnce} at once: ${fresh} for a new entry, ${again} for an overwritten one`)
}

const sell = (atOnce: number, count: number) =>
  measure(() => ({ op: 'add', path: 'stock/lamp', data: { left: -1 } }), atOnce, count)

await post([{ op: 'set', path: 'stock/lamp', data: { left: 0 } }])
await sell(100, 6000)
console.log(`${await sell(1, 3000)} for a sale after 6,000 others, with its share of folds`)
await node.stop()
