import { SAMPLE_MS } from '../../features/dashboard/journal.ts'
import { counted, spanOf } from '../../features/status/format.ts'
import { Preview } from '../data/preview.tsx'
import { Failure, Panel } from '../parts.tsx'
import { Axis, Curve, type Point } from '../past/charts.tsx'
import { useJournal } from '../past/journal.ts'
import { useLoaded } from '../poll.ts'
import type { Session } from '../session.ts'
import { momentMs } from '../time.ts'

interface LatestEvent {
  readonly key: string
  readonly atMs: number
  readonly text: string
}

/** Draws the number of events that this node received over the last 24 hours. */
export function EventCurve({ session }: { session: Session }) {
  const { value: journal } = useJournal(session, '')
  const points = journal?.samples.map(({ fromMs, events }): Point => [fromMs, events]) ?? []
  const top = Math.max(0, ...points.map(([, events]) => events))
  if (journal === undefined || top === 0) return null
  return (
    <div class="rate">
      <p class="quiet hint">
        The last 24 hours: at most {counted(top, 'event')} in {spanOf(SAMPLE_MS)}.
      </p>
      <Curve period={journal} {...{ points, top }} />
      <Axis period={journal} />
    </div>
  )
}

export function LatestEvents({ session, tick }: { session: Session; tick: unknown }) {
  const { value, error } = useLoaded(
    () => session.json<LatestEvent[]>('_skerry/events/latest'),
    [session, tick],
  )
  return (
    <Panel title="The last events on this node">
      {error && <Failure error={error} />}
      {value?.length === 0 && <p class="quiet">This node keeps no event yet.</p>}
      <ol class="rows">
        {value?.map(({ key, atMs, text }) => (
          <li key={key}>
            <Preview value={{ text }} />
            <span class="who" title={key}>
              {momentMs(atMs)}
            </span>
          </li>
        ))}
      </ol>
    </Panel>
  )
}
