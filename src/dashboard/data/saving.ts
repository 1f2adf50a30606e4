import { compact } from '../json.ts'
import {
  encodePath,
  entryChanged,
  isDenied,
  isTransient,
  RequestError,
  requestErrorOf,
  type Session,
} from '../session.ts'
import {
  type EntryFields,
  fieldsAt,
  listChangedCounters,
  splitCounters,
  withReplacedCounters,
} from './fields.ts'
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

/** A version that no entry has. */
const NO_VERSION = '0'.repeat(24)

type Sender = Pick<Session, 'request'>

/**
 * Saves an edit of an object as a patch. Writing the whole entry would drop the fields that a filter hides, and reset
 * all its counters.
 * @throws RequestError
 */
export async function saveChanges(
  session: Sender,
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

export interface Edit {
  readonly text: string
  /** The counters to set even if they have that value already. */
  readonly stocktakes: readonly (readonly string[])[]
  /** The counters of the entry when the edit began. */
  readonly counters: readonly (readonly string[])[]
  /** The latest version whose values the user has knowingly replaced. */
  readonly seen: VersionedEntry | null
  /** A fresh idempotency key, by which {@link wasSaved} can ask for the edit. */
  readonly key: string
}

/**
 * Saves an edit as {@link saveChanges} does, but also if additions to counters arrive meanwhile.
 * @throws RequestError
 */
export async function saveEdit(
  session: Session,
  path: string,
  { text, stocktakes, counters, seen, key }: Edit,
  over: VersionedEntry | null,
): Promise<unknown> {
  const [stored, after] = [compact(over?.data ?? 'null'), compact(text)]
  const isInBoth = (names: readonly string[]) => fieldAt(after, names) && fieldAt(stored, names)
  const before = without(stored, stocktakes.filter(isInBoth))
  const loadMembers = async (entry: VersionedEntry) =>
    withReplacedCounters(await fieldsAt(session, path), counters, entry)
  // The editor learns of a new version before it learns whether that has reset a counter.
  if (seen && over && seen.version !== over.version) {
    const members = await loadMembers(over)
    assertUncontested(seen, over, members, listChangedCounters(members, before, after))
  }
  const sender = withIdempotencyKey(session, key)
  try {
    return await saveChanges(sender, path, text, over && { ...over, data: before })
  } catch (error) {
    if (over === null || !isOvertaken(error)) throw error
  }
  const entry = await entryAt(session, path)
  if (entry === null) throw entryChanged()
  const members = await loadMembers(entry)
  const edited = listChangedCounters(members, before, after)
  assertUncontested(over, entry, members, edited)
  // The next addition would fail a version check again. So test only the edited fields, and no counter.
  const body = jsonPatchOf(without(before, edited.filter(isInBoth)), after, true)
  if (body === undefined) throw entryChanged()
  const asked = { method: 'PATCH', headers: { 'content-type': JSON_PATCH }, body }
  return sender.request(encodePath(path), asked).catch((error: unknown) => {
    throw isOvertaken(error) ? entryChanged() : error
  })
}

/**
 * Asks whether an edit was stored, after its answer was lost. The stored values can't tell, since others may have
 * changed them again. This sends a patch that can't succeed: the node checks its key before its version.
 * @throws RequestError if the node gives no answer, or refuses the user
 */
export async function wasSaved(session: Session, path: string, key: string): Promise<boolean> {
  const probe = { type: MERGE_PATCH, body: '{}', version: NO_VERSION }
  try {
    await patch(withIdempotencyKey(session, key), path, probe)
    return false
  } catch (thrown) {
    const error = requestErrorOf(thrown)
    if (isTransient(error) || isDenied(error)) throw error
    return error.code === 'SKERRY_IDEMPOTENCY_KEY_REUSED'
  }
}

function withIdempotencyKey(session: Sender, key: string): Sender {
  return {
    request(path, init) {
      const headers = new Headers(init?.headers)
      headers.set('idempotency-key', key)
      return session.request(path, { ...init, headers })
    },
  }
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
  const { contested, uncontested } = splitCounters(earlier, members, stocktakes)
  const { before } = withCurrentCounts(texts, uncontested)
  if (contested.length > 0 || compare(before, later.data, before).differences.length > 0)
    throw entryChanged()
}

function isOvertaken(error: unknown): boolean {
  return error instanceof RequestError && /PRECONDITION_FAILED|PATCH_TEST_FAILED/.test(error.code)
}

/**
 * Patches an entry if it still has that version.
 * @throws RequestError
 */
export function patch(
  session: Sender,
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
  session: Sender,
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

function post(session: Sender, path: string, text: string, headers: Record<string, string>) {
  return session.request(encodePath(path), {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: compact(text),
  })
}

/** Creates an id in the form of a node's indexes: the time in nanoseconds, then eight random digits. */
export function createId(): string {
  const time = BigInt(Date.now()) * 1_000_000n
  const [random] = crypto.getRandomValues(new Uint32Array(1))
  return time.toString(16).padStart(16, '0') + random!.toString(16).padStart(8, '0')
}
