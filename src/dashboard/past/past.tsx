import { useEffect, useRef } from 'preact/hooks'
import type { JournalPage } from '../../features/dashboard/journal.ts'
import { Failure } from '../parts.tsx'
import { hashOf, type Route } from '../route.ts'
import type { Loaded } from '../poll.ts'
import type { Session } from '../session.ts'
import { dayAndTime } from '../time.ts'
import { logLinesOf, tallyOf } from './log-lines.ts'
import { useJournal } from './journal.ts'
import { Log } from './log.tsx'
import { Timeline } from './timeline.tsx'

/** The time shown before and after an incident. */
const AROUND_MS = 2 * 3_600_000

const LOG_LINES = 12

const LEGEND = {
  linked: 'linked',
  away: 'away',
  unknown: 'not known',
  start: 'restart',
  conflict: 'conflict',
  disk: 'disk full, failing or locked',
}

export interface PastProps {
  readonly session: Session
  readonly place: Route
  readonly lastDay: Loaded<JournalPage | undefined>
  /** True if a panel higher on the page lists the last 24 hours' incidents, so this panel need not. */
  readonly isListedAbove: boolean
}

/** Shows the fleet's last 24 hours, an earlier day, or the hours around an incident. */
export function Past({ session, place, lastDay, isListedAbove }: PastProps) {
  const { title, range } = periodOf(place)
  const chosen = useJournal(session, range)
  const { value: journal, error } = range === undefined ? lastDay : chosen
  const panel = useRef<HTMLElement>(null)
  useEffect(() => {
    if (range !== undefined) panel.current?.scrollIntoView({ block: 'nearest' })
  }, [range, journal === undefined])
  const beginsMs = Math.min(...(journal?.nodes ?? []).map(([, sinceMs]) => sinceMs))
  return (
    <section class="panel past" aria-labelledby="past-title" ref={panel}>
      <header>
        <h2 id="past-title">{title}</h2>
        {journal && <Tally journal={journal} beginsMs={beginsMs} />}
        {journal && beginsMs < journal.fromMs && (
          <a href={hashOf({ tab: 'fleet', until: String(journal.fromMs) })}>Earlier</a>
        )}
        {range !== undefined && <a href="#fleet">The last 24 hours</a>}
      </header>
      {error && error.status > 0 && <Failure error={error} />}
      {journal && <Period journal={journal} hasLog={range !== undefined || !isListedAbove} />}
    </section>
  )
}

function periodOf({ at, until }: Route): { title: string; range?: string } {
  const [atMs, untilMs] = [Math.round(Number(at)), Number(until)]
  if (atMs > 0) {
    const range = `&from=${atMs - AROUND_MS}&to=${atMs + AROUND_MS}`
    return { title: `Around ${dayAndTime(atMs)}`, range }
  }
  if (untilMs > 0)
    return { title: `24 hours until ${dayAndTime(untilMs)}`, range: `&to=${untilMs}` }
  return { title: 'The last 24 hours' }
}

function Tally({ journal, beginsMs }: { journal: JournalPage; beginsMs: number }) {
  if (beginsMs > journal.toMs) return <p>Nothing is known of this time.</p>
  return (
    <p>
      {tallyOf(journal)}
      {beginsMs > journal.fromMs && (
        <span class="quiet"> The record begins at {dayAndTime(beginsMs)}.</span>
      )}
    </p>
  )
}

function Period({ journal, hasLog }: { journal: JournalPage; hasLog: boolean }) {
  const logLines = logLinesOf(journal)
  return (
    <>
      <Timeline {...{ journal, logLines }} />
      <div class="legend" aria-hidden="true">
        {Object.entries(LEGEND).map(([name, words]) => (
          <span key={name}>
            <i class={name} />
            {words}
          </span>
        ))}
      </div>
      {hasLog && <Log logLines={logLines} lines={LOG_LINES} />}
    </>
  )
}
