import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { TURN_MS } from '../core/turns.ts'

/** A turn this long is followed by a rest, in which small writes can reach the disk and get their answers. */
const LONG_TURN_MS = 50
const REST_MS = 5

/** The sliced tasks that wait to go on. The queue belongs to the process, as the event loop does. */
const waiting: (() => void)[] = []
let isServing = false

/**
 * Waits for a time slice. All sliced tasks together get one slice in each turn of the event loop, so their long steps
 * never add up.
 * @param isUrgent true to go before the others, as a commit does: all writes wait for it
 */
export function nextSlice(isUrgent = false): Promise<void> {
  return new Promise((resume) => {
    if (isUrgent) waiting.unshift(resume)
    else waiting.push(resume)
    if (!isServing) void serve()
  })
}

async function serve(): Promise<void> {
  isServing = true
  // The first immediate may come before the event loop has looked at its sockets again.
  await nextTurn()
  for (let beganMs = Infinity; waiting.length > 0;) {
    await nextTurn()
    if (performance.now() - beganMs > LONG_TURN_MS) await sleep(REST_MS)
    beganMs = performance.now()
    do {
      waiting.shift()!()
      // The tick comes after all microtasks, so the task has paused or ended by then.
      await new Promise((resolve) => process.nextTick(resolve))
    } while (waiting.length > 0 && performance.now() - beganMs < TURN_MS)
  }
  isServing = false
}
