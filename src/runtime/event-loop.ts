import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { TURN_MS } from '../core/turns.ts'

/** Pause after any turn that took this long, so that small writes can reach the disk and get their answers. */
const LONG_TURN_MS = 30
const REST_MS = 5

/** Limits the consecutive turns of commits, so that a very long commit does not stop lists and links. */
const MAX_URGENT_TURNS = 12

// Queue the waiting tasks of the whole process, since all its nodes share the event loop.
const urgent: (() => void)[] = []
const ordinary: (() => void)[] = []
let isServing = false

/** The pending small writes. Each maps to true once it is late; background work then pauses for it. */
const writes = new Map<Promise<unknown>, boolean>()

/** The longest pause of ordinary tasks for delayed writes. Over time, those tasks still get half the event loop. */
const MAX_HOLD_MS = 200
let heldUntilMs = 0

/**
 * Notes a small write that waits for its commit. Once the write is late, ordinary tasks stand back until it is done, so
 * that their long steps don't add to its wait.
 * @param isLate true if the write waits behind a long commit. A long turn of the event loop makes it late too.
 */
export function awaitWrite(write: Promise<unknown>, isLate: boolean): void {
  const end = (): boolean => writes.delete(write)
  writes.set(write, isLate)
  write.then(end, end)
}

/**
 * Waits for a time slice in a later turn of the event loop. All waiting tasks together get one slice in each turn, so
 * their long steps don't add up.
 * @param isUrgent true for a commit, which goes first because all writes wait for it
 */
export function nextSlice(isUrgent = false): Promise<void> {
  return new Promise((resume) => {
    const queue = isUrgent ? urgent : ordinary
    queue.push(resume)
    if (!isServing) void serve()
  })
}

async function standBack(isAfterLongTurn: boolean): Promise<void> {
  if (isAfterLongTurn) {
    await sleep(REST_MS)
    for (const write of writes.keys()) writes.set(write, true)
  }
  while (urgent.length === 0 && [...writes.values()].includes(true)) {
    const fromMs = performance.now()
    if (heldUntilMs - fromMs > MAX_HOLD_MS) return
    await sleep(1)
    heldUntilMs = Math.max(heldUntilMs, fromMs) + 2 * (performance.now() - fromMs)
  }
}

async function serve(): Promise<void> {
  isServing = true
  // Wait once more at first: an immediate may fire before the event loop has polled its sockets again.
  await nextTurn()
  for (let beganMs = Infinity, urgentTurns = 0; urgent.length + ordinary.length > 0;) {
    await nextTurn()
    await standBack(performance.now() - beganMs > LONG_TURN_MS)
    beganMs = performance.now()
    urgentTurns = urgent.length > 0 && urgentTurns < MAX_URGENT_TURNS ? urgentTurns + 1 : 0
    const queue = urgentTurns > 0 ? urgent : ordinary
    for (let due = queue.length; due > 0 && performance.now() - beganMs < TURN_MS; due--) {
      queue.shift()!()
      // Let the task run until it pauses or ends: a tick comes after all microtasks.
      await new Promise((resolve) => process.nextTick(resolve))
    }
  }
  isServing = false
}
