import { type Entry, timestampOf } from '../../../../core/entry.ts'
import { nsToMs } from '../../../../core/env.ts'
import type { Viewer } from '../../../../state/reads/history-reader.ts'
import type { Inspector } from '../inspector.ts'
import { MAX_VALUE_CHARACTERS } from '../journal/conflicts.ts'
import type { Matcher } from './matcher.ts'

/** The length to which a value is truncated in the dashboard's lists. */
const MAX_TEXT_CHARACTERS = 1000

export function msOf(timestamp: bigint): number {
  return nsToMs(timestamp)
}

/** Truncates a value for a list. A truncated value also gets an excerpt around the search match. */
export function previewOf({ path, data }: Entry, matcher: Matcher) {
  const characters = data!.length
  const excerpt = characters > MAX_TEXT_CHARACTERS ? matcher.excerpt(path, data!) : undefined
  return { characters, text: data!.slice(0, MAX_TEXT_CHARACTERS), excerpt }
}

/** Describes an entry version for a side-by-side diff. `text` is null if deleted, and undefined if too long. */
export function sideOf(inspector: Inspector, entry: Entry, viewer: Viewer) {
  const { path, data, via } = entry
  // The last writer of a merged entry may be somebody who added to it.
  const by = entry.members && !inspector.history.showsPast(path, viewer) ? undefined : entry.by
  const text = (data?.length ?? 0) <= MAX_VALUE_CHARACTERS ? data : undefined
  return { atMs: msOf(timestampOf(entry)), origin: inspector.originOf(entry), by, via, text }
}

/** Like `sideOf`, for a version that was read from the store, and so still names authors that a cleared history hides. */
export async function storedSideOf(
  inspector: Inspector,
  stored: Entry,
  shown: Entry,
  viewer: Viewer,
) {
  const side = sideOf(inspector, shown, viewer)
  return side.by && (await inspector.history.hidesAuthor(stored, viewer))
    ? { ...side, by: undefined }
    : side
}
