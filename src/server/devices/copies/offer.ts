import type { CopyChange } from '../../../core/device-recovery.ts'
import { compare, type Entry, timestampOf } from '../../../core/entry.ts'
import { type Env, randomId } from '../../../core/env.ts'
import { SkerryError } from '../../../core/errors.ts'
import { filesIn } from '../../../core/file.ts'
import {
  applyAddition,
  counterKeys,
  isSame,
  type Recovered,
  RECOVERED_FORMS,
  recoveringClient,
  versionIn,
} from '../../../core/merge/merge.ts'
import { collectionOf, EVERYTHING } from '../../../core/path.ts'
import type { Copy } from '../../../core/protocol/recovery-parser.ts'
import type { CopyAnswer } from '../../../core/protocol/recovery.ts'
import { detached } from '../../../core/text.ts'
import { TimeSlice } from '../../../core/time-slice.ts'
import type { ActionPause } from '../../../state/losses/action-pause.ts'
import { QuotaError } from '../../../state/quota.ts'
import type { State } from '../../../state/state.ts'
import type { WriteTime } from '../../../state/losses/task-repeats.ts'
import { FROM_OUTBOX, RECOVERED, STORES_CALL } from '../../../state/writes/checks.ts'
import type { ClientWrite, DeliveryItem } from '../../../state/writes/client-write.ts'
import { mayRead, WriteGuard } from '../../../state/writes/guard.ts'
import type { Ancestry, Fork, LastVersions } from '../../../store/epochs/ancestry.ts'
import { runIdOf } from '../../../store/epochs/positions.ts'
import type { Store } from '../../../store/store.ts'
import { assertMayTry, mayConditionally, type Principal } from '../../access/access.ts'
import { writerIn } from '../../access/policy.ts'
import { allowedScopes } from '../../access/readable.ts'
import { type Lack, lackOf } from './comparison.ts'
import { PartialCopy } from './hidden.ts'
import type { ListedCopies } from './listed.ts'
import { mayReport } from './reports.ts'
import { addSource, type Sources } from './sources.ts'
import type { SupersededVersions } from './superseded.ts'
import { trustedWriter } from './trust.ts'

/** The most tries to write a copy whose entry changes between its comparison and its commit. */
const MAX_TRIES = 5

const MAX_SHOWN_CHARACTERS = 1000

const UNREADABLE =
  'its user may not read it, so it was not compared; grant that permission again, or dismiss it'
const FOREIGN =
  'it is from another node, or from a time when this one ran without its data; --foreign takes it'
const REFILTERED = 'a write filter would change the copy'
const REPEATED = 'a scheduled task has run again, and the copy may have the work of its first run'
const CALL = 'it is the call of an action, whose writes need --trust too'
const RECOVERABLE = 'it can be recovered, so --dismiss keeps it'

export interface OfferParts {
  readonly state: State
  readonly store: Store
  readonly env: Env
  readonly ancestry: Ancestry
  readonly pause: ActionPause
  readonly listed: ListedCopies
  readonly superseded: SupersededVersions
}

/** Returns undefined unless the node has reopened after this run of its store, and no witness has shown a lost decision. */
export function findPlainLoss(
  { ancestry, pause }: OfferParts,
  run: string,
): LastVersions | undefined {
  return pause.losses.hasLostRun(run) ? undefined : ancestry.findReopened(run)
}

/** The node's knowledge of the run that a page of copies is from. */
export interface OfferedRun {
  readonly run: string
  readonly isReported: boolean
  readonly isForeign: boolean
  /** Set if the copies come from a seal: its last timestamp. They are the node's own, so no filter sees them again. */
  readonly sealedAt?: bigint
  readonly sources: Sources
}

/** What an operator, or the node itself, has asked of one device's copies. */
export interface RecoveryChoice {
  readonly dryRun: boolean
  readonly drop: boolean
  readonly dismiss: boolean
  readonly overwrite: boolean
  readonly foreign: boolean
  /** True if no operator has asked. Then only what the user could write anyway is taken, and only that is listed. */
  readonly isBeforeCall?: boolean
  /** The operator, if they trust the device's user. Their permissions then apply to the writes. */
  readonly trustedBy: Principal | undefined
  /** If set, it is called in place of each write of raw input through a write filter, or of an incomplete copy. */
  readonly deferRaw?: () => void
  list(change: Omit<CopyChange, 'user'>, copy: Copy): void
  /** Called for a written copy with files. Its device sends them only if its user may write, or is trusted. */
  expectFiles(path: string, maySend: boolean): void
}

interface Needed extends Lack {
  readonly copy: Copy
  /** The node's entry, unless it is deleted. */
  readonly entry?: Entry | undefined
  /** The reason why the copy can't be written. */
  readonly obstacle?: string | undefined
  /** True if the copy may be an effect of an action, so that the operator must judge it by its data. */
  readonly needsTrust?: boolean | undefined
  /** The data that a write filter would store in place of the copy. */
  readonly filtered?: string | undefined
  /** True if the copy may lack hidden fields. */
  readonly isIncomplete?: boolean | undefined
}

/** Answers one page of a device's copies, and writes them if an operator has asked for that. */
export class Offer {
  /** The number of copies that are kept only because of a conflict. */
  conflicts = 0
  /** The number of copies whose read permission was revoked after they were set aside. The device erases them. */
  revoked = 0
  readonly #parts: OfferParts
  readonly #user: Principal
  readonly #fork: Fork
  readonly #writer: Principal
  readonly #offered: OfferedRun
  readonly #choice: RecoveryChoice | undefined
  /** Set if the copies have only the work of plain writes. */
  readonly #plainLoss: LastVersions | undefined
  readonly #answers = new Map<Copy, CopyAnswer>()

  constructor(parts: OfferParts, user: Principal, offered: OfferedRun, choice?: RecoveryChoice) {
    this.#parts = parts
    this.#user = user
    this.#fork = parts.ancestry.forkOf(offered.run)
    this.#offered = offered
    const trustedBy = this.#isSealed ? undefined : choice?.trustedBy
    this.#writer = trustedBy ? trustedWriter(trustedBy, user) : user
    this.#plainLoss = findPlainLoss(parts, runIdOf(offered.run))
    this.#choice = choice?.isBeforeCall && !this.#plainLoss ? undefined : choice
  }

  get #isSealed(): boolean {
    return this.#offered.sealedAt !== undefined
  }

  async answer(copies: readonly Copy[]): Promise<CopyAnswer[]> {
    const slice = new TimeSlice(this.#parts.env)
    let open = copies
    for (let tries = 0; open.length > 0 && tries < MAX_TRIES; tries++) {
      const due: Needed[] = []
      for (const copy of open) {
        if (slice.isOver) await slice.next()
        const found = await this.#compare(copy).catch((error: unknown) => ({
          copy,
          obstacle: refusalOf(error),
        }))
        if (typeof found === 'string') this.#answers.set(copy, found)
        else if (this.#decide(found)) due.push(found)
      }
      open = []
      for (const form of RECOVERED_FORMS) open = [...open, ...(await this.#write(due, form))]
    }
    for (const copy of open)
      this.#list('skipped', { copy, obstacle: 'the entry keeps changing; try again' })
    return copies.map((copy) => this.#answers.get(copy) ?? 'keep')
  }

  /** The answer must reveal no more than a read by the device's user would. */
  async #compare(copy: Copy): Promise<CopyAnswer | Needed> {
    const { state, store, env, superseded } = this.#parts
    const user = this.#user
    const choice = this.#choice
    const { path, created, stamp, data } = copy
    const isPermitted = data
      ? mayRead(user, path, { path, created, updated: stamp, origin: '', data })
      : user.may('read', path) || mayConditionally(user, 'read', path)
    const isSealed = this.#isSealed
    if (!isSealed && (!isPermitted || !state.isOpen(path, 'read')))
      return this.#answerUnreadable(copy)
    const isShown = isSealed || (await state.peek(path, allowedScopes(user, path))) !== undefined
    const isFiltered = !isSealed && state.parts.rules.reader(path) !== undefined
    const mayBeHidden = !isShown && (isFiltered || !user.may('read', path))
    if (mayBeHidden && data === null) return 'release'
    const isOfOperator = choice !== undefined && !choice.isBeforeCall
    const unreadable = { copy, obstacle: choice && UNREADABLE }
    if (mayBeHidden && !choice) return unreadable

    const stored = await store.placed(path)
    const entry = stored?.entry.data ? stored.entry : undefined
    const refusal = this.#refusalOf(copy, entry)
    // A user who may create the entry learns that it is missing by an ordinary write too.
    const mayCreate = !entry && !refusal && !isFiltered
    if (mayBeHidden && !isOfOperator && !mayCreate) return unreadable
    const partial = isSealed
      ? undefined
      : PartialCopy.of(copy, entry, user, state.parts.listHiddenByAny?.(path))
    // Made-up data would reveal hidden values, or how a counter has changed.
    const comparesData =
      !isFiltered && !mayBeHidden && !partial?.hasGuess && (!refusal || isOfOperator)
    const compared = {
      ...copy,
      data: comparesData || data === null ? (partial?.completed ?? data) : undefined,
    }
    const { actions, tasks } = state.parts.rules
    const context = {
      ...this.#offered,
      store,
      superseded,
      hash: env.hash,
      plainLoss: this.#plainLoss,
      hasFunctions: actions.all.length + tasks.patterns.length > 0,
    }
    const found = await lackOf(compared, stored, this.#fork, context)
    const lost = found || isFiltered || mayBeHidden ? undefined : partial?.findLostValue(this.#fork)
    const lack = found ? (partial?.withoutKeptAmounts(found) ?? found) : lost
    const mayDiffer = stored ? stored.seq > this.#fork.seq : data !== null
    if (!lack) return mayDiffer ? 'reread' : 'release'
    const obstacle = [
      this.#offered.isForeign && !choice?.foreign && FOREIGN,
      isFiltered && 'a read filter may have changed the copy',
      data === undefined && 'the copy is too large to send',
      refusal,
      data && actions.at(path) && !choice?.trustedBy && CALL,
      // Additions that arrive until then would be dated after it, though it may include them.
      stamp > store.time() && "the copy is dated after the node's time; try again later",
    ].find((each) => typeof each === 'string')
    const filtered =
      obstacle || lack.overwrite === 'keep' ? undefined : await this.#try(copy, partial)
    const { taskRepeats } = state.parts
    const isRepeated = this.#listTimes(copy).some((time) => taskRepeats.mayBeRepeated(time))
    const conflict =
      [lack.conflict, isRepeated && REPEATED, filtered && REFILTERED]
        .filter(Boolean)
        .join(', and ') || undefined
    const needsTrust =
      actions.all.length > 0 && !!obstacle && (obstacle === refusal || obstacle === CALL)
    const isIncomplete = partial?.isIncomplete
    return { ...lack, copy, entry, obstacle, needsTrust, conflict, filtered, isIncomplete }
  }

  /**
   * Checks a copy as its write would. Resolves to the data of a write filter that would change a version of the node.
   * @throws the refusal of that write
   */
  async #try({ path, data, isRaw }: Copy, partial?: PartialCopy): Promise<string | undefined> {
    const { state } = this.#parts
    const choice = this.#choice
    if (!choice || choice.drop || !data || this.#isSealed) return undefined
    const by = writerIn({ principal: this.#writer })
    const request = { op: 'set', path, data, by, [FROM_OUTBOX]: true, [STORES_CALL]: true } as const
    // A filter may trust the copies of a recovery, since an operator looks at those. Here the user alone has chosen them.
    if (choice.isBeforeCall && !isRaw) {
      const stored = (await state.tryAll([request]))[0]!.data ?? 'null'
      const own = partial?.omitKept(stored) ?? stored
      return isSame(data, own, own) ? undefined : stored
    }
    const mayConflict = !isRaw && state.parts.rules.filtersWrites(path)
    if (!mayConflict && !choice.dryRun && !choice.dismiss) return undefined
    let filtered: string | undefined
    const recovery = isRaw ? undefined : { onChanged: (text: string) => (filtered = text) }
    await state.tryAll([{ ...request, [RECOVERED]: recovery }])
    return filtered
  }

  /** The permissions may have gone back with the data, so only an operator can give such a copy up. */
  #answerUnreadable(copy: Copy): CopyAnswer | Needed {
    if (copy.wasReadable) this.revoked++
    // No operator hears of an anonymous visitor's copies.
    if (copy.wasReadable || !mayReport(this.#user)) return 'reread'
    return this.#choice ? { copy, obstacle: UNREADABLE } : 'unreadable'
  }

  #refusalOf({ path, data }: Copy, entry: Entry | undefined): string | undefined {
    const by = this.#writer
    try {
      assertMayTry(by, data === null ? 'delete' : 'write', path)
      this.#parts.state.assertOpen(path, data === null ? 'delete' : 'write')
      this.#parts.state.parts.rules.tasks.assertMayChange(path, by)
      const guard = WriteGuard.of({
        op: data === null ? 'delete' : 'set',
        path,
        by,
        ...(data && { data }),
      })
      guard?.assertStored(entry)
      if (data) guard?.assertResult(path, data)
      return undefined
    } catch (error) {
      return refusalOf(error)
    }
  }

  /** Returns true if the copy is to be written now. */
  #decide(needed: Needed): boolean {
    const { copy, entry, conflict, obstacle, needsTrust } = needed
    const { drop, dismiss, overwrite, trustedBy, deferRaw, dryRun = true } = this.#choice ?? {}
    const mayOverwrite = overwrite && needed.overwrite !== 'keep' && (!needed.filtered || trustedBy)
    const listing = this.#parts.listed.get(copy)
    const isConflict = conflict ?? (!this.#choice && listing?.isFilterConflict)
    const isDismissed = dismiss && (conflict ?? obstacle) && (dryRun || listing?.isShown)
    if (isConflict && !obstacle && (dryRun || !(mayOverwrite || isDismissed))) this.conflicts++
    if (!this.#choice) return false
    // The copy of a counter would overrule the older additions of absent devices.
    if (this.#choice.isBeforeCall)
      return !obstacle && !conflict && !(entry && counterKeys(versionIn(entry)).length > 0)
    if (drop || isDismissed) {
      this.#list('dropped', needed)
      if (!dryRun) this.#answers.set(copy, 'reread')
    } else if (obstacle) this.#list('skipped', { copy, entry, obstacle, needsTrust })
    else if (conflict && !mayOverwrite) this.#list('conflict', needed)
    else if (dismiss) this.#list('skipped', { copy, obstacle: RECOVERABLE })
    else if (dryRun) this.#listWritten(needed)
    else if (deferRaw && this.#formOf(needed) === 'refiltered') deferRaw()
    else return true
    return false
  }

  #formOf({ copy, overwrite, isIncomplete }: Needed): Recovered['form'] {
    if (overwrite === 'redate') return 'redated'
    if (isIncomplete) return 'refiltered'
    return copy.isRaw && this.#parts.state.parts.rules.filtersWrites(copy.path)
      ? 'refiltered'
      : 'exact'
  }

  /** Writes the copies of one form. Resolves to those that must be compared again. */
  async #write(all: readonly Needed[], form: Recovered['form']): Promise<Copy[]> {
    const { state, store, env, ancestry } = this.#parts
    const due = all.filter((needed) => this.#formOf(needed) === form)
    if (due.length === 0) return []
    const seq = Math.max(...due.map(({ copy }) => copy.position.seq))
    await addSource(store, this.#fork.from, { run: this.#offered.run, seq })
    const times = due.flatMap(({ copy }) => this.#listTimes(copy))
    if (times.length > 0) await state.parts.taskRepeats.noteRecovered(times)
    const isRedated = form === 'redated'
    const isSealed = this.#isSealed
    due.sort((a, b) => compare(timestampFor(a), timestampFor(b)))
    const isCharged = this.#choice!.isBeforeCall
    const writes = due.map((needed): DeliveryItem => {
      const { path, data, created, stamp, isRaw } = needed.copy
      const over = needed.entry && timestampOf(needed.entry)
      const write: ClientWrite = {
        kind: data === null ? 'delete' : 'set',
        path,
        data: data ?? '',
        step: 0n,
        stamp: isRedated
          ? store.time() > over!
            ? store.time()
            : over! + 1n
          : timestampFor(needed),
        by: writerIn({ principal: this.#writer }),
        recovered: { created: isRedated ? stamp : created, over, isRaw, isSealed, isCharged },
      }
      if (!needed.amounts) return write
      // As additions of their own, and not as a part of the copy, they also outlast a later copy.
      const recovered = { created, over, isRaw: true, onTopOf: write.stamp }
      return [
        write,
        { ...write, kind: 'add', data: needed.amounts, stamp: write.stamp + 1n, recovered },
      ]
    })
    const source = { form, from: this.#fork.from, into: ancestry.current.id }
    const results = await state
      .deliver(recoveringClient(source, randomId(env)), writes)
      .catch((error: unknown) => {
        if (error instanceof QuotaError) return writes.map(() => error)
        throw error
      })
    return due.flatMap((needed, at) => {
      const { copy } = needed
      const result = results[at]
      if (result instanceof SkerryError) this.#list('skipped', { copy, obstacle: result.message })
      else if (result === 'written' || result === 'partly') {
        this.#answers.set(copy, 'reread')
        this.#listWritten(needed)
      } else return copy
      return []
    })
  }

  /** Lists where and until when a copy may have the writes of scheduled tasks. */
  #listTimes({ path, stamp, created }: Copy): WriteTime[] {
    const { tasks } = this.#parts.state.parts.rules
    if (tasks.patterns.length === 0 || this.#plainLoss) return []
    // The writes of one call count as simultaneous, or a task would seem to have made those after its own.
    const writtenAt = this.#offered.sealedAt ?? stamp
    const written: WriteTime[] = [
      [path, writtenAt],
      [EVERYTHING, writtenAt],
    ]
    const isCreatedByCall = this.#isSealed && created === stamp
    // A task that is set again gets its former key, so it needs no check.
    if (isCreatedByCall || tasks.has(path)) return written
    return [...written, [collectionOf(path), created]]
  }

  #listWritten(needed: Needed): void {
    const { copy, entry } = needed
    this.#list(copy.data === null ? 'deleted' : entry ? 'changed' : 'added', needed)
    if (needed.isIncomplete) this.#list('incomplete', { copy })
    const isMissing = (file: string) => copy.lacks.includes(file) && !entry?.data!.includes(file)
    if (filesIn(copy.data).some(isMissing)) this.#list('no file', { copy })
    else if (filesIn(copy.data).length > 0 && !this.#choice!.dryRun) {
      const user = this.#writer
      const { path } = copy
      // These files were paid for when they were first sent, perhaps by another user.
      if (!this.#choice!.isBeforeCall)
        this.#parts.state.parts.quota?.allowanceOf(this.#user)?.waive(filesIn(copy.data))
      this.#choice!.expectFiles(
        path,
        user.may('write', path) || mayConditionally(user, 'write', path),
      )
    }
  }

  #list(
    outcome: CopyChange['outcome'],
    { copy, entry, conflict, obstacle, needsTrust, filtered, amounts }: Needed,
  ): void {
    if (this.#choice!.isBeforeCall && obstacle) return
    const showsValues = conflict !== undefined || needsTrust
    const values = showsValues
      ? {
          node: shown(entry?.data),
          device: shown(copy.data),
          ...(filtered && { filtered: shown(filtered) }),
          ...(amounts && copy.data && { sum: shown(applyAddition(copy.data, amounts)) }),
        }
      : undefined
    this.#choice!.list({ outcome, path: copy.path, why: obstacle ?? conflict, values }, copy)
  }
}

function timestampFor({ copy, replacesRaw }: Needed): bigint {
  return replacesRaw ? copy.stamp + 1n : copy.stamp
}

function shown(data: Copy['data']): string | null {
  if (!data) return null
  return detached(
    data.length > MAX_SHOWN_CHARACTERS ? `${data.slice(0, MAX_SHOWN_CHARACTERS)}…` : data,
  )
}

function refusalOf(error: unknown): string {
  if (error instanceof SkerryError) return error.message
  throw error
}
