import type { FleetStatus } from '../core/fleet/survey.ts'
import { type Item, type Verdict, verdictOf } from '../core/fleet/verdict.ts'

/** Limit on the findings printed; the headline counts all. */
const MAX_ITEMS = 20

export function judge(status: FleetStatus): Verdict {
  const nowMs = Date.now()
  return verdictOf(status, nowMs, (ms) => momentOf(new Date(ms), new Date(nowMs)))
}

/** Formats the findings with their advice, most urgent first. */
export function verdictLines({ headline, tally, items }: Verdict): string[] {
  const lines = [`${headline}. ${tally}`, ...items.slice(0, MAX_ITEMS).flatMap(itemLines)]
  if (items.length > MAX_ITEMS) lines.push(`and ${items.length - MAX_ITEMS} more`)
  return lines
}

function itemLines({ urgency, node, says, advice, command }: Item): string[] {
  return [
    `${urgency.padEnd(5)}  ${node === undefined ? '' : `${node} `}${says}`,
    `       ${advice}${command === undefined ? '' : ` (${command})`}`,
  ]
}

/** Formats a time as `13:52` if it is today, else as `3 Dec`. */
function momentOf(at: Date, now: Date): string {
  if (at.toDateString() !== now.toDateString()) {
    return at.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' })
  }
  return at.toLocaleTimeString('en-GB', { hour: '2-digit', minute: '2-digit' })
}
