import type { Finding } from '../../../core/fleet/findings.ts'
import { spanOf } from '../../../core/fleet/format.ts'
import type { Taken } from './series.ts'

export interface ScheduleStatus {
  readonly dir: string
  readonly last: Taken | undefined
  /** The cause, if the last run has failed. */
  readonly failure: string | undefined
  /** The time without a backup, if that is too long. */
  readonly overdueAgeMs: number | undefined
  /** False if another server of the store is to take the backups. */
  readonly leads: boolean
  readonly beforeEmptyStart: readonly string[]
  /** The path of the file that says that the earlier backups are missing, while they are. */
  readonly missingNotice: string | undefined
}

export type Problem = Omit<Finding, 'kind' | 'node'>

export function findingsOf(node: string, status: ScheduleStatus): Finding[] {
  return [emptyStart(status), missing(status), stopped(status), incomplete(status)].flatMap(
    (problem) => (problem ? { kind: 'backup', node, ...problem } : []),
  )
}

function emptyStart({ beforeEmptyStart: [first, second] }: ScheduleStatus): Problem | undefined {
  if (first === undefined) return undefined
  const between = second ? `, and the last after an earlier empty start is ${second}` : ''
  return {
    urgency: 'now',
    says: `started with an empty data directory, but has backups of other data. The last is ${first}${between}.`,
    advice:
      'Newer backups may lack that data. Stop the node, and start it on its own disk, or restore that backup into a new directory. Keep the present directory if it has writes that you need. If it started empty on purpose, move the earlier backups elsewhere.',
  }
}

function missing({ dir, missingNotice }: ScheduleStatus): Problem | undefined {
  if (missingNotice === undefined) return undefined
  return {
    urgency: 'now',
    says: `has found none of its earlier backups in ${dir}.`,
    advice: `If their disk is not mounted, new backups may be on the same disk as the data: mount it. If you have moved or deleted them on purpose, delete ${missingNotice}.`,
  }
}

function stopped({ dir, failure, overdueAgeMs, leads }: ScheduleStatus): Problem | undefined {
  if (failure !== undefined)
    return {
      urgency: overdueAgeMs === undefined ? 'later' : 'now',
      says: `can’t take its scheduled backup: ${failure}.`,
      advice: `Check that the node may write to ${dir}, and that it has space. The node tries again within an hour, and at each start.`,
    }
  if (overdueAgeMs === undefined) return undefined
  return {
    urgency: 'now',
    says: `has stored no scheduled backup for ${spanOf(overdueAgeMs)}.`,
    advice: leads
      ? `A backup is running. If it does not finish, check the disk of ${dir}.`
      : 'The server that runs the links takes the backups. Check its status, and that it has the option backup.',
  }
}

function incomplete({ dir, last }: ScheduleStatus): Problem | undefined {
  if (last?.usersError !== undefined)
    return {
      urgency: 'later',
      says: `has no users in its last backup: ${last.usersError}.`,
      advice: 'Repair the file. The node then takes another backup within a minute.',
    }
  if (last?.keptBecause === undefined) return undefined
  return {
    urgency: 'later',
    says: `has not removed its old backups: ${last.keptBecause}.`,
    advice: `Fix that before ${dir} fills up. The next complete backup removes them.`,
  }
}
