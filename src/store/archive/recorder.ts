import type { Entry } from '../../core/entry.ts'
import type { EngineOp } from '../engine.ts'
import type { Held } from '../held.ts'
import type { Archive } from './archive.ts'
import type { HistoryChange } from './change.ts'

/** Collects one group's changes to the history, in order. */
export class HistoryRecorder {
  readonly #archive: Archive | undefined
  readonly #changes: HistoryChange[] = []

  /** @param archive undefined: there is no history to keep */
  constructor(archive: Archive | undefined) {
    this.#archive = archive
  }

  /** Number of changes. A lower one drops the changes that came last. */
  get size(): number {
    return this.#changes.length
  }

  set size(size: number) {
    this.#changes.length = size
  }

  keeps(path: string): boolean {
    return this.#archive?.keeps(path) === true
  }

  /** The record takes the place of the old one. */
  replace(old: Held | undefined, record: Held): void {
    if (this.#archive === undefined || old === undefined) return
    this.#changes.push(...this.#archive.changes(old, record))
  }

  /** The version lost against the one held, as soon as it was offered. */
  offer(entry: Entry, { entry: by }: Held): void {
    const { path } = entry
    if (!this.keeps(path)) return
    this.#changes.push({ does: 'keep', path, entry, kind: 'overruled', by, offered: true })
  }

  /** The tombstone goes. */
  outlive(tombstone: Entry): void {
    if (this.#archive === undefined) return
    this.#changes.push({ does: 'outlive', path: tombstone.path, tombstone })
  }

  clear(path: string): void {
    this.#changes.push({ does: 'clear', path })
  }

  /** The path holds something again. */
  return(path: string): void {
    this.#changes.push({ does: 'return', path })
  }

  ops(): EngineOp[] {
    return this.#archive?.ops(this.#changes) ?? []
  }
}
