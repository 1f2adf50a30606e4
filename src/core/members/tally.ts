import type { AuthorFields } from '../author.ts'
import { compare } from '../entry.ts'

/** The author of a change, with its origin: a node, or an offline client. */
export interface Signature extends AuthorFields {
  readonly origin: string
}

/** The sum of one or more additions, under the stamp of the first. */
export type Step = readonly [stamp: bigint, amount: bigint]

/** One writer's additions to one member. Only that writer extends it, so a later copy includes all earlier ones. */
export interface Tally {
  /** The author of the last addition. */
  readonly author: Signature
  /** Distinguishes the tallies of one origin; see `PeerLedger.tallyScope`. */
  readonly slot: number
  /** Orders copies: the stamp of the last addition, before any correction of the clock, plus the number of additions. */
  readonly serial: bigint
  /** The steps, oldest first. Their stamps decide which additions come on top of a concurrent assignment. */
  readonly steps: readonly Step[]
}

/** The steps kept while the node is linked to a peer, and so learns of assignments quickly. */
export const STEPS_IN_TOUCH = 8

/** The steps kept while the node is cut off. */
export const STEPS_CUT_OFF = 128

/** The steps kept for a client, so that redelivered additions are recognised by their stamps. */
export const STEPS_UNCONFIRMED = 1024

/**
 * The length of a period: 2^52 ns (52 days). No step spans two periods, so tallies can be split exactly between them.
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

/** The part of a tally that is newer than `floor`; undefined if there is none. */
export function above(tally: Tally, floor: bigint): Tally | undefined {
  if (tally.steps[0]![0] > floor) return tally
  const steps = tally.steps.filter(([stamp]) => stamp > floor)
  return steps.length === 0 ? undefined : { ...tally, steps }
}

/** True if `a` has more additions than `b`, or the same ones after the correction of a fast clock. */
export function isLaterCopy(a: Tally, b: Tally): boolean {
  return a.serial === b.serial ? lastStamp(a) < lastStamp(b) : a.serial > b.serial
}

/**
 * Adds a step, possibly out of order: a repeated delivery can bring an addition that another node refused.
 * @param most the number of earlier steps to keep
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

/** Combines adjacent steps until `most` remain, plus one for each earlier period. Older steps are combined first. */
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
