import { timestampOf } from '../../core/entry.ts'
import type { OnlyHere } from '../../core/fleet/findings.ts'
import { counted } from '../../core/fleet/format.ts'
import type { Session } from '../link/session.ts'
import type { Entries } from '../protocol/messages.ts'
import { fetchAhead } from '../repair/ahead.ts'
import { horizonOf } from '../retention/tombstones/stale-peer.ts'

/** The search stops at this many entries, since each is sent whole. */
const MAX_COUNTED = 1000

/**
 * Lists the entries that a peer has pushed, and that this node has deleted since. The peer is not notified of such a
 * delete, so it counts them as delivered.
 * @throws SKERRY_LINK_CLOSED if the link ends meanwhile
 */
export async function auditPushedKeys(session: Session): Promise<OnlyHere[]> {
  const { store, sharing } = session
  const paths: string[] = []
  const isDone = () => paths.length >= MAX_COUNTED
  for (const key of sharing.taken.filter((each) => !sharing.sent.includes(each))) {
    const take = async ({ entries }: Entries): Promise<void> => {
      for (const entry of session.intake.acceptable(entries, [key])) {
        const stored = await store.newest(entry.path)
        if (entry.data === null || stored?.data) continue
        // A newer entry is still on its way.
        const deletedUpTo = stored ? timestampOf(stored) : horizonOf(store.horizons(), entry.path)
        if (timestampOf(entry) <= deletedUpTo) paths.push(entry.path)
      }
    }
    await fetchAhead(session, session.repairs, { key, kind: 'items', scope: 'live', take, isDone })
  }
  if (paths.length === 0) return []
  const count = `${isDone() ? 'at least ' : ''}${counted(paths.length, 'entry', 'entries')}`
  return [{ what: `${count} that ${store.nodeId} has deleted`, path: paths.sort()[0], stays: true }]
}
