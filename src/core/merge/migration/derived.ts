import { CHECKSUM_PREFIX } from '../../migration.ts'
import { dotted, keyOf } from '../rule/tree.ts'
import { lastChange, newestOf, type Timestamped, type Writes } from '../rule/writes.ts'

// A derived write is one that a migration adds 1 ns after a user's write. Its origin sorts before those of nodes and
// clients, so it loses a tie against a user's write.

/** Followed by a digit that grows with each correction of the value. */
export const DERIVED_ORIGIN = '--migration.'
export const RETIRED_ORIGIN = '--retired'

/**
 * Returns the key whose removal marks a field as retired in an entry that never had it, for nodes without the step.
 * Removing the field itself would create the objects around it.
 */
export function retirementMarker(key: string): string {
  return keyOf(`${CHECKSUM_PREFIX}retired ${dotted(key)}`)
}

export function isDerived({ author: { origin } }: Timestamped): boolean {
  return origin.startsWith(DERIVED_ORIGIN) || origin.startsWith(RETIRED_ORIGIN)
}

/** True for a derived write, and for any write of a checksum field. */
export function isMigrationWrite(key: string, write: Timestamped): boolean {
  return key.startsWith(CHECKSUM_PREFIX) || isDerived(write)
}

/** Returns the last write that is not derived; undefined if no migration has changed the version. */
export function lastWriteBeforeMigration({ whole, fields }: Writes): Timestamped | undefined {
  for (const [key, field] of fields) {
    if (!isMigrationWrite(key, lastChange(field))) continue
    const writes = Array.from(fields.values(), lastChange)
    return newestOf(writes.filter((write) => !isDerived(write))) ?? whole
  }
  return undefined
}
