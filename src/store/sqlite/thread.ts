import { Worker } from 'node:worker_threads'
import type { ReportData, WriterData } from './calls.ts'

/** @param program the text of a program in `threads/` */
export function startThread(program: string, workerData: WriterData | ReportData): Worker {
  // The thread needs no flag of the process, such as a compiler.
  return new Worker(program, { eval: true, workerData, execArgv: [] })
}
