/**
 * Measures a lookup by barcode, the cost of its index, and a restart, in one process, on the disk.
 * `npm run bench -- find 10000 100000` takes other sizes.
 */
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { IndexFiles } from '../src/features/indexes/server/files.ts'
import { machineEnv as env } from '../src/server/machine/env.ts'
import { LAG_RUNNING } from '../src/features/indexes/snapshots.ts'
import { Indexes } from '../src/features/indexes/indexes.ts'
import { State } from '../src/state/state.ts'
import { LocalStore } from '../src/store/local.ts'
import { openEngine } from '../src/store/sqlite.ts'

const given = process.argv.slice(3).map(Number)
const SIZES = given.length > 0 ? given : [100_000, 1_000_000]
const GLOB = 'articles/*'
const WRITERS = 64
const WRITES_PER_ROUND = 1024
const ROUNDS = 100

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

const barcodeOf = (n: number) => `400${String(Math.imul(n, 2654435761) >>> 0).padStart(10, '0')}`
const articleOf = (n: number, stock = 0, barcode = barcodeOf(n)) =>
  JSON.stringify({ name: `Article ${n}`, group: `g${n % 50}`, stock, barcode })
const median = (all: number[]) => all.sort((a, b) => a - b)[all.length >> 1]!
const below = (limit: number) => Math.floor(Math.random() * limit)

/** Processor time of all threads, in milliseconds. */
async function cpuMs(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return Math.round(user + system) / 1000
}

async function memoryBytes(): Promise<number> {
  // Array buffers are freed after the collection that finds them.
  collect()
  await nextTurn()
  collect()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

let listenersMs = 0

interface Indexed {
  readonly state: State
  readonly indexes: Indexes
}

async function open(dir: string) {
  const store = await LocalStore.open(await openEngine(dir), env)
  // The listeners of the store are timed: the index does all its work for a write there.
  const watch = store.watch.bind(store)
  store.watch = (listener) =>
    watch((commit) => {
      listenersMs -= performance.now()
      listener(commit)
      listenersMs += performance.now()
    })
  const failed = (error: unknown): never => {
    throw error
  }
  const snapshots = { store, files: new IndexFiles(dir), failed }
  return {
    store,
    plain: () => new State({ store, env }),
    indexed(): Indexed {
      const indexes = new Indexes({ store, env, index: { [GLOB]: ['barcode'] }, snapshots })
      return { indexes, state: new State({ store, env, indexes }) }
    },
  }
}

async function fill(dir: string, size: number): Promise<void> {
  const { store } = await open(dir)
  for (let filled = 0; filled < size;) {
    const numbers = Array.from({ length: 1000 }, () => filled++)
    await store.write(numbers.map((n) => ({ path: `articles/${n}`, decide: () => articleOf(n) })))
  }
  await store.close()
}

async function find(state: State, n: number): Promise<void> {
  const found = await state.list(GLOB, { where: { barcode: barcodeOf(n) } })
  if (found.length !== 1) throw new Error(`${found.length} articles were found`)
}

async function medianFindMs(state: State, size: number): Promise<number> {
  const times: number[] = []
  for (let n = 0; n < 5000; n++) {
    const startMs = performance.now()
    await find(state, below(size))
    times.push(performance.now() - startMs)
  }
  return Number(median(times).toFixed(3))
}

/**
 * Makes the same durable writes in two copies of a store, in turns, and compares their processor time. The median of
 * the rounds is steady. The sums include rare work of the index, but also checkpoints that fall into a round by chance.
 */
async function writeCost(states: readonly State[], next: () => [number, string]): Promise<string> {
  const rounds: [plainMs: number, indexedMs: number][] = []
  // The first rounds warm up the compiler.
  for (let round = -4; round < ROUNDS; round++) {
    if (round === 0) listenersMs = 0
    const writes = Array.from({ length: WRITES_PER_ROUND }, next)
    const times: [number, number] = [0, 0]
    for (const side of round % 2 === 0 ? [0, 1] : [1, 0]) {
      const left = writes.values()
      const writer = async () => {
        for (const [n, data] of left) await states[side]!.set(`articles/${n}`, data)
      }
      times[side] = await cpuMs(() => Promise.all(Array.from({ length: WRITERS }, writer)))
    }
    if (round >= 0) rounds.push(times)
  }
  const ratio = median(rounds.map(([plain, indexed]) => indexed / plain)).toFixed(2)
  const each = (ms: number) => ((1000 * ms) / (ROUNDS * WRITES_PER_ROUND)).toFixed(1)
  const mean = (side: number) => each(rounds.reduce((sum, times) => sum + times[side]!, 0))
  return `median ${ratio}; mean ${mean(1)} µs against ${mean(0)}; ${each(listenersMs)} µs in the index`
}

async function measure(dir: string, size: number): Promise<object> {
  const [first, second] = [join(dir, 'plain'), join(dir, 'indexed')]
  await fill(first, size)
  cpSync(first, second, { recursive: true })
  const [without, node] = [await open(first), await open(second)]
  const plain = without.plain()
  // The stores check their files after opening, which would count as part of a scan.
  await find(plain, 0)
  const scanMs = await cpuMs(() => find(plain, 0))
  const before = await memoryBytes()
  const { state, indexes } = node.indexed()
  const buildMs = await cpuMs(() => find(state, 0))
  // The build has begun a snapshot. No further one is saved, so that this is its whole cost.
  const saveMs = await cpuMs(() => indexes.save())
  const bytesPerEntry = Math.round(((await memoryBytes()) - before) / size)
  const findMs = await medianFindMs(state, size)
  const countMs = await cpuMs(() => state.count(GLOB))
  const sides = [plain, state]
  let added = size
  const costs = {
    overwrite: await writeCost(sides, (n = below(size)) => [n, articleOf(n, below(size))]),
    insert: await writeCost(sides, (n = added++) => [n, articleOf(n)]),
    newBarcode: await writeCost(sides, (n = 1 + below(size - 1)) => [
      n,
      articleOf(n, 0, barcodeOf(added++)),
    ]),
  }
  const restarts = await restart(second, node.store, { state, indexes }, size)
  await without.store.close()
  return { size, findMs, scanMs, buildMs, saveMs, countMs, bytesPerEntry, ...costs, ...restarts }
}

/** The time to the first barcode: after a stop, and after a crash just before the next snapshot was due. */
async function restart(
  dir: string,
  store: LocalStore,
  { state, indexes }: Indexed,
  size: number,
): Promise<object> {
  const figures: Record<string, number> = {}
  for (const [name, lag] of Object.entries({ afterStopMs: 0, afterCrashMs: LAG_RUNNING * size })) {
    await state.count(GLOB)
    await indexes.save()
    for (let written = 0; written < lag; written += 1000) {
      const numbers = Array.from({ length: 1000 }, () => below(size))
      await store.write(
        numbers.map((n) => ({ path: `articles/${n}`, decide: () => articleOf(n, -1) })),
      )
    }
    state.close()
    await store.close()
    const node = await open(dir)
    store = node.store
    const restarted = node.indexed()
    ;({ state, indexes } = restarted)
    figures[name] = await cpuMs(() => find(restarted.state, 0))
  }
  await indexes.save()
  state.close()
  await store.close()
  return figures
}

for (const size of SIZES) {
  const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  console.log(await measure(dir, size))
  rmSync(dir, { recursive: true })
}
