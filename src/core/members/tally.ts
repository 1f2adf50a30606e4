import type { AuthorFields } from '../author.ts'
import { compare } from '../entry.ts'

/** The author of a change, with its origin: a node, or an offline client. */
export interface Signature extends AuthorFields {
  readonly origin: string
}

/** One or more consecutive additions to a number: the stamp of the first, and their sum. */
export type Step = readonly [stamp: bigint, amount: bigint]

/** One writer's additions to one number. Only that writer extends the tally, so a later copy includes earlier ones. */
export interface Tally {
  /** The author of the last addition. */
  readonly author: Signature
  /** Distinguishes several tallies of one writer, so that a writer that lost data does not reuse an old tally. */
  readonly slot: number
  /** A version number that grows with each increment: the last one's original timestamp plus their count. */
  readonly serial: bigint
  /** The additions, oldest first. Their stamps decide which ones apply on top of a concurrent assignment. */
  readonly steps: readonly Step[]
}

/** How many of a writer's increments of a counter keep their own timestamps while replication keeps up. */
export const STEPS_IN_TOUCH = 8

/** How many of a writer's increments of a counter keep their own timestamps while peers have not acknowledged them. */
export const STEPS_CUT_OFF = 128

/** How many unconfirmed increments of an offline client keep their own timestamps, by which duplicates are detected. */
export const STEPS_UNCONFIRMED = 1024

/** Divides time into periods of 2^52 ns (52 days). A counter's increments are compacted only within one period. */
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

/** The part of a tally that is newer than `floor`; undefined if there is none. */
export function above(tally: Tally, floor: bigint): Tally | undefined {
  if (tally.steps[0]![0] > floor) return tally
  const steps = tally.steps.filter(([stamp]) => stamp > floor)
  return steps.length === 0 ? undefined : { ...tally, steps }
}

/** True if `a` supersedes `b`: it has more increments, or as many with timestamps lowered by a clock correction. */
export function isLaterCopy(a: Tally, b: Tally): boolean {
  return a.serial === b.serial ? lastStamp(a) < lastStamp(b) : a.serial > b.serial
}

/**
 * Adds an increment to one writer's increments of a counter, sorted by timestamp, since a retried one may come late.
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

/** Compacts a counter's increments by summing neighbours, to `most` plus one for each earlier 52-day period. */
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
