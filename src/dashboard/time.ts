import { spanOf } from '../core/fleet/format.ts'

export function momentMs(milliseconds: number): string {
  const date = new Date(milliseconds)
  if (Number.isNaN(date.getTime())) return `${milliseconds} ms`
  const two = (value: number): string => String(value).padStart(2, '0')
  const day = `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())}`
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':')
  return `${day} ${time}.${String(date.getMilliseconds()).padStart(3, '0')}`
}

/** Formats a time as `13:52` if it is today, else as `3 Dec`, with the year if that differs. */
export function shortMoment(milliseconds: number): string {
  const date = new Date(milliseconds)
  const now = new Date()
  if (date.toDateString() === now.toDateString()) return timeOfDay(milliseconds)
  const year = date.getFullYear() === now.getFullYear() ? {} : { year: 'numeric' as const }
  return date.toLocaleDateString('en-GB', { day: 'numeric', month: 'short', ...year })
}

/** Formats a time as `13:52` if it is today, else as `3 Dec 13:52`. */
export function dayAndTime(milliseconds: number): string {
  const [day, time] = [shortMoment(milliseconds), timeOfDay(milliseconds)]
  return day === time ? time : `${day} ${time}`
}

/** Formats a time as `13:52`. */
export function timeOfDay(milliseconds: number): string {
  return clockTime(milliseconds).slice(0, 5)
}

/** Formats a time as `13:52:07`. */
export function clockTime(milliseconds: number): string {
  return new Date(milliseconds).toLocaleTimeString('en-GB')
}

export function ago(ms: number): string {
  return ms < 60_000 ? 'just now' : `${spanOf(ms, 1)} ago`
}
