import { DIGEST_FANOUT, DIGEST_LEVELS, pathHash } from '../digest.ts'
import { SCAN_CHUNK } from '../engine.ts'
import type { Order } from '../store-engine.ts'
import type { Connection, Row } from './driver.ts'
import { SELECT } from './walks.ts'

type HashOrder = Extract<Order, { by: 'hash' }>

/**
 * An index of rows by the hash of their path, for anti-entropy repair. It is kept in memory, because on disk each
 * insert would write a random page. Each scan first indexes the rows added since the previous scan.
 */
export class HashIndex {
  /** The indexed row ids, from position 1 on. Ids of deleted rows are not removed. */
  readonly #ids = [0]
  /** Chains the positions of each leaf, newest first. An array for each leaf would slow the garbage collector. */
  readonly #earlier = [0]
  #newest: Int32Array | undefined

  get size(): number {
    return this.#ids.length - 1
  }

  /** Yields the rows in a range of path hashes, in hash order. Yields undefined when the caller should pause. */
  *rows(connection: Connection, { hash, from, to }: HashOrder): Generator<Row | undefined, void> {
    const added = connection.rows(
      'SELECT id, path FROM versions WHERE id > ? ORDER BY id',
      this.#ids.at(-1)!,
    )
    let count = 0
    for (const [id, path] of added) {
      // Another walk may have gone ahead during a pause.
      if (Number(id) > this.#ids.at(-1)!)
        this.#add(Number(id), leafOf(pathHash(String(path), hash)))
      if (++count % SCAN_CHUNK === 0) yield undefined
    }
    for (let leaf = leafOf(from), last = leafOf(to); leaf <= last; leaf++) {
      const found: [hash: string, row: Row][] = []
      for (let at = this.#newest?.[leaf] ?? 0; at > 0; at = this.#earlier[at]!) {
        const row = connection.get(`${SELECT} WHERE id = ?`, this.#ids[at]!)
        if (row !== undefined) found.push([pathHash(String(row[0]), hash), row])
      }
      found.sort(([a], [b]) => (a < b ? -1 : 1))
      for (const [hashed, row] of found) if (hashed >= from && hashed < to) yield row
    }
  }

  #add(id: number, leaf: number): void {
    this.#newest ??= new Int32Array(DIGEST_FANOUT ** DIGEST_LEVELS)
    this.#earlier.push(this.#newest[leaf]!)
    this.#newest[leaf] = this.#ids.push(id) - 1
  }
}

/** Maps a hex hash prefix to a hash tree leaf. A trailing `g`, as in `a3g`, selects the prefix's last leaf. */
function leafOf(bound: string): number {
  const [digits] = /^[0-9a-f]*/.exec(bound.slice(0, DIGEST_LEVELS))!
  return parseInt(digits.padEnd(DIGEST_LEVELS, digits === bound ? '0' : 'f'), 16)
}
