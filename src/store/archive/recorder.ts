import type { Entry } from '../../core/entry.ts'
import type { EngineOp } from '../engine.ts'
import type { Held } from '../held.ts'
import type { Archive } from './archive.ts'
import type { HistoryChange } from './change.ts'

/** Collects the history changes of one group commit, in order. */
export class HistoryRecorder {
  readonly #archive: Archive | undefined
  readonly #changes: HistoryChange[] = []

  /** @param archive undefined: there is no history to keep */
  constructor(archive: Archive | undefined) {
    this.#archive = archive
  }

  /** Number of recorded changes. Setting a lower number rolls back the latest changes. */
  get size(): number {
    return this.#changes.length
  }

  set size(size: number) {
    this.#changes.length = size
  }

  keeps(path: string): boolean {
    return this.#archive?.keeps(path) === true
  }

  /** Records in the history that `record` replaces `old`. */
  replace(old: Held | undefined, record: Held): void {
    if (this.#archive === undefined || old === undefined) return
    this.#changes.push(...this.#archive.changes(old, record))
  }

  /** Records an incoming version that lost to the stored version. */
  offer(entry: Entry, { entry: by }: Held): void {
    const { path } = entry
    if (!this.keeps(path)) return
    this.#changes.push({ does: 'keep', path, entry, kind: 'overruled', by, offered: true })
  }

  /** Records that a tombstone was garbage-collected. */
  outlive(tombstone: Entry): void {
    if (this.#archive === undefined) return
    this.#changes.push({ does: 'outlive', path: tombstone.path, tombstone })
  }

  clear(path: string): void {
    this.#changes.push({ does: 'clear', path })
  }

  /** Records that a deleted path was written again. */
  return(path: string): void {
    this.#changes.push({ does: 'return', path })
  }

  ops(): EngineOp[] {
    return this.#archive?.ops(this.#changes) ?? []
  }
}
