import { pack, unpack } from '../../core/codec.ts'
import type { Hash } from '../../core/entry.ts'
import { NS_PER_MS } from '../../core/env.ts'
import { serial } from '../../core/serial.ts'
import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'

type RecordStore = Pick<Store, 'noteNow' | 'changeNotes'>

/** The time of a write at a path, of a new entry in a collection, or under `**` of any write. */
export type WriteTime = readonly [pattern: string, timestamp: bigint]

/**
 * After a loss, the work of a scheduled task can return in two ways: by a device's copy, and by a second run. Each
 * records here where it writes, so that the later one finds the earlier. An entry itself can't tell, since further
 * writes may have built on it.
 */
export class TaskRepeats {
  readonly #store: RecordStore
  readonly #hash: Hash
  /** Within one commit, a change would not see the one before it. */
  readonly #inOrder = serial()

  constructor(store: RecordStore, hash: Hash) {
    this.#store = store
    this.#hash = hash
  }

  /** The timestamp up to which tasks may have run before the last loss; 0 without one. */
  get lostUntil(): bigint {
    const bytes = this.#store.noteNow(RECORD.lostUntil)
    return bytes ? BigInt(unpack(bytes) as number) * NS_PER_MS : 0n
  }

  /** Returns the timestamp of the last recovered write; 0 if there is none. */
  readRecovered(pattern: string): bigint {
    return this.#read(this.#nameRecovered(pattern)) ?? 0n
  }

  /** Call it before the copies are written. */
  noteRecovered(times: readonly WriteTime[]): Promise<void> {
    const named = times.map(([pattern, time]) => [this.#nameRecovered(pattern), time] as const)
    return this.#save(named, (time, stored) => time > stored)
  }

  /**
   * Call it before a task commits that may have run before the loss.
   * @param notRunUntil the timestamp after which its first run would have been
   */
  noteRepeat(patterns: readonly string[], notRunUntil: bigint): Promise<void> {
    const named = patterns.map((pattern) => [this.#nameRepeat(pattern), notRunUntil] as const)
    return this.#save(named, (time, stored) => time < stored)
  }

  /** True if a lost write may be from the first run of a task that has run again. */
  mayBeRepeated([pattern, time]: WriteTime): boolean {
    if (time > this.lostUntil) return false
    return time > (this.#read(this.#nameRepeat(pattern)) ?? time)
  }

  #read(name: string): bigint | undefined {
    const bytes = this.#store.noteNow(name)
    return bytes && BigInt(unpack(bytes) as string)
  }

  #save(
    times: readonly (readonly [name: string, time: bigint])[],
    replaces: (time: bigint, stored: bigint) => boolean,
  ): Promise<void> {
    const decide = () => {
      const changed = new Map<string, bigint>()
      for (const [name, time] of times) {
        const stored = changed.get(name) ?? this.#read(name)
        if (stored === undefined || replaces(time, stored)) changed.set(name, time)
      }
      return Array.from(changed, ([name, time]) => ({ name, value: pack(`${time}`) }))
    }
    return this.#inOrder(() => this.#store.changeNotes(decide))
  }

  /** The names are hashed, since a deleted entry must not leave its path behind. */
  #nameRecovered(pattern: string): string {
    return RECORD.recoveredUntil + this.#hash(pattern).slice(0, 16)
  }

  #nameRepeat(pattern: string): string {
    return RECORD.repeatedSince + this.#hash(`${this.lostUntil} ${pattern}`).slice(0, 16)
  }
}
