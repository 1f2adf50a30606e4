import type { PendingWrite } from '../../writes.ts'
import type { OwnWrite, Version } from './version.ts'

// Nodes merge an entry field by field, so a version with a later timestamp may lack a write that another node has
// confirmed. A device with several nodes therefore remembers its last writes of each entry, and has the next node put
// them on top until they have arrived there.

const MAX_WRITES = 100
const MAX_CHARACTERS = 32 * 1024
const MAX_AGE_MS = 30 * 86_400_000

/** Returns the writes to remember of an entry, after `node` has confirmed one more. */
export function ownAfter(stored: Version | undefined, write: PendingWrite, node: string) {
  const { kind, stamp, data } = write
  // No other node has changes of an entry without the write that has created it.
  if (stored === undefined || (stored.created === stamp && !stored.own)) return undefined
  const before = stored.own ?? []
  if (before.some((each) => BigInt(each[1]) >= stamp)) return stored.own
  const own: OwnWrite = [kind, `${stamp}`, JSON.stringify(data ?? null), node]
  const all = kind === 'set' || kind === 'delete' ? [own] : [...before, own].slice(-MAX_WRITES)
  let room = MAX_CHARACTERS
  return all.slice(all.findLastIndex((each) => (room -= each[2].length) < 0) + 1)
}

/** Lists the remembered writes that a node is not known to have. */
export function unknownAt(node: string, stored: Version | undefined, nowMs: number): OwnWrite[] {
  const isRecent = (timestamp: string) => nowMs - Number(timestamp) / 1e6 < MAX_AGE_MS
  return stored?.own?.filter((each) => each[3] !== node && isRecent(each[1])) ?? []
}

/** Records that a node has the writes that it was asked about, apart from those at the places `lacks`. */
export function notedAt(
  node: string,
  stored: Version,
  asked: readonly OwnWrite[],
  lacks: readonly number[],
) {
  const arrived = new Set(asked.flatMap((each, at) => (lacks.includes(at) ? [] : each[1])))
  return stored.own?.map((each): OwnWrite =>
    arrived.has(each[1]) ? [each[0], each[1], each[2], node] : each,
  )
}
