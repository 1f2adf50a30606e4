import type { AuthorFields } from '../author.ts'
import { compare } from '../entry.ts'

/** Identifies who made a change: the user, and in `origin` the id of the node or offline client. */
export interface Signature extends AuthorFields {
  readonly origin: string
}

/** One or more consecutive increments of a CRDT counter: the timestamp of the first, and the sum of all. */
export type Step = readonly [stamp: bigint, amount: bigint]

/** One writer's share of a CRDT counter. Only that writer adds to the share, so its newest copy is complete. */
export interface Tally {
  /** The author of the latest increment in this tally. */
  readonly author: Signature
  /** Distinguishes a writer's subtotals of one counter. A writer starts a new subtotal after it loses data. */
  readonly slot: number
  /** The version number of this tally, used to pick the newer of two copies. It grows with each increment. */
  readonly serial: bigint
  /** The writer's increments, oldest first. Their timestamps decide which survive an overwrite of the counter. */
  readonly steps: readonly Step[]
}

/** The most increments per writer that a counter stores singly while peers are up to date. Older ones are summed. */
export const STEPS_IN_TOUCH = 8

/** The most increments per writer that a counter stores singly while peers lag. Older ones are summed. */
export const STEPS_CUT_OFF = 128

/** Limit on the unconfirmed counter increments kept per offline client. They are kept to detect duplicates. */
export const STEPS_UNCONFIRMED = 1024

/** A counter's old increments are summed only within periods of 2^52 nanoseconds, about 52 days. */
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

/** Returns one writer's counter increments with timestamps above `floor`; undefined if there are none. */
export function above(tally: Tally, floor: bigint): Tally | undefined {
  if (tally.steps[0]![0] > floor) return tally
  const steps = tally.steps.filter(([stamp]) => stamp > floor)
  return steps.length === 0 ? undefined : { ...tally, steps }
}

/**
 * True if `a` is a newer copy than `b` of one writer's increments. The copy with the higher serial number is newer. On
 * a tie the earlier timestamp wins, since it comes from correcting a fast clock.
 */
export function isLaterCopy(a: Tally, b: Tally): boolean {
  return a.serial === b.serial ? lastStamp(a) < lastStamp(b) : a.serial > b.serial
}

/**
 * Adds an increment to one writer's subtotal in a CRDT counter. A retried increment may arrive late, so the increments
 * are sorted by timestamp.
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

/** Shortens a counter's increments to about `most`, by summing neighbours. Recent ones stay apart the longest. */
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
