import { messageOf } from '../../core/errors.ts'
import { byUrgency, type Diagnosis, type Finding } from '../../core/fleet/findings.ts'
import type { DiskReport } from '../../core/fleet/report.ts'
import {
  counted,
  countOf,
  fillingWords,
  listed,
  refusalWords,
  spanOf,
} from '../../core/fleet/format.ts'
import type { FailingAction } from '../../state/actions/failures.ts'
import type { FullFolder } from '../../state/folders/limits.ts'
import type { WatchMemory } from '../../state/live/budget.ts'
import type { KeptFailure } from '../../state/live/kept-failures.ts'
import type { QuotaUse } from '../../state/quota.ts'
import type { DiskHealth } from '../../store/disk-health.ts'
import type { NodeStatus } from './health.ts'

/** Free disk space is reported as low if it is below both this fraction of the disk and {@link LOW_BYTES}. */
const LOW_SHARE = 0.1
const LOW_BYTES = 1e9

const MAX_NAMED_FOLDERS = 9

/** A commit that takes this long is reported. */
const HANGING_MS = 30_000

/** A part of a node that can say how it is. */
export interface DiagnosedPart {
  readonly name: string
  diagnose?(): Diagnosis
}

/** Asks all parts of the node `node`, and joins their answers. A part that fails to answer counts as not known. */
export function diagnoseAll(node: string, parts: readonly DiagnosedPart[]): Diagnosis {
  const answers = parts.map((part): Diagnosis => {
    try {
      return part.diagnose?.() ?? {}
    } catch (error) {
      const says = `can’t check its part '${part.name}'.`
      const advice = `The check failed: ${messageOf(error)}`
      return {
        findings: [{ kind: 'not-known', urgency: 'later', node, says, advice }],
        onlyHere: [{ what: `whatever its part '${part.name}' holds` }],
      }
    }
  })
  const filesToFetch = answers.reduce((sum, answer) => sum + (answer.filesToFetch ?? 0), 0)
  return {
    ...(filesToFetch > 0 && { filesToFetch }),
    findings: answers.flatMap(({ findings = [] }) => findings).sort(byUrgency),
    onlyHere: answers.flatMap(({ onlyHere = [] }) => onlyHere),
  }
}

/** The fields of a node's status that describe the server itself. */
export type ServerFacts = Pick<
  NodeStatus,
  | 'id'
  | 'ready'
  | 'disk'
  | 'space'
  | 'lostWrites'
  | 'damagedCount'
  | 'accessErrors'
  | 'deferred'
  | 'refusedWrites'
>

/**
 * Reports problems with the server, its store and its clients. A disk that refuses writes is not included: the node
 * closes its links then, so other nodes judge it by `report`, which they keep up to date themselves.
 */
export function diagnoseServer(facts: ServerFacts, report: DiskReport | undefined): Diagnosis {
  const finders = [
    unready,
    lostWrites,
    damagedParts,
    lowSpace,
    unreadFiles,
    deferred,
    refusedWrites,
  ]
  return { findings: finders.flatMap((find) => find(facts, report) ?? []) }
}

/**
 * Reports a disk that neither finishes a commit nor fails it. The node refuses nothing then, since it may be just slow.
 */
export function diagnoseDisk(node: string, disk: DiskHealth): Diagnosis {
  const { waitedMs, trouble, medium } = disk
  if (waitedMs < HANGING_MS || trouble !== undefined) return {}
  const finding: Finding = {
    ...{ kind: 'disk-failed', urgency: 'now', node, action: 'What to check' },
    says: `has waited for its ${medium ? 'database' : 'disk'} for over ${HANGING_MS / 1000} s, and no write completes meanwhile.`,
    advice:
      'Check the system log of that machine, and what else uses the disk. Writes resume once it responds.',
  }
  return { findings: [finding] }
}

/**
 * Reports a read transaction of another program that has been open for so long that the write-ahead log is too large.
 */
export function diagnoseReaders(node: string, disk: DiskHealth): Diagnosis {
  const { pinnedLogBytes = 0 } = disk
  if (pinnedLogBytes === 0) return {}
  const finding: Finding = {
    ...{ kind: 'long-reader', urgency: 'now', node },
    says: `has a write-ahead log of ${countOf(Math.floor(pinnedLogBytes / 1e6))} MB that grows with each write, since a reader keeps a transaction open on its database.`,
    advice:
      'End the report or close the program that reads data.sqlite there; `fuser -v data.sqlite` lists them. The log then shrinks by itself. Never delete it.',
  }
  return { findings: [finding] }
}

/** Reports a clock that was set back. Timestamps never fall, so they stay ahead until a link has them corrected. */
export function diagnoseTimestamps(node: string, aheadMs: number): Diagnosis {
  if (aheadMs === 0) return {}
  const finding: Finding = {
    ...{ kind: 'clock', urgency: 'now', node },
    says: `dates its writes ${spanOf(aheadMs)} ahead, since its clock has gone back. Changes from offline devices may lose to them.`,
    advice:
      'Check its clock. Once the clock is correct, the next link corrects the timestamps. If the node has no peer, link a second node to it for a minute.',
  }
  return { findings: [finding] }
}

/** Reports the globs that devices want to keep, and that this node can't serve. */
export function diagnoseKept(node: string, failures: readonly KeptFailure[]): Diagnosis {
  const findings = (['large', 'failed'] as const).flatMap((reason): Finding[] => {
    const paths = failures.filter((each) => each.reason === reason).map(({ pattern }) => pattern)
    if (paths.length === 0) return []
    const globs = listed([...new Set(paths)])
    const [cause, remedy] =
      reason === 'large'
        ? [
            'its memory for watches is used up',
            'Keep fewer entries on devices, or give the node a larger heap with NODE_OPTIONS=--max-old-space-size.',
          ]
        : ['reading it fails', 'Look in its log for a failing read filter or a damaged record.']
    const says = `can’t keep ${globs} up to date on devices: ${cause}.`
    const advice = `Connected devices read from the node meanwhile, but offline they show old entries. ${remedy}`
    return [{ kind: 'keep', urgency: 'now', node, says, advice, paths }]
  })
  return { findings }
}

/** The part of the memory for watches from which the operator hears of it. */
const WATCHES_WARN_SHARE = 0.8

/** Reports a node whose memory for watches is nearly or wholly used up. */
export function diagnoseWatches(node: string, { usedShare, hasRefused }: WatchMemory): Diagnosis {
  if (!hasRefused && usedShare < WATCHES_WARN_SHARE) return { findings: [] }
  const says = hasRefused
    ? 'has ended or refused watches, since its memory for them was used up.'
    : `uses ${Math.floor(100 * usedShare)} % of its memory for watches, and ends some once that is full.`
  const advice =
    'Give the node a larger heap with NODE_OPTIONS=--max-old-space-size, or have the app watch fewer or shorter lists.'
  return {
    findings: [{ kind: 'watches', urgency: hasRefused ? 'now' : 'later', node, says, advice }],
  }
}

/** Reports the actions that have failed lately. Only the log has their errors, which may hold data. */
export function diagnoseActions(node: string, failing: readonly FailingAction[]): Diagnosis {
  if (failing.length === 0) return { findings: [] }
  const names = failing.map(
    ({ pattern, count }) => `${pattern ? `'${pattern}'` : 'unknown actions'} (${count})`,
  )
  const says = `has had failed action calls in the last two hours: ${listed(names)}.`
  const advice =
    "Find 'an action failed' in its log, and correct the cause. Offline clients keep those calls, and try them again."
  return { findings: [{ kind: 'actions', urgency: 'now', node, says, advice }] }
}

/** Reports the users whom a quota has delayed within a day. It names only their ids. */
export function diagnoseQuota(node: string, limited: readonly QuotaUse[]): Diagnosis {
  if (limited.length === 0) return { findings: [] }
  const users = listed(limited.map((use) => `${use.user} (${use.limited})`))
  const says = `has delayed the writes of users at their quota in the last day: ${users}.`
  const advice =
    'Their devices keep the writes, and send them later. If that is ordinary use, raise the option quota. Otherwise suspend the account, or remove the token.'
  return { findings: [{ kind: 'quota', urgency: 'later', node, says, advice }] }
}

export function diagnoseFolders(node: string, full: readonly FullFolder[] = []): Diagnosis {
  if (full.length === 0) return { findings: [] }
  const names = full.map(({ path, reached }) => `${path} (${reached.join(', ')})`)
  const says = `refuses writes that add to full folders: ${listed(names, MAX_NAMED_FOLDERS)}.`
  const advice =
    'Devices keep such writes. Have the users delete something there, or raise the option quota.stored.'
  const paths = full.slice(0, MAX_NAMED_FOLDERS + 1).map(({ path }) => path)
  return { findings: [{ kind: 'folder-full', urgency: 'later', node, says, advice, paths }] }
}

function unready({ id: node, ready, disk }: ServerFacts): Finding | undefined {
  if (ready || disk !== 'ok') return undefined
  return {
    ...{ kind: 'not-ready', urgency: 'now', node, action: 'What to check' },
    says: 'runs, but is not ready for requests.',
    advice: 'It is about to stop, or its database is unreachable or not writable.',
  }
}

function lostWrites(
  { id: node, lostWrites: loss }: ServerFacts,
  report?: DiskReport,
): Finding | undefined {
  if (loss === undefined) return undefined
  const rescue =
    report?.medium === 'postgres'
      ? 'For the rest, serve that folder with --leave-postgres and without links, and export it. Delete the folder'
      : 'Take the rest from a backup'
  return {
    ...{ kind: 'lost-writes', urgency: 'now', node },
    says: `has lost acknowledged writes: ${loss}.`,
    advice: `Linked nodes send back what they have. ${rescue}, then restart the node to clear this.`,
  }
}

/** Reports damage in the registry and the events. The report on the disk counts only entries. */
function damagedParts(facts: ServerFacts, report?: DiskReport): Finding | undefined {
  if (facts.damagedCount === 0 || report?.damaged) return undefined
  return {
    ...{ kind: 'damaged', urgency: 'later', node: facts.id, command: 'skerry status --json' },
    says: `has ${counted(facts.damagedCount, 'damaged record')} on its disk.`,
    advice:
      'The status lists them. Restore a backup only if no other node sends them back, since a restore loses the newer writes that no peer has.',
  }
}

function lowSpace({ id, space, disk }: ServerFacts, report?: DiskReport): Finding | undefined {
  if (space === undefined || disk !== 'ok') return undefined
  const { freeBytes, usedBytes } = space
  if (freeBytes >= Math.min(LOW_BYTES, LOW_SHARE * (freeBytes + usedBytes))) return undefined
  return {
    ...{ kind: 'space-low', urgency: 'later', node: id },
    says: `has only ${countOf(Math.floor(freeBytes / 1e6))} MB left for its data.`,
    advice: `${fillingWords(report?.filledBy)}Free some space before it has to refuse writes.`,
  }
}

function unreadFiles({ id: node, accessErrors }: ServerFacts): Finding | undefined {
  if (accessErrors.length === 0) return undefined
  return {
    kind: 'access-files',
    urgency: 'now',
    node,
    action: 'What to check',
    says: `can’t read ${counted(accessErrors.length, 'file')} of tokens, keys or certificates.`,
    advice: `It uses the last version that it could read, without the tokens and users that have left the file. ${accessErrors[0]}`,
  }
}

/** Reports versions that stay hidden because their timestamps are in the future. */
function deferred({ id: node, deferred: count }: ServerFacts): Finding | undefined {
  if (count === 0) return undefined
  return {
    ...{ kind: 'clock', urgency: 'now', node },
    says: `hides ${counted(count, 'version')} until ${count === 1 ? 'its' : 'their'} time has come: the clock of a node that wrote was ahead.`,
    advice:
      'Correct the clock of that node. To have the data at once, write it again on a node whose clock is correct.',
  }
}

/** Reports offline writes that clients can't deliver, because this node rejects them. */
function refusedWrites({ refusedWrites: { count, named } }: ServerFacts): Finding | undefined {
  const [first] = named
  if (first === undefined) return undefined
  const names = [...new Set(named.map(({ client }) => client || 'a client without a name'))]
  return {
    ...{ kind: 'refused-writes', urgency: 'now', action: 'See which', paths: [first.path] },
    says: `${counted(count, 'write')} of ${listed(names)} ${count === 1 ? 'is' : 'are'} refused by this node: ${refusalWords(first)} at ${first.path}.`,
    advice: `They are on these clients only. ${remedyFor(first)} If a device won’t come back, dismiss its report at the node that has it.`,
    command: 'skerry refused',
  }
}

function remedyFor({ why, code }: ServerFacts['refusedWrites']['named'][number]): string {
  if (why === 'deleted' || why === 'missing')
    return 'If the entry is still wanted, restore it or let it reach this node; otherwise have the user discard the write.'
  if (code === 'SKERRY_FIELD_RETIRED')
    return 'Have the user update the app, repeat the edit, and discard the write.'
  if (code === 'SKERRY_FOLDER_FULL')
    return 'Have the users delete something there, or raise the option quota.stored. Those that were queued offline are then sent again automatically. The user must retry or discard the others.'
  if (code === 'SKERRY_CALL_IN_DOUBT')
    return 'Such a call was under way when the node lost data, so it may have run. Check whether its work is there or was mailed. Then have the user discard it, or else retry it.'
  if (code === 'SKERRY_ACTION_FAILED')
    return 'Calls that were queued offline run by themselves once the action works, so users should neither repeat nor discard them. A call that failed at once waits for its user to retry it.'
  return 'If a permission, filter or schema refuses them, fix it, and those that were queued offline are sent again automatically. The user must retry or discard the others.'
}
