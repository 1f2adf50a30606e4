import { pack, readTimestamp, readTuple, unpack } from '../../core/codec.ts'
import type { Entry, Hash } from '../../core/entry.ts'
import { counterKeys, versionIn, wholeTimestamp } from '../../core/merge/merge.ts'
import type { EngineOp } from '../engine.ts'
import { metadataKey } from '../layout.ts'
import { RECORD } from '../records.ts'
import type { Change, Store } from '../store.ts'

// A full overwrite of an entry leaves no trace of its counters, but an import must not undo a counter reset made that
// way. Each node therefore records such fields, once for all entries of a folder. These metadata records are the slots
// of a hash table in which a collision overwrites, so they need no reading in a commit and no sweep.

/** The hex digits of a slot's number, for 65,536 slots. */
const SLOT_DIGITS = 4

/** Bounds the work of a commit whose entries have very many counters. */
const MAX_NOTED_PER_COMMIT = 1000

/**
 * Returns the operations that record the counters which the changes of a commit have overwritten whole.
 * @param now the clock's highest timestamp. A late write's own timestamp could lower the recorded one.
 */
export function formerCounterOps(changes: readonly Change[], now: bigint, hash: Hash): EngineOp[] {
  const fields = new Set<string>()
  for (const { entry, before } of changes) {
    if (before?.members === undefined || entry.data === null) continue
    const version = versionIn(before)
    const counters = counterKeys(version)
    if (counters.length === 0 || wholeTimestamp(entry) === version.whole.stamp) continue
    for (const key of counters)
      if (fields.size < MAX_NOTED_PER_COMMIT) fields.add(fieldOf(entry, key))
  }
  const slots = new Map<string, Uint8Array>()
  for (const field of fields) {
    const { name, id } = slotOf(field, hash)
    slots.set(metadataKey(name), pack([id, now]))
  }
  return Array.from(slots, ([key, value]) => ({ key, value }))
}

/** Reads the metadata records of former counters, each only once. Make one for each request. */
export class FormerCounters {
  readonly #store: Pick<Store, 'notes'>
  readonly #hash: Hash
  readonly #overwritten = new Map<string, bigint>()

  constructor(store: Pick<Store, 'notes'>, hash: Hash) {
    this.#store = store
    this.#hash = hash
  }

  /** True if this field was a counter in the entry's folder, and was overwritten since the entry was created. */
  async has(entry: Entry, key: string): Promise<boolean> {
    const field = fieldOf(entry, key)
    if (!this.#overwritten.has(field)) this.#overwritten.set(field, await this.#read(field))
    return entry.created <= this.#overwritten.get(field)!
  }

  async #read(field: string): Promise<bigint> {
    const { name, id } = slotOf(field, this.#hash)
    const [record] = await this.#store.notes(name)
    const [noted, timestamp] = record ? readTuple(unpack(record.value), 'counter') : []
    return noted === id ? readTimestamp(timestamp, 'timestamp') : -1n
  }
}

function fieldOf({ path }: Entry, key: string): string {
  return `${path.slice(0, path.lastIndexOf('/') + 1)}\n${key}`
}

function slotOf(field: string, hash: Hash): { name: string; id: string } {
  const id = hash(field).slice(0, 16)
  return { name: RECORD.formerCounter + id.slice(0, SLOT_DIGITS), id }
}
