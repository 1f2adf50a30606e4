/**
 * A node in a process of its own, which tells how much work its event loop did between two turns. That is counted as
 * time of the processor, which a busy machine does not stretch, and in units that are measured in the same process.
 */
import { existsSync, readFileSync } from 'node:fs'
import { createServer, type ServerOptions } from '../../../src/index.ts'

/** The interval between two looks at what was done. */
const LOOK_MS = 5

/** Linux counts the time of each thread. The threads that collect garbage or write to the disk hold up no caller. */
const THREAD_TIMES = '/proc/thread-self/schedstat'
const hasThreadTimes = existsSync(THREAD_TIMES)

const options = JSON.parse(process.argv[2] ?? '{}') as ServerOptions
const unit = Math.min(...Array.from({ length: 3 }, parsing))
const server = await createServer({ port: 0, memory: true, ...options })
await server.listen()

let last = worked()
let longest = 0
setInterval(look, LOOK_MS)
process.on('message', () => {
  look()
  if (process.env['BUDGET_SHOW']) console.log(`${Math.round(longest / 1000)} ms`)
  process.send!(longest / unit)
  longest = 0
})
process.on('disconnect', () => process.exit())
process.send!(server.url)

function look(): void {
  const now = worked()
  longest = Math.max(longest, now - last)
  last = now
}

/** Microseconds of the processor until now. */
function worked(): number {
  if (hasThreadTimes) return parseInt(readFileSync(THREAD_TIMES, 'latin1')) / 1000
  const { user, system } = process.cpuUsage()
  return user + system
}

/** The unit: parsing an object of 100,000 names, which takes about 40 ms on a quiet machine. */
function parsing(): number {
  const text = `{${Array.from({ length: 100_000 }, (_, at) => `"name${at}":${at}`).join()}}`
  const before = worked()
  JSON.parse(text)
  return worked() - before
}
