import type { StateEntry } from '../core/value.ts'
import type { Refusal } from './error.ts'

export interface Entry<T = unknown> extends StateEntry<T> {
  /** Set while the entry includes a local write that no node has confirmed. */
  readonly pending?: true
  /** The node's refusal of the write. The entry exists only on this device until it is retried or dismissed. */
  readonly refused?: Refusal
}

/** Returns the later of an entry's `created` and `updated` times. This timestamp orders a path's versions. */
export function stampOf({ created, updated }: Entry): bigint {
  return created > updated ? created : updated
}
