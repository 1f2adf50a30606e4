/** The number of warm-up calls after which V8 optimises `process.nextTick`; they take a few milliseconds. */
const TICKS = 20_000

let warmed: Promise<void> | undefined

/**
 * Calls `process.nextTick` many times at startup, so that V8 optimises `nextTick` before Node's async id counter.
 * Otherwise the id's number representation changes, and V8 deoptimises `nextTick` for good. In Node 20 that would cost
 * a sixth of a REST read's time, since each request calls `nextTick` about six times.
 */
export function warmUp(): Promise<void> {
  warmed ??= ticks()
  return warmed
}

/**
 * Calls `process.nextTick` repeatedly, one call at a time. With many calls pending, V8 could start allocating tick
 * objects in the old generation. Each would then keep its request alive until a full GC, making minor GCs very costly.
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
