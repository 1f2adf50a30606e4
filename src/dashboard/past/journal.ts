import type { JournalPage } from '../../features/dashboard/journal.ts'
import { type Loaded, useLoaded } from '../poll.ts'
import type { Session } from '../session.ts'
import { useFleet } from '../fleet-view.ts'

/** Interval between reloads of the history of outages and metrics. It also reloads when a node changes its state. */
const REFRESH_MS = 10_000

/**
 * Loads the node's history of outages, metrics and write conflicts.
 * @param range `&from=…&to=…`; empty for the last 24 hours, undefined to load nothing
 */
export function useJournal(
  session: Session,
  range: string | undefined,
): Loaded<JournalPage | undefined> {
  const states = useFleet().nodes.map(({ state, disk }) => `${state} ${disk?.state}`)
  return useLoaded(
    async () =>
      range === undefined ? undefined : session.json<JournalPage>(`?api=journal${range}`),
    [session, range, states.join(), Math.floor(Date.now() / REFRESH_MS)],
  )
}
