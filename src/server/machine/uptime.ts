import { readFileSync } from 'node:fs'
import { uptime } from 'node:os'
import { NS_PER_MS, type Uptime } from '../../core/env.ts'

/** Measures the time since boot. Only Linux has a boot id; elsewhere the uptime is undefined. */
export function uptimeMeter(elapsedMs: () => number): () => Uptime | undefined {
  const boot = bootId()
  const aheadMs = uptime() * 1000 - elapsedMs()
  // Some containers report their own uptime with the host's boot id.
  const isOwn = uptime() * 1000 < Number(process.hrtime.bigint() / NS_PER_MS) - 1000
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
