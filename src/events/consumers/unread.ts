import { type Env, wallMs } from '../../core/env.ts'
import { type RecordChange, type Records, segment, under, unsegment } from '../log/records.ts'
import type { ExpiredEvents } from '../peers/consumer-status.ts'

/** The events that are about to expire. */
export interface Expiring {
  /** The key below which they lie. */
  readonly below: string
  /** Yields their keys in order, from `from` on. */
  keys(from: string): AsyncIterable<readonly string[]>
  /** Returns the end of an event's time partition. */
  endOf(key: string): string
}

interface Saved {
  /** The key below which unread events have been counted. */
  countedBelow: string
  /** For each time partition, in order: the event key at which it ends, and its number of unread events. */
  counts: [below: string, events: number][]
  noticed?: { readonly events: number; readonly atMs: number }
}

const PREFIX = 'unread/'

/** The names of the records in which a consumer saves its progress. */
export function progressKeys(
  name: string,
): Record<
  'start' | 'position' | 'handled' | 'pending' | 'copy' | 'backlog' | 'deadLetter',
  string
> {
  const part = segment(name)
  return {
    start: `start/${part}`,
    position: `at/${part}`,
    handled: `done/${part}/`,
    pending: `pending/${part}`,
    copy: `copy/${part}`,
    backlog: `backlog/${part}`,
    deadLetter: `dead/${part}`,
  }
}

/** Yields the names of the consumers that have run on this node. */
export async function* consumerNames(records: Records): AsyncGenerator<string, void> {
  for await (const page of records.pages(under(PREFIX))) {
    for (const [key] of page) {
      // A consumer may be forgotten while the caller works on an earlier one.
      if (records.latest(key) !== undefined) yield unsegment(key.slice(PREFIX.length))
    }
  }
}

/** Like {@link consumerNames}, but includes those whose stored progress has no count of unread events. */
export async function namesWithProgress(records: Records): Promise<Set<string>> {
  const names = new Set<string>()
  for (const prefix of [PREFIX, 'at/', 'done/']) {
    for (let from = prefix; ;) {
      const [record] = await records.range({ ...under(prefix), from, limit: 1 })
      if (record === undefined) break
      const [, name = '', event] = record[0].split('/')
      names.add(unsegment(name))
      from = event === undefined ? `${record[0]}\0` : under(`${prefix}${name}/`).below
    }
  }
  return names
}

/**
 * Counts the events that one consumer has not handled when they are due to expire, whether it runs or not. They must
 * be counted before the drop, since afterwards a lost range looks like an empty one.
 */
export class UnreadEvents {
  readonly #records: Records
  readonly #key: string
  readonly #progress: ReturnType<typeof progressKeys>
  readonly #saved: Saved
  #isDeleted = false

  /** @param from the first key of a consumer that has not run yet */
  constructor(records: Records, name: string, from = '') {
    this.#records = records
    this.#key = PREFIX + segment(name)
    this.#progress = progressKeys(name)
    const text = records.latest(this.#key)
    this.#saved =
      text === undefined ? { countedBelow: from, counts: [] } : (JSON.parse(text) as Saved)
  }

  /** The `from` of the consumer's first start, until events from there on are due to expire. */
  get countedBelow(): string {
    return this.#saved.countedBelow
  }

  /** Counts from the consumer's position on, which may have moved back, unless that could count an event twice. */
  async extendTo(position: string): Promise<void> {
    if (position >= this.#saved.countedBelow || this.#saved.counts.length > 0) return
    this.#saved.countedBelow = position
    await this.save()
  }

  async count(expiring: Expiring): Promise<void> {
    const saved = this.#saved
    const position = this.#position
    const from = position > saved.countedBelow ? position : saved.countedBelow
    if (from >= expiring.below) return
    for await (const keys of expiring.keys(from)) {
      for (const key of keys.filter((one) => this.#isUnread(one))) {
        const last = saved.counts.at(-1)
        if (last && key < last[0]) last[1]++
        else saved.counts.push([expiring.endOf(key), 1])
      }
      saved.countedBelow = `${keys.at(-1)}0`
    }
    saved.countedBelow = expiring.below
    await this.save()
  }

  /** Subtracts a handled event from the unread total. Returns the changes to save with the consumer's progress. */
  handled(key: string): RecordChange[] {
    const count =
      key < this.#saved.countedBelow && this.#saved.counts.find(([below]) => key < below)
    if (!count || count[1] === 0) return []
    count[1]--
    return [this.#change]
  }

  /** Like {@link handled}, for keys that may have been saved before. */
  handledOnce(keys: readonly string[]): RecordChange[] {
    const counted = keys.filter((key) => key < this.#saved.countedBelow && this.#isUnread(key))
    return counted.flatMap((key) => this.handled(key)).slice(-1)
  }

  /** @param start the retention cutoff */
  expired(start: string): ExpiredEvents | undefined {
    const { counts, noticed } = this.#saved
    const gone = counts.filter(([below, events]) => below <= start && events > 0)
    if (gone.length === 0) return undefined
    const events = gone.reduce((sum, [, count]) => sum + count, 0)
    return { events, below: gone.at(-1)![0], noticedMs: noticed?.atMs ?? 0 }
  }

  /** Records the time if more events have expired since the last call, and returns how many. */
  notice(start: string, env: Env): number {
    const saved = this.#saved
    const expired = this.expired(start)
    const more = (expired?.events ?? 0) - (saved.noticed?.events ?? 0)
    const rest = saved.counts.filter(([below]) => below > start)
    saved.counts = expired ? [[expired.below, expired.events], ...rest] : rest
    if (more !== 0) {
      const atMs = more > 0 ? wallMs(env) : saved.noticed!.atMs
      saved.noticed = { events: expired?.events ?? 0, atMs }
    }
    return Math.max(0, more)
  }

  save(): Promise<void> {
    return this.#isDeleted ? Promise.resolve() : this.#records.write([this.#change])
  }

  /** Deletes the saved number of unread events. A count that is still running is not saved. */
  delete(): Promise<void> {
    this.#isDeleted = true
    return this.#records.write([{ key: this.#key }])
  }

  get #change(): RecordChange {
    return { key: this.#key, value: JSON.stringify(this.#saved) }
  }

  get #position(): string {
    return this.#records.latest(this.#progress.position) ?? ''
  }

  #isUnread(key: string): boolean {
    return key >= this.#position && this.#records.latest(this.#progress.handled + key) === undefined
  }
}
