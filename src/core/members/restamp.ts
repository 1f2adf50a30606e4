import { compare } from '../entry.ts'
import type { Step } from './tally.ts'
import { lastWrite, type Member, type Version } from './version.ts'

/**
 * Corrects the timestamps in an entry's version after a clock error. Preserves their order, so the entry's data does
 * not change.
 * @param floor only timestamps above `floor` are corrected, and they stay above it
 * @param right the correct time of the version's newest write
 */
export function restampedVersion(version: Version, floor: bigint, right: bigint): Version {
  const shift = right - lastWrite(version).stamp
  const wrong = new Set<bigint>()
  mapStamps(version, (stamp) => {
    if (stamp > floor) wrong.add(stamp)
    return stamp
  })
  const corrected = new Map<bigint, bigint>()
  let last = floor
  for (const stamp of [...wrong].sort(compare)) {
    // A stamp that the shift would push below the floor dates from before the clock went wrong.
    const likely = stamp + shift <= floor && stamp <= right ? stamp : stamp + shift
    last = likely > last ? likely : last + 1n
    corrected.set(stamp, last)
  }
  return mapStamps(version, (stamp) => corrected.get(stamp) ?? stamp)
}

function mapStamps({ whole, members }: Version, map: (stamp: bigint) => bigint): Version {
  const mapped = new Map<string, Member>()
  for (const [name, { assignment, tallies }] of members) {
    const moved = Array.from(tallies, ([key, tally]) => {
      const steps = tally.steps.map(([stamp, amount]): Step => [map(stamp), amount])
      return [key, { ...tally, steps }] as const
    })
    mapped.set(name, {
      assignment: assignment && { ...assignment, stamp: map(assignment.stamp) },
      tallies: new Map(moved),
    })
  }
  const stamp = map(whole.stamp)
  const created = whole.created === whole.stamp || whole.created > stamp ? stamp : whole.created
  return { whole: { ...whole, stamp, created }, members: mapped }
}
