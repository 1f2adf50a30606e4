import type { NodePosition } from '../../core/device-copies.ts'
import { randomId } from '../../core/env.ts'
import type { Principal } from '../access/access.ts'
import { invalid, offerIn, reportIn, subscriptionIn } from './messages.ts'
import { type Decision, Offer, type OfferParts } from './offer.ts'
import { type DeviceReports, mayReport } from './reports.ts'
import { runIdOf } from './starts.ts'
import type { UploadParts } from './uploads.ts'

/** The time for which a recovery waits for a device's next page. */
const SILENCE_MS = 60_000

export interface ChannelParts extends OfferParts, UploadParts {
  readonly reports: DeviceReports
  readonly channels: Set<DeviceChannel>
  readonly failed: (error: unknown) => void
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
  readonly #parts: ChannelParts
  readonly #socket: DeviceSocket
  #subscription: number | undefined
  #sent: NodePosition | undefined
  /** The conflicts among the copies offered since the last report. */
  #conflicts = 0
  /** The copies since then that the device erases, because a read permission was revoked. */
  #revoked = 0
  #asked: { ticket: string; decision: Decision; resolve(isComplete: boolean): void } | undefined
  #cancelTimeout: (() => void) | undefined

  constructor(parts: ChannelParts, socket: DeviceSocket) {
    this.#parts = parts
    this.#socket = socket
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
    const [{ starts }, id, sent] = [this.#parts, this.#subscription, this.#sent]
    if (id === undefined || sent === undefined) return
    const { position } = starts
    const isSameRun = position.run === sent.run && position.seq >= sent.seq
    if (isSameRun && position.seq === sent.seq) return
    // A shared store can go back while its sockets stay open.
    if (!isSameRun && !starts.knows(sent)) return this.#socket.restart()
    this.#sent = position
    this.#socket.send(id, isSameRun ? `{"seq":${position.seq}}` : JSON.stringify(position))
  }

  /** Has the device offer its copies, and report what is left. */
  prompt(ticket = ''): void {
    if (this.#subscription !== undefined)
      this.#socket.send(this.#subscription, `{"offer":"${ticket}"}`)
  }

  /** Applies a decision to all copies of the device. Resolves to false if the device has not sent them all. */
  ask(decision: Decision): Promise<boolean> {
    return new Promise((resolve) => {
      this.#asked = { ticket: randomId(this.#parts.env), decision, resolve }
      this.#awaitPage()
      this.prompt(this.#asked.ticket)
    })
  }

  close(): void {
    this.#parts.channels.delete(this)
    this.#endAsking(false)
  }

  async #subscribe({ id, data }: Request): Promise<string> {
    const { store, starts, reports } = this.#parts
    const { device, positions } = subscriptionIn(data)
    this.#subscription = id
    this.device = this.#idOf(device)
    if (this.#sent) {
      // A second subscription begins at the greeting's position too.
      this.#sent = this.#socket.position
      if (this.#mayReport) starts.save()
    }
    // The device may come from another server of the store, which was ahead of this one.
    if (!positions.every((position) => starts.knows(position))) await store.catchUp?.()
    if (reports.byDevice.has(this.device)) this.prompt()
    return JSON.stringify(positions.map((position) => starts.knows(position)))
  }

  async #offer({ data, version }: Request): Promise<string> {
    const { run, copies, isBrief } = offerIn(data)
    const decision = this.#asked?.ticket === version ? this.#asked?.decision : undefined
    if (decision) this.#awaitPage()
    if ((await this.#parts.reports.droppedRuns()).includes(runIdOf(run)))
      return JSON.stringify(copies.map(() => 'reread'))
    const report = this.#parts.reports.byDevice.get(this.device ?? '')
    const isReported = report?.runs.includes(runIdOf(run)) === true
    const offer = new Offer(this.#parts, this.#socket.principal, { run, isReported }, decision)
    const answers = await offer.answer(copies)
    if (!isBrief) this.#conflicts += offer.conflicts
    this.#revoked += offer.revoked
    return JSON.stringify(answers)
  }

  async #report({ data, version }: Request): Promise<string> {
    const { reports, failed } = this.#parts
    const { device, runs, ...counts } = reportIn(data)
    const { authenticated, name } = this.#socket.principal
    const report = {
      ...{ device: (this.device = this.#idOf(device)), user: authenticated ? name : '' },
      ...{ ...counts, conflicts: Math.min(this.#conflicts, counts.count), runs: runs.map(runIdOf) },
    }
    // It has an id of its own, so that the device's later reports don't replace it.
    const revoked = {
      ...report,
      device: `${report.device} revoked`,
      count: this.#revoked,
      erased: true,
    }
    this.#conflicts = this.#revoked = 0
    // A full disk must not keep the device from reading.
    if (this.#mayReport) await reports.note(report).catch(failed)
    if (this.#mayReport && revoked.count > 0) await reports.note(revoked).catch(failed)
    if (this.#asked?.ticket === version) this.#endAsking(true)
    return 'null'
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
