/** The number of warm-up calls after which V8 optimises `process.nextTick`; they take a few milliseconds. */
const TICKS = 20_000

let warmed: Promise<void> | undefined

/**
 * Calls `process.nextTick` many times at startup, so that V8 optimises it early. Otherwise V8 may optimise Node's async
 * id counter first, which leaves `nextTick` permanently deoptimised. A request calls `nextTick` about six times, so in
 * Node 20 the slowdown would cost a sixth of a REST read's time.
 */
export function warmUp(): Promise<void> {
  warmed ??= ticks()
  return warmed
}

/**
 * Warms up `process.nextTick` by calling it repeatedly, one call at a time. With many calls pending, V8 might allocate
 * tick objects in the old generation. That would keep HTTP requests alive until a full GC, and make minor GCs very
 * costly.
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
