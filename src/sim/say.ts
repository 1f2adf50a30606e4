import { type Entry, isTombstone, stampOf } from '../core/entry.ts'

/** Formats a version for a message. */
export function say(entry: Entry | undefined): string {
  if (entry === undefined) return 'nothing'
  const stamp = `${stampOf(entry)} by ${entry.origin}`
  return isTombstone(entry)
    ? `tombstone ${entry.path} at ${stamp}`
    : `${entry.path}=${entry.data} at ${stamp}`
}
