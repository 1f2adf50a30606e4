import { useRef } from 'preact/hooks'

const WINDOW_MS = 60_000

/** Minimum observation time before a rate is shown. */
const LEAST_MS = 4000

interface Sample {
  readonly atMs: number
  readonly count: number
}

/** Measures a counter's growth per minute, over the last minute. Undefined for the first few seconds. */
export function useRate(count: number): number | undefined {
  const samples = useRef<readonly Sample[]>([])
  const atMs = Date.now()
  const last = samples.current.at(-1)
  // A count falls when its node restarts.
  const before = last === undefined || last.count > count ? [] : samples.current
  samples.current = [...before.filter((one) => atMs - one.atMs <= WINDOW_MS), { atMs, count }]
  const first = samples.current[0]!
  const pastMs = atMs - first.atMs
  return pastMs < LEAST_MS ? undefined : ((count - first.count) * WINDOW_MS) / pastMs
}
