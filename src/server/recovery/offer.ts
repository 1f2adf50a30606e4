import type { CopyAnswer, CopyChange } from '../../core/device-copies.ts'
import { compare, type Entry, timestampOf } from '../../core/entry.ts'
import { type Env, randomId } from '../../core/env.ts'
import { SkerryError } from '../../core/errors.ts'
import { filesIn } from '../../core/file.ts'
import { recoveringClient } from '../../core/merge/merge.ts'
import { detached } from '../../core/text.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import type { State } from '../../state/state.ts'
import type { ClientWrite } from '../../state/writes/client-write.ts'
import { mayRead, WriteGuard } from '../../state/writes/guard.ts'
import type { Store } from '../../store/store.ts'
import { assertMayTry, mayConditionally, type Principal } from '../access/access.ts'
import { writerIn } from '../access/policy.ts'
import { allowedScopes } from '../access/readable.ts'
import { type Lack, lackOf } from './comparison.ts'
import type { Copy } from './messages.ts'
import { mayReport } from './reports.ts'
import type { Fork, Starts } from './starts.ts'

/** The most tries to write a copy whose entry changes between its comparison and its commit. */
const MAX_TRIES = 5

const MAX_SHOWN_CHARACTERS = 1000

const UNREADABLE =
  'its user may not read it, so it was not compared; grant that permission again, or drop it'

export interface OfferParts {
  readonly state: State
  readonly store: Store
  readonly env: Env
  readonly starts: Starts
}

/** What an operator has asked of one device's copies. */
export interface Decision {
  readonly dryRun: boolean
  readonly drop: boolean
  readonly overwrite: boolean
  /** The operator, if they trust the device's user. Their permissions then apply to the writes. */
  readonly trustedBy: Principal | undefined
  list(change: Omit<CopyChange, 'user'>): void
  /** Called for a written copy with files. Its device sends them only if its user may write the entry. */
  expectFiles(path: string, maySend: boolean): void
}

interface Needed extends Lack {
  readonly copy: Copy
  /** The node's entry, unless it is deleted. */
  readonly entry?: Entry | undefined
  /** The reason why the copy can't be written. */
  readonly obstacle?: string | undefined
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
  readonly #isReported: boolean
  readonly #decision: Decision | undefined
  readonly #answers = new Map<Copy, CopyAnswer>()

  constructor(
    parts: OfferParts,
    user: Principal,
    { run, isReported }: { run: string; isReported: boolean },
    decision?: Decision,
  ) {
    this.#parts = parts
    this.#user = user
    this.#fork = parts.starts.forkOf(run)
    this.#isReported = isReported
    this.#decision = decision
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
      open = [...(await this.#write(due, false)), ...(await this.#write(due, true))]
    }
    for (const { path } of open)
      this.#decision!.list({ outcome: 'skipped', path, why: 'the entry keeps changing; try again' })
    return copies.map((copy) => this.#answers.get(copy) ?? 'keep')
  }

  /** The answer must reveal no more than a read by the device's user would. */
  async #compare(copy: Copy): Promise<CopyAnswer | Needed> {
    const [{ state, store, env }, user, decision] = [this.#parts, this.#user, this.#decision]
    const { path, created, stamp, data } = copy
    const isPermitted = data
      ? mayRead(user, path, { path, created, updated: stamp, origin: '', data })
      : user.may('read', path) || mayConditionally(user, 'read', path)
    if (!isPermitted || !state.isOpen(path, 'read')) return this.#answerUnreadable(copy)
    const isShown = (await state.read(path, allowedScopes(user, path))) !== undefined
    const isFiltered = state.parts.rules.reader(path) !== undefined
    const mayBeHidden = !isShown && (isFiltered || !user.may('read', path))
    if (mayBeHidden && data === null) return 'release'
    if (mayBeHidden && !decision) return { copy }

    const stored = await store.placed(path)
    const entry = stored?.entry.data ? stored.entry : undefined
    const refusal = this.#refusalOf(copy, entry)
    // Made-up data would reveal hidden values, or how a counter has changed.
    const comparesData = !isFiltered && !mayBeHidden && (!refusal || decision)
    const compared = comparesData || data === null ? copy : { ...copy, data: undefined }
    const lack = await lackOf(compared, stored, this.#fork, {
      store,
      hash: env.hash,
      isReported: this.#isReported,
    })
    if (!lack) return stored && stored.seq > this.#fork.seq ? 'reread' : 'release'
    const obstacle = [
      isFiltered && 'a read filter may have changed the copy',
      data === undefined && 'the copy is too large to send',
      refusal,
      // Additions that arrive until then would be dated after it, though it may include them.
      stamp > store.time() && "the copy is dated after the node's time; try again later",
    ].find((each) => typeof each === 'string')
    if (decision?.dryRun && !decision.drop && !obstacle && data)
      await state.tryAll([{ op: 'set', path, data, by: writerIn({ principal: this.#writer }) }])
    return { ...lack, copy, entry, obstacle }
  }

  /** The permissions may have gone back with the data, so only an operator can give such a copy up. */
  #answerUnreadable(copy: Copy): CopyAnswer | Needed {
    if (copy.wasReadable) this.revoked++
    // No operator hears of an anonymous visitor's copies.
    if (copy.wasReadable || !mayReport(this.#user)) return 'reread'
    return this.#decision ? { copy, obstacle: UNREADABLE } : 'unreadable'
  }

  #refusalOf({ path, data }: Copy, entry: Entry | undefined): string | undefined {
    const by = this.#writer
    try {
      assertMayTry(by, data === null ? 'delete' : 'write', path)
      this.#parts.state.assertOpen(path, data === null ? 'delete' : 'write')
      const guard = WriteGuard.of({ op: data === null ? 'delete' : 'set', path, by })
      guard?.assertStored(entry)
      if (data) guard?.assertResult(path, data)
      return undefined
    } catch (error) {
      return refusalOf(error)
    }
  }

  get #writer(): Principal {
    return this.#decision?.trustedBy ?? this.#user
  }

  /** Returns true if the copy is to be written now. */
  #decide(needed: Needed): boolean {
    const { copy, conflict, obstacle } = needed
    const { drop, overwrite, dryRun = true } = this.#decision ?? {}
    const mayOverwrite = overwrite && needed.overwrite !== 'keep'
    if (conflict && !obstacle && (dryRun || !mayOverwrite)) this.conflicts++
    if (!this.#decision) return false
    if (drop) {
      this.#list('dropped', needed)
      if (!dryRun) this.#answers.set(copy, 'reread')
    } else if (obstacle) this.#list('skipped', { copy, obstacle })
    else if (conflict && !mayOverwrite) this.#list('conflict', needed)
    else if (dryRun) this.#listWritten(needed)
    else return true
    return false
  }

  /** Writes the copies that get the present time, or the others. Resolves to those that must be compared again. */
  async #write(all: readonly Needed[], isRedated: boolean): Promise<Copy[]> {
    const { state, store, env, starts } = this.#parts
    const due = all.filter(({ overwrite }) => (overwrite === 'redate') === isRedated)
    if (due.length === 0) return []
    due.sort((a, b) => compare(a.copy.stamp, b.copy.stamp))
    const writes = due.map(({ copy: { path, data, created, stamp }, entry }): ClientWrite => {
      const over = entry && timestampOf(entry)
      return {
        ...{ kind: data === null ? 'delete' : 'set', path, data: data ?? '', step: 0n },
        stamp: isRedated ? (store.time() > over! ? store.time() : over! + 1n) : stamp,
        by: writerIn({ principal: this.#writer }),
        recovered: { created: isRedated ? stamp : created, over },
      }
    })
    const source = { isRedated, from: this.#fork.from, into: starts.current.id }
    const results = await state.deliver(recoveringClient(source, randomId(env)), writes)
    return due.flatMap((needed, at) => {
      const [{ copy }, result] = [needed, results[at]]
      if (result instanceof SkerryError) this.#list('skipped', { copy, obstacle: result.message })
      else if (result === 'written' || result === 'partly') {
        this.#answers.set(copy, 'reread')
        this.#listWritten(needed)
      } else return copy
      return []
    })
  }

  #listWritten(needed: Needed): void {
    const { copy, entry } = needed
    this.#list(copy.data === null ? 'deleted' : entry ? 'changed' : 'added', needed)
    const isMissing = (file: string) => copy.lacks.includes(file) && !entry?.data!.includes(file)
    if (filesIn(copy.data).some(isMissing)) this.#list('no file', { copy })
    else if (filesIn(copy.data).length > 0 && !this.#decision!.dryRun) {
      const [user, { path }] = [this.#user, copy]
      this.#decision!.expectFiles(
        path,
        user.may('write', path) || mayConditionally(user, 'write', path),
      )
    }
  }

  #list(outcome: CopyChange['outcome'], { copy, entry, conflict, obstacle }: Needed): void {
    const values = conflict ? { node: shown(entry?.data), device: shown(copy.data) } : undefined
    this.#decision!.list({ outcome, path: copy.path, why: obstacle ?? conflict, values })
  }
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
