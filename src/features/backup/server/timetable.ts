import { skerryError } from '../../../core/errors.ts'
import { durationMs } from '../../../server/options/duration.ts'
import { type BackupOptions, DEFAULT_EVERY } from './table.ts'

/** Returns the time at which the backup after one of this time is due, in Unix milliseconds. */
export type Timetable = (lastMs: number) => number

const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)$/

/** @throws SKERRY_OPTION_INVALID */
export async function createTimetable({ every, at, timeZone }: BackupOptions): Promise<Timetable> {
  if (at === undefined) {
    const everyMs = durationMs(every ?? DEFAULT_EVERY)
    return (lastMs) => lastMs + everyMs
  }
  const { Cron } = await import('croner')
  const options = { mode: '5-part', ...(timeZone && { timezone: timeZone }) } as const
  if (!Cron.validate('0 0 * * *', options).valid)
    throw skerryError(
      'OPTION_INVALID',
      'backup.timeZone',
      timeZone,
      'use a name such as Europe/Oslo',
    )
  const pattern = at.replace(TIME_OF_DAY, '$2 $1 * * *')
  // With a colon, it would be read as one date.
  const isValid = !pattern.includes(':') && Cron.validate(pattern, options).valid
  const cron = isValid ? new Cron(pattern, options) : undefined
  if (!cron?.nextRun()) {
    const why = "use a time such as 03:00, or a cron pattern of five fields such as '0 3 * * MON'"
    throw skerryError('OPTION_INVALID', 'backup.at', at, why)
  }
  return (lastMs) => cron.nextRun(new Date(lastMs))!.getTime()
}

/** Measures the longer of the two intervals after a backup. The first is short if that backup was taken off schedule. */
export function measureInterval(timetable: Timetable, lastMs: number): number {
  const nextMs = timetable(lastMs)
  return Math.max(nextMs - lastMs, timetable(nextMs) - nextMs)
}
