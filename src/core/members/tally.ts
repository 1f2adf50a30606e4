import type { AuthorFields } from '../author.ts'
import { compare } from '../entry.ts'

/** The author of a change, with its origin: a node, or an offline client. */
export interface Signature extends AuthorFields {
  readonly origin: string
}

/** One or more consecutive additions to a number: the stamp of the first, and their sum. */
export type Step = readonly [stamp: bigint, amount: bigint]

/** One writer's increments of one counter. Only that writer adds to it, so a newer copy includes older ones. */
export interface Tally {
  /** The author of the most recent increment of this counter by this writer. */
  readonly author: Signature
  /** Distinguishes a writer's running sums of one counter, so that it does not reuse an old sum after data loss. */
  readonly slot: number
  /** Version of one writer's counter: the latest increment's original timestamp plus the number of increments. */
  readonly serial: bigint
  /** One writer's counter increments, oldest first. Their timestamps decide which survive a concurrent overwrite. */
  readonly steps: readonly Step[]
}

/** How many of a writer's counter increments stay separate while peers are in sync. Older ones are summed. */
export const STEPS_IN_TOUCH = 8

/** Maximum increments per writer and counter that keep separate timestamps while peers' acks are outstanding. */
export const STEPS_CUT_OFF = 128

/** Maximum unconfirmed increments of an offline client that keep separate timestamps, to detect duplicates. */
export const STEPS_UNCONFIRMED = 1024

/**
 * Log2 of the length of a compaction period: 2^52 ns, or 52 days. Counter increments from different periods are never
 * summed into one.
 */
const PERIOD_BITS = 52n

export function periodStart(stamp: bigint): bigint {
  return (stamp >> PERIOD_BITS) << PERIOD_BITS
}

export function tallyKey({ author, slot }: Pick<Tally, 'author' | 'slot'>): string {
  return `${author.origin} ${slot}`
}

export function lastStamp({ steps }: Tally): bigint {
  return steps.at(-1)![0]
}

export function sumOf(steps: readonly Step[]): bigint {
  return steps.reduce((sum, [, amount]) => sum + amount, 0n)
}

/** Keeps only one writer's counter increments with timestamps after `floor`; undefined if none remain. */
export function above(tally: Tally, floor: bigint): Tally | undefined {
  if (tally.steps[0]![0] > floor) return tally
  const steps = tally.steps.filter(([stamp]) => stamp > floor)
  return steps.length === 0 ? undefined : { ...tally, steps }
}

/**
 * True if `a` is a newer copy of one writer's counter increments than `b`. The copy with more increments is newer. On a
 * tie, the copy with the lower last timestamp is newer, since a clock correction has lowered it.
 */
export function isLaterCopy(a: Tally, b: Tally): boolean {
  return a.serial === b.serial ? lastStamp(a) < lastStamp(b) : a.serial > b.serial
}

/**
 * Adds an increment to one writer's increments of a counter. Sorts them by timestamp, since a retry may come late.
 * @param most how many earlier increments keep their own timestamps; the others are summed
 */
export function extended(
  tally: Tally | undefined,
  step: Step,
  most: number,
): Pick<Tally, 'serial' | 'steps'> {
  const steps = [...thinned(tally?.steps ?? [], most), step].sort(([a], [b]) => compare(a, b))
  const additions = tally === undefined ? 0n : tally.serial - lastStamp(tally)
  return { steps, serial: steps.at(-1)![0] + additions + 1n }
}

/** Merges adjacent increments of a counter until `most` remain, plus one per extra 52-day period they span. */
function thinned(steps: readonly Step[], most: number): readonly Step[] {
  if (steps.length <= most) return steps
  const kept = [...steps]
  const now = steps.at(-1)![0]
  const ages = steps.map(([stamp]) => Number(now - stamp))
  const periods = steps.map(([stamp]) => Number(stamp >> PERIOD_BITS))
  const limit = most + new Set(periods).size - 1
  while (kept.length > limit) {
    let [best, least] = [0, Infinity]
    for (let at = 0; at < kept.length - 2; at++) {
      // Compare the duration of the combined step with its age.
      const span = (ages[at]! - ages[at + 2]!) / ages[at]!
      if (span < least && periods[at] === periods[at + 1]) [best, least] = [at, span]
    }
    kept[best] = [kept[best]![0], sumOf(kept.slice(best, best + 2))]
    for (const list of [kept, ages, periods]) list.splice(best + 1, 1)
  }
  return kept
}
