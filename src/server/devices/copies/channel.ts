import { randomId } from '../../../core/env.ts'
import { skerryError } from '../../../core/errors.ts'
import {
  type Copy,
  invalid,
  offerIn,
  reportIn,
  subscriptionIn,
} from '../../../core/protocol/recovery-parser.ts'
import {
  type CopyAnswer,
  MAX_AWAITED_FILES,
  type NodePosition,
  offerNotice,
  positionNotice,
} from '../../../core/protocol/recovery.ts'
import { serial } from '../../../core/serial.ts'
import { isReopening } from '../../../state/losses/action-pause.ts'
import type {
  ClientWrite,
  DeliveryItem,
  DeliveryResult,
} from '../../../state/writes/client-write.ts'
import { runIdOf } from '../../../store/epochs/positions.ts'
import type { Principal } from '../../access/access.ts'
import type { Logger } from '../../log.ts'
import { findPlainLoss, Offer, type RecoveryChoice } from './offer.ts'
import { PendingEdits } from './pending-edits.ts'
import type { Reopening } from '../../recovery/reopening.ts'
import { mayReport } from './reports.ts'
import { SealOffer, type SealParts } from './seal-offer.ts'
import { isSeal, sealCall } from './seals.ts'
import { readSources } from './sources.ts'

/** The time for which a recovery waits for a device's next page. */
const SILENCE_MS = 60_000

export interface ChannelParts extends SealParts {
  readonly channels: Set<DeviceChannel>
  readonly reopening: Reopening
  readonly logger: Logger
  readonly failed: (error: unknown) => void
  /** Called when copies that devices have reported may no longer be needed. */
  readonly onSuperseded: () => void
}

export interface DeviceSocket {
  readonly principal: Principal
  /** The position in its greeting. */
  readonly position: NodePosition | undefined
  send(id: number, text: string): void
  /** Closes the socket, so that the device connects again. */
  restart(): void
}

interface Request {
  readonly id: number
  readonly path: string
  readonly data: string
  readonly version: string | undefined
}

/** The node's side of the request `recover` on one socket. */
export class DeviceChannel {
  /** The id of the device's report, once it has subscribed. */
  device: string | undefined
  /** True from the device's subscription until the node knows all its positions, or has stored its report of copies. */
  isComparing = false
  readonly #parts: ChannelParts
  readonly #socket: DeviceSocket
  readonly #edits: PendingEdits
  #subscription: number | undefined
  #sent: NodePosition | undefined
  /** The conflicts among the copies offered since the last report. */
  #conflicts = 0
  /** The copies since then that the device erases, because a read permission was revoked. */
  #revoked = 0
  /** The copies since then that the device keeps of foreign runs. */
  #foreign = 0
  /** The files to ask for in the answer to the next report. */
  #awaitedFiles: string[] = []
  #asked: { ticket: string; choice: RecoveryChoice; resolve(isComplete: boolean): void } | undefined
  #cancelTimeout: (() => void) | undefined
  readonly #askInOrder = serial()
  /** True once the node has asked for the copies that the device's calls may build on. */
  #hasTakenCopies = false

  constructor(parts: ChannelParts, socket: DeviceSocket) {
    this.#parts = parts
    this.#socket = socket
    this.#edits = new PendingEdits(parts)
    this.#sent = socket.position
    parts.channels.add(this)
  }

  async handle(request: Request): Promise<string> {
    if (request.path === 'position') return this.#subscribe(request)
    if (request.path === 'offer') return this.#offer(request)
    if (request.path === 'report') return this.#report(request)
    return invalid('the path position, offer or report')
  }

  /** Tells the device of a changed position. Call it before each message, which may show data of that position. */
  sendPosition(): void {
    const { ancestry } = this.#parts
    const id = this.#subscription
    const sent = this.#sent
    if (id === undefined || sent === undefined) return
    const position = { ...ancestry.position, decided: this.#parts.witnesses.decided }
    const isSameRun = position.run === sent.run && position.seq >= sent.seq
    if (isSameRun && position.seq === sent.seq && position.decided === sent.decided) return
    // A shared store can go back while its sockets stay open.
    if (!isSameRun && !ancestry.knows(sent)) return this.#socket.restart()
    this.#sent = position
    this.#socket.send(id, positionNotice(position, sent))
  }

  /**
   * Seals the calls of a delivery, and records the versions that it has superseded. After a crash before that, the
   * device repeats its writes.
   */
  readonly onDelivered = async (
    items: readonly DeliveryItem[],
    results: readonly DeliveryResult[],
  ) => {
    const { superseded, onSuperseded, failed, keys, ancestry } = this.#parts
    try {
      for (const write of items.flat())
        if (write.decided && write.sentAt)
          write.seal = sealCall(keys, write.decided, ancestry.position)
      const versions = await this.#edits.take(items, results)
      if (versions.length === 0) return
      await superseded.add(versions)
      onSuperseded()
    } catch (error) {
      // The writes are committed, and without the record their drafts are merely listed.
      failed(error)
    }
  }

  /** Holds a device's first call after a restore until the node has reopened, and has taken that device's copies. */
  readonly beforeDelivery = (writes: readonly ClientWrite[]): Promise<void> | undefined => {
    const isDue = isReopening(this.#parts.pause.cause) || this.#owesCopies
    return isDue && writes.some(({ sentAt }) => sentAt) ? this.#prepareCall() : undefined
  }

  /** Has the device offer its copies, and report what is left. */
  prompt(ticket = ''): void {
    if (this.#subscription !== undefined) this.#socket.send(this.#subscription, offerNotice(ticket))
  }

  /** Applies a decision to all copies of the device. Resolves to false if the device has not sent them all. */
  ask(choice: RecoveryChoice): Promise<boolean> {
    return this.#askInOrder(() => {
      if (!this.#parts.channels.has(this)) return false
      const { promise, resolve } = Promise.withResolvers<boolean>()
      this.#asked = { ticket: randomId(this.#parts.env), choice, resolve }
      this.#awaitPage()
      this.prompt(this.#asked.ticket)
      return promise
    })
  }

  close(): void {
    this.#parts.channels.delete(this)
    this.#endAsking(false)
  }

  get #owesCopies(): boolean {
    const report = this.#hasTakenCopies ? undefined : this.#parts.reports.byDevice.get(this.device!)
    return report?.runs.some((run) => findPlainLoss(this.#parts, run)) === true
  }

  /** @throws SKERRY_ACTIONS_PAUSED if the call could otherwise run without the copies */
  async #prepareCall(): Promise<void> {
    const { reopening, pause, logger, onSuperseded } = this.#parts
    await reopening.awaitDecision()
    if (!this.#owesCopies) return
    if (isReopening(pause.cause)) throw skerryError('ACTIONS_PAUSED', true)
    if (pause.cause) return
    const user = this.#socket.principal.name
    this.#hasTakenCopies = await this.ask({
      dryRun: false,
      drop: false,
      dismiss: false,
      overwrite: false,
      foreign: false,
      isBeforeCall: true,
      trustedBy: undefined,
      list: ({ outcome, path }) =>
        logger.info({ outcome, path, user }, "a device's copy is recovered before its call"),
      expectFiles: () => undefined,
    })
    if (!this.#hasTakenCopies) throw skerryError('ACTIONS_PAUSED', true)
    // Other devices may have set the same versions aside.
    onSuperseded()
  }

  async #subscribe({ id, data }: Request): Promise<string> {
    const { store, ancestry, reports, witnesses } = this.#parts
    const { device, positions } = subscriptionIn(data)
    const isFirst = this.#subscription === undefined
    this.#subscription = id
    this.device = this.#idOf(device)
    this.isComparing = this.#mayReport
    if (this.#sent) {
      // A second subscription begins at the greeting's position too.
      this.#sent = this.#socket.position
      if (this.#mayReport) ancestry.save()
    }
    // The device may come from another server of the store, which was ahead of this one.
    if (!positions.every((position) => ancestry.knows(position))) await store.catchUp?.()
    for (const { run, decided } of positions)
      await witnesses.hear(decided, { isBelieved: () => this.#isBelievedUnsigned(run) })
    if (this.#mayReport) this.#parts.reopening.hearDevice(positions.map(({ run }) => runIdOf(run)))
    const hasCopies = reports.byDevice.has(this.device)
    // A backup may have an entry of this device, but not the file that followed it.
    if (
      isFirst &&
      (ancestry.isRestored || !positions.every((position) => ancestry.knows(position)))
    )
      this.#awaitedFiles = await this.#listAwaitedFiles()
    if (hasCopies || this.#awaitedFiles.length > 0) this.prompt()
    // A device with copies must hear of each restore, or an outdated token file would count as a revocation.
    const known = positions.map(
      (each) => ancestry.knows(each) || (!hasCopies && ancestry.isInBackup(each)),
    )
    this.isComparing &&= known.includes(false)
    return JSON.stringify(known)
  }

  async #offer({ data, version }: Request): Promise<string> {
    const { store, ancestry } = this.#parts
    const { run, copies, isBrief } = offerIn(data)
    if (this.#mayReport) this.#edits.note(copies)
    const choice = this.#asked?.ticket === version ? this.#asked?.choice : undefined
    // A device first ends the offer that it has begun, which can take minutes.
    if (this.#asked) this.#awaitPage()
    if (this.#parts.reports.isDropped(run)) return JSON.stringify(copies.map(() => 'reread'))
    const report = this.#parts.reports.byDevice.get(this.device ?? '')
    const isReported = report?.runs.includes(runIdOf(run)) === true
    // Seals go first, since the device's own copies of their entries would need --trust.
    const ofOperator = choice?.isBeforeCall ? undefined : choice
    const seals = new SealOffer(this.#parts, this.#socket.principal, isReported, ofOperator)
    const answered = new Map<Copy, CopyAnswer>()
    for (const seal of copies.filter(isSeal)) answered.set(seal, await seals.answer(seal))
    const isForeign = await ancestry.isForeign(run)
    const sources = readSources(store)
    const offered = { run, isReported, isForeign, sources }
    const offer = new Offer(this.#parts, this.#socket.principal, offered, choice)
    const ofPlain = await offer.answer(copies.filter((copy) => !answered.has(copy)))
    const answers = copies.map((copy) => answered.get(copy) ?? ofPlain.shift()!)
    if (!isBrief) this.#conflicts += offer.conflicts + seals.conflicts
    if (!isBrief && isForeign)
      this.#foreign += answers.filter((each) => each === 'keep' || each === 'unreadable').length
    this.#revoked += offer.revoked
    return JSON.stringify(answers)
  }

  async #report({ data, version }: Request): Promise<string> {
    const { reports, failed } = this.#parts
    const { device, runs, ...counts } = reportIn(data)
    const { authenticated, name } = this.#socket.principal
    this.device = this.#idOf(device)
    const report = {
      device: this.device,
      user: authenticated ? name : '',
      ...counts,
      conflicts: Math.min(this.#conflicts, counts.count),
      runs: runs.map(runIdOf),
      foreign: Math.min(this.#foreign, counts.count),
    }
    // It has an id of its own, so that the device's later reports don't replace it.
    const revoked = {
      ...report,
      device: `${report.device} revoked`,
      count: this.#revoked,
      erased: true,
    }
    this.#conflicts = this.#revoked = this.#foreign = 0
    // A full disk must not keep the device from reading.
    let isStored = true
    if (this.#mayReport)
      await reports.note(report).catch((error: unknown) => {
        isStored = false
        failed(error)
      })
    if (this.#mayReport && revoked.count > 0) await reports.note(revoked).catch(failed)
    // A resume counts only the stored reports.
    this.isComparing = !isStored && report.count > 0
    if (this.#asked && this.#asked.ticket === version) {
      this.#endAsking(true)
      this.#awaitedFiles = await this.#listAwaitedFiles()
    }
    return JSON.stringify(this.#awaitedFiles.splice(0))
  }

  async #listAwaitedFiles(): Promise<string[]> {
    const files = this.#mayReport ? this.#parts.files() : undefined
    try {
      return (await files?.listAwaitedFiles(this.#socket.principal, MAX_AWAITED_FILES)) ?? []
    } catch (error) {
      // A damaged entry must not keep the device from syncing.
      this.#parts.failed(error)
      return []
    }
  }

  /**
   * A loss may have taken the key too. The word of those whom the operator has chosen then counts in a store that is
   * paused anyway, or that may have begun empty in place of the device's.
   */
  async #isBelievedUnsigned(run: string): Promise<boolean> {
    const { ancestry, keys, pause } = this.#parts
    if (!this.#socket.principal.isInTokenFile || (await ancestry.isForeign(run))) return false
    pause.refresh()
    if (pause.cause === 'restore' || pause.cause === 'loss') return true
    // A restored test copy shares starts with this store.
    return keys.isNewStore && !ancestry.forkOf(run).isRelated
  }

  get #mayReport(): boolean {
    return mayReport(this.#socket.principal)
  }

  /** Includes the user, so that nobody can withdraw or answer for another's report. */
  #idOf(device: string): string {
    const { authenticated, name } = this.#socket.principal
    return this.#parts.env.hash(`${device} ${authenticated} ${name}`).slice(0, 16)
  }

  #awaitPage(): void {
    this.#cancelTimeout?.()
    this.#cancelTimeout = this.#parts.env.setTimer(SILENCE_MS, () => this.#endAsking(false))
  }

  #endAsking(isComplete: boolean): void {
    this.#cancelTimeout?.()
    this.#asked?.resolve(isComplete)
    this.#asked = undefined
  }
}
