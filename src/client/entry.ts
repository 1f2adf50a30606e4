import type { StateEntry } from '../core/value.ts'
import type { Refusal } from './error.ts'

export interface Entry<T = unknown> extends StateEntry<T> {
  /** Set while the entry includes a local write that no node has confirmed. */
  readonly pending?: true
  /** The node's refusal of the write. The entry exists only on this device until it is retried or dismissed. */
  readonly refused?: Refusal
}

/** The later of an entry's two times, which decides between versions of a path. */
export function stampOf({ created, updated }: Entry): bigint {
  return created > updated ? created : updated
}
