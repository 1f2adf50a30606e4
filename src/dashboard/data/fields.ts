import { useEffect, useState } from 'preact/hooks'
import type { Count } from '../../features/dashboard/count.ts'
import { useLoaded } from '../poll.ts'
import type { Session } from '../session.ts'
import { fieldAt, includesNames } from './merge.ts'
import type { Schema } from './schema.ts'
import type { VersionedEntry } from './watched.ts'

/** The answer of `GET /?api=members`. */
export interface EntryFields {
  readonly counts: readonly Count[]
  readonly schema?: Schema
}

const UNDESCRIBED: EntryFields = { counts: [] }

export function fieldsAt(session: Session, path: string): Promise<EntryFields> {
  return session.json<EntryFields>(`?api=members&path=${encodeURIComponent(path)}`)
}

/** Lists the counters whose values differ between two JSON texts without white space. */
export function listChangedCounters({ counts }: EntryFields, before: string, after: string) {
  return counts
    .map(({ names }) => names)
    .filter((names) => fieldAt(before, names) !== fieldAt(after, names))
}

/**
 * Adds the counters of an edit's start that the node no longer lists. A write of the whole entry has reset those, and
 * left plain numbers.
 */
export function withReplacedCounters(
  members: EntryFields,
  counters: readonly (readonly string[])[],
  entry: VersionedEntry | null,
): EntryFields {
  const listed = members.counts.map(({ names }) => names)
  const replaced = counters.filter((names) => !includesNames(listed, names))
  if (entry === null || replaced.length === 0) return members
  const reset = { assigned: String(findLastWrite(entry)), isBelowZero: false, isInDoubt: false }
  return {
    ...members,
    counts: [...members.counts, ...replaced.map((names) => ({ names, ...reset }))],
  }
}

function findLastWrite({ created, updated }: VersionedEntry): bigint {
  return updated > created ? updated : created
}

/**
 * Splits the counters into those that both sides have reset since a version, and those that need no question. The
 * values can't tell: a reset may confirm a value, and additions may bring it back.
 * @param stocktakes the counters that the user resets
 */
export function splitCounters(
  since: VersionedEntry,
  { counts }: EntryFields,
  stocktakes: readonly (readonly string[])[],
) {
  const timestamp = findLastWrite(since)
  const isContested = ({ names, assigned }: Count) =>
    BigInt(assigned) > timestamp && includesNames(stocktakes, names)
  return {
    contested: counts.filter(isContested).map(({ names }) => names),
    uncontested: counts.filter((count) => !isContested(count)).map(({ names }) => names),
  }
}

/**
 * Loads the counters and the schema of a path; undefined until the node has answered. If it refuses, as for a path that
 * is half typed, the form does without them: the node checks each write anyway.
 * @param path empty to load nothing
 * @param version loads again when this changes
 */
export function useFields(
  session: Session,
  path: string,
  version?: string,
): EntryFields | undefined {
  const [asked, setAsked] = useState(version)
  const { value, error } = useLoaded(async () => {
    const isPath = path !== '' && !path.endsWith('/')
    return { asked, members: isPath ? await fieldsAt(session, path) : undefined }
  }, [session, path, asked])
  // A new load discards the running one. Wait for that one, or no load would finish while the entry keeps changing.
  const isIdle = error !== undefined || (value !== undefined && value.asked === asked)
  useEffect(() => void (isIdle && setAsked(version)), [isIdle, version])
  return value?.members ?? (error && UNDESCRIBED)
}
