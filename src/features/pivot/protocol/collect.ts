import { type Entry, timestampOf } from '../../../core/entry.ts'
import { matches } from '../../../core/path.ts'
import { peerName } from './address.ts'
import {
  REQUEST_TIMEOUT_MS,
  type HttpClient,
  MAX_ANSWER_BYTES,
  MAX_LIST_BYTES,
  NOTIFY_TIMEOUT_MS,
} from './http.ts'
import type { PivotKey } from './keys.ts'
import type { Receipts } from './receipts.ts'
import {
  ANY_PATH,
  isForGo,
  isMissing,
  isSameWrite,
  type Listed,
  NAME_NOT_JSON,
  parseActivity,
  parseList,
  PIVOT_ROUTE,
} from './wire.ts'

const BATCH = 500

/**
 * Fetches a follower's entries under one path or glob, and merges them into this leader. This rescues the writes of a
 * Go follower: it never retries a failed push, and its next pull would delete the unsent entry.
 * @returns true if the follower lacks one of the leader's writes or deletes
 */
export async function collectFrom(
  { http }: { readonly http: HttpClient },
  address: string,
  key: PivotKey,
): Promise<boolean> {
  const entries = (await listOf(http, address, key))?.entries ?? new Map<string, Entry>()
  const outdated = await mergeEntries(key, [...entries.values()], peerName(address))
  for (const lost of outdated) {
    // A Go node accepts only later timestamps, so the winner of a tie is written again.
    const tied = (shown?: Entry) =>
      shown && timestampOf(shown) === timestampOf(lost) ? shown.data : undefined
    if (tied(await key.store.read(lost.path)) === undefined) continue
    await key.store.write([{ path: lost.path, restated: true, decide: tied }])
  }
  if (outdated.length > 0) return true
  const listing = await key.store.list(key.path)
  return listing.entries.filter(isForGo).some((entry) => {
    const theirs = entries.get(entry.path)
    return theirs === undefined || timestampOf(theirs) < timestampOf(entry)
  })
}

/**
 * Fetches a follower's entries under one path or glob; undefined if it refuses.
 * @param query appended to the URL
 */
async function listOf(
  http: HttpClient,
  address: string,
  key: PivotKey,
  query = '',
): Promise<Listed | undefined> {
  const answer = await http.request({
    method: 'GET',
    url: `http://${address}${PIVOT_ROUTE}/pivot/${key.path}${query}`,
    timeoutMs: REQUEST_TIMEOUT_MS,
    maxBytes: MAX_LIST_BYTES,
  })
  if (answer.status === 200) return parseList(key.isGlob ? answer.body : `[${answer.body}]`, key)
  return !key.isGlob && isMissing(answer) ? { entries: new Map(), refused: 0 } : undefined
}

/**
 * Reads which of the awaited versions under `key` a follower has. Its answer to a notification proves nothing, since a
 * Go node also answers 200 if its pull failed.
 * @returns true if it lacks none
 */
export async function confirmAt(
  { http, receipts }: { readonly http: HttpClient; readonly receipts: Receipts },
  address: string,
  key: PivotKey,
): Promise<boolean> {
  const paths = receipts.paths.filter((path) => matches(key.path, path))
  if (paths.length === 0) return true
  // Read first, so that later writes don't make the follower seem behind.
  const wanted = await Promise.all(paths.map((path) => key.store.placed(path)))
  const listed = await listOf(http, address, key, `?${ANY_PATH}&${NAME_NOT_JSON}`)
  if (listed === undefined) return false
  const stored = wanted.filter((own) => own !== undefined && holds(listed, own.entry))
  for (const own of stored) receipts.note(peerName(address), own!.entry.path, own!.seq)
  receipts.announce(peerName(address))
  return stored.length === wanted.length
}

/** True if a peer's list has the version `own`, or a later one. */
function holds({ entries, unsendable }: Listed, own: Entry): boolean {
  const theirs = entries.get(own.path)
  if (theirs === undefined) return own.data === null && !unsendable?.has(own.path)
  return timestampOf(theirs) > timestampOf(own) || isSameWrite(theirs, own)
}

/**
 * Asks a follower when its data under a replicated path or glob last changed. Used for followers that run the legacy Go
 * server. Such a follower pulls changes only if its leader reports a later time than its own.
 */
export async function activityOf(
  http: HttpClient,
  address: string,
  key: PivotKey,
): Promise<bigint> {
  const { status, body } = await poll(http, address, key)
  return status === 200 ? parseActivity(body).lastEntry : 0n
}

/** True unless a follower refuses a poll of the key, as it does for one that it does not share. */
export async function sharesKey(
  http: HttpClient,
  address: string,
  key: PivotKey,
): Promise<boolean> {
  const { status } = await poll(http, address, key)
  return status < 400 || status >= 500
}

function poll(http: HttpClient, address: string, { base }: PivotKey) {
  const url = `http://${address}${PIVOT_ROUTE}/activity/${base}`
  return http.request({
    method: 'GET',
    url,
    timeoutMs: NOTIFY_TIMEOUT_MS,
    maxBytes: MAX_ANSWER_BYTES,
  })
}

/**
 * Merges a peer's entries, and returns those that lost to local versions. An entry older than the last purged tombstone
 * could undo a delete, so it is quarantined until an operator decides.
 */
export async function mergeEntries(
  { store }: PivotKey,
  entries: readonly Entry[],
  from: string,
): Promise<Entry[]> {
  const lost: Entry[] = []
  for (let at = 0; at < entries.length; at += BATCH) {
    const newer: Entry[] = []
    const ties: Entry[] = []
    for (const entry of entries.slice(at, at + BATCH)) {
      const stored = await store.newest(entry.path)
      if (stored !== undefined && isSameWrite(stored, entry)) continue
      if (stored !== undefined && timestampOf(stored) > timestampOf(entry)) {
        lost.push(entry)
        continue
      }
      newer.push(entry)
      if (stored !== undefined && timestampOf(stored) === timestampOf(entry)) ties.push(entry)
    }
    if (newer.length > 0)
      await store.merge(newer, { peer: from, repair: true, doubted: pathsOf(newer) })
    for (const entry of ties) {
      const stored = await store.newest(entry.path)
      if (stored === undefined || !isSameWrite(stored, entry)) lost.push(entry)
    }
  }
  return lost
}

function pathsOf(entries: readonly Entry[]): Set<string> {
  return new Set(entries.map(({ path }) => path))
}
