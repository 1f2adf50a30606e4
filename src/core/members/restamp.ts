import { compare } from '../entry.ts'
import { ledgerIn, pagesOf } from './encoding/pages.ts'
import type { Step } from './rule/tally.ts'
import { lastWrite, type Member, type Stamped, type Version } from './version.ts'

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

function mapStamps(version: Version, map: (stamp: bigint) => bigint): Version {
  const { whole, object } = version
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
  const ledger = ledgerIn(version.pages)
  const tallies = ledger.tallies.map((tally) => {
    return { ...tally, steps: tally.steps.map(([stamp, amount]): Step => [map(stamp), amount]) }
  })
  const pages = pagesOf({ ...ledger, tallies, rows: ledger.rows.map(moved) })
  const stamp = map(whole.stamp)
  const created = whole.created === whole.stamp || whole.created > stamp ? stamp : whole.created
  return { whole: { ...whole, stamp, created }, members, pages, object }
}
