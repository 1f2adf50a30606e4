import { type Incident, type JournalPage, SAMPLE_MS } from '../../features/dashboard/journal.ts'
import { hashOf } from '../route.ts'
import { dayAndTime, timeOfDay } from '../time.ts'
import { type LogLine, wordsOf } from './log-lines.ts'

/** Minimum width of an incident on a bar, in percent, so that short ones are visible. */
const MIN_WIDTH = 0.6

const HOUR_MS = 3_600_000

type Period = Pick<JournalPage, 'fromMs' | 'toMs'>

function percentOf({ fromMs, toMs }: Period, atMs: number): number {
  return Math.min(100, Math.max(0, (100 * (atMs - fromMs)) / (toMs - fromMs)))
}

function extentOf(period: Period, fromMs: number, toMs = Infinity) {
  const x = Math.min(percentOf(period, fromMs), 100 - MIN_WIDTH)
  return { x: `${x}%`, width: `${Math.max(MIN_WIDTH, percentOf(period, toMs) - x)}%` }
}

export interface BarProps {
  readonly period: Period
  /** The time at which recording of the node's outages began. Its uptime before then is drawn as unknown. */
  readonly sinceMs: number
  readonly incidents: readonly Incident[]
  /** Periods in which the node's state is unknown, because the nodes that relay its health reports were down. */
  readonly blind: readonly Incident[]
  readonly conflicts: readonly LogLine[]
}

/** Draws a node's uptime over `period` as a horizontal bar, with a gap for each outage. */
export function Bar({ period, sinceMs, incidents, blind, conflicts }: BarProps) {
  const around = (atMs: number): string => hashOf({ tab: 'fleet', at: String(atMs) })
  return (
    <svg class="uptime" aria-hidden="true">
      <rect class="unknown" width="100%" y="7" height="12" />
      {sinceMs <= period.toMs && (
        <rect class="linked" {...extentOf(period, sinceMs)} y="7" height="12" />
      )}
      {blind.map(({ fromMs, toMs }, at) => (
        <rect key={at} class="unknown" {...extentOf(period, fromMs, toMs)} y="7" height="12" />
      ))}
      {incidents.map((incident) => {
        const { kind, node, fromMs, toMs } = incident
        const extent = extentOf(period, fromMs, toMs)
        return (
          <a key={`${kind} ${fromMs}`} href={around(fromMs)} tabindex={-1} class={kind}>
            <title>{`${dayAndTime(fromMs)}: ${node} ${wordsOf(incident)}`}</title>
            {kind !== 'restarted' && <rect class="gap" {...extent} y="7" height="12" />}
            {kind !== 'restarted' && <rect class="trace" {...extent} y="16" height="3" />}
            {/restarted|stopped|crashed/.test(kind) && (
              <rect class="start" x={`${percentOf(period, toMs!)}%`} width="2" y="3" height="20" />
            )}
          </a>
        )
      })}
      {conflicts.map(({ atMs, subject, says }) => (
        <a key={atMs} href={around(atMs)} tabindex={-1}>
          <title>{`${dayAndTime(atMs)}: ${subject} ${says}`}</title>
          <circle class="conflict" cx={`${percentOf(period, atMs)}%`} cy="13" r="5" />
        </a>
      ))}
    </svg>
  )
}

/** A time axis labelled at full hours. */
export function Axis({ period }: { period: Period }) {
  const everyHours = period.toMs - period.fromMs > 6 * HOUR_MS ? 4 : 1
  const hours: number[] = []
  for (
    let atMs = new Date(period.fromMs).setMinutes(60, 0, 0);
    atMs < period.toMs;
    atMs += HOUR_MS
  ) {
    const hasRoom = Math.abs(percentOf(period, atMs) - 50) < 46
    if (hasRoom && new Date(atMs).getHours() % everyHours === 0) hours.push(atMs)
  }
  return (
    <svg class="axis" aria-hidden="true">
      {hours.map((atMs) => (
        <text key={atMs} x={`${percentOf(period, atMs)}%`} y="13">
          {timeOfDay(atMs)}
        </text>
      ))}
    </svg>
  )
}

export type Point = readonly [fromMs: number, value: number]

/** Draws samples as a line, with a gap for each missing sample. `top` is the value at the upper edge. */
export function Curve({
  period,
  points,
  top,
}: {
  period: Period
  points: readonly Point[]
  top: number
}) {
  let [line, area] = ['', '']
  for (const [at, [fromMs, value]] of points.entries()) {
    const [left, right] = [percentOf(period, fromMs), percentOf(period, fromMs + SAMPLE_MS)]
    const y = 100 - (100 * Math.abs(value)) / top
    line += `${points[at - 1]?.[0] === fromMs - SAMPLE_MS ? 'L' : 'M'}${left} ${y}H${right}`
    area += `M${left} 100V${y}H${right}V100z`
  }
  return (
    <svg class="curve" viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
      <path class="area" d={area} />
      <path d={line} />
    </svg>
  )
}
