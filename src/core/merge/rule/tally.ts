import type { AuthorFields } from '../../author.ts'
import { compare } from '../../entry.ts'

/** Identifies who made a change: the user, and in `origin` the id of the node or offline client. */
export interface Signature extends AuthorFields {
  readonly origin: string
}

/** One or more consecutive additions: the timestamp of the first, and the sum of all. */
export type Step = readonly [stamp: bigint, amount: bigint]

/**
 * The additions of one source to one field, up to a serial number. So the copy with the highest serial is complete.
 * Rows behind the horizon become tallies, and format 4 has nothing else.
 */
export interface Tally {
  readonly field: string
  readonly author: Signature
  /** Distinguishes the sources of one writer. A node that may have lost data starts a new slot. */
  readonly slot: number
  readonly serial: bigint
  /** The additions, oldest first. */
  readonly steps: readonly Step[]
  /** True if rows have lost their own timestamps in these steps. */
  readonly isSummed: boolean
  /** True if an assignment fell into a summed step, so that some later additions may be missing. */
  readonly isInexact?: boolean | undefined
  /** True if it stands for rows that came by way of format 4. Other nodes may still have those. */
  readonly isCopy?: boolean | undefined
}

export function sourceOf({ author, slot }: Pick<Tally, 'author' | 'slot'>): string {
  return `${author.origin} ${slot}`
}

export function tallyKey(source: string, field: string): string {
  return `${source} ${field}`
}

export function keyOfTally(tally: Tally): string {
  return tallyKey(sourceOf(tally), tally.field)
}

export function lastTimestamp({ steps }: Tally): bigint {
  return steps.at(-1)![0]
}

export function sumOf(steps: readonly Step[]): bigint {
  return steps.reduce((sum, [, amount]) => sum + amount, 0n)
}

/** Returns the part of a tally with timestamps above `floor`; undefined if there is none. */
export function above(tally: Tally, floor: bigint): Tally | undefined {
  if (tally.steps[0]![0] > floor) return tally
  const steps = tally.steps.filter(([timestamp]) => timestamp > floor)
  return steps.length === 0 ? undefined : { ...tally, steps, isInexact: tally.isSummed }
}

/**
 * True if `a` is the newer copy. Of equal serials the earlier timestamp wins, since it comes from correcting a fast
 * clock.
 */
export function isLaterCopy(a: Tally, b: Tally): boolean {
  if (a.serial !== b.serial) return a.serial > b.serial
  return lastTimestamp(a) === lastTimestamp(b)
    ? !a.isInexact && !!b.isInexact
    : lastTimestamp(a) < lastTimestamp(b)
}

/** Sorts the steps of a tally, and sums the older ones in pairs until at most `most` are left. */
export function mergeOldSteps(tally: Tally, most = 8): Tally {
  const sums = new Map<bigint, bigint>()
  for (const [timestamp, amount] of tally.steps)
    sums.set(timestamp, (sums.get(timestamp) ?? 0n) + amount)
  let steps: Step[] = [...sums].sort(([a], [b]) => compare(a, b))
  while (steps.length > most) {
    const [old, recent] = [steps.slice(0, -most / 2), steps.slice(-most / 2)]
    const pairs = old.flatMap(([timestamp], at): Step[] =>
      at % 2 === 0 ? [[timestamp, sumOf(old.slice(at, at + 2))]] : [],
    )
    steps = [...pairs, ...recent]
  }
  return { ...tally, steps, isSummed: tally.isSummed || sums.size > most }
}
