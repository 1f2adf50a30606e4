import type { Env } from '../../../core/env.ts'
import { SkerryError } from '../../../core/errors.ts'
import { wholeTimestamp } from '../../../core/merge/merge.ts'
import { isGlob, matches } from '../../../core/path.ts'
import type { Copy } from '../../../core/protocol/recovery-parser.ts'
import { detached } from '../../../core/text.ts'
import { TimeSlice } from '../../../core/time-slice.ts'
import type { State } from '../../../state/state.ts'
import {
  type ClientWrite,
  type DeliveryItem,
  type DeliveryResult,
  WaitingError,
} from '../../../state/writes/client-write.ts'
import type { Store } from '../../../store/store.ts'
import type { LostVersion } from './superseded.ts'

/** These bound the memory of one socket. Further copies are not superseded, and so stay on their devices. */
const MAX_EDITS = 10_000
const MAX_PATH_CHARACTERS = 1024 * 1024

interface Parts {
  readonly state: State
  readonly store: Store
  readonly env: Env
}

interface Edit extends LostVersion {
  readonly editedUntil: bigint
}

/** The lost versions from which a connected device has made sets and deletes that it has yet to deliver. */
export class PendingEdits {
  readonly #parts: Parts
  readonly #byPath = new Map<string, Edit>()
  #characters = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  note(copies: readonly Copy[]): void {
    for (const { path: given, stamp, position, editedUntil } of copies) {
      const known = this.#byPath.get(given)
      // A write that has waited through two losses was made from the version that is announced first.
      if (editedUntil === undefined || (known && known.editedUntil >= editedUntil)) continue
      if (this.#byPath.size >= MAX_EDITS || this.#characters > MAX_PATH_CHARACTERS) return
      const path = detached(given)
      this.#characters += path.length
      this.#byPath.set(path, { path, stamp, position, editedUntil })
    }
  }

  /** Removes and returns the versions that the applied writes of a delivery were made from. */
  async take(items: readonly DeliveryItem[], results: readonly DeliveryResult[]) {
    const taken: LostVersion[] = []
    if (this.#byPath.size === 0) return taken
    const slice = new TimeSlice(this.#parts.env)
    for (const [at, result] of results.entries()) {
      const isRefused = result instanceof SkerryError && !(result instanceof WaitingError)
      if (isRefused || result === 'overruled') continue
      const isWhole = result === 'written' || result === 'known'
      for (const write of [items[at]!].flat()) {
        if (slice.isOver) await slice.next()
        for (const edit of this.#basesOf(write)) {
          if (!isWhole && (await this.#isOverruled(write, edit.path))) continue
          this.#byPath.delete(edit.path)
          taken.push(edit)
        }
      }
    }
    return taken
  }

  #basesOf(write: ClientWrite): Edit[] {
    const { kind, path, stamp, setBack = 0n } = write
    if (kind !== 'set' && kind !== 'delete') return []
    const edits = isGlob(path)
      ? [...this.#byPath.values()].filter(
          (edit) => matches(path, edit.path) && this.#mayDelete(write, edit.path),
        )
      : [this.#byPath.get(path) ?? []].flat()
    return edits.filter(
      (edit) => edit.stamp < stamp + setBack && stamp + setBack <= edit.editedUntil,
    )
  }

  /** The delete of a glob has asked the filters only about the entries that the node has. */
  #mayDelete({ by }: ClientWrite, path: string): boolean {
    try {
      this.#parts.state.parts.rules.delete(path, by)
      return true
    } catch (error) {
      if (error instanceof SkerryError) return false
      throw error
    }
  }

  async #isOverruled(write: ClientWrite, path: string): Promise<boolean> {
    const entry = await this.#parts.store.newest(path)
    return entry ? wholeTimestamp(entry) !== write.stamp : !isGlob(write.path)
  }
}
