import { startClockAt } from '../clock.ts'
import { countingDirectory } from '../directory.ts'

// Copies the data of 0.7.0, and sets the clock for it. All tokens and passwords are made up, and protect nothing.

/** A few minutes after the data was made. Its links, sessions, invitations and intervals of events expire. */
export const THEN_MS = Date.parse('2027-01-04T04:10Z')

export const tokenOf = (user: string, serial = 1) => `fake-token-${serial}-of-${user}`

/** Resolves to a copy of an archive's folder. Until the test ends, `Date` runs on from `nowMs`. */
export function unpacked(name: 'trips' | 'shop' | 'meters', nowMs = THEN_MS): Promise<string> {
  startClockAt(nowMs)
  return countingDirectory(name, 'c3c8d1a7')
}
