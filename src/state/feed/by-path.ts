import { sizeOf } from '../../core/entry.ts'
import type { TimeSlice } from '../../core/time-slice.ts'
import type { SequencedEntry } from '../../store/replication.ts'
import { type FeedPage, MAX_PAGE_CHARACTERS, type Store } from '../../store/store.ts'

/** The most pages of a pattern's own records to read for one answer. Each answer reads them all again. */
export const MAX_PATH_PAGES = 4

/**
 * Builds a page of the feed that has only the changes of a pattern, from that pattern's records. So it skips any number
 * of other changes at once. Resolves to undefined if the pattern has too many records.
 */
export async function readChangesByPath(
  store: Pick<Store, 'seq' | 'pages'>,
  pattern: string,
  after: number,
  slice: TimeSlice,
): Promise<FeedPage | undefined> {
  // A write during the read gets a higher number, and is left to the next page.
  let upTo = store.seq
  let changes: SequencedEntry[] = []
  let from = ''
  for (let pages = 0; pages < MAX_PATH_PAGES; pages++) {
    if (slice.isOver) await slice.next()
    const { placed, mark } = await store.pages.after(pattern, from)
    const found = [...changes, ...placed.filter(({ seq }) => seq > after && seq <= upTo)]
    changes = takePage(found.sort((a, b) => a.seq - b.seq))
    if (changes.length < found.length) upTo = changes.at(-1)!.seq
    if (mark === '') return { changes, upTo }
    from = mark
  }
  return undefined
}

/** Takes the first changes, up to the one that fills a page. That bounds the memory for large entries. */
function takePage(changes: readonly SequencedEntry[]): SequencedEntry[] {
  const page: SequencedEntry[] = []
  let characters = 0
  for (const change of changes) {
    page.push(change)
    characters += sizeOf(change.entry)
    if (characters >= MAX_PAGE_CHARACTERS) break
  }
  return page
}
