import type { StateEntry } from '../core/value.ts'
import type { Refusal } from './error.ts'

export interface Entry<T = unknown> extends StateEntry<T> {
  /** Set while the entry includes a local write that no node has confirmed. */
  readonly pending?: true
  /** Set if the node refused to store this entry. It then exists only on this device. */
  readonly refused?: Refusal
}

/** Returns the later of an entry's `created` and `updated` times. This timestamp orders a path's versions. */
export function timestampOf({ created, updated }: Pick<Entry, 'created' | 'updated'>): bigint {
  return created > updated ? created : updated
}
