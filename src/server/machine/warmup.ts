/** The number of warm-up calls after which V8 optimises `process.nextTick`; they take a few milliseconds. */
const TICKS = 20_000

let warmed: Promise<void> | undefined

/**
 * Calls `process.nextTick` many times at startup, so that V8 optimises it. If V8 gets to a helper of `nextTick` first,
 * `nextTick` stays unoptimised for good. On Node 20, that would cost about a sixth of the time of each REST read.
 */
export function warmUp(): Promise<void> {
  warmed ??= ticks()
  return warmed
}

/**
 * Calls `process.nextTick` repeatedly, each time after the previous callback has run. With many callbacks pending, V8
 * would learn to treat them as long-lived objects. Garbage collection would then be slower for all later requests.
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
