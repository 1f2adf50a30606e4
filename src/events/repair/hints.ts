import { NS_PER_MS, type Env } from '../../core/env.ts'
import { segment, under, unsegment, type Records } from '../log/records.ts'

/** A write kept for a peer that missed it, to be delivered by hinted handoff. */
export interface Hint {
  readonly key: string
  /** The event's JSON text. It is stored with the hint, since this node may have no replica of the event. */
  readonly text: string
  /** The hint's creation time, in wall-clock milliseconds. */
  readonly sinceMs: number
}

const PREFIX = 'hint/'

/** Durably stores hints: the writes that peers have missed. Storing or delivering a hint twice does no harm. */
export class Hints {
  readonly #records: Records
  readonly #env: Pick<Env, 'now'>
  readonly #max: number
  readonly #keys = new Map<string, Set<string>>()
  #total = 0

  /**
   * Creates the store for hinted handoff. A hint records an event that a peer still has to receive.
   * @param max limit on the stored hints for all peers together
   */
  constructor(records: Records, env: Pick<Env, 'now'>, max: number) {
    this.#records = records
    this.#env = env
    this.#max = max
  }

  /** Loads the stored hints. Await this before any other call. */
  async open(): Promise<void> {
    for await (const records of this.#records.pages(under(PREFIX))) {
      for (const [record] of records) {
        const cut = record.indexOf('/', PREFIX.length)
        this.#remember(
          unsegment(record.slice(PREFIX.length, cut)),
          unsegment(record.slice(cut + 1)),
        )
      }
    }
  }

  get total(): number {
    return this.#total
  }

  get targets(): string[] {
    return [...this.#keys.keys()]
  }

  countFor(target: string): number {
    return this.#keys.get(target)?.size ?? 0
  }

  has(target: string, key: string): boolean {
    return this.#keys.get(target)?.has(key) ?? false
  }

  /** Stores a hint. Resolves to false if the hint limit is reached. */
  async add(target: string, key: string, text: string): Promise<boolean> {
    if (this.has(target, key)) return true
    if (this.#total >= this.#max) return false
    this.#remember(target, key)
    const sinceMs = this.#env.now() / NS_PER_MS
    try {
      await this.#records.write([{ key: recordKey(target, key), value: `${sinceMs} ${text}` }])
    } catch (error) {
      this.#forget(target, key)
      throw error
    }
    return true
  }

  /** Deletes hints that were delivered or are no longer needed. */
  async remove(target: string, keys: readonly string[]): Promise<void> {
    const stored = keys.filter((key) => this.has(target, key))
    if (stored.length === 0) return
    for (const key of stored) this.#forget(target, key)
    try {
      await this.#records.write(stored.map((key) => ({ key: recordKey(target, key) })))
    } catch (error) {
      for (const key of stored) this.#remember(target, key)
      throw error
    }
  }

  /** Deletes the hints for all events with keys below `start`. */
  async removeBefore(start: string): Promise<void> {
    for (const [target, keys] of [...this.#keys]) {
      const old = [...keys].filter((key) => key < start)
      for (let at = 0; at < old.length; at += 1_000) {
        await this.remove(target, old.slice(at, at + 1_000))
      }
    }
  }

  /** Reads a page of the hints for a peer, starting after the key `after`. Long events make it shorter. */
  async page(target: string, after: string | undefined, limit: number): Promise<readonly Hint[]> {
    const prefix = prefixOf(target)
    const { below } = under(prefix)
    const from = after === undefined ? prefix : `${recordKey(target, after)}\0`
    const records = await this.#records.range({ from, below, limit, isBounded: true })
    return records.map(([key, value]) => {
      const cut = value.indexOf(' ')
      const sinceMs = Number(value.slice(0, cut))
      return { key: unsegment(key.slice(prefix.length)), text: value.slice(cut + 1), sinceMs }
    })
  }

  #remember(target: string, key: string): void {
    const keys = this.#keys.get(target)
    if (keys?.has(key)) return
    if (keys) keys.add(key)
    else this.#keys.set(target, new Set([key]))
    this.#total++
  }

  #forget(target: string, key: string): void {
    const keys = this.#keys.get(target)
    if (!keys?.delete(key)) return
    this.#total--
    if (keys.size === 0) this.#keys.delete(target)
  }
}

function prefixOf(target: string): string {
  return `${PREFIX}${segment(target)}/`
}

function recordKey(target: string, key: string): string {
  return prefixOf(target) + segment(key)
}
