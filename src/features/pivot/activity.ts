import { pack, readCount, readStamp, readTuple, unpack } from '../../core/codec.ts'
import { stampOf } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import type { Change, SequencedEntry } from '../../store/store.ts'
import type { PivotKey } from './protocol/keys.ts'
import { isForGo } from './protocol/wire.ts'
import { feedPages, readNote } from '../../store/reading.ts'

const PAGE = 1000

/** Stamps further in the future than this are not adopted as `lastEntry`, since nodes would miss later changes. */
const MAX_AHEAD_NS = 300_000_000_000n

/** The `lastEntry` of a key as reported to Skerry nodes (`all`) and to Go nodes (`go`). */
export interface Last {
  readonly all: bigint
  readonly go: bigint
}

/**
 * Tracks the `lastEntry` of a key, the timestamp that nodes poll to detect changes. Each visible change raises it to
 * the change's stamp, or by one if that stamp is older, so a slow clock hides nothing. The value is saved before it is
 * reported, and never decreases.
 *
 * Go nodes get a separate value that ignores entries they can't accept; otherwise they would fetch the whole list on
 * every read.
 */
export class Activity {
  readonly #key: PivotKey
  readonly #noteName: string
  #last: Last = { all: 0n, go: 0n }
  /** Sequence number of the last change counted. */
  #seq = 0
  #saved: Last = { all: 0n, go: 0n }
  #saving = Promise.resolve()
  /** Changes that arrived while `open` was catching up. */
  #early: SequencedEntry[] | undefined = []

  constructor(key: PivotKey) {
    this.#key = key
    this.#noteName = `pivot/activity/${key.path}`
  }

  /** Loads the saved state and catches up with the feed. The caller must already pass new changes to `note`. */
  async open(): Promise<void> {
    const { store } = this.#key
    const note = await readNote(store, this.#noteName)
    if (note !== undefined) {
      const [last, seq, go] = readTuple(unpack(note), 'activity')
      const all = readStamp(last, 'last entry')
      this.#last = { all, go: go === undefined ? all : readStamp(go, 'last entry for Go nodes') }
      this.#seq = readCount(seq, 'sequence')
      this.#saved = this.#last
    }
    for await (const page of feedPages(store, this.#seq, PAGE)) {
      for (const change of page.changes) this.#count(change)
      this.#seq = Math.max(this.#seq, page.upTo)
    }
    const early = this.#early ?? []
    this.#early = undefined
    for (const change of early) if (change.seq > this.#seq) this.note(change)
  }

  note(change: SequencedEntry & Partial<Pick<Change, 'before' | 'after'>>): void {
    if (this.#early !== undefined) {
      this.#early.push(change)
      return
    }
    this.#seq = Math.max(this.#seq, change.seq)
    if (change.before !== change.after) this.#count(change)
  }

  /**
   * Raises `lastEntry` without a change, so that diverged nodes pull again.
   * @param above a timestamp that the new value must exceed
   */
  bump(above = 0n): void {
    const isAhead = above > this.#key.store.time() + MAX_AHEAD_NS
    const { all, go } = this.#last
    const least = isAhead ? 0n : above + 1n
    this.#last = { all: later(all + 1n, least), go: later(go + 1n, least) }
  }

  /** Returns the current `lastEntry`, after saving it. */
  async lastEntry(): Promise<Last> {
    if (this.#last !== this.#saved) {
      this.#saving = this.#saving.catch(() => undefined).then(() => this.#save())
    }
    await this.#saving
    return this.#saved
  }

  async #save(): Promise<void> {
    const last = this.#last
    if (last === this.#saved) return
    const value = pack([last.all, this.#seq, last.go])
    await this.#key.store.saveNotes([{ name: this.#noteName, value }])
    this.#saved = last
  }

  #count({ entry }: SequencedEntry): void {
    if (!matches(this.#key.path, entry.path)) return
    const stamp = stampOf(entry)
    const isAhead = stamp > this.#key.store.time() + MAX_AHEAD_NS
    const next = (last: bigint): bigint => (stamp > last && !isAhead ? stamp : last + 1n)
    const { all, go } = this.#last
    this.#last = { all: next(all), go: isForGo(entry) ? next(go) : go }
  }
}

function later(a: bigint, b: bigint): bigint {
  return a > b ? a : b
}
