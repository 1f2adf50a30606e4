import { type Entry, stampOf } from '../../core/entry.ts'
import { peerName } from './address.ts'
import {
  EXCHANGE_LIMIT_MS,
  type HttpClient,
  MAX_ANSWER_BYTES,
  MAX_LIST_BYTES,
  TRIGGER_LIMIT_MS,
} from './http.ts'
import type { PivotKey } from './keys.ts'
import { isForGo, isSameWrite, parseActivity, parseList, PIVOT_ROUTE } from './wire.ts'

/** Entries merged at once. */
const BATCH = 500

/**
 * Takes over what a Go node has of a key and this leader lacks. A Go node doesn't send again what failed to go out, and
 * deletes it when it next fetches; so its leader fetches first. What the node lacks deletes nothing here.
 * What it offers competes with tombstones as any other version does.
 * @returns true if the node lacks a write or a delete
 */
export async function collectFrom(
  http: HttpClient,
  address: string,
  key: PivotKey,
): Promise<boolean> {
  const { status, body } = await http.request({
    method: 'GET',
    url: `http://${address}${PIVOT_ROUTE}/pivot/${key.path}`,
    timeoutMs: EXCHANGE_LIMIT_MS,
    maxBytes: MAX_LIST_BYTES,
  })
  // A single entry that is not there is a 500.
  const text = status !== 200 ? '[]' : key.isGlob ? body : `[${body}]`
  const { entries } = parseList(text, key)
  const outdated = await mergeNews(key, [...entries.values()], peerName(address))
  for (const lost of outdated) {
    // A Go node takes only later times, so the winner of a tie needs one.
    const tied = (shown?: Entry) =>
      shown && stampOf(shown) === stampOf(lost) ? shown.data : undefined
    if (tied(await key.store.read(lost.path)) === undefined) continue
    await key.store.write([{ path: lost.path, restated: true, decide: tied }])
  }
  if (outdated.length > 0) return true
  const listing = await key.store.list(key.path)
  return listing.entries.filter(isForGo).some((entry) => {
    const theirs = entries.get(entry.path)
    return theirs === undefined || stampOf(theirs) < stampOf(entry)
  })
}

/** The `lastEntry` of a Go node: it fetches a key only from a leader that tells a later one. */
export async function activityOf(
  http: HttpClient,
  address: string,
  { base }: PivotKey,
): Promise<bigint> {
  const url = `http://${address}${PIVOT_ROUTE}/activity/${base}`
  const asked = { method: 'GET', url, timeoutMs: TRIGGER_LIMIT_MS } as const
  const { status, body } = await http.request({ ...asked, maxBytes: MAX_ANSWER_BYTES })
  return status === 200 ? parseActivity(body).lastEntry : 0n
}

/**
 * Merges what is not yet held; resolves to the entries that lost against what is held. What may be from before a
 * delete that is forgotten here is withheld: a peer of this protocol never says which deletes it has seen.
 */
export async function mergeNews(
  { store }: PivotKey,
  entries: readonly Entry[],
  from: string,
): Promise<Entry[]> {
  const lost: Entry[] = []
  for (let at = 0; at < entries.length; at += BATCH) {
    const news: Entry[] = []
    const ties: Entry[] = []
    for (const entry of entries.slice(at, at + BATCH)) {
      const held = await store.newest(entry.path)
      if (held !== undefined && isSameWrite(held, entry)) continue
      if (held !== undefined && stampOf(held) > stampOf(entry)) {
        lost.push(entry)
        continue
      }
      news.push(entry)
      if (held !== undefined && stampOf(held) === stampOf(entry)) ties.push(entry)
    }
    if (news.length > 0)
      await store.merge(news, { peer: from, repair: true, doubted: pathsOf(news) })
    for (const entry of ties) {
      const held = await store.newest(entry.path)
      if (held === undefined || !isSameWrite(held, entry)) lost.push(entry)
    }
  }
  return lost
}

/** The paths of the entries: each of them may undo a delete. */
function pathsOf(entries: readonly Entry[]): Set<string> {
  return new Set(entries.map(({ path }) => path))
}
