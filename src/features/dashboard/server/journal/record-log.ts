import { turnEnd } from '../../../../runtime/event-loop.ts'
import { decodeRecord, encodeRecord } from '../../../../store/metadata.ts'
import { RECORD } from '../../../../store/records.ts'
import type { MetadataRecord, Store } from '../../../../store/store.ts'

/** The number of log records to read or write before yielding to the event loop. */
const RECORDS_PER_TURN = 100

export type MetadataStore = Pick<Store, 'notes' | 'saveNotes'>

/**
 * A log of JSON records, oldest first. It is saved in the store's local metadata, which is not replicated. All records
 * also stay in memory, so a full disk loses none.
 */
export class RecordLog<T> {
  readonly #store: MetadataStore
  readonly #prefix: string
  readonly #serverId: string
  #records = new Map<string, T>()
  /** Keys of the records that may be on disk. Dropping such a record must also delete it from the disk. */
  readonly #stored = new Set<string>()
  readonly #unsaved = new Set<string>()
  #added = 0

  /** @param serverId set if every server of a shared store adds records; it keeps their keys apart */
  constructor(store: MetadataStore, name: string, serverId = '') {
    this.#serverId = serverId
    this.#store = store
    this.#prefix = `${RECORD.journal}${name}/`
  }

  get records(): ReadonlyMap<string, T> {
    return this.#records
  }

  get hasUnsaved(): boolean {
    return this.#unsaved.size > 0
  }

  async load(): Promise<void> {
    const records = new Map<string, T>()
    for (const { name, value } of await this.#store.notes(this.#prefix)) {
      records.set(name.slice(this.#prefix.length), decodeRecord<T>(value))
      if (records.size % RECORDS_PER_TURN === 0) await turnEnd()
    }
    this.#stored.clear()
    for (const key of records.keys()) this.#stored.add(key)
    for (const key of this.#unsaved) {
      if (this.#records.has(key)) records.set(key, this.#records.get(key)!)
      else records.delete(key)
    }
    this.#records = records
  }

  add(nowMs: number, record: T): string {
    const key = `${sortable(nowMs)}.${sortable(this.#added++)}${this.#serverId}`
    this.set(key, record)
    return key
  }

  set(key: string, record: T): void {
    this.#records.set(key, record)
    this.#unsaved.add(key)
  }

  delete(key: string): void {
    this.#records.delete(key)
    if (this.#stored.has(key)) this.#unsaved.add(key)
    else this.#unsaved.delete(key)
  }

  /** Deletes the oldest records that `mayGo` allows, until only `most` remain. Returns the deleted records. */
  trim(most: number, mayGo: (record: T) => boolean = () => true): T[] {
    const deleted: T[] = []
    for (const [key, record] of this.#records) {
      if (this.#records.size <= most) break
      if (!mayGo(record)) continue
      this.delete(key)
      deleted.push(record)
    }
    return deleted
  }

  /**
   * Writes the unsaved records to the store.
   * @throws the store's error; the next save retries them
   */
  async save(): Promise<void> {
    const unsaved = [...this.#unsaved]
    while (unsaved.length > 0) {
      const batch = unsaved.splice(0, RECORDS_PER_TURN).map((key) => {
        this.#stored.add(key)
        return [key, this.#records.get(key)] as const
      })
      const records = batch.map(([key, record]) => this.#recordOf(key, record))
      await this.#store.saveNotes(records)
      for (const [key, record] of batch) {
        if (this.#records.get(key) === record) this.#unsaved.delete(key)
        if (record === undefined) this.#stored.delete(key)
      }
    }
  }

  #recordOf(key: string, record: T | undefined): MetadataRecord {
    const name = this.#prefix + key
    return record === undefined ? { name } : encodeRecord(name, record)
  }
}

/** Formats a whole number so that text order equals numeric order. */
export function sortable(count: number): string {
  return count.toString(36).padStart(9, '0')
}
