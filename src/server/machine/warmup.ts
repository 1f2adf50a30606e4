/** The number of warm-up calls after which V8 optimises `process.nextTick`; they take a few milliseconds. */
const TICKS = 20_000

let warmed: Promise<void> | undefined

/**
 * Calls `process.nextTick` many times at startup, so that V8 optimises it early. If V8 optimised Node's async id
 * counter first, `nextTick` would be deoptimised for good. In Node 20 that would cost a sixth of a REST read's time,
 * since each request calls `nextTick` about six times.
 */
export function warmUp(): Promise<void> {
  warmed ??= ticks()
  return warmed
}

/**
 * Warms up `process.nextTick` by calling it repeatedly. Only one call is pending at a time, or V8 might start
 * allocating tick objects in the old generation. Those objects would keep HTTP requests alive until a full GC, and make
 * minor GCs very costly.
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
