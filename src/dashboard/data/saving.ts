import { compact } from '../json.ts'
import { encodePath, entryChanged, RequestError, type Session } from '../session.ts'
import { type EntryFields, fieldsAt, listUncontestedCounters } from './fields.ts'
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

interface Edit {
  readonly text: string
  /** The counters to set even if they have that value already. */
  readonly stocktakes: readonly (readonly string[])[]
  /** The latest version whose values the user has knowingly replaced. */
  readonly seen: VersionedEntry | null
}

/**
 * Saves an edit as {@link saveChanges} does, but also if additions to counters arrive meanwhile.
 * @throws RequestError
 */
export async function saveEdit(
  session: Session,
  path: string,
  { text, stocktakes, seen }: Edit,
  over: VersionedEntry | null,
): Promise<unknown> {
  // The editor learns of a new version before it learns whether that has reset a counter.
  if (stocktakes.length > 0 && seen && over && seen.version !== over.version) {
    assertUncontested(seen, over, await fieldsAt(session, path), stocktakes)
  }
  const [stored, after] = [compact(over?.data ?? 'null'), compact(text)]
  const isInBoth = (names: readonly string[]) => fieldAt(after, names) && fieldAt(stored, names)
  const before = without(stored, stocktakes.filter(isInBoth))
  try {
    return await saveChanges(session, path, text, over && { ...over, data: before })
  } catch (error) {
    if (over === null || !isOvertaken(error)) throw error
  }
  const entry = await entryAt(session, path)
  if (entry === null) throw entryChanged()
  const members = await fieldsAt(session, path)
  const edited = members.counts
    .map(({ names }) => names)
    .filter((names) => fieldAt(before, names) !== fieldAt(after, names))
  assertUncontested(over, entry, members, edited)
  // The next addition would fail a version check again. So test only the edited fields, and no counter.
  const body = jsonPatchOf(without(before, edited.filter(isInBoth)), after, true)
  if (body === undefined) throw entryChanged()
  const asked = { method: 'PATCH', headers: { 'content-type': JSON_PATCH }, body }
  return session.request(encodePath(path), asked).catch((error: unknown) => {
    throw isOvertaken(error) ? entryChanged() : error
  })
}

/** Removes fields from the base of a patch, so that the patch sets them. */
function without(data: string, fields: readonly (readonly string[])[]): string {
  return fields.reduce((rest, names) => withField(rest, names, undefined), data)
}

/**
 * Checks that two versions of an entry differ only in counters, and in the user's `stocktakes` only by additions.
 * @throws RequestError
 */
function assertUncontested(
  earlier: VersionedEntry,
  later: VersionedEntry,
  members: EntryFields,
  stocktakes: Edit['stocktakes'],
): void {
  const texts = { before: earlier.data, theirs: later.data, mine: earlier.data }
  const { before } = withCurrentCounts(texts, listUncontestedCounters(earlier, members, stocktakes))
  if (compare(before, later.data, before).differences.length > 0) throw entryChanged()
}

function isOvertaken(error: unknown): boolean {
  return error instanceof RequestError && /PRECONDITION_FAILED|PATCH_TEST_FAILED/.test(error.code)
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
 * Writes compact JSON to a path.
 * @param version the version that the path must still have; undefined if it must be empty
 * @throws RequestError
 */
export function write(
  session: Session,
  path: string,
  text: string,
  version?: string,
): Promise<Response> {
  return post(session, path, text, conditionOn(version))
}

/**
 * Creates an entry once, however often it is called with the same `id`. For a glob such as `users/*`, that is also the
 * entry's index, since the node's own index for an idempotency key would not sort by time.
 * @returns the entry's path
 * @throws RequestError
 */
export async function create(
  session: Session,
  path: string,
  text: string,
  id: string,
): Promise<string> {
  const target = path.replace(/(^|\/)\*$/, `$1${id}`)
  // Only an earlier try can have taken the path of a push.
  const condition = target === path ? conditionOn(undefined) : {}
  await post(session, target, text, { ...condition, 'idempotency-key': id })
  return target
}

function post(session: Session, path: string, text: string, headers: Record<string, string>) {
  return session.request(encodePath(path), {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: compact(text),
  })
}
