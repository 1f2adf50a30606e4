import { type Env, wallMs } from '../../core/env.ts'
import { HOUR_LENGTH } from '../log/digests.ts'
import { keyTimeMs } from '../log/key.ts'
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

/** The number of listed events in one hour, and bounds on their keys. */
interface ListedHour {
  events: number
  first: string
  last: string
}

const PREFIX = 'shortfall/'
const COUNT_PAGE = 1_000

/**
 * The durable list of events that lack replicas. It grows by every event of an outage, so memory holds only a summary
 * of each hour, and the changes that are not on the disk.
 */
export class UnderReplicatedEvents {
  readonly #records: Records
  readonly #env: Pick<Env, 'now'>
  readonly #hours = new Map<string, ListedHour>()
  /** The changes that are being written or have failed. An event is repaired even if a full disk can't list it. */
  readonly #unsaved = new Map<string, { readonly isListed: boolean }>()
  #size = 0
  /** The first record that {@link countPage} has not reached, and the later keys that were counted at their use. */
  #uncounted: { readonly from: string; readonly except: Set<string> } | undefined = {
    from: PREFIX,
    except: new Set(),
  }

  constructor(records: Records, env: Pick<Env, 'now'>) {
    this.#records = records
    this.#env = env
  }

  /** Until this is true, the size, the counts and the range leave out some stored events. */
  get isCounted(): boolean {
    return this.#uncounted === undefined
  }

  /** Counts the next page of the stored list. Events may be added and removed meanwhile. */
  async countPage(): Promise<void> {
    if (!this.#uncounted) return
    const { from, except } = this.#uncounted
    const page = await this.#records.range({
      ...under(PREFIX),
      from,
      limit: COUNT_PAGE,
      isBounded: true,
    })
    for (const [record] of page) {
      const key = keyOf(record)
      if (!except.delete(key)) this.#count(key, 1)
    }
    const last = page.at(-1)
    this.#uncounted = last && { from: `${last[0]}\0`, except }
  }

  get size(): number {
    return this.#size
  }

  /** An upper bound on the number of events that are listed only in memory. */
  get unsaved(): number {
    return Math.min(this.#unsaved.size, this.#size)
  }

  /** The number of listed events, by the key prefix of their hour. */
  get countsByHour(): Map<string, number> {
    return new Map([...this.#hours].map(([hour, { events }]) => [hour, events]))
  }

  has(key: string): boolean {
    return this.#unsaved.get(key)?.isListed ?? this.#read(key) !== undefined
  }

  async set(event: Omit<UnderReplicated, 'sinceMs'>): Promise<UnderReplicated> {
    const { key, ...rest } = event
    const sinceMs = this.get(key)?.sinceMs ?? wallMs(this.#env)
    const value = JSON.stringify({ sinceMs, ...rest })
    if (this.#unsaved.has(key) || value !== this.#read(key)) await this.#write(key, value)
    return { ...event, sinceMs }
  }

  async remove(key: string): Promise<void> {
    if (this.has(key)) await this.#write(key, undefined)
  }

  async removeBefore(start: string): Promise<void> {
    const removeAll = (keys: string[]) => Promise.all(keys.map((key) => this.remove(key)))
    await removeAll([...this.#unsaved.keys()].filter((key) => key < start))
    for await (const page of this.#records.pages({ from: PREFIX, below: PREFIX + segment(start) }))
      await removeAll(page.map(([record]) => keyOf(record)))
  }

  get(key: string): UnderReplicated | undefined {
    const value = this.#read(key)
    return value === undefined ? undefined : parse(key, value)
  }

  async page(after: string | undefined, limit: number): Promise<readonly UnderReplicated[]> {
    const { below } = under(PREFIX)
    const from = after === undefined ? PREFIX : `${PREFIX}${segment(after)}\0`
    const records = await this.#records.range({ from, below, limit, isBounded: true })
    return records.map(([record, value]) => parse(keyOf(record), value))
  }

  /** Returns a range of keys that includes all listed events; undefined if there are none. */
  range(): { readonly from: string; readonly to: string } | undefined {
    const bounds = [...this.#hours.values()].flatMap(({ first, last }) => [first, last]).sort()
    const [first] = bounds
    if (first === undefined) return undefined
    // A sweep can skip only whole hours, and would read the first one of an outage at each retry.
    return { from: this.#hours.size > 1 ? hourOf(first) : first, to: `${bounds.at(-1)}\0` }
  }

  #read(key: string): string | undefined {
    this.#countAhead(key)
    if (this.#size === 0 || this.#unsaved.get(key)?.isListed === false) return undefined
    const hour = this.#hours.get(hourOf(key))
    if (hour === undefined || key < hour.first || key > hour.last) return undefined
    return this.#records.latest(PREFIX + segment(key))
  }

  async #write(key: string, value: string | undefined): Promise<void> {
    const change = { isListed: value !== undefined }
    if (change.isListed !== this.has(key)) this.#count(key, change.isListed ? 1 : -1)
    this.#unsaved.set(key, change)
    await this.#records.write([{ key: PREFIX + segment(key), value }])
    if (this.#unsaved.get(key) === change) this.#unsaved.delete(key)
  }

  #countAhead(key: string): void {
    if (!this.#uncounted || this.#uncounted.except.has(key)) return
    const record = PREFIX + segment(key)
    if (record < this.#uncounted.from) return
    if (this.#records.get(record) !== undefined) this.#count(key, 1)
    this.#uncounted.except.add(key)
  }

  #count(key: string, change: 1 | -1): void {
    const prefix = hourOf(key)
    const hour = this.#hours.get(prefix) ?? { events: 0, first: key, last: key }
    if (key < hour.first) hour.first = key
    if (key > hour.last) hour.last = key
    hour.events += change
    this.#size += change
    if (hour.events > 0) this.#hours.set(prefix, hour)
    else this.#hours.delete(prefix)
  }
}

/** A storage other than an event log may have keys without a time. They share the empty prefix. */
function hourOf(key: string): string {
  return keyTimeMs(key) === undefined ? '' : key.slice(0, HOUR_LENGTH)
}

function keyOf(record: string): string {
  return unsegment(record.slice(PREFIX.length))
}

function parse(key: string, value: string): UnderReplicated {
  return { key, ...(JSON.parse(value) as Omit<UnderReplicated, 'key'>) }
}
