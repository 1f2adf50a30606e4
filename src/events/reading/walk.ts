import { PAGE_CHARACTERS } from '../log/records.ts'
import type { ReplicaPage, ReplicaRange, ReplicaRow, ReplicaStore } from '../peers/storage.ts'

export interface WalkSource {
  readonly id: string
  range(range: ReplicaRange): Promise<ReplicaPage>
  /** See `ReplicaStore.digestOf`. Only the local node has it. */
  digestOf?(rows: readonly ReplicaRow[]): string | undefined
  /** Only the local node has it. */
  readonly store?: Pick<ReplicaStore, 'hourDigest' | 'damaged' | 'readReplica'>
}

export interface Held {
  readonly id: string
  readonly value: string
}

export interface WalkedRow {
  readonly key: string
  readonly holders: readonly Held[]
}

/** True if all holders of an event have sent the same digest or text. */
export function hasOneDigest(holders: readonly Held[]): boolean {
  return holders.every(({ value }) => value === holders[0]?.value)
}

/** The state of a reader that asks each node only for the events that it has stored since the last poll. */
export interface Poll {
  /** The mark of each node at the last poll that it has answered in full. */
  readonly marks: Map<string, string>
  /** The first key at a node that can't tell which events are new. */
  recent: string
  /** Counts the pages that may have left out new events below `recent`. */
  gaps: number
}

export interface WalkOptions extends ReplicaRange {
  /** Called once for each node that fails during the scan. May throw to abort the scan. */
  unreachable(id: string, error: unknown): void
  /** Called for each page of a node that may lack replicas. It may throw to end the walk. */
  readonly refilling?: (id: string) => void
  /** Called with the first page of each node, before any row is yielded. It may throw to end the walk. */
  readonly began?: (id: string, page: ReplicaPage) => void
  /** Default: nodes send all events of the range. */
  readonly poll?: Poll | undefined
}

/** Number of attempts to fetch a page of events from a node before that node counts as unreachable. */
export const PAGE_ATTEMPTS = 2

/**
 * Merges the events of all nodes in key order, yielding each key once with the nodes that have it. Skips events below
 * any node's retention cutoff. Buffers at most two pages per node. Yields batches, to avoid a promise per row.
 */
export async function* walk(
  sources: readonly WalkSource[],
  options: WalkOptions,
): AsyncGenerator<readonly WalkedRow[], void> {
  const cursors = sources.map((source) => new Cursor(source, options))
  for (;;) {
    await Promise.all(cursors.map((cursor) => cursor.fill()))
    let start = ''
    for (const cursor of cursors) if (cursor.start > start) start = cursor.start
    for (const cursor of cursors) cursor.skipTo(start)
    if (cursors.some(({ mustFill }) => mustFill)) continue
    const live = cursors.filter((cursor) => cursor.key !== undefined)
    if (live.length === 0) return
    yield mergePages(live)
  }
}

/** Merges the rows fetched from several nodes in key order. Stops when one node's next page must be fetched. */
function mergePages(cursors: readonly Cursor[]): WalkedRow[] {
  const batch: WalkedRow[] = []
  for (;;) {
    let least: string | undefined
    for (const { key } of cursors) {
      if (key !== undefined && (least === undefined || key < least)) least = key
    }
    if (least === undefined) return batch
    const holders: Held[] = []
    let mustFill = false
    for (const cursor of cursors) {
      if (cursor.key !== least) continue
      holders.push({ id: cursor.id, value: cursor.take() })
      mustFill ||= cursor.mustFill
    }
    batch.push({ key: least, holders })
    if (mustFill) return batch
  }
}

class Cursor {
  readonly id: string
  /** The retention cutoff last reported by the scanned node. It has deleted all events with lower keys. */
  start = ''
  readonly #source: WalkSource
  readonly #options: WalkOptions
  #rows: readonly ReplicaRow[] = []
  #at = 0
  #more = true
  #hasBegun = false
  #from: string
  #next: Promise<ReplicaPage | undefined> | undefined

  constructor(source: WalkSource, options: WalkOptions) {
    this.id = source.id
    this.#source = source
    this.#options = options
    this.#from = options.from
  }

  get key(): string | undefined {
    return this.#rows[this.#at]?.[0]
  }

  get mustFill(): boolean {
    return this.#at >= this.#rows.length && this.#more
  }

  skipTo(start: string): void {
    for (let { key } = this; key !== undefined && key < start; key = this.key) this.#at++
  }

  take(): string {
    const [, value] = this.#rows[this.#at++] as ReplicaRow
    return value
  }

  /** Loads the next page once the current one is used up. Prefetches a further page, except after a long event. */
  async fill(): Promise<void> {
    if (!this.mustFill) return
    const page = await (this.#next ?? this.#fetch())
    if (page && !this.#hasBegun) this.#options.began?.(this.id, page)
    this.#hasBegun = true
    if (page?.isRefilling) this.#options.refilling?.(this.id)
    this.#rows = page?.rows ?? []
    this.#at = 0
    this.#more = page?.more ?? false
    this.start = page?.log?.start ?? this.start
    const last = this.#rows.at(-1)
    if (last) this.#from = `${last[0]}\0`
    const isLong = (last?.[1].length ?? 0) > PAGE_CHARACTERS
    this.#next = this.#more && !isLong ? this.#fetch() : undefined
    this.#next?.catch(() => undefined) // it is awaited by the next fill, if there is one
  }

  async #fetch(): Promise<ReplicaPage | undefined> {
    const { below, limit, digests, subject, most, poll, unless } = this.#options
    const range: ReplicaRange = {
      from: this.#from,
      below,
      limit,
      digests,
      subject,
      most,
      unless: this.#hasBegun ? undefined : unless,
      ...(poll && {
        from: poll.recent > this.#from ? poll.recent : this.#from,
        since: poll.marks.get(this.id) ?? '',
        lateFrom: this.#from,
      }),
    }
    let failure: unknown
    for (let attempt = 0; attempt < PAGE_ATTEMPTS; attempt++) {
      try {
        const page = await this.#source.range(range)
        assertPage(page, { ...range, from: range.lateFrom ?? range.from })
        if (poll && page.hasGap) poll.gaps++
        return page
      } catch (error) {
        failure = error
      }
    }
    this.#options.unreachable(this.id, failure)
    return undefined
  }
}

/** Rejects a page that is out of order or out of range, or is empty but announces more rows. */
function assertPage({ rows, more }: ReplicaPage, { from, below }: ReplicaRange): void {
  let previous: string | undefined
  for (const [key] of rows) {
    const isEarly = previous === undefined ? key < from : key <= previous
    if (isEarly || (below !== undefined && key >= below)) throw new Error(`'${key}' is astray`)
    previous = key
  }
  if (more && rows.length === 0) throw new Error('an empty page can not be followed by more')
}
