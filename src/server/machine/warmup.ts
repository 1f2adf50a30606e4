/** The calls of `process.nextTick` after which V8 optimises it; they take a few milliseconds. */
const TICKS = 20_000

let warmed: Promise<void> | undefined

/**
 * Makes V8 optimise `process.nextTick` early, once per process; each request calls it half a dozen times. A tick
 * object holds an async id. If the id counter is optimised first, the id changes its representation, and V8 abandons
 * the fast path for good. In Node 20 that costs a sixth of the time of a REST read.
 */
export function warmUp(): Promise<void> {
  warmed ??= ticks()
  return warmed
}

/**
 * Chains the ticks, so that each dies young. With many alive at once, V8 could pretenure tick objects. Each would
 * then keep its request alive until a full GC, and scavenges would cost more than the requests.
 */
function ticks(): Promise<void> {
  return new Promise((resolve) => {
    let left = TICKS
    const tick = (): void => {
      left--
      if (left === 0) resolve()
      else process.nextTick(tick)
    }
    tick()
  })
}
