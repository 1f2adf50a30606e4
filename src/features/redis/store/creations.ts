import { isCollection } from '../../../core/path.ts'
import type { Entry } from '../../../core/entry.ts'
import type { CreationIndex, CreationRange } from '../../../store/creation-index.ts'
import { visible } from '../../../store/stored-version.ts'
import { creationKey, creationRange, escapePath } from '../../../store/layout.ts'
import { creationKeys } from '../../../store/index-keys.ts'
import type { Keyspace } from './keyspace.ts'
import { afterKey } from './layout.ts'

const PAGE_ITEMS = 1000

/**
 * The most entries on the first page of a listing. One Lua script call reads that page, so it is a consistent snapshot.
 */
const MAX_ITEMS = 16_384
const PAGE_BYTES = 16 * 1024 * 1024

/** Lists the entries below a path in order of creation, using an index, so that paging needs no full scan. */
export class RedisCreations implements CreationIndex {
  readonly #keyspace: Keyspace
  readonly #isWritable: () => boolean
  #completing: Promise<void> | undefined

  constructor(keyspace: Keyspace, isWritable: () => boolean) {
    this.#keyspace = keyspace
    this.#isWritable = isWritable
  }

  covers(glob: string): boolean {
    return isCollection(glob) && this.#isWritable()
  }

  async *entries(glob: string, range: CreationRange): AsyncGenerator<Entry, void> {
    await this.complete()
    let { from, to } = creationRange(glob, range)
    const parent = escapePath(glob.slice(0, -1))
    const segmentAt = from.length + 1
    for (let most = Math.min((range.expected ?? PAGE_ITEMS) + 1, MAX_ITEMS); ; most = PAGE_ITEMS) {
      const given = [from, to, range.reverse ? 1 : 0, most, PAGE_BYTES, parent, segmentAt]
      const [isLast, ...pairs] = await this.#keyspace.pageScript('skerryCreations', given)
      for (let at = 0; at < pairs.length; at += 2) {
        const [key, record] = [String(pairs[at]), pairs[at + 1]!]
        const entry = record.length === 0 ? undefined : visible(await this.#keyspace.decode(record))
        // Skips keys of deferred versions, and stale keys left by deletes of a 0.1.0 server.
        if (entry !== undefined && creationKey(entry.path, entry.created) === key) yield entry
        if (range.reverse) to = key
        else from = afterKey(key)
      }
      if (String(isLast) === '1') return
    }
  }

  /**
   * Brings the creation-time index up to date, since servers of older releases write without updating it.
   * @returns the sequence number up to which it is complete
   */
  async complete(): Promise<number> {
    for (let goal = Infinity; ;) {
      const { indexedTo = 0, seq = 0 } = (await this.#keyspace.head()) ?? {}
      goal = Math.min(goal, seq)
      if (indexedTo >= goal) return goal
      this.#completing ??= this.#indexPage(indexedTo).finally(() => (this.#completing = undefined))
      await this.#completing
    }
  }

  async #indexPage(after: number): Promise<void> {
    const { changes, last, seq, epoch } = await this.#keyspace.changes(after, Infinity)
    const upTo = last ? seq : changes.at(-1)!.seq
    const keys = changes.flatMap((stored) =>
      creationKeys(stored).flatMap((key) => [escapePath(stored.entry.path), stored.seq, key]),
    )
    await this.#keyspace.script('skerryIndex', [epoch, after, upTo, ...keys])
  }
}
