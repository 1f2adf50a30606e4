// A program that holds processes to a share of one core each: `throttle.ts SHARE PID…`. It stops and continues them, and
// so needs no rights on control groups (Linux). It ends with its stdin.
import { setTimeout as pause } from 'node:timers/promises'
import { cpuSeconds } from './process.ts'

/** The period of a control group's quota. A process can't save up more than its share of that. */
const PERIOD_MS = 100
const LOOK_MS = 5

const [share = 1, ...pids] = process.argv.slice(2).map(Number)
let isEnded = false
process.stdin.resume().on('end', () => (isEnded = true))

async function throttle(pid: number): Promise<void> {
  let [creditMs, atMs, usedMs] = [0, performance.now(), 1000 * cpuSeconds(pid)]
  while (!isEnded) {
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

await Promise.all(pids.map(throttle))
