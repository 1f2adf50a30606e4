import { type Entry, isTombstone, timestampOf } from '../core/entry.ts'

/** Formats a version for a message. */
export function say(entry: Entry | undefined): string {
  if (entry === undefined) return 'nothing'
  const timestamp = `${timestampOf(entry)} by ${entry.origin}`
  return isTombstone(entry)
    ? `tombstone ${entry.path} at ${timestamp}`
    : `${entry.path}=${entry.data} at ${timestamp}`
}
