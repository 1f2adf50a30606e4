import { timestampOf } from '../entry.ts'
import { versionIn } from './entries.ts'
import { type Caveat, planMistake, type RevertPlan } from './mistake.ts'
import {
  idOf,
  isCreation,
  isExactlyBy,
  isInPeriod,
  type Mistake,
  type PathHistory,
  PathWrites,
  type SeenWrite,
} from './path-history.ts'
import { assignmentsIn } from './reading.ts'
import {
  accountsFor,
  type Overwrite,
  type OverwriteReport,
  overwritesIn,
} from './replaced-writes.ts'
import { type Restoration, restored } from './restoration.ts'
import { isSame } from './rule/changes.ts'
import { dotted } from './rule/tree.ts'
import {
  isCounter,
  isRevert,
  isRevertOf,
  isWrite,
  lastAssignment,
  revertOf,
  type Timestamped,
} from './rule/writes.ts'

// Makes reverts in any order end as one revert of all their periods. A plan never returns to a write of a period that
// was reverted before, and works out again each revert that may have copied the values of a mistake.

/** A revert that this node has run. */
export interface RevertRun extends Mistake {
  readonly beganAt: bigint
  readonly endedAt: bigint
  /** True if the run stopped during a page. `endedAt` is then the start of that page. */
  readonly isInterrupted: boolean
}

interface RevertOptions {
  readonly nodeId: string
  /** The earlier reverts of this path, oldest first. */
  readonly runs: readonly RevertRun[]
  /** True to finish the work that earlier reverts have left, even if the mistake has not touched the path. */
  readonly finishesRuns: boolean
  readonly isSharedWithLeader: boolean
  /** The peers that may write the path, with their overwrites of it. */
  readonly writers: readonly Writer[]
}

interface Writer extends Partial<OverwriteReport> {
  readonly nodeId: string
  /** Undefined if the peer is not in sync now. */
  readonly linkedSince: bigint | undefined
}

/** A plan, with the versions from which it was made. */
interface SourcedPlan extends RevertPlan {
  readonly sources: PathHistory['versions']
  /** The time at which it was carried out, if it was. */
  readonly revertedAt?: bigint
}

/**
 * Plans the revert of a path. A repeated run keeps the caveats of the first, whose report may never have been shown.
 */
export function planRevert(
  history: PathHistory,
  mistake: Mistake,
  options: RevertOptions,
): RevertPlan & { readonly offlinePeers: readonly string[] } {
  const writes = new PathWrites(history, options.nodeId)
  const plan = checkedPlan(history, writes, mistake, options)
  const first = plan.restoration ? undefined : standingPlan(history, writes, mistake)
  const sourced = first ?? { ...plan, sources: history.versions }
  const mistakes = sourced.restoration ? mistakesIn(writes, mistake, options.runs) : []
  const isMissed = missedBy(sourced, mistakes)
  const current = history.versions.at(-1)!.entry
  const hasLateEdit = history.versions
    .slice(sourced.sources.length)
    .flatMap(({ entry, isOverruled }) => (isOverruled ? overwritesIn(entry, current) : []))
    .some((each) => !each.replaced!.isAddition && isMissed(each))
  const late = hasLateEdit ? (['offline-edit-lost'] as const) : []
  // A peer reports no edit that it has replaced by a mistake of its own.
  const areReportsEnough = mistakes.every((write) => writes.isMadeHere(write))
  const unproven = options.writers.filter(
    (peer) => !areReportsEnough || !hasCompleteReport(peer, sourced, mistakes),
  )
  const offline = sourced.restoration
    ? offlinePeersOf(history, writes, sourced.restoration, unproven)
    : []
  const overwritten = options.writers.filter(({ overwrites }) => overwrites?.some(isMissed))
  return {
    ...plan,
    caveats: [...new Set([...plan.caveats, ...(first?.caveats ?? []), ...late])],
    uncertain: [...new Set([...plan.uncertain, ...(first?.uncertain ?? [])])],
    offlinePeers: [...new Set([...overwritten.map(({ nodeId }) => nodeId), ...offline])],
  }
}

/** Lists the writes of the mistake, and those of earlier runs that had been overwritten and so got no revert. */
function mistakesIn(
  writes: PathWrites,
  mistake: Mistake,
  runs: readonly RevertRun[],
): Timestamped[] {
  const all = writes.all.map(({ write }) => write)
  return all.filter(
    (write) =>
      writes.isOf(mistake, write) ||
      (runs.some((run) => writes.isOf(run, write)) && !all.some((each) => isRevertOf(each, write))),
  )
}

/** Returns a test for whether one of the mistakes, or its revert, may have replaced a write that the plan lacks. */
function missedBy({ sources }: SourcedPlan, mistakes: readonly Timestamped[]) {
  const isMistake = (write: Timestamped) => mistakes.some((each) => isWrite(each, write))
  return (row: Overwrite): boolean =>
    mistakes.some((write) => write.stamp <= row.last && revertOf(write).stamp >= row.first) &&
    !sources.some(({ entry }) => accountsFor(entry, row, isMistake))
}

/** True if each earlier write of the peer has either arrived in time for the plan, or is in its report. */
function hasCompleteReport(
  { linkedSince, completeAfter }: Writer,
  { revertedAt }: SourcedPlan,
  mistakes: readonly Timestamped[],
): boolean {
  if (linkedSince === undefined || completeAfter === undefined || mistakes.length === 0)
    return false
  return (
    linkedSince <= (revertedAt ?? linkedSince) &&
    mistakes.every(({ stamp }) => stamp > completeAfter)
  )
}

/** Recomputes this node's revert of the mistake, with its lasting caveats. Undefined unless it is still in effect. */
function standingPlan(
  history: PathHistory,
  writes: PathWrites,
  mistake: Mistake,
): SourcedPlan | undefined {
  const { entry } = history.versions.at(-1)!
  const revert = assignmentsIn(entry).find(
    (each) =>
      isRevert(each) &&
      writes.all.some(({ write }) => isRevertOf(each, write) && writes.isOf(mistake, write)),
  )
  if (revert?.author.via !== writes.nodeId) return undefined
  const at = history.versions.findIndex((past) =>
    assignmentsIn(past.entry).some((each) => isWrite(each, revert)),
  )
  // The losers that arrived after the revert are listed before it.
  const last = history.versions.slice(0, at).findLastIndex(({ isOverruled }) => !isOverruled)
  if (last === -1) return undefined
  const before = { ...history, versions: history.versions.slice(0, last + 1) }
  const plan = planMistake(before, new PathWrites(before, writes.nodeId), mistake)
  const current = versionIn(entry)
  const reset = [...current.fields.keys()]
    .filter((key) => !isRevert(lastAssignment(current, key)))
    .map(dotted)
  return {
    ...plan,
    sources: before.versions,
    revertedAt: writes.all.find(({ write }) => isWrite(write, revert))!.storedAt,
    caveats: plan.caveats.filter((each) => each === 'history-gap' || each === 'offline-edit-lost'),
    uncertain: plan.uncertain.filter((name) => !reset.includes(name)),
  }
}

/**
 * Lists the peers that may have been disconnected at the time of the mistake. A peer that gets the mistake first drops
 * its earlier edits, additions and reverts, and never sends them.
 */
function offlinePeersOf(
  { versions }: PathHistory,
  writes: PathWrites,
  { whole, fields }: Restoration,
  writers: RevertOptions['writers'],
): string[] {
  const replaced = [...(whole ? [whole] : []), ...fields]
  const offline = writers.filter(
    ({ linkedSince }) =>
      linkedSince === undefined || replaced.some(({ over }) => over.stamp < linkedSince),
  )
  if (offline.length === 0) return []
  const mayHaveOtherWriters =
    fields.length > 0 ||
    writes.all.some(({ write }) => !isRevert(write) && !writes.isMadeHere(write)) ||
    versions.some(({ entry }) => [...versionIn(entry).fields.values()].some(isCounter))
  // Without that sign, an absent peer is reported once for the whole revert, and here when it is back.
  return offline
    .filter(
      ({ linkedSince }) =>
        mayHaveOtherWriters || (linkedSince !== undefined && whole!.data !== null),
    )
    .map(({ nodeId }) => nodeId)
}

function checkedPlan(
  history: PathHistory,
  writes: PathWrites,
  mistake: Mistake,
  { runs, finishesRuns, isSharedWithLeader }: RevertOptions,
): RevertPlan {
  const alone = planMistake(history, writes, mistake)
  const reverts = writes.all
    .filter(({ write }) => isRevert(write))
    .filter(({ write }, _, all) => !all.some((other) => isRevertOf(other.write, write)))
  const context = { history, writes, mistake, runs, reverts }
  const plan = alone.isAffected || finishesRuns ? combinedPlan(alone, context) : alone
  const checked = mayHideMistake(plan, context) ? withDoubt(plan) : plan
  return isSharedWithLeader && dependsOnOtherNodes(plan)
    ? withDoubt(checked, 'several-nodes')
    : checked
}

/**
 * True if a revert at another node may bring back this mistake, or may have covered the version that this plan returns
 * to. One of any two nodes is a follower, so it is enough that followers report this.
 */
function dependsOnOtherNodes({ caveats }: RevertPlan): boolean {
  return caveats.includes('written-again') || caveats.includes('made-elsewhere')
}

/** True if a revert wrote to the path during the period. */
export function hasRevertIn(
  history: PathHistory,
  { since, until, by }: Mistake,
  nodeId: string,
): boolean {
  return new PathWrites(history, nodeId).all.some(
    ({ write, storedAt }) =>
      isRevert(write) &&
      storedAt >= since &&
      storedAt <= until &&
      (by === undefined || isExactlyBy(write.author, by)),
  )
}

/** Returns the data that a restoration leaves, before any write filter; null for a delete. */
export function dataAfter(
  { versions }: PathHistory,
  restoration: Restoration | undefined,
): string | null {
  const { entry } = versions.at(-1)!
  if (restoration === undefined) return entry.data
  const { whole, object } = restored(versionIn(entry), restoration, {})
  return whole.instead === undefined ? object : whole.instead
}

interface Context {
  readonly history: PathHistory
  readonly writes: PathWrites
  readonly mistake: Mistake
  readonly runs: readonly RevertRun[]
  /** The reverts in the history that no later revert has corrected. */
  readonly reverts: readonly SeenWrite[]
}

function combinedPlan(
  alone: RevertPlan,
  { history, writes, mistake, runs, reverts }: Context,
): RevertPlan {
  const mistakes = writes.all.flatMap(({ write, arrivedAt }) => {
    // A write that arrived after a run was never shown to its operator, and may be right.
    const run = runs.find((each) => arrivedAt <= each.endedAt && writes.isOf(each, write))
    return run || writes.isOf(mistake, write) ? { write, run } : []
  })
  const periods = runs.filter((run) =>
    writes.all.some(({ write, arrivedAt }) => arrivedAt <= run.endedAt && isInPeriod(run, write)),
  )
  if (reverts.length + periods.length === 0) return alone
  const mistakesBefore = (revert: SeenWrite) =>
    mistakes.filter(
      ({ write }) => write.stamp < revert.write.stamp && !isRevertOf(revert.write, write),
    )
  const isRecorded = ({ write, storedAt }: SeenWrite) =>
    write.author.via === writes.nodeId &&
    runs.some(
      ({ beganAt, endedAt, isInterrupted }) =>
        storedAt >= beganAt && (isInterrupted ? write.stamp : storedAt) <= endedAt,
    )
  const outdated = reverts.filter(
    (revert) =>
      isRecorded(revert) &&
      mistakesBefore(revert).some(({ run }) => !run || run.beganAt > revert.storedAt),
  )
  const planWithout = (reworked: readonly SeenWrite[]) => {
    const ids = new Set([...mistakes, ...reworked].map(({ write }) => idOf(write)))
    return planMistake(history, writes, mistake, { ids, periods })
  }
  // A revert that ran beneath a later mistake has left no version without that, so prefer the versions before it.
  const overlaid = reverts.filter(
    (revert) =>
      isRecorded(revert) &&
      mistakes.some(
        ({ write, run }) =>
          write.stamp < revert.storedAt && (!run || run.beganAt > revert.storedAt),
      ),
  )
  let plan = planWithout([...outdated, ...overlaid])
  if (isIncomplete(plan) && overlaid.length > 0) plan = planWithout(outdated)
  if (isIncomplete(plan)) {
    const lacksVersion = plan.caveats.includes('no-earlier-version') && !isIncomplete(alone)
    return lacksVersion || alone.restoration || outdated.length > 0 ? withDoubt(alone) : alone
  }
  if (onlyRepeatsReverts(history, plan.restoration)) plan = { ...plan, restoration: undefined }

  // The period of an unrecorded revert is unknown, so working it out again could bring its mistake back.
  const unrecorded = reverts.filter(
    (revert) => !isRecorded(revert) && mistakesBefore(revert).length > 0,
  )
  if (unrecorded.length === 0) return plan
  const check = planWithout([...outdated, ...unrecorded])
  return !isIncomplete(check) && endAlike(history, plan.restoration, check.restoration)
    ? plan
    : withDoubt(plan)
}

/** True if a revert may have copied a write of the period that the history no longer has. */
function mayHideMistake(
  { restoration }: RevertPlan,
  { history, mistake, runs, reverts }: Context,
): boolean {
  if (reverts.length === 0) return false
  const { since, until, by } = mistake
  const { versions, isTrimmed } = history
  if (
    versions.some(
      ({ entry, isOverruled }) => timestampOf(entry) < since && !(isOverruled && isTrimmed),
    )
  )
    return false
  if (!isTrimmed && isCreation(versionIn(versions[0]!.entry).whole)) return false
  const standing = assignmentsIn(versions.at(-1)!.entry)
  return reverts.some(({ write, storedAt }) => {
    const isUsed = restoration !== undefined || standing.some((each) => isWrite(each, write))
    const covers = (run: RevertRun) =>
      run.beganAt <= storedAt &&
      run.since <= since &&
      (run.until >= until || run.until >= write.stamp) &&
      (run.by === undefined || run.by === by)
    return isUsed && write.stamp > since && !runs.some(covers)
  })
}

function isIncomplete({ caveats }: RevertPlan): boolean {
  return caveats.includes('no-earlier-version') || caveats.includes('created-and-edited')
}

function onlyRepeatsReverts(history: PathHistory, restoration: Restoration | undefined): boolean {
  if (restoration === undefined) return false
  const { whole, fields } = restoration
  return (
    [...(whole ? [whole] : []), ...fields].every(({ over }) => isRevert(over)) &&
    endAlike(history, restoration, undefined)
  )
}

function endAlike(
  history: PathHistory,
  a: Restoration | undefined,
  b: Restoration | undefined,
): boolean {
  const [one, other] = [a, b].map((each) => dataAfter(history, each) ?? undefined)
  return isSame(one, other, one)
}

function withDoubt(plan: RevertPlan, caveat: Caveat = 'other-revert'): RevertPlan {
  return { ...plan, caveats: [...new Set([...plan.caveats, caveat])] }
}
