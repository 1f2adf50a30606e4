import { NS_PER_MS, type Env } from '../../core/env.ts'
import { segment, under, unsegment, type Records } from '../log/records.ts'

export interface UnderReplicated {
  readonly key: string
  /** Ids of the nodes known to have the event. */
  readonly holders: readonly string[]
  readonly missing: number
  readonly reason: string
  /** The time at which the event was recorded as under-replicated, in wall-clock milliseconds. */
  readonly sinceMs: number
  /** The event's JSON text. Kept only if the event can't be read back from a replica. */
  readonly text?: string | undefined
}

const PREFIX = 'shortfall/'

export class UnderReplicatedEvents {
  readonly #records: Records
  readonly #env: Pick<Env, 'now'>
  readonly #keys = new Set<string>()

  constructor(records: Records, env: Pick<Env, 'now'>) {
    this.#records = records
    this.#env = env
  }

  /** Loads the stored list. Await this before any other call. */
  async open(): Promise<void> {
    for await (const records of this.#records.pages(under(PREFIX))) {
      for (const [record] of records) this.#keys.add(unsegment(record.slice(PREFIX.length)))
    }
  }

  get size(): number {
    return this.#keys.size
  }

  get keys(): Iterable<string> {
    return this.#keys
  }

  has(key: string): boolean {
    return this.#keys.has(key)
  }

  async set(event: Omit<UnderReplicated, 'sinceMs'>): Promise<UnderReplicated> {
    const { key, ...rest } = event
    const sinceMs = this.get(key)?.sinceMs ?? Number(this.#env.now() / NS_PER_MS)
    this.#keys.add(key)
    await this.#records.write([
      { key: PREFIX + segment(key), value: JSON.stringify({ sinceMs, ...rest }) },
    ])
    return { ...event, sinceMs }
  }

  async remove(key: string): Promise<void> {
    if (!this.#keys.delete(key)) return
    await this.#records.write([{ key: PREFIX + segment(key) }])
  }

  async removeBefore(start: string): Promise<void> {
    for (const key of [...this.#keys]) if (key < start) await this.remove(key)
  }

  get(key: string): UnderReplicated | undefined {
    if (!this.#keys.has(key)) return undefined
    const value = this.#records.latest(PREFIX + segment(key))
    return value === undefined ? undefined : parse(key, value)
  }

  async page(after: string | undefined, limit: number): Promise<readonly UnderReplicated[]> {
    const { below } = under(PREFIX)
    const from = after === undefined ? PREFIX : `${PREFIX}${segment(after)}\0`
    const records = await this.#records.range({ from, below, limit, isBounded: true })
    return records.map(([key, value]) => parse(unsegment(key.slice(PREFIX.length)), value))
  }

  /**
   * Returns the lowest and highest key of the under-replicated events; undefined if there are none.
   */
  span(): { readonly first: string; readonly last: string } | undefined {
    let span: { first: string; last: string } | undefined
    for (const key of this.#keys) {
      span ??= { first: key, last: key }
      if (key < span.first) span.first = key
      if (key > span.last) span.last = key
    }
    return span
  }
}

function parse(key: string, value: string): UnderReplicated {
  return { key, ...(JSON.parse(value) as Omit<UnderReplicated, 'key'>) }
}
