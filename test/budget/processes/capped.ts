/**
 * A node in a process of its own, which reports the longest turn of its event loop. Turns are measured in processor
 * time, so waiting for a busy machine does not count.
 */
import { existsSync, readFileSync } from 'node:fs'
import { createServer, type ServerOptions } from '../../../src/index.ts'

/** Linux counts the time of each thread. The threads that collect garbage or write to the disk hold up no caller. */
const THREAD_TIMES = '/proc/thread-self/schedstat'
const hasThreadTimes = existsSync(THREAD_TIMES)

const { entries = 0, ...options } = JSON.parse(process.argv[2]!) as ServerOptions & {
  entries?: number
}
const server = await createServer({ port: 0, memory: true, ...options })
for (let from = 0; from < entries; from += 1000) {
  const paths = Array.from({ length: 1000 }, (_, at) => `small/${from + at}`)
  await server.state.text.batch(paths.map((path) => ({ op: 'set', path, data: `"${server.id}"` })))
}
await server.listen()

let last = { workedMs: workedMs(), atMs: performance.now() }
let longestMs = 0
setInterval(endTurn, 2)
process.on('message', () => {
  endTurn()
  process.send!(longestMs)
  longestMs = 0
})
process.on('disconnect', () => process.exit())
process.send!(server.url)

function endTurn(): void {
  const now = { workedMs: workedMs(), atMs: performance.now() }
  // The time of all threads together may exceed the time that has passed.
  longestMs = Math.max(longestMs, Math.min(now.workedMs - last.workedMs, now.atMs - last.atMs))
  last = now
}

function workedMs(): number {
  if (hasThreadTimes) return parseInt(readFileSync(THREAD_TIMES, 'latin1')) / 1e6
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}
