import { TimeSlice } from '../../core/time-slice.ts'
import { type Platform, sleep } from '../platform.ts'

/** Long work that may be paused at each `yield`. */
export type Steps<Result = void> = Generator<void, Result>

/** The number of small items that one step handles. Reading the clock after each would cost more than the work. */
export const STEP_ITEMS = 256

/** Starts a time slice, by which long work lets the page handle input and draw. */
export function timeSlice(platform: Platform): TimeSlice {
  const { monotonicMs, after: setTimer } = platform
  return new TimeSlice({ monotonicMs, setTimer, nextSlice: () => nextTask(platform) })
}

/** Runs all steps. The first time slice begins at once. */
export async function inSlices<Result>(platform: Platform, steps: Steps<Result>): Promise<Result> {
  const slice = timeSlice(platform)
  for (;;) {
    const step = steps.next()
    if (step.done) return step.value
    if (slice.isOver) await slice.next()
  }
}

/** Returns a sorted copy, by a merge sort. */
export function* sorting<T>(items: readonly T[], compare: (a: T, b: T) => number): Steps<T[]> {
  yield
  if (items.length <= 4 * STEP_ITEMS) return [...items].sort(compare)
  const left = yield* sorting(items.slice(0, items.length >> 1), compare)
  const right = yield* sorting(items.slice(left.length), compare)
  const merged: T[] = []
  let [a, b] = [0, 0]
  while (a < left.length && b < right.length) {
    const next = compare(left[a]!, right[b]!) <= 0 ? left[a++]! : right[b++]!
    if (merged.push(next) % (4 * STEP_ITEMS) === 0) yield
  }
  return merged.concat(left.slice(a), right.slice(b))
}

/** Prefers a message to a timer, which browsers delay by 4 ms, and by a second or more in a hidden tab. */
function nextTask(platform: Platform): Promise<void> {
  const { MessageChannel } = platform.globals
  if (MessageChannel === undefined) return sleep(platform, 0)
  const { port1, port2 } = new MessageChannel()
  return new Promise((resolve) => {
    port1.onmessage = () => {
      port1.close()
      resolve()
    }
    port2.postMessage(0)
  })
}
