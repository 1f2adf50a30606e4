import { startClockAt } from '../clock.ts'
import { countingDirectory } from '../directory.ts'

// Copies the data of 0.8.0, and sets the clock for it. All tokens and passwords are made up, and protect nothing.

/** A few minutes after the data was made. Its mailed code, interval of events, pause and sessions expire. */
export const THEN_MS = Date.parse('2027-01-05T13:45Z')

export const tokenOf = (user: string) => `fake-token-of-${user}-for-0.8.0`

/** Resolves to a copy of an archive's folder. Until the test ends, `Date` runs on from `nowMs`. */
export function unpack(
  name: 'hall' | 'restored' | 'club' | 'meters' | 'depots',
  nowMs = THEN_MS,
): Promise<string> {
  startClockAt(nowMs)
  return countingDirectory(name, 'abd2df5e')
}
