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
  /** The author of the latest increment in this tally. */
  readonly author: Signature
  /** The id of this subtotal among its writer's subtotals. After data loss, a writer starts one with a new id. */
  readonly slot: number
  /** The version number of this tally, used to pick the newer of two copies. It grows with each increment. */
  readonly serial: bigint
  /** This writer's increments, oldest first. Their timestamps order them against overwrites of the counter. */
  readonly steps: readonly Step[]
}

/** Increments kept separately per writer and counter while peers are in sync. Older increments are summed up. */
export const STEPS_IN_TOUCH = 8

/** How many of a writer's counter increments are stored individually while peers lag. Older ones are summed. */
export const STEPS_CUT_OFF = 128

/** Limit on the unconfirmed counter increments kept per offline client. They are kept to detect duplicates. */
export const STEPS_UNCONFIRMED = 1024

/**
 * Counter increments are compacted into sums only within one time window. A window lasts 2^PERIOD_BITS nanoseconds,
 * about 52 days.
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

/** Drops a writer's counter increments with timestamps up to `floor`. Returns undefined if none remain. */
export function above(tally: Tally, floor: bigint): Tally | undefined {
  if (tally.steps[0]![0] > floor) return tally
  const steps = tally.steps.filter(([stamp]) => stamp > floor)
  return steps.length === 0 ? undefined : { ...tally, steps }
}

/**
 * True if `a` is newer than `b`. Both are copies of one writer's counter increments. The copy with more increments is
 * newer. On a tie, the lower final timestamp is newer, because clock corrections lower timestamps.
 */
export function isLaterCopy(a: Tally, b: Tally): boolean {
  return a.serial === b.serial ? lastStamp(a) < lastStamp(b) : a.serial > b.serial
}

/**
 * Adds an increment to one writer's share of a CRDT counter. Keeps the increments sorted by timestamp, since a retried
 * increment may arrive late.
 * @param most the number of earlier increments to store individually; the others are merged into sums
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

/**
 * Shortens a counter's history to `most` increments by summing neighbours. Time is divided into 52-day periods, and
 * sums never cross them. Each period after the first allows one more increment.
 */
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
