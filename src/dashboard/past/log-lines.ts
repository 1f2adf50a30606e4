import type { Incident, JournalPage } from '../../features/dashboard/journal.ts'
import { counted, listed, spanOf } from '../../features/status/format.ts'

/** Time window for grouping write conflicts into one log line. A reconnecting node causes many at once. */
const CONFLICTS_APART_MS = 60_000

export interface LogLine {
  readonly atMs: number
  readonly kind: Incident['kind'] | 'conflicts'
  readonly subject: string
  readonly says: string
}

/** Formats the incidents and conflicts of a journal as log lines, newest first. */
export function logLinesOf({ incidents, conflicts }: JournalPage): LogLine[] {
  const lines = incidents.map((incident): LogLine => {
    const { fromMs: atMs, kind, node: subject } = incident
    return { atMs, kind, subject, says: wordsOf(incident) }
  })
  return [...lines, ...conflictLines(conflicts)].sort((a, b) => b.atMs - a.atMs)
}

export function wordsOf({ kind, fromMs, toMs }: Incident): string {
  const span = toMs === undefined ? undefined : spanOf(Math.max(1000, toMs - fromMs))
  switch (kind) {
    case 'away':
      return span ? `was away for ${span}.` : 'went out of reach.'
    case 'stopped':
      return `was stopped, and started again after ${span}.`
    case 'crashed':
      return `ended without an orderly stop, and was down for up to ${span}.`
    case 'restarted':
      return 'restarted.'
    case 'left':
      return 'is no longer listed in the fleet.'
    case 'disk-full':
      return span ? `had a full disk for ${span}.` : 'ran out of disk space.'
    case 'disk-failed':
      return span ? `had a failing disk for ${span}.` : 'got errors from its disk.'
    case 'disk-locked':
      return `had its database locked by another program${span ? ` for ${span}` : ''}.`
  }
}

function conflictLines(conflicts: JournalPage['conflicts']): LogLine[] {
  const runs: JournalPage['conflicts'][number][][] = []
  for (const conflict of conflicts) {
    const run = runs.at(-1)
    if (run && conflict.atMs - run.at(-1)!.atMs <= CONFLICTS_APART_MS) run.push(conflict)
    else runs.push([conflict])
  }
  return runs.map((run) => {
    const paths = [...new Set(run.flatMap(({ path }) => path ?? []))]
    const says = paths.length === 0 ? 'came up.' : `in ${listed(paths, 2)}.`
    return { atMs: run[0]!.atMs, kind: 'conflicts', subject: counted(run.length, 'conflict'), says }
  })
}

/** Summarises the incidents and conflicts of a journal in one sentence. */
export function tallyOf({ incidents, conflicts }: JournalPage): string {
  const count = (...kinds: Incident['kind'][]) =>
    incidents.filter(({ kind }) => kinds.includes(kind)).length
  const counts = [
    [count('away'), 'outage'],
    [count('stopped', 'crashed', 'restarted'), 'restart'],
    [conflicts.length, 'conflict'],
    [count('disk-full'), 'full disk'],
    [count('disk-failed'), 'failing disk'],
    [count('disk-locked'), 'locked database'],
  ] as const
  const parts = counts.filter(([times]) => times > 0).map(([times, what]) => counted(times, what))
  if (parts.length === 0) return 'Quiet: no outage, restart, conflict or full disk.'
  return `${listed(parts, parts.length)}.`
}
