import { copyOf } from '../../../core/isolated.ts'
import type { PendingWrite, UnsentWrite } from '../../writes.ts'
import { asCalled } from './guesses.ts'
import { isSameWrite } from './same-write.ts'

// The app gets copies of the outbox's writes, since a storage in memory holds these very objects.

/** Copies a refused or overruled write for the sync state. */
export function listKept<T extends { readonly write: PendingWrite }>({ write, ...rest }: T): T {
  return { write: copyWrite(write), ...copyOf(rest) } as unknown as T
}

/** Lists the pending writes for the sync state. An item stays the same object while its write waits. */
export class UnsentList {
  #writes: readonly PendingWrite[] = []
  #items: readonly UnsentWrite[] = []

  /** @param isAppended true if only the last write is new */
  update(writes: readonly PendingWrite[], isAppended: boolean): readonly UnsentWrite[] {
    const items = isAppended ? [...this.#items, listUnsent(writes.at(-1)!)] : this.#reuse(writes)
    this.#writes = writes
    // The app may sort or empty its list.
    return [...(this.#items = items)]
  }

  #reuse(writes: readonly PendingWrite[]): UnsentWrite[] {
    const before = this.#writes
    const places = new Map(before.map(({ stamp }, at) => [stamp, at]))
    return writes.map((write) => {
      const at = places.get(write.stamp) ?? -1
      const isKnown = before[at] === write || (at >= 0 && isSameWrite(before[at]!, write))
      return isKnown ? this.#items[at]! : listUnsent(write)
    })
  }
}

/** Most apps never look at a backlog, so a write is copied when it is first read. */
function listUnsent(write: PendingWrite): UnsentWrite {
  let copy: PendingWrite | undefined
  return {
    get write() {
      return (copy ??= copyWrite(write))
    },
  }
}

/** Leaves out what a write records of the replaced versions. They may be another user's data. */
function copyWrite(stored: PendingWrite): PendingWrite {
  const write = { ...asCalled(stored) }
  delete write.base
  delete write.hasFailed
  delete write.independent
  delete write.seen
  delete write.startId
  return Object.defineProperty(copyOf(write), 'toJSON', { value: printTimes })
}

/** `JSON.stringify` throws for a bigint. */
function printTimes(this: PendingWrite): object {
  return { ...this, stamp: `${this.stamp}`, setBack: this.setBack?.toString() }
}
