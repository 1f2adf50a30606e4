import { compare } from '../../entry.ts'
import type { Step } from './tally.ts'
import type { PlainVersion } from './version.ts'
import { lastWrite, type Member, type Stamped } from './writes.ts'

/**
 * Corrects the timestamps in an entry's version after a clock error. Preserves their order, so the entry's data does
 * not change.
 * @param floor only timestamps above `floor` are corrected, and they stay above it
 * @param right the correct time of the version's newest write
 */
export function restampedVersion(
  version: PlainVersion,
  floor: bigint,
  right: bigint,
): PlainVersion {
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

function mapStamps(version: PlainVersion, map: (stamp: bigint) => bigint): PlainVersion {
  const { whole, ledger, object } = version
  const moved = <T extends Pick<Stamped, 'stamp'>>(write: T): T => ({
    ...write,
    stamp: map(write.stamp),
  })
  const members = new Map<string, Member>()
  for (const [key, { assignment, added, doubted }] of version.members)
    members.set(key, {
      assignment: assignment && moved(assignment),
      added: added && moved(added),
      doubted: doubted && map(doubted),
    })
  const tallies = ledger.tallies.map((tally) => {
    return { ...tally, steps: tally.steps.map(([stamp, amount]): Step => [map(stamp), amount]) }
  })
  const rows = ledger.rows.map(moved)
  const stamp = map(whole.stamp)
  const created = whole.created === whole.stamp || whole.created > stamp ? stamp : whole.created
  return {
    whole: { ...whole, stamp, created },
    members,
    ledger: { ...ledger, tallies, rows },
    object,
  }
}
