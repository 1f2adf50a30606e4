import { compact } from '../json.ts'
import { encodePath, type Session } from '../session.ts'
import { jsonPatchOf, mergePatchOf } from './merge.ts'
import { conditionOn } from './restore.tsx'
import type { VersionedEntry } from './watched.ts'

export const MERGE_PATCH = 'application/merge-patch+json'
const JSON_PATCH = 'application/json-patch+json'

/**
 * Saves an edit of an object as a patch. Writing the whole entry would drop the members that a filter hides, and be a
 * stocktake of all its counts.
 * @throws RequestError
 */
export async function saveChanges(
  session: Session,
  path: string,
  text: string,
  over: Pick<VersionedEntry, 'data' | 'version'> | null,
): Promise<unknown> {
  if (over === null) return write(session, path, text)
  const [before, after, { version }] = [compact(over.data), compact(text), over]
  const merging = mergePatchOf(before, after)
  const body = merging ?? jsonPatchOf(before, after)
  if (body === undefined) return write(session, path, text, version)
  return patch(session, path, { type: merging ? MERGE_PATCH : JSON_PATCH, body, version })
}

/**
 * Patches an entry if it still has that version.
 * @throws RequestError
 */
export function patch(
  session: Session,
  path: string,
  { type, body, version }: Record<'type' | 'body' | 'version', string>,
): Promise<Response> {
  const headers = { 'content-type': type, ...conditionOn(version) }
  return session.request(encodePath(path), { method: 'PATCH', headers, body })
}

/**
 * Writes compact JSON to a path. For a glob such as `users/*`, the node creates a new path.
 * @param version the version that the path must still have; undefined if it must be empty
 * @returns the last segment of the entry's path
 * @throws RequestError
 */
export async function write(
  session: Session,
  path: string,
  text: string,
  version?: string,
): Promise<string> {
  const response = await session.request(encodePath(path), {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...conditionOn(version) },
    body: compact(text),
  })
  return ((await response.json()) as { index: string }).index
}
