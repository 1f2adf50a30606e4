import { isFull } from '../error.ts'
import type { SealRow } from '../storage/schema.ts'
import type { Storage } from '../storage/storage.ts'

const MAX_CHARACTERS = 1_000_000
const MAX_AGE_MS = 30 * 86_400_000

/** Pruning reads all seals, so it waits until this many characters were added. */
const PRUNE_AFTER = MAX_CHARACTERS / 16

/** Stores the sealed results of one user's last calls. Without one, a recovery reports its call instead of returning it. */
export class SealStore {
  readonly #storage: Storage
  #added = 0

  constructor(storage: Storage) {
    this.#storage = storage
  }

  all(): Promise<SealRow[]> {
    return this.#storage.read(['record'], ({ seals }) => seals.all())
  }

  async add(rows: readonly SealRow[]): Promise<void> {
    if (rows.length === 0) return
    try {
      await this.#storage.changeIfRoom(['record'], async ({ seals }) => {
        for (const row of rows) seals.put(row)
      })
    } catch (error) {
      if (!isFull(error)) throw error
    }
    for (const { seal } of rows) this.#added += seal.length
    if (this.#added > PRUNE_AFTER) await this.prune(rows[0]!.atMs)
  }

  /** Removes the seals that are too old, or for which the newer ones leave no room. */
  async prune(nowMs: number): Promise<void> {
    this.#added = 0
    let room = MAX_CHARACTERS
    const newestFirst = (await this.all()).sort((a, b) => b.atMs - a.atMs)
    await this.remove(
      newestFirst.filter(
        ({ seal, atMs }) => (room -= seal.length) < 0 || nowMs - atMs > MAX_AGE_MS,
      ),
    )
  }

  /** Makes room for other data. Resolves to false if there was no seal. */
  async evict(): Promise<boolean> {
    const rows = await this.all()
    await this.remove(rows)
    return rows.length > 0
  }

  async remove(rows: readonly Pick<SealRow, 'key'>[]): Promise<void> {
    if (rows.length === 0) return
    await this.#storage.purge(['record'], async ({ seals }) => {
      for (const { key } of rows) seals.delete(key)
    })
  }
}
