// The days of a booking are those of its company. Only the node calls this, since some browsers lack `Temporal`.
const TIME_ZONES: Record<string, string> = { north: 'Europe/Oslo', south: 'Europe/Athens' }

const getTimeZone = (company: string) => TIME_ZONES[company] ?? 'UTC'

/** Returns a company's date as YYYY-MM-DD, at a time in milliseconds. */
export function getDay(company: string, time: number): string {
  const local = Temporal.Instant.fromEpochMilliseconds(time).toZonedDateTimeISO(
    getTimeZone(company),
  )
  return local.toPlainDate().toString()
}

/** Returns 9:00 on the day before a booking, in milliseconds. */
export function getReminderTime(company: string, firstDay: string): number {
  const dayBefore = Temporal.PlainDate.from(firstDay).subtract({ days: 1 })
  const timeZone = getTimeZone(company)
  return dayBefore.toZonedDateTime({ timeZone, plainTime: '09:00' }).epochMilliseconds
}
