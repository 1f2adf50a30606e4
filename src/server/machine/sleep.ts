export interface MachineClocks {
  /** The monotonic clock: it can't be set, but pauses while the machine is suspended. */
  readonly monotonicMs: () => number
  /** The wall clock, which may jump. */
  readonly wallMs: () => number
  /** The time since boot, including suspension. It is costlier to read than the others. */
  readonly uptimeMs: () => number
}

/** Jumps below this are noise from reading the clocks one after another. */
const MIN_SLEEP_MS = 100

/**
 * Measures the total time that the machine was suspended. It reads the costly uptime only after the wall clock has
 * jumped against the monotonic one.
 */
export function sleepMeter({ monotonicMs, wallMs, uptimeMs }: MachineClocks): () => number {
  const offsetMs = uptimeMs() - monotonicMs()
  let gapMs = wallMs() - monotonicMs()
  let sleptMs = 0
  return () => {
    const nowMs = monotonicMs()
    const newGapMs = wallMs() - nowMs
    if (Math.abs(newGapMs - gapMs) < MIN_SLEEP_MS) return sleptMs
    gapMs = newGapMs
    const foundMs = uptimeMs() - nowMs - offsetMs
    if (foundMs - sleptMs >= MIN_SLEEP_MS) sleptMs = foundMs
    return sleptMs
  }
}
