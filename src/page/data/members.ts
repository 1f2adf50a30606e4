import type { Count } from '../../features/dashboard/count.ts'
import { useLoaded } from '../poll.ts'
import type { Session } from '../session.ts'
import type { Schema } from './schema.ts'

/** The answer of `GET /?api=members`. */
export interface EntryMembers {
  readonly counts: readonly Count[]
  readonly schema?: Schema
}

const UNDESCRIBED: EntryMembers = { counts: [] }

/**
 * Loads the counts and the schema of a path; undefined until the node has answered. If it refuses, as for a path that
 * is half typed, the form does without them: the node checks each write anyway.
 * @param path empty to load nothing
 * @param version loads again when this changes
 */
export function useMembers(
  session: Session,
  path: string,
  version?: string,
): EntryMembers | undefined {
  const { value, error } = useLoaded(async () => {
    if (path === '' || path.endsWith('/')) return undefined
    return session.json<EntryMembers>(`?api=members&path=${encodeURIComponent(path)}`)
  }, [session, path, version])
  return value ?? (error && UNDESCRIBED)
}
