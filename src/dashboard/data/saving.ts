import { compact } from '../json.ts'
import { encodePath, RequestError, type Session } from '../session.ts'
import { fieldsAt } from './fields.ts'
import {
  compare,
  jsonPatchOf,
  fieldAt,
  mergePatchOf,
  withCurrentCounts,
  withField,
} from './merge.ts'
import { conditionOn } from './restore.tsx'
import { entryAt, type VersionedEntry } from './watched.ts'

export const MERGE_PATCH = 'application/merge-patch+json'
const JSON_PATCH = 'application/json-patch+json'

/**
 * Saves an edit of an object as a patch. Writing the whole entry would drop the fields that a filter hides, and reset
 * all its counters.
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
 * Saves an edit as {@link saveChanges} does, but also if additions to counters arrive meanwhile.
 * @param edit.stocktakes the counters to set even if they have that value already
 * @throws RequestError
 */
export async function saveEdit(
  session: Session,
  path: string,
  { text, stocktakes }: { text: string; stocktakes: readonly (readonly string[])[] },
  over: VersionedEntry | null,
): Promise<unknown> {
  const [stored, after] = [compact(over?.data ?? 'null'), compact(text)]
  const isInBoth = (names: readonly string[]) => fieldAt(after, names) && fieldAt(stored, names)
  const before = without(stored, stocktakes.filter(isInBoth))
  try {
    return await saveChanges(session, path, text, over && { ...over, data: before })
  } catch (error) {
    if (!isOvertaken(error)) throw error
  }
  const counts = await countsChanged(session, path, stored)
  // The next addition would fail a version check again. So test only the edited fields, and no counter.
  const set = counts?.filter(
    (names) => isInBoth(names) && fieldAt(stored, names) !== fieldAt(after, names),
  )
  const body = set && jsonPatchOf(without(before, set), after, true)
  if (body === undefined) throw overtaken()
  const asked = { method: 'PATCH', headers: { 'content-type': JSON_PATCH }, body }
  return session.request(encodePath(path), asked).catch((error: unknown) => {
    throw isOvertaken(error) ? overtaken() : error
  })
}

/** Removes fields from the base of a patch, so that the patch sets them. */
function without(data: string, fields: readonly (readonly string[])[]): string {
  return fields.reduce((rest, names) => withField(rest, names, undefined), data)
}

/** Lists the counters of an entry if nothing else differs from `data`; else returns undefined. */
async function countsChanged(session: Session, path: string, data: string) {
  const entry = await entryAt(session, path)
  if (entry === null) return undefined
  const counts = (await fieldsAt(session, path)).counts.map(({ names }) => names)
  const { before } = withCurrentCounts({ before: data, theirs: entry.data, mine: data }, counts)
  return compare(before, entry.data, before).differences.length === 0 ? counts : undefined
}

function isOvertaken(error: unknown): boolean {
  return error instanceof RequestError && /PRECONDITION_FAILED|PATCH_TEST_FAILED/.test(error.code)
}

function overtaken(): RequestError {
  return new RequestError(
    'NOT_SAVED',
    0,
    'Somebody has just changed this entry. Look at their change, then save again.',
  )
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
