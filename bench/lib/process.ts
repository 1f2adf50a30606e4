import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'

const MS_PER_TICK = 10

/** Processor time of the threads of a process so far, in seconds (Linux). */
export function cpuSeconds(pid: number): number {
  const threads = readdirSync(`/proc/${pid}/task`)
  const nanoseconds = threads.map((thread) =>
    Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ')[0]),
  )
  return nanoseconds.reduce((sum, each) => sum + each, 0) / 1e9
}

/** Processor time of some processes and all their descendants so far, with those that have ended, in ms (Linux). */
export function familyCpuMs(pids: readonly number[]): number {
  const ticks = listFamily(pids).flatMap((pid) => readStat(pid).slice(11, 15))
  return MS_PER_TICK * ticks.reduce((sum, each) => sum + each, 0)
}

/** Memory of some processes and all their descendants in bytes, where a shared page is split among its users (Linux). */
export function familyBytes(pids: readonly number[]): number {
  const kB = listFamily(pids).map((pid) => /^Pss:\s+(\d+)/m.exec(readIfAlive(pid, 'smaps_rollup')))
  return 1024 * kB.reduce((sum, found) => sum + Number(found?.[1] ?? 0), 0)
}

function listFamily(pids: readonly number[]): number[] {
  const all = readdirSync('/proc').map(Number).filter(Boolean)
  const children = Map.groupBy(all, (pid) => readStat(pid)[1])
  const family = [...pids]
  for (const pid of family) family.push(...(children.get(pid) ?? []))
  return family
}

/** Reads the fields that follow the program's name. */
function readStat(pid: number): number[] {
  return readIfAlive(pid, 'stat').split(') ').at(-1)!.split(' ').map(Number)
}

function readIfAlive(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8')
  } catch (error) {
    if (/^(ENOENT|ESRCH)$/.test((error as NodeJS.ErrnoException).code!)) return ''
    throw error
  }
}

/** Processor time of the main thread of a process so far, in ms (Linux). */
export function mainThreadTotalMs(pid: number): number {
  return parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'utf8')) / 1e6
}

/** Processor time that the main thread of a process spends during a job, in ms (Linux). */
export async function mainThreadMs(pid: number, job: () => Promise<unknown>): Promise<number> {
  const spent = async () => {
    // The kernel adds up the time of a thread when it pauses.
    await setTimeout(20)
    return mainThreadTotalMs(pid)
  }
  const before = await spent()
  await job()
  return (await spent()) - before
}

/** Memory of a process in bytes, as `top` shows it (Linux). */
export function residentBytes(pid: number): number {
  return bytesInStatus(pid, 'VmRSS')
}

/** The most memory that a process has had so far, in bytes (Linux). */
export function peakBytes(pid: number): number {
  return bytesInStatus(pid, 'VmHWM')
}

/** Memory of a process in bytes, without the files that it has mapped: the system takes that back at need (Linux). */
export function heldBytes(pid: number): number {
  return bytesInStatus(pid, 'RssAnon')
}

function bytesInStatus(pid: number, field: string): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  return Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(status)![1]) * 1024
}

/** Bytes that a process has sent to the disk so far, without the journal of the file system (Linux). */
export function writtenBytes(pid: number): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))![1])
}
