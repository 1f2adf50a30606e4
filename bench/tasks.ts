/** Measures a due scheduled task beside none and beside a million that wait, and the cost of counting those. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createServer } from '../src/index.ts'
import { median, printRatio } from './lib/figures.ts'

const WAITING = 1_000_000
const SAMPLES = 500
const DAY_MS = 86_400_000

const data = mkdtempSync(join(tmpdir(), 'skerry-tasks-'))
const node = await createServer({ data, port: 0, tasks: { 'mails/*': { effect: () => 1 } } })
await node.listen()

async function measureCpuMs(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1000
}

async function measureDueTask(): Promise<number> {
  const costs: number[] = []
  for (let n = 0; n < 2 * SAMPLES; n++)
    costs.push(
      await measureCpuMs(async () => {
        await node.state.push('mails/*', { dueAt: n % 2 === 0 ? 0 : Date.now() - 1000 })
        await node.runDueTasks()
      }),
    )
  // The first half warms up.
  return median(costs.slice(SAMPLES))
}

const alone = await measureDueTask()
for (let first = 0; first < WAITING; first += 1000)
  await node.state.batch(
    Array.from({ length: 1000 }, (_, n) => ({
      op: 'set',
      path: `mails/later${first + n}`,
      data: { dueAt: Date.now() + DAY_MS + n * 60_000 },
    })),
  )
const figures = { ours: await measureDueTask(), theirs: alone, peer: 'beside none', unit: 'ms' }
printRatio('processor time of a due task beside a million', figures)
const surveyMs = await measureCpuMs(async () => (await fetch(`${node.url}/_skerry/tasks`)).text())
const { bytes } = node.status().indexes[0]!
console.log(`counting them: ${Math.round(surveyMs)} ms; their index: ${Math.round(bytes / 1e6)} MB`)
await node.close()
rmSync(data, { recursive: true })
