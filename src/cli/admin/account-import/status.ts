import { excerpt } from '../../../core/errors/excerpt.ts'
import { BANS, type Columns, simplify } from './columns.ts'
import { FieldFault } from './faults.ts'
import type { Fields } from './records.ts'
import { isZeroTime, parseBoolean, parseFlag, parseTime } from './values.ts'

/**
 * True if any of the fields is true, or has the time at which it became so.
 * @throws FieldFault
 */
export function isAnySet(fields: Fields, names: readonly string[]): boolean {
  const flags = names.map((name) => {
    const text = fields.get(name)
    const flag = text === undefined ? false : parseFlag(text)
    if (flag === undefined) throw unreadable(name, 'is neither true, false nor a time')
    return flag
  })
  return flags.includes(true)
}

/**
 * True if the other system does not let the user sign in now.
 * @throws FieldFault
 */
export function isSuspended(fields: Fields, columns: Columns): boolean {
  const isInactive = columns.active.map((name) => {
    const isActive = parseBoolean(fields.get(name) ?? '')
    if (isActive === undefined) throw unreadable(name, 'is neither true nor false')
    return !isActive
  })
  return [...isInactive, ...BANS.map((word) => isBanned(fields, columns, word))].includes(true)
}

/** Reads the fields of one kind of ban, such as `locked_at` and `locked_until`. An end lifts only its own kind. */
function isBanned(fields: Fields, columns: Columns, word: string): boolean {
  const isOwn = (name: string) => simplify(name).replace(/^is/, '').startsWith(word)
  const flags = columns.banned.filter(isOwn)
  const isSet = isAnySet(fields, flags)
  const ends = readEnds(fields, columns.bannedUntil.filter(isOwn))
  // Better Auth's `banExpires` means nothing if `banned` is false.
  if (word === 'banned' && (isSet || flags.length === 0))
    ends.push(...readEnds(fields, columns.banExpires))
  return ends.length === 0 ? isSet : Math.max(...ends) > Date.now()
}

function readEnds(fields: Fields, names: readonly string[]): number[] {
  return names.flatMap((name) => {
    const text = fields.get(name)
    if (text === undefined || parseBoolean(text) === false || isZeroTime(text)) return []
    const time = parseTime(text)
    if (time === undefined) throw unreadable(name, 'is no time such as 2026-01-31 14:30:00')
    return [time]
  })
}

function unreadable(name: string, why: string): Error {
  const field = `'${excerpt(name)}'`
  return new FieldFault(`its ${field} ${why}; correct it, or pass --ignore ${field}`)
}
