import type { Finding } from '../../../core/fleet/findings.ts'
import { counted, listed, spanOf } from '../../../core/fleet/format.ts'
import { PATIENCE_MS } from '../../../store/gate.ts'
import { NOTICE_FILE } from '../continuous/names.ts'
import type { Problem } from './findings.ts'

/** The time beyond `within` for which the bucket may be behind or fail without a finding. */
export const GRACE_MS = 18_000

/** Above this number of segments in a day, their requests cost about a dollar at Amazon. */
const COSTLY_SEGMENTS = 200_000

export interface ContinuousStatus {
  /** True while the bucket lacks what the node has told others, although it should wait. */
  readonly hasOutage: boolean
  /** The number of segments in the last 24 hours, if the node waits for them. */
  readonly awaitedSegments: number
  readonly to: string
  /** The age of the oldest write that a restore would lack, if that is too long. */
  readonly lateMs: number | undefined
  readonly hasBase: boolean
  /** The cause for which the bucket or the last base fails. */
  readonly failure: string | undefined
  /** True if that has lasted for more than a moment. */
  readonly isFailureLasting: boolean
  /** True from the loss of the node's last run, until that is back or the operator accepts it. */
  readonly isMissing: boolean
  readonly rivals: readonly string[]
  /** Says which object was recently found missing. */
  readonly fault: string | undefined
  readonly unreadableFiles: ReadonlyMap<string, string>
  readonly usersError: string | undefined
  readonly keptBecause: string | undefined
}

export function diagnoseContinuous(node: string, status: ContinuousStatus): Finding[] {
  const finders = [
    findMissing,
    findOutage,
    findDelay,
    findRivals,
    findFault,
    findFiles,
    findUsers,
    findKept,
    findCost,
  ]
  return finders.flatMap((find) => {
    const problem = find(status)
    return problem ? { kind: 'backup', node, ...problem } : []
  })
}

function findMissing({ to, isMissing }: ContinuousStatus): Problem | undefined {
  if (!isMissing) return undefined
  return {
    urgency: 'now',
    says: `has not found its earlier backup in ${to}, and has begun a new one there.`,
    advice: `If its disk is not mounted, the new backup may be on the same disk as the data: mount it. Otherwise find out what has deleted it. To accept the loss, delete ${NOTICE_FILE} there.`,
  }
}

function findOutage({ to, hasOutage, failure }: ContinuousStatus): Problem | undefined {
  if (!hasOutage) return undefined
  return {
    urgency: 'now',
    says: `has an outage of its backup, and answers without waiting for ${to}: ${failure ?? `that has taken over ${spanOf(PATIENCE_MS)}`}.`,
    advice:
      'A restore would now lose work that users have seen. Fix that. The node keeps trying, and waits again once it has caught up.',
  }
}

function findCost({ to, awaitedSegments }: ContinuousStatus): Problem | undefined {
  if (awaitedSegments <= COSTLY_SEGMENTS) return undefined
  return {
    urgency: 'later',
    says: `has sent ${counted(awaitedSegments, 'segment')} to ${to} within a day, since its answers wait for them.`,
    advice:
      'Your provider may charge for each. With --backup-wait never, the node sends one every few seconds, but a restore can lose calls that were answered.',
  }
}

function findDelay(status: ContinuousStatus): Problem | undefined {
  const { to, lateMs, failure } = status
  const advice = 'Fix that. The node keeps trying, and catches up by itself.'
  if (lateMs === undefined) {
    if (!status.isFailureLasting) return undefined
    return { urgency: 'later', says: `can’t check or renew its backup: ${failure}.`, advice }
  }
  const lacks = `has not backed up the writes of the last ${spanOf(lateMs)}`
  if (failure !== undefined) return { urgency: 'now', says: `${lacks}: ${failure}.`, advice }
  return {
    urgency: 'later',
    says: `${lacks}: it is still sending ${status.hasBase ? 'them' : 'all its data'} to ${to}.`,
    advice: 'If this does not end, the line is too slow for the writes and files.',
  }
}

function findRivals({ to, rivals }: ContinuousStatus): Problem | undefined {
  if (rivals.length === 0) return undefined
  return {
    urgency: 'now',
    says: `shares ${to} with another node, or with a copy of itself, which wrote ${counted(rivals.length, 'run')}: ${listed(rivals)}.`,
    advice:
      'Nothing is deleted there meanwhile, and a restore needs --run. Stop the wrong node, or give it another prefix. Once you are sure that you need none of its data, delete its folders in runs/.',
  }
}

function findFault({ to, fault }: ContinuousStatus): Problem | undefined {
  if (fault === undefined) return undefined
  return {
    urgency: 'later',
    says: `has begun its backup in ${to} anew, since ${fault}.`,
    advice:
      'Earlier times may be lost. Check that nothing else deletes there, such as a lifecycle rule, and that the disk of a folder is mounted.',
  }
}

function findFiles({ unreadableFiles }: ContinuousStatus): Problem | undefined {
  const [first] = unreadableFiles
  if (first === undefined) return undefined
  return {
    urgency: 'now',
    says: `can’t back up ${counted(unreadableFiles.size, 'file')}, such as ${first[0]}: ${first[1]}.`,
    advice: 'Check the disk, and upload a damaged file again. The node tries again each hour.',
  }
}

function findUsers({ usersError }: ContinuousStatus): Problem | undefined {
  if (usersError === undefined) return undefined
  return {
    urgency: 'later',
    says: `can’t back up its users: ${usersError}.`,
    advice: 'Repair the file. The node then sends it at once.',
  }
}

function findKept({ to, keptBecause }: ContinuousStatus): Problem | undefined {
  if (keptBecause === undefined) return undefined
  return {
    urgency: 'later',
    says: `has not removed its old data from ${to}: ${keptBecause}.`,
    advice: 'Fix that. The node tries again each hour, and after skerry backup --now.',
  }
}
