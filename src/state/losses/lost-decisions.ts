import type { MissingDecisions } from '../../core/device-recovery.ts'
import { serial } from '../../core/serial.ts'
import {
  countKnown,
  type Decision,
  type LostRun,
  readLostRuns,
  type ReadRecord,
  readTrail,
  recordLoss,
  shortenRun,
  type Trail,
  TRAIL_RUNS,
} from '../../store/decisions.ts'
import { encodeRecord } from '../../store/metadata.ts'
import { RECORD } from '../../store/records.ts'
import type { MetadataRecord, Store } from '../../store/store.ts'

export type DecisionStore = Pick<Store, 'noteNow' | 'changeNotes' | 'catchUp'>

const hasBit = (bits: Uint8Array, at: number) => ((bits[at >> 3] ?? 0) & (1 << (at & 7))) !== 0

/** Keeps account of the decisions that a store has lost, and of those that have returned. */
export class LostDecisions {
  /** Grows with each change that this process makes. */
  revision = 0
  readonly #store: DecisionStore
  readonly #read: ReadRecord
  /** Within one commit, a change would not see the one before it. */
  readonly #inOrder = serial()
  /** The proofs of a loss that the store has yet to take. They pause the node all the same. */
  readonly #unsaved = new Map<string, { shown: Trail; record: () => MetadataRecord[] }>()

  constructor(store: DecisionStore) {
    this.#store = store
    this.#read = (name) => store.noteNow(name)
  }

  /** Lists the lost decisions whose proof the store has yet to take. */
  listUnsaved(): Decision[] {
    if (this.#unsaved.size === 0) return []
    return [...this.#unsaved.values()].flatMap(({ shown }) => shown.filter((one) => !this.has(one)))
  }

  /** Lists the lost runs with decisions that no operator has accepted yet. */
  listOpen(): LostRun[] {
    return readLostRuns(this.#read).filter(({ number, settled }) => number > settled)
  }

  /** Lists what a device is to show after a loss. Lost runs are among it, since their data may return and be lost again. */
  listForWitness(): Trail {
    return [...readTrail(this.#read), ...readLostRuns(this.#read).slice(0, TRAIL_RUNS)]
  }

  /** True if a witness has shown that this run of the store made decisions which it now lacks. */
  hasLostRun(storeRun: string): boolean {
    return readLostRuns(this.#read).some(({ run }) => run === shortenRun(storeRun))
  }

  /** True if the store has made this decision and kept it, or has got all its effects back. */
  has({ run, number }: Decision): boolean {
    return number <= countKnown(this.#read, run) || hasBit(this.#readReturned(run), number)
  }

  /** Takes note of the decisions that a witness has seen. Call {@link LostDecisions.save} afterwards. */
  async witness(shown: Trail, hasAllEntries = false): Promise<void> {
    const record = () => recordLoss(this.#read, shown, hasAllEntries)
    if (record().length === 0) return
    // The witness may come from another server of the store, which is ahead of this one.
    await this.#store.catchUp?.()
    if (record().length > 0)
      this.#unsaved.set(JSON.stringify([shown, hasAllEntries]), { shown, record })
  }

  async save(): Promise<void> {
    for (const [key, { record }] of this.#unsaved) {
      await this.#change(record)
      this.#unsaved.delete(key)
    }
  }

  markReturned({ run, number }: Decision): Promise<void> {
    return this.#change(() => {
      const before = this.#readReturned(run)
      const value = new Uint8Array(Math.max(before.length, (number >> 3) + 1))
      value.set(before)
      value[number >> 3]! |= 1 << (number & 7)
      return [{ name: RECORD.returnedDecisions + run, value }]
    })
  }

  /** Sums up the lost decisions that have not returned; undefined if there are none. */
  findMissing(): MissingDecisions | undefined {
    const runs = this.listOpen()
      .map((row) => ({ ...row, count: this.#countMissing(row) }))
      .filter(({ count }) => count > 0)
    if (runs.length === 0) return undefined
    const sinceMs = Math.min(...runs.map((row) => row.sinceMs ?? 0))
    return {
      count: runs.reduce((sum, { count }) => sum + count, 0),
      ...(sinceMs > 0 && { sinceMs }),
      untilMs: Math.max(...runs.map(({ atMs }) => atMs)),
    }
  }

  /**
   * Accepts the loss of these runs, as far as witnesses have shown it.
   * @param others are saved in the same commit
   */
  settle(runs: readonly LostRun[], others: MetadataRecord[]): Promise<void> {
    return this.#change(() => {
      const rows = readLostRuns(this.#read).map((row) => {
        const settled = runs.find(({ run }) => run === row.run)?.number
        return settled === undefined ? row : { ...row, settled }
      })
      return runs.length > 0 ? [encodeRecord(RECORD.lostDecisions, rows), ...others] : others
    })
  }

  #countMissing({ run, number, settled, atPeers = 0 }: LostRun): number {
    const returned = this.#readReturned(run)
    const from = Math.max(settled, atPeers)
    let count = number - from
    for (let at = from + 1; at <= number && at < returned.length * 8; at++)
      if (hasBit(returned, at)) count--
    return count
  }

  #readReturned(run: string): Uint8Array {
    return this.#read(RECORD.returnedDecisions + run) ?? new Uint8Array()
  }

  #change(decide: () => readonly MetadataRecord[]): Promise<void> {
    return this.#inOrder(async () => {
      await this.#store.changeNotes(decide)
      this.revision++
    })
  }
}
