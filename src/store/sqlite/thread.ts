import { Worker } from 'node:worker_threads'
import type { ReportData, WriterData } from './calls.ts'
import { driverName } from './driver.ts'
import { exitGuard } from './exit-guard.ts'

/**
 * Starts a thread with the SQLite library of the main thread. Two libraries in one process would drop each other's
 * locks.
 * @param program the text of a program in `threads/`
 */
export function startThread(program: string, data: WriterData | ReportData): Worker {
  const driver = driverName()
  const workerData = { driver, guard: driver === 'node:sqlite' ? undefined : exitGuard(), ...data }
  // The thread needs no flag of the process, such as a compiler.
  return new Worker(program, { eval: true, workerData, execArgv: [] })
}
