/**
 * Measures a lookup by barcode and the cost of its index, in one process, on the disk.
 * `npm run bench -- find 10000 100000` takes other sizes.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { machineEnv as env } from '../src/server/machine/env.ts'
import { State } from '../src/state/state.ts'
import { LocalStore } from '../src/store/local.ts'
import { openEngine } from '../src/store/sqlite.ts'

const given = process.argv.slice(3).map(Number)
const SIZES = given.length > 0 ? given : [100_000, 1_000_000]
const WRITERS = 64
const ROUNDS = 30

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

const barcodeOf = (n: number) => `400${String(Math.imul(n, 2654435761) >>> 0).padStart(10, '0')}`
const articleOf = (n: number, stock = 0) =>
  JSON.stringify({ name: `Article ${n}`, group: `g${n % 50}`, stock, barcode: barcodeOf(n) })
const median = (all: number[]) => all.sort((a, b) => a - b)[all.length >> 1]!

/** Processor time of all threads, in milliseconds. */
async function cpuMs(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1000
}

function heapBytes(): number {
  collect()
  return process.memoryUsage().heapUsed
}

const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
const store = await LocalStore.open(await openEngine(dir), env)
// The index is cut off from the commits in every other round, so both sides write to the same entries.
let isFollowing = true
const watch = store.watch.bind(store)
store.watch = (listener) => watch((commit) => isFollowing && listener(commit))

/** The processor time of durable writes with the index, over that without. */
async function writeRatio(write: () => Promise<unknown>): Promise<string> {
  const writer = async () => {
    for (let n = 0; n < 16; n++) await write()
  }
  const round = (follows: boolean) => {
    isFollowing = follows
    return cpuMs(() => Promise.all(Array.from({ length: WRITERS }, writer)))
  }
  const ratios: number[] = []
  for (let n = 0; n < ROUNDS; n++) ratios.push((await round(true)) / (await round(false)))
  return median(ratios).toFixed(2)
}

let filled = 0
for (const size of SIZES) {
  while (filled < size) {
    const numbers = Array.from({ length: 1000 }, () => filled++)
    await store.write(numbers.map((n) => ({ path: `articles/${n}`, decide: () => articleOf(n) })))
  }
  const any = () => Math.floor(Math.random() * size)
  const find = async (state: State) => {
    const startMs = performance.now()
    const found = await state.list('articles/*', { where: { barcode: barcodeOf(any()) } })
    if (found.length !== 1) throw new Error(`${found.length} articles were found`)
    return performance.now() - startMs
  }
  const scanMs = await cpuMs(() => find(new State({ store, env })))
  const before = heapBytes()
  const state = new State({ store, env, index: { 'articles/*': ['barcode'] } })
  const buildMs = await cpuMs(() => find(state))
  const bytesPerEntry = Math.round((heapBytes() - before) / filled)
  const times: number[] = []
  for (let n = 0; n < 5000; n++) times.push(await find(state))
  const countMs = await cpuMs(() => state.count('articles/*'))
  const overwrite = await writeRatio((n = any()) => state.set(`articles/${n}`, articleOf(n, any())))
  const insert = await writeRatio(() => state.set(`articles/${filled}`, articleOf(filled++)))
  const findMs = median(times).toFixed(3)
  console.log({ size, findMs, scanMs, buildMs, countMs, bytesPerEntry, overwrite, insert })
  state.close()
}
await store.close()
rmSync(dir, { recursive: true })
