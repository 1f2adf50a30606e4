import { pack, unpack } from '../core/codec.ts'
import type { Hash } from '../core/entry.ts'
import { serial } from '../core/serial.ts'
import { RECORD } from '../store/records.ts'
import type { Store } from '../store/store.ts'

type TimesStore = Pick<Store, 'noteNow' | 'changeNotes'>

export type RecoveredTime = readonly [pattern: string, stamp: bigint]

/**
 * Remembers up to which time a recovery from devices has brought back the writes at a path, the new entries of a
 * collection, or under `**` anything. The entry itself can't tell, since a later write may have built on it.
 */
export class RecoveredTimes {
  readonly #store: TimesStore
  readonly #hash: Hash
  /** Within one commit, a change would not see the one before it. */
  readonly #inOrder = serial()

  constructor(store: TimesStore, hash: Hash) {
    this.#store = store
    this.#hash = hash
  }

  /** Returns 0 if nothing was recovered there. */
  read(pattern: string): bigint {
    const bytes = this.#store.noteNow(this.#nameRecord(pattern))
    return bytes ? BigInt(unpack(bytes) as string) : 0n
  }

  /** Call it before the copies are written. */
  raise(times: readonly RecoveredTime[]): Promise<void> {
    const decide = () => {
      const raised = new Map<string, bigint>()
      for (const [pattern, stamp] of times)
        if (stamp > (raised.get(pattern) ?? this.read(pattern))) raised.set(pattern, stamp)
      return Array.from(raised, ([pattern, stamp]) => ({
        name: this.#nameRecord(pattern),
        value: pack(`${stamp}`),
      }))
    }
    return this.#inOrder(() => this.#store.changeNotes(decide))
  }

  /** A deleted entry must not leave its path behind. */
  #nameRecord(pattern: string): string {
    return RECORD.recoveredUntil + this.#hash(pattern).slice(0, 16)
  }
}
