/** The calls of `process.nextTick` after which V8 optimises it; they take a few milliseconds. */
const TICKS = 20_000

let warmed: Promise<void> | undefined

/**
 * Calls `process.nextTick` many times at startup, so that V8 optimises it before Node's async id counter. In the
 * opposite order, the id's number representation changes and V8 permanently deoptimises `nextTick`. Each request calls
 * it about six times, so in Node 20 that would cost a sixth of the time of a REST read.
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
