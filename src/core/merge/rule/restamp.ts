import { compare } from '../../entry.ts'
import type { Step } from './tally.ts'
import type { PlainVersion } from './version.ts'
import { lastWrite, type Field, type Timestamped } from './writes.ts'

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
  mapTimestamps(version, (timestamp) => {
    if (timestamp > floor) wrong.add(timestamp)
    return timestamp
  })
  const corrected = new Map<bigint, bigint>()
  let last = floor
  for (const timestamp of [...wrong].sort(compare)) {
    // A timestamp that the shift would push below the floor dates from before the clock went wrong.
    const likely = timestamp + shift <= floor && timestamp <= right ? timestamp : timestamp + shift
    last = likely > last ? likely : last + 1n
    corrected.set(timestamp, last)
  }
  return mapTimestamps(version, (timestamp) => corrected.get(timestamp) ?? timestamp)
}

function mapTimestamps(version: PlainVersion, map: (timestamp: bigint) => bigint): PlainVersion {
  const { whole, ledger, object } = version
  const moved = <T extends Pick<Timestamped, 'stamp'>>(write: T): T => ({
    ...write,
    stamp: map(write.stamp),
  })
  const fields = new Map<string, Field>()
  for (const [key, { assignment, added, doubted }] of version.fields)
    fields.set(key, {
      assignment: assignment && moved(assignment),
      added: added && moved(added),
      doubted: doubted && map(doubted),
    })
  const tallies = ledger.tallies.map((tally) => {
    return {
      ...tally,
      steps: tally.steps.map(([timestamp, amount]): Step => [map(timestamp), amount]),
    }
  })
  const rows = ledger.rows.map(moved)
  const stamp = map(whole.stamp)
  const created = whole.created === whole.stamp || whole.created > stamp ? stamp : whole.created
  return {
    whole: { ...whole, stamp, created },
    fields,
    ledger: { ...ledger, tallies, rows },
    object,
  }
}
