import { count, type Field, list, record } from '../../protocol/fields.ts'

/** The number of samples per eviction age. An entry may be evicted up to one sampling interval late. */
const STEPS = 100

/** How long entries from before the first sample must have been at the leader: two nightly backups. */
const MAX_GRACE_MS = 2 * 86_400_000

/** Says that the leader had acknowledged all changes up to `seq` by `timeMs`. */
interface Sample {
  readonly seq: number
  readonly timeMs: number
}

/** When the leader acknowledged a node's changes. */
export interface AckTimes {
  /** The position already acknowledged when eviction was turned on. The times of those acks are unknown. */
  readonly first: Sample
  /** Later samples, oldest first. */
  readonly samples: readonly Sample[]
}

const SAMPLE = record<Sample>({ seq: count, timeMs: count })

export const ACK_TIMES: Field<AckTimes> = record<AckTimes>({ first: SAMPLE, samples: list(SAMPLE) })

/** Adds a sample if one is due, and drops those that no longer matter. Returns `times` if nothing has changed. */
export function sampled(times: AckTimes, now: Sample, ageMs: number): AckTimes {
  const last = times.samples.at(-1) ?? times.first
  if (last.timeMs > now.timeMs) {
    // The clock was put back. Times in the future would stop all eviction until then.
    return mapped(times, ({ seq, timeMs }) => ({ seq, timeMs: Math.min(timeMs, now.timeMs) }))
  }
  const isDue = times.samples.length === 0 || now.timeMs - last.timeMs >= ageMs / STEPS
  if (now.seq <= last.seq || !isDue) return times
  const lastOld = times.samples.findLastIndex(({ timeMs }) => timeMs <= now.timeMs - ageMs)
  return { ...times, samples: [...times.samples.slice(Math.max(0, lastOld)), now] }
}

/** Forgets that the changes after `seq` were acknowledged. Returns `times` if none of them was. */
export function lowered(times: AckTimes, seq: number): AckTimes {
  if ((times.samples.at(-1) ?? times.first).seq <= seq) return times
  return mapped(times, (sample) => ({ ...sample, seq: Math.min(sample.seq, seq) }))
}

/** Returns the sequence number up to which the leader has had all changes for long enough. */
export function settledUpTo({ first, samples }: AckTimes, nowMs: number, ageMs: number): number {
  const old = samples.findLast(({ timeMs }) => timeMs <= nowMs - ageMs)
  return old?.seq ?? (first.timeMs <= nowMs - Math.min(ageMs, MAX_GRACE_MS) ? first.seq : 0)
}

function mapped({ first, samples }: AckTimes, change: (sample: Sample) => Sample): AckTimes {
  return { first: change(first), samples: samples.map(change) }
}
