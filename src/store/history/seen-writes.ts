import { type Entry, timestampOf } from '../../core/entry.ts'
import { isMergedOrigin } from '../../core/merge/merge.ts'

// Detects losing versions that this node has received before. A node's timestamps only rise, so the newest covers all
// its earlier writes. Writes of pivot peers have no origin, and are remembered individually.

export type Seen = readonly [origin: string, stamp: bigint]

/** Maximum writers remembered per path to detect duplicates. As many anonymous writes are remembered too. */
const MAX_SEEN = 16

export function wasSeen(seen: readonly Seen[], entry: Entry): boolean {
  const timestamp = timestampOf(entry)
  return seen.some(
    ([origin, last]) =>
      origin === entry.origin && (origin === '' ? last === timestamp : last >= timestamp),
  )
}

/** Adds a write to the list used to detect duplicates. If the list is full, an old write is dropped. */
export function withSeen(seen: readonly Seen[], entry: Entry): readonly Seen[] {
  if (wasSeen(seen, entry)) return seen
  const { origin } = entry
  const others = seen.filter(([other]) => origin === '' || other !== origin)
  const alike = others.filter(([other]) => isNameless(other) === isNameless(origin))
  const oldest = alike.length >= MAX_SEEN ? alike[0] : undefined
  return [...others.filter((each) => each !== oldest), [origin, timestampOf(entry)]]
}

function isNameless(origin: string): boolean {
  return origin === '' || isMergedOrigin(origin)
}
