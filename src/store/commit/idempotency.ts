import { pack, readCount, readTimestamp, readTuple, unpack } from '../../core/codec.ts'
import { crc32OfAscii } from '../../core/crc32.ts'
import { type Entry, timestampOf } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import {
  additionWithId,
  type KeyedAddition,
  keyedRowsIn,
  leavesOf,
  withoutRetries,
} from '../../core/merge/merge.ts'
import type { Write } from '../entry-store.ts'
import { metadataKey } from '../layout.ts'
import { RECORD } from '../records.ts'
import { horizonAt, keyId } from './edits.ts'
import type { GroupContext } from './group-context.ts'
import type { Staging } from './staging.ts'

// A counter reset, a full overwrite or a full ledger removes the row of an addition, but its idempotency key has to
// last. So each node records the keys that it has seen, beside the entries. These metadata records are buckets of a
// hash table. A bucket drops its old keys whenever it gets a new one, so nothing has to sweep them.

const BUCKETS = 16_384n
const MAX_USES = 256

/** The first use of a key. */
interface Use extends KeyedAddition {
  /** The checksum of the amounts. Only the accepting node has it, since a counter reset may have trimmed the row. */
  readonly checksum?: number
  /** The outcome of a whole request, if a retry can't derive it from the entries. */
  readonly outcome?: readonly number[] | undefined
}

/** The idempotency keys of additions and of whole requests, as one group commit sees them. */
export class IdempotencyKeys {
  readonly #group: Staging
  readonly #context: GroupContext
  readonly #durable = new Map<string, Uint8Array | undefined>()

  constructor(group: Staging, context: GroupContext) {
    this.#group = group
    this.#context = context
  }

  /**
   * True if an addition to the entry had this write's key.
   * @throws SKERRY_IDEMPOTENCY_KEY_REUSED if that one had other amounts
   */
  isRetry(write: Write, seen: Entry): boolean {
    const id = keyId(write, this.#context)
    const [use, row] = [this.#useOf(id), additionWithId(seen, id)]
    const asked = new Map(leavesOf(write.edit!(seen)!))
    const differs = use?.checksum
      ? use.checksum !== this.#checksumOf(write, seen)
      : !write.isFiltered && row?.amounts.some(([key, amount]) => asked.get(key) !== amount)
    if (differs) throw skerryError('IDEMPOTENCY_KEY_REUSED', seen.path)
    return (use ?? row) !== undefined
  }

  /**
   * Returns the first use of a whole request's key. If this is the first, records the key.
   * @throws SKERRY_IDEMPOTENCY_KEY_REUSED if that was another request
   */
  earlierUse(write: Write): Pick<Use, 'outcome'> | undefined {
    const [id, checksum] = [keyId(write, this.#context), crc32OfAscii(write.requestDigest!)!]
    const use = this.#useOf(id)
    if (use === undefined) this.#keep({ id, serial: this.#context.clock.time(), checksum })
    else if (use.checksum !== checksum)
      throw skerryError('IDEMPOTENCY_KEY_REUSED', write.path as string)
    return use
  }

  /** Records that the pushes and additions of a batch have used its idempotency key, whatever their paths. */
  noteBatch(opening: Write): void {
    this.#keep({ id: this.#batchId(opening), serial: this.#context.clock.time() })
  }

  /**
   * Checks a push or addition that looks like a retry, in a batch that this store has not had.
   * @throws SKERRY_IDEMPOTENCY_KEY_REUSED if another batch has used the key here, so that skipping it would lose it
   */
  assertNoOtherBatch(opening: Write, item: Write): void {
    if (this.#useOf(this.#batchId(opening)) !== undefined)
      throw skerryError('IDEMPOTENCY_KEY_REUSED', item.path as string)
  }

  /** Adds the outcome of a whole request to its key. */
  noteOutcome(write: Write, outcome: readonly number[]): void {
    this.#keep({ ...this.#useOf(keyId(write, this.#context))!, outcome })
  }

  /** True if the first use of a write's key is in this commit, and so not durable yet. */
  isUnderWay(write: Write): boolean {
    const id = keyId(write, this.#context)
    const durable = this.#current(this.#durableBucket(bucketOf(id)))
    return this.#useOf(id) !== undefined && !durable.some((use) => use.id === id)
  }

  /** Records the key of the local write that made `entry`. */
  note(write: Write, entry: Entry): void {
    const id = keyId(write, this.#context)
    // There is no row if a filter has removed the amounts.
    const serial = additionWithId(entry, id)?.serial ?? timestampOf(entry)
    this.#keep({ id, serial, checksum: this.#checksumOf(write, entry) })
  }

  /** Records the keys in a peer's version. Returns it without the effect of those that had another use. */
  async screen(offered: Entry, stored: Entry | undefined): Promise<Entry> {
    const horizon = this.#horizon
    const rows = keyedRowsIn(offered, stored).filter(({ serial }) => serial >= horizon)
    const repeats: [(typeof rows)[number], Use][] = []
    await this.#context.slice.each(rows, (row) => {
      const known = this.#useOf(row.id)
      if (known !== undefined && known.serial !== row.serial) repeats.push([row, known])
      if (known === undefined || row.serial < known.serial) this.#keep(row)
    })
    return withoutRetries(offered, stored, repeats)
  }

  get #horizon(): bigint {
    return horizonAt(this.#context.clock.time(), this.#context)
  }

  #checksumOf({ edit }: Write, entry: Entry): number {
    return crc32OfAscii(this.#context.hash(leavesOf(edit!(entry)!).map(String).sort().join('\t')))!
  }

  /** Returns the id of a key for all batches of a caller. */
  #batchId(opening: Write): bigint {
    return keyId({ ...opening, path: '_skerry/batch' }, this.#context)
  }

  #durableBucket(key: string): Uint8Array | undefined {
    if (!this.#durable.has(key)) {
      const bucket = this.#context.note(key)
      this.#durable.set(key, bucket)
      this.#group.characters += bucket?.length ?? 0
    }
    return this.#durable.get(key)
  }

  #useOf(id: bigint): Use | undefined {
    return this.#usesBeside(id).find((use) => use.id === id)
  }

  #usesBeside(id: bigint): Use[] {
    const key = bucketOf(id)
    return this.#current(this.#group.metadata.get(key)?.value ?? this.#durableBucket(key))
  }

  #current(bucket: Uint8Array | undefined): Use[] {
    const horizon = this.#horizon
    return bucket === undefined ? [] : unpackUses(bucket).filter(({ serial }) => serial >= horizon)
  }

  #keep(use: Use): void {
    const others = this.#usesBeside(use.id).filter(({ id }) => id !== use.id)
    this.#group.keep({ key: bucketOf(use.id), value: packUses([...others, use].slice(-MAX_USES)) })
  }
}

function bucketOf(id: bigint): string {
  return metadataKey(`${RECORD.idempotency}${id & (BUCKETS - 1n)}`)
}

function packUses(uses: readonly Use[]): Uint8Array {
  return pack(
    uses.map(({ id, serial, checksum = 0, outcome = [] }) => [id, serial, checksum, ...outcome]),
  )
}

function unpackUses(bucket: Uint8Array): Use[] {
  return readTuple(unpack(bucket), 'keys').map((use) => {
    const [id, serial, checksum, ...outcome] = readTuple(use, 'key')
    return {
      id: readTimestamp(id, 'id'),
      serial: readTimestamp(serial, 'serial'),
      checksum: readCount(checksum, 'checksum'),
      outcome: outcome.length > 0 ? outcome.map((each) => readCount(each, 'outcome')) : undefined,
    }
  })
}
