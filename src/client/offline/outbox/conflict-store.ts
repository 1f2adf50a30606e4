import { bytesIn } from '../../writes.ts'
import { isFull } from '../error.ts'
import type { NoticeRow } from '../storage/schema.ts'
import type { Storage } from '../storage/storage.ts'

/** Limits on the reports that wait to be dismissed. The newest stay. */
const MAX_REPORTS = 500
const MAX_BYTES = 1024 * 1024

/** Stores the reports of values that one user's writes have replaced unseen, and the results of their calls. */
export class ConflictStore {
  readonly #storage: Storage
  /** The reports for which the device has no room. They last until a reload. */
  #unsaved: readonly NoticeRow[] = []

  constructor(storage: Storage) {
    this.#storage = storage
  }

  /** Adds the unsaved reports to the stored ones, oldest first. */
  withUnsaved(stored: readonly NoticeRow[]): NoticeRow[] {
    return newestOf([...stored, ...this.#unsaved])
  }

  async all(): Promise<NoticeRow[]> {
    return this.withUnsaved(await this.#stored())
  }

  /** Evicts nothing. If the storage fails, the reports stay in memory. */
  async add(rows: readonly NoticeRow[]): Promise<void> {
    if (rows.length === 0) return
    try {
      await this.#storage.changeIfRoom(['record'], async ({ conflicts }) => {
        const stored = await conflicts.all()
        const kept = new Set(newestOf([...stored, ...rows]))
        for (const row of stored) if (!kept.has(row)) conflicts.delete(row.key)
        for (const row of rows) if (kept.has(row)) conflicts.put(row)
      })
    } catch (error) {
      this.#unsaved = this.withUnsaved(rows)
      if (!isFull(error)) throw error
    }
  }

  /** Resolves to false if no report was chosen. */
  async remove(isChosen: (row: NoticeRow) => boolean): Promise<boolean> {
    const keys = new Set((await this.all()).filter(isChosen).map(({ key }) => key))
    if (keys.size === 0) return false
    await this.#storage.change(['record'], async ({ conflicts }) => {
      for (const key of keys) conflicts.delete(key)
    })
    this.#unsaved = this.#unsaved.filter(({ key }) => !keys.has(key))
    this.#storage.compactSoon()
    return true
  }

  /** Moves all reports to memory. Resolves to false if none was stored. */
  async evict(): Promise<boolean> {
    const stored = await this.#stored()
    if (stored.length === 0) return false
    this.#unsaved = this.withUnsaved(stored)
    await this.#storage.purge(['record'], async ({ conflicts }) => {
      for (const { key } of stored) conflicts.delete(key)
    })
    return true
  }

  #stored(): Promise<NoticeRow[]> {
    return this.#storage.read(['record'], ({ conflicts }) => conflicts.all())
  }
}

/** Applies the limits to conflicts and to results, so that neither crowds the other out. */
function newestOf(rows: readonly NoticeRow[]): NoticeRow[] {
  return [false, true].flatMap((areResults) =>
    limitRows(rows.filter((row) => 'result' in row === areResults)),
  )
}

/** Of two reports of one write, keeps the fuller: that of a repeated delivery has only the path. */
function limitRows(rows: readonly NoticeRow[]): NoticeRow[] {
  const byKey = new Map<string, NoticeRow>()
  for (const row of rows) {
    const other = byKey.get(row.key)
    if (!other || countBytes(row) > countBytes(other)) byKey.set(row.key, row)
  }
  const sorted = [...byKey.values()].sort((a, b) => (a.key < b.key ? -1 : 1)).slice(-MAX_REPORTS)
  let room = MAX_BYTES
  return sorted.slice(sorted.findLastIndex((row) => (room -= countBytes(row)) < 0) + 1)
}

function countBytes(row: NoticeRow): number {
  return bytesIn('result' in row ? row.result : row.conflict)
}
