import { fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { cpuSeconds } from './process.ts'

/** The period of a control group's quota. A process can't save up more than its share of that. */
const PERIOD_MS = 100
const LOOK_MS = 5

const PROGRAM = fileURLToPath(import.meta.url)

/**
 * Holds processes to a share of one core each, by stopping and continuing them (Linux). That needs no permissions on
 * control groups. It runs in a process of its own, since a busy caller would be late.
 * @returns a function that lets them run freely again
 */
export function throttle(share: number, pids: readonly number[]): () => Promise<unknown> {
  const child = fork(PROGRAM, [share, ...pids].map(String))
  return () => (child.disconnect(), once(child, 'exit'))
}

async function hold(pid: number, share: number): Promise<void> {
  let [creditMs, atMs, usedMs] = [0, performance.now(), 1000 * cpuSeconds(pid)]
  while (process.connected) {
    await pause(LOOK_MS)
    const [nowMs, nowUsedMs] = [performance.now(), 1000 * cpuSeconds(pid)]
    creditMs = Math.min(share * PERIOD_MS, creditMs + share * (nowMs - atMs) - (nowUsedMs - usedMs))
    ;[atMs, usedMs] = [nowMs, nowUsedMs]
    if (creditMs >= 0) continue
    process.kill(pid, 'SIGSTOP')
    // What a late look has let it overrun is paid off in several stops. A control group makes no long ones either.
    await pause(Math.min(3 * PERIOD_MS, PERIOD_MS - creditMs / share))
    process.kill(pid, 'SIGCONT')
  }
}

if (process.argv[1] === PROGRAM) {
  const [share = 1, ...pids] = process.argv.slice(2).map(Number)
  await Promise.all(pids.map((pid) => hold(pid, share)))
}
