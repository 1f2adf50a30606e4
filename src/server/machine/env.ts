import { hash, randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { uptime } from 'node:os'
import { type Env, NS_PER_MS, nsToMs, type Uptime } from '../../core/env.ts'
import { nextSlice } from '../../runtime/event-loop.ts'
import { containRejection, newAsyncScope } from './async-context.ts'
import { newCallTracker } from './call-tracker.ts'

const MAX_TIMER_MS = 2 ** 31 - 1

/** The shortest machine suspension detected. Smaller gaps between the system clocks are measurement noise. */
const MIN_SLEEP_MS = 100

const sleptMs = sleepMeter({
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  uptimeMs: () => uptime() * 1000,
})

let [lastMs, lastNs] = [0, 0n]

/** Caches the bigint of the current millisecond, since each write reads the clock several times. */
function wallNs(): bigint {
  const ms = Date.now()
  if (ms !== lastMs) [lastMs, lastNs] = [ms, BigInt(ms) * NS_PER_MS]
  return lastNs
}

export const machineEnv: Env = {
  // Node's wall clock has millisecond resolution; the hybrid clock counts up in between.
  now: wallNs,
  monotonicMs: () => performance.now(),
  sleptMs,
  uptime: uptimeMeter(() => performance.now() + sleptMs()),
  setTimer(delayMs, callback) {
    const timer = setTimeout(callback, Math.min(delayMs, MAX_TIMER_MS))
    return () => clearTimeout(timer)
  },
  nextSlice,
  newCallTracker,
  newAsyncScope,
  containRejection,
  random: () => randomBytes(6).readUIntBE(0, 6) / 2 ** 48,
  hash: (text) => hash('sha256', text, 'hex'),
}

/**
 * Wraps an `Env` so that errors in timer callbacks go to `failed` instead of ending the process. Errors of event
 * listeners arrive there too, since Skerry rethrows them from a timer.
 */
export function guarded(env: Env, failed: (error: unknown) => void): Env {
  return {
    now: () => env.now(),
    monotonicMs: () => env.monotonicMs(),
    sleptMs: () => env.sleptMs?.() ?? 0,
    uptime: () => env.uptime?.(),
    ...(env.nextSlice && { nextSlice: env.nextSlice }),
    newCallTracker: env.newCallTracker ?? newCallTracker,
    newAsyncScope: env.newAsyncScope ?? newAsyncScope,
    containRejection: env.containRejection ?? containRejection,
    random: () => env.random(),
    hash: env.hash,
    ...(env.passwordCost && { passwordCost: env.passwordCost }),
    setTimer: (delayMs, callback) =>
      env.setTimer(delayMs, () => {
        try {
          callback()
        } catch (error) {
          failed(error)
        }
      }),
  }
}

/** Creates a function that returns the machine's boot id and uptime. It returns undefined outside Linux. */
function uptimeMeter(elapsedMs: () => number): () => Uptime | undefined {
  const boot = bootId()
  const aheadMs = uptime() * 1000 - elapsedMs()
  // Some containers report their own uptime with the host's boot id.
  const isOwn = uptime() * 1000 < nsToMs(process.hrtime.bigint()) - 1000
  if (boot === undefined || isOwn) return () => undefined
  return () => ({ boot, ms: aheadMs + elapsedMs() })
}

function bootId(): string | undefined {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()
  } catch {
    return undefined
  }
}

export interface MachineClocks {
  /** The monotonic clock: it can't be set, but pauses while the machine is suspended. */
  readonly monotonicMs: () => number
  /** The wall clock, which may jump. */
  readonly wallMs: () => number
  /** The time since boot, including time suspended. It is slower to read than the monotonic and wall clocks. */
  readonly uptimeMs: () => number
}

/**
 * Returns a function that measures the machine's total suspended time. Reading the uptime is slow, so it is read only
 * after the wall clock has jumped relative to the monotonic clock.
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
