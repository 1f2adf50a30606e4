/**
 * A node in a process of its own, which reports the longest turn of its event loop. Turns are measured in processor
 * time, so waiting for a busy machine does not count.
 */
import { existsSync, openSync, readSync } from 'node:fs'
import { type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks'
import { GCProfiler } from 'node:v8'
import { createServer, type Filters } from '../../../src/index.ts'
import { redisStore } from '../../../src/redis.ts'
import { silent } from '../../../src/server/log.ts'
import type { CappedOptions, LongestTurn } from '../node.ts'

/** Linux counts the time of each thread. The threads that collect garbage or write to the disk hold up no caller. */
const THREAD_TIMES = '/proc/thread-self/schedstat'
const threadTimes = existsSync(THREAD_TIMES) ? openSync(THREAD_TIMES, 'r') : undefined
/** Reuse one buffer, since new ones would start garbage collections in the measured node. */
const line = Buffer.alloc(64)

/** Changes the data in constant time, so that all measured time is the node's own. */
function marked<T>(data: T, mark: string): T {
  if (Array.isArray(data)) data[0] = mark
  else if (typeof data === 'object' && data !== null) Object.assign(data, { mark })
  return data
}

const FUNCTIONS: Filters = {
  'filtered/*': {
    write: (_path, data: unknown) => marked(data, 'written'),
    read: (_path, { data }) => ({ data: marked<unknown>(data, 'read') }),
    onChange: () => undefined,
  },
  'brief/*': { read: (_path, { data }) => ({ data: { ...(data as object), text: undefined } }) },
  'ranked/*': { readList: (_path, entries) => entries.slice(0, 10) },
  'many/*': { delete: () => undefined, onChange: () => undefined },
}

const { entries = 0, horizon, redis, ...options } = JSON.parse(process.argv[2]!) as CappedOptions
// Log the cause of each 500, which its answer leaves out.
const logger = { ...silent, error: console.error }
const server = await createServer({
  ...{ port: 0, memory: true, logger, ...options, filters: { ...FUNCTIONS, ...options.filters } },
  ...(redis && {
    store: redisStore(redis),
  }),
})
await fill('small', entries)
if (horizon) await server.store.raiseHorizons([{ key: '**', stamp: BigInt(horizon) }])
await server.listen()

let last = { workedMs: workedMs(), atMs: performance.now() }
let turns: { workedMs: number; fromMs: number; toMs: number }[] = []
let collections: PerformanceEntry[] = []
new PerformanceObserver((list) => collections.push(...list.getEntries())).observe({ type: 'gc' })
let heap = new GCProfiler()
heap.start()
let heapMb = 0
// Read the profile often, since parsing that of a long round would itself make a long turn.
setInterval(noteHeap, 100)
setInterval(endTurn, 2)
process.on('message', (asked: 'report' | [string, number]) => {
  if (asked !== 'report') return void fill(...asked).then(() => process.send!(0))
  endTurn()
  // The observer learns of collections in the next turn.
  setImmediate(() => setImmediate(report))
})
process.on('disconnect', () => process.exit())
process.send!(server.url)

async function fill(parent: string, count: number): Promise<void> {
  for (let from = 0; from < count; from += 1000) {
    const writes = Array.from({ length: Math.min(1000, count - from) }, (_, n) => {
      const at = from + n
      const data = `{"name7":${at % 1000},"name8":${at},"by":"${server.id.slice(0, 8)}"}`
      return { op: 'set', path: `${parent}/${at}`, data } as const
    })
    await server.state.text.batch(writes)
    await new Promise((resolve) => setImmediate(resolve))
  }
}

function endTurn(): void {
  const now = { workedMs: workedMs(), atMs: performance.now() }
  // The time of all threads together may exceed the time that has passed.
  const worked = Math.min(now.workedMs - last.workedMs, now.atMs - last.atMs)
  if (worked > 10) turns.push({ workedMs: worked, fromMs: last.atMs, toMs: now.atMs })
  last = now
}

function report(): void {
  noteHeap()
  const longest = { wholeMs: 0, ownMs: 0, heapMb }
  let at = 0
  for (const { workedMs, fromMs, toMs } of turns) {
    let collectedMs = 0
    // Walk both lists once, since a long round has thousands of each.
    for (; at < collections.length && collections[at]!.startTime < toMs; at++) {
      if (collections[at]!.startTime >= fromMs) collectedMs += collections[at]!.duration
    }
    longest.wholeMs = Math.max(longest.wholeMs, workedMs)
    // A thread that had to wait for a processor also shared its core and caches, which at worst halves its speed.
    const slowdown = Math.min((toMs - fromMs) / workedMs, 2)
    const ownMs = (workedMs * (1 - collectedMs / (toMs - fromMs))) / slowdown
    longest.ownMs = Math.max(longest.ownMs, ownMs)
  }
  process.send!(longest satisfies LongestTurn)
  heapMb = 0
  turns = []
  collections = []
}

/** Notes the most heap that a full collection has left. */
function noteHeap(): void {
  const full = heap.stop().statistics.filter(({ gcType }) => gcType === 'MarkSweepCompact')
  heap = new GCProfiler()
  heap.start()
  for (const { afterGC } of full)
    heapMb = Math.max(heapMb, afterGC.heapStatistics.usedHeapSize >> 20)
}

function workedMs(): number {
  if (threadTimes !== undefined) {
    return (
      parseInt(line.toString('latin1', 0, readSync(threadTimes, line, 0, line.length, 0))) / 1e6
    )
  }
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}
