import { readlinkSync } from 'node:fs'
import { threadId } from 'node:worker_threads'

/**
 * Event keys hold an id modulo 1,000,000. This step is coprime to that, so the threads of a process never collide. As
 * its golden section, it also keeps them far from the ids of neighbouring processes.
 */
const THREAD_STEP = 618_033

/** Identifies the calling thread among the threads of all processes on this machine, for event keys. */
export function machineThreadId(): number {
  if (threadId === 0) return process.pid
  return kernelThreadId() ?? spreadThreadId(process.pid, threadId)
}

export function spreadThreadId(pid: number, thread: number): number {
  return pid + thread * THREAD_STEP
}

/** Linux numbers threads and processes from one pool. Undefined where `/proc` is missing or may not be read. */
function kernelThreadId(): number | undefined {
  try {
    const [pid, , thread] = readlinkSync('/proc/thread-self').split('/').map(Number)
    return pid === process.pid ? thread : undefined
  } catch {
    return undefined
  }
}
