import { pack, readText, readTuple, unpack } from '../../core/codec.ts'
import { cursorAt, cursorText, parseCursor } from '../../state/feed/cursor.ts'
import { hasLostEntries } from '../../store/disk-health.ts'
import { markFollowed } from '../../store/feed/retention.ts'
import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'
import type { Gap } from './status.ts'

export interface Position {
  /** The path or glob that the cursor belongs to. */
  readonly path: string
  /** The receiver has acknowledged all changes up to this cursor of the feed. */
  readonly cursor: string
  /** Stays until an operator dismisses it. */
  readonly gap?: Gap | undefined
}

/**
 * The position of one webhook. It is stored with the entries, and after those that it covers. So a restore takes both
 * back together, and the stored sequence number stays valid even if the feed no longer knows its cursor.
 */
export class StoredPosition {
  readonly #store: Store
  readonly #name: string
  readonly #path: string

  constructor(store: Store, hook: string, path: string) {
    this.#store = store
    this.#name = RECORD.webhook + hook
    this.#path = path
  }

  /**
   * Stores the first position, if there is none. Call it before the node takes any write.
   * @param configured the names of all webhooks of the node
   */
  async open(from: 'now' | 'start', configured: readonly string[]): Promise<void> {
    await markFollowed(this.#store)
    // Take it before the read: another server may store its first position meanwhile, and then accept writes.
    const first = this.#at(from === 'now' ? this.#store.seq : 0, this.#store.seq)
    const stored = await this.#read()
    // On a damaged disk, a missing position does not prove that the webhook is new.
    if (stored ? !this.#isKnown(stored) : hasLostEntries(this.#store)) await this.recover()
    else if (!stored) {
      const hasGap = from === 'now' && (await this.#hasPredecessorBehind(configured))
      await this.save({ ...first, gap: hasGap ? 'renamed' : undefined })
    }
  }

  async load(): Promise<Position> {
    return (await this.#read()) ?? this.#afterLoss()
  }

  /** Resolves to false if the store has lost changes that the position covers. */
  async save(position: Position): Promise<boolean> {
    if (!this.#isKnown(position)) return false
    await this.#write(position)
    if (this.#isKnown(position)) return true
    // A shared store went back during the commit, so other changes may get these sequence numbers.
    await this.#write(this.#afterLoss())
    return false
  }

  /** Replaces a cursor that the feed refuses, without passing any change that the store has. */
  async recover(): Promise<void> {
    const { path, cursor } = await this.load()
    const { seq, began, head } = parseCursor(path, cursor)
    const { purgedSeq, seq: newest } = this.#store
    const gap = Math.max(seq, began) < purgedSeq ? 'purged' : 'lost'
    await this.save({ ...this.#at(head <= newest ? seq : 0, purgedSeq, path), gap })
  }

  /** Returns the position after a reset. */
  reset({ path, cursor, gap }: Position, from: 'now' | 'start'): Position {
    const { seq: newest } = this.#store
    if (from === 'now') return { ...this.#at(newest, newest), gap }
    // The receiver still needs the deletes that it has not got, so their purge must be noticed.
    const { seq, began } = parseCursor(path, cursor)
    return { ...this.#at(0, Math.min(newest, Math.max(seq, began))), gap }
  }

  /** Its position is not adopted: it may have been removed long ago, or have served another receiver. */
  async #hasPredecessorBehind(configured: readonly string[]): Promise<boolean> {
    return (await this.#store.notes(RECORD.webhook))
      .filter(({ name }) => !configured.includes(name.slice(RECORD.webhook.length)))
      .map(({ value }) => unpackPosition(value))
      .some(
        ({ path, cursor }) =>
          path === this.#path && parseCursor(path, cursor).seq < this.#store.seq,
      )
  }

  #at(seq: number, began: number, path = this.#path): Position {
    return { path, cursor: cursorText(path, cursorAt(this.#store, seq, began)) }
  }

  #afterLoss(): Position {
    return { ...this.#at(0, this.#store.seq), gap: 'lost' }
  }

  #isKnown({ path, cursor }: Position): boolean {
    const { epoch, run, head } = parseCursor(path, cursor)
    return this.#store.knows({ epoch, run, seq: head })
  }

  async #read(): Promise<Position | undefined> {
    await this.#store.catchUp?.()
    const record = (await this.#store.notes(this.#name)).find(({ name }) => name === this.#name)
    return record && unpackPosition(record.value)
  }

  #write({ path, cursor, gap }: Position): Promise<void> {
    const value = pack([path, cursor, gap ?? null])
    return this.#store.saveNotes([{ name: this.#name, value }])
  }
}

function unpackPosition(bytes: Uint8Array): Position {
  const [path, cursor, gap] = readTuple(unpack(bytes), 'position of a webhook')
  return {
    path: readText(path, 'path'),
    cursor: readText(cursor, 'cursor'),
    gap: gap === null ? undefined : gap === 'purged' || gap === 'renamed' ? gap : 'lost',
  }
}
