import { backoffSpanMs } from '../../../core/backoff.ts'
import { elementsIn, membersIn } from '../../../core/json.ts'
import type { Hello } from '../../connection.ts'
import { deliveriesOf, exclusively } from './delivery.ts'
import { assertDrafts, stamped } from './draft.ts'
import { ClientError, clientError, errorIn } from '../../error.ts'
import {
  assertSendable,
  type Draft,
  type OverruledWrite,
  type PendingWrite,
  type RefusedWrite,
  type WriteOutcome,
} from '../../writes.ts'
import { refusalOf, storageError } from '../error.ts'
import type { ShownWrite } from '../replica/overlay.ts'
import { byStamp, partsOf } from '../parts.ts'
import type { Broadcast, Platform } from '../../platform.ts'
import { Stamps } from './stamps.ts'
import type { SyncStatus } from '../../status.ts'
import type { Outgoing, Settlement, Storage } from '../storage/storage.ts'
import { type ReceiptRow, receiptsIn, receiptsMember } from './receipts.ts'

/** Limit on pending and refused writes together. */
const MAX_PENDING = 10_000

const FIRST_RETRY_MS = 2000
const MAX_RETRY_MS = 120_000

/** First delay before a refused write is retried, in case permissions or validation rules have been fixed. */
const FIRST_REQUEUE_MS = 2000
const MAX_REQUEUE_MS = 3_600_000

/**
 * The time that a write waits for the node's answer. It is then reported as pending, since the connection may have
 * died.
 */
const ANSWER_TIMEOUT_MS = 5000

/** The delay before the outbox is reread after another tab has changed it, so that one read covers many changes. */
const REFRESH_DELAY_MS = 100

export interface OutboxHost {
  readonly name: string
  readonly status: SyncStatus
  readonly platform: Platform
  ask(members: string): Promise<string>
  /** Reconnects to the node, which makes the client correct its clock by the node's. */
  reconnect(): void
  /** Called with all pending and refused writes, whenever they change. */
  changed(writes: readonly ShownWrite[]): void
  /** Called with confirmed writes before they leave the pending ones. May repeat a write. */
  onAcknowledged?(writes: readonly PendingWrite[]): void
  /** Called with writes that met another entry on the node than the device had. */
  onConflict?(writes: readonly PendingWrite[]): void
  /** Called when another tab has changed the storage, before the outbox is reread. */
  changedElsewhere?(): Promise<void>
}

/**
 * A queue of a client's writes that no node has stored yet. The writes are delivered in order. Each keeps the hybrid
 * clock timestamp of its creation, so a late delivery does not overwrite newer writes.
 */
export class Outbox {
  readonly #storage: Storage
  readonly #host: OutboxHost
  readonly #platform: Platform
  readonly #stamps: Stamps
  readonly #waiting = new Map<bigint, (outcome: WriteOutcome | ClientError) => void>()
  #broadcast: Broadcast | undefined
  #writes: readonly PendingWrite[] = []
  #refused: readonly RefusedWrite[] = []
  #overruled: readonly OverruledWrite[] = []
  #online = false
  #takesBatches = false
  #delivering = false
  #isDeliveryDue = false
  /** True if the disk has undone a settlement of this delivery, so that the next ones wait for it. */
  #mustSync = false
  /** The number of failed deliveries since the last success. A new connection does not reset it. */
  #failures = 0
  #cancelRetry: (() => void) | undefined
  #cancelRefresh: (() => void) | undefined
  #cancelRequeue: (() => void) | undefined
  #requeues = 0
  /** The number of writes that are being saved to the outbox. An outcome that arrives meanwhile is buffered. */
  #appending = 0
  readonly #earlyOutcomes = new Map<bigint, WriteOutcome | ClientError>()
  /** Counts the writes added to the outbox, so that a reload can detect that it has missed one. */
  #appended = 0
  #closed = false

  constructor(storage: Storage, host: OutboxHost) {
    this.#storage = storage
    this.#host = host
    this.#platform = host.platform
    this.#stamps = new Stamps(this.#platform)
    const { globals } = this.#platform
    this.#broadcast = globals.BroadcastChannel && new globals.BroadcastChannel(host.name)
    this.#broadcast?.addEventListener('message', () => this.#scheduleRefresh())
  }

  static async open(storage: Storage, host: OutboxHost): Promise<Outbox> {
    await storage.open()
    const outbox = new Outbox(storage, host)
    await outbox.refresh().catch((error: unknown) => {
      outbox.close()
      throw error
    })
    return outbox
  }

  /** Pending writes, oldest first. */
  get writes(): readonly PendingWrite[] {
    return this.#writes
  }

  get refused(): readonly RefusedWrite[] {
    return this.#refused
  }

  get shown(): readonly ShownWrite[] {
    if (this.#refused.length === 0) return this.#writes.flatMap(partsOf)
    const refused = this.#refused.map(({ write, error }) => ({ ...write, refused: error }))
    return [...refused, ...this.#writes].sort(byStamp).flatMap(partsOf)
  }

  observe(stamp: bigint): void {
    this.#stamps.observe(stamp)
  }

  /**
   * Stores a write, or several as one batch. The outcome is `pending` if it has to wait for a connection.
   * @param queued called once reads show the write
   * @throws SKERRY_CLIENT_OUTBOX_FULL, SKERRY_STORAGE_FAILED, or the node's refusal
   */
  async write(
    drafts: readonly Draft[],
    queued?: () => void,
  ): Promise<{ paths: string[]; outcome: WriteOutcome }> {
    assertDrafts(drafts)
    const kept = this.#writes.length + this.#refused.length
    if (kept >= MAX_PENDING) throw clientError('CLIENT_OUTBOX_FULL', MAX_PENDING)
    this.#appending++
    const write = await this.#append(drafts).finally(() => this.#appending--)
    const paths = partsOf(write).map(({ path }) => path)
    const early = this.#earlyOutcomes.get(write.stamp)
    this.#earlyOutcomes.delete(write.stamp)
    if (early instanceof ClientError) throw early
    if (early !== undefined) return { paths, outcome: early }
    const decided =
      this.#online && this.#cancelRetry === undefined ? this.#outcomeOf(write.stamp) : 'pending'
    this.#appended++
    this.#publish([...this.#writes.filter(({ stamp }) => stamp !== write.stamp), write])
    this.#broadcast?.postMessage('outbox')
    this.#deliverIfDue()
    queued?.()
    const outcome = await decided
    if (outcome instanceof ClientError) throw outcome
    return { paths, outcome }
  }

  /** Resolves with the outcome of a write, or with `pending` after a timeout. */
  #outcomeOf(stamp: bigint): Promise<WriteOutcome | ClientError> {
    return new Promise((resolve) => {
      const cancel = this.#platform.after(ANSWER_TIMEOUT_MS, () => this.#resolve(stamp, 'pending'))
      this.#waiting.set(stamp, (outcome) => {
        cancel()
        resolve(outcome)
      })
    })
  }

  /** Handles a new connection: corrects the client's clock by the server's, and starts sending queued writes. */
  async opened(hello: Hello): Promise<void> {
    this.#online = true
    this.#takesBatches = hello.batches === true
    if (this.#appending === 0) this.#earlyOutcomes.clear()
    const offset = this.#stamps.syncWith(hello)
    try {
      // Rights and rules may have changed, so retry refused writes now.
      this.#resetRequeues()
      // Start both transactions now, so that no delivery comes between them.
      await Promise.all([
        this.#storage.requeue(isRetryable, this.#platform.randomHex(32)),
        this.#storage.rewrite((record, writes) => this.#stamps.corrected(record, writes, offset)),
      ])
      await this.refresh()
    } catch (error) {
      this.#host.status.change({ lastError: storageError(error) })
    }
    this.#deliverIfDue()
  }

  lost(): void {
    this.#online = false
    this.#resolveAsPending()
  }

  #resolveAsPending(): void {
    for (const resolve of this.#waiting.values()) resolve('pending')
    this.#waiting.clear()
  }

  /** Rereads the outbox from the storage, since other tabs share it. */
  async refresh(): Promise<void> {
    if (this.#closed) return
    // An awaited write that has left the storage was delivered by another page.
    let waiting: readonly bigint[]
    let found: [Outgoing, Awaited<ReturnType<Storage['delivered']>>]
    let appended: number
    do {
      appended = this.#appended
      waiting = [...this.#waiting.keys()]
      found = await Promise.all([this.#storage.outgoing(), this.#storage.delivered()])
    } while (appended !== this.#appended)
    const [{ writes, refused }, { landed, overruled }] = found
    this.#host.onAcknowledged?.(landed)
    this.#overruled = overruled
    this.#refused = refused
    this.#publish(writes)
    this.#scheduleRequeue()
    const left = new Set(writes.map(({ stamp }) => stamp))
    for (const stamp of waiting) {
      if (left.has(stamp)) continue
      const failed = refused.find(({ write }) => write.stamp === stamp)
      const hasLost = overruled.some(({ write, partly }) => write.stamp === stamp && !partly)
      const outcome = hasLost ? 'overruled' : 'written'
      this.#resolve(stamp, failed === undefined ? outcome : new ClientError(failed.error))
    }
  }

  #publish(writes: readonly PendingWrite[]): void {
    if (this.#closed) return
    this.#writes = writes
    const [refused, overruled] = [this.#refused, this.#overruled]
    this.#host.status.change({ pending: writes.length, refused, overruled, ready: true })
    this.#host.changed(this.shown)
  }

  /** Delivers the writes that were put into the storage past this outbox. */
  async adopted(): Promise<void> {
    await this.refresh()
    if (this.#writes.length > 0) this.#deliverIfDue()
  }

  async retry(chosen: (refused: RefusedWrite) => boolean): Promise<void> {
    if ((await this.#storage.requeue(chosen, this.#platform.randomHex(32))) === 0) return
    await this.refresh()
    this.#broadcast?.postMessage('outbox')
    this.#deliverIfDue()
  }

  /** Retries the writes that a node refused for lack of the entry at `path`. */
  async arrived(path: string): Promise<void> {
    const waits = (refused: RefusedWrite): boolean =>
      lacksEntry(refused) && partsOf(refused.write).some((part) => part.path === path)
    if (this.#refused.some(waits)) await this.retry(waits)
  }

  async dismiss(chosen: (kept: RefusedWrite | OverruledWrite) => boolean): Promise<void> {
    await this.#storage.dismiss(chosen)
    await this.refresh()
    this.#broadcast?.postMessage('outbox')
  }

  #scheduleRequeue(): void {
    if (this.#closed || !this.#online || !this.#refused.some(isRetryable)) return
    const waitMs = backoffSpanMs(this.#requeues, FIRST_REQUEUE_MS, MAX_REQUEUE_MS)
    this.#cancelRequeue ??= this.#platform.after(waitMs, () => {
      this.#cancelRequeue = undefined
      this.#requeues++
      if (this.#online) this.retry(isRetryable).catch((error: unknown) => this.#backOff(error))
    })
  }

  #resetRequeues(): void {
    this.#cancelRequeue?.()
    this.#cancelRequeue = undefined
    this.#requeues = 0
  }

  #scheduleRefresh(): void {
    this.#cancelRefresh ??= this.#platform.after(REFRESH_DELAY_MS, () => {
      this.#cancelRefresh = undefined
      this.#followOtherTab().catch((error: unknown) => {
        this.#host.status.change({ lastError: storageError(error) })
      })
    })
  }

  /** Delivers what another tab has queued, since that tab may be closed by now, or lack a valid token. */
  async #followOtherTab(): Promise<void> {
    await this.#host.changedElsewhere?.()
    await this.adopted()
  }

  /** Makes the other tabs read the storage again, also after {@link Outbox.close}. */
  tellTabs(): void {
    if (this.#broadcast) return this.#broadcast.postMessage('outbox')
    const { BroadcastChannel } = this.#platform.globals
    const channel = BroadcastChannel && new BroadcastChannel(this.#host.name)
    channel?.postMessage('outbox')
    channel?.close()
  }

  close(): void {
    this.#closed = true
    this.#cancelRetry?.()
    this.#cancelRefresh?.()
    this.#resetRequeues()
    this.lost()
    this.#broadcast?.close()
    this.#broadcast = undefined
  }

  async #append(drafts: readonly Draft[]): Promise<PendingWrite> {
    try {
      return await this.#storage.append((record) => {
        const write = stamped(drafts, this.#stamps.mint(record), record.client)
        return [{ ...record, mark: write.stamp }, write]
      })
    } catch (error) {
      const failure = storageError(error)
      this.#host.status.change({ lastError: failure })
      throw failure
    }
  }

  /** Starts delivering, unless a backoff is running. */
  #deliverIfDue(): void {
    if (this.#cancelRetry === undefined) void this.#deliver()
  }

  /** Sends pending writes until the outbox is empty. A lock lets only one tab send at a time. */
  async #deliver(): Promise<void> {
    this.#isDeliveryDue = true
    if (this.#delivering) return
    this.#delivering = true
    try {
      while (this.#isDeliveryDue && this.#online && !this.#closed) {
        this.#isDeliveryDue = false
        await exclusively(this.#platform, this.#host.name, () => this.#drain())
      }
    } catch (error) {
      this.#backOff(error)
    } finally {
      this.#delivering = false
    }
  }

  async #drain(): Promise<void> {
    const failures = this.#failures
    const sent = new Set<string>()
    this.#mustSync = false
    for (;;) {
      // One read serves many deliveries: writes made meanwhile, by any page, have later stamps.
      const outgoing = await this.#storage.outgoing()
      if (outgoing.writes.length === 0) return
      // An older node would refuse a whole message with a batch or an addition, and so block all
      // other writes.
      const unfit = this.#takesBatches
        ? []
        : outgoing.writes.filter(({ kind }) => kind === 'batch' || kind === 'add')
      if (unfit.length > 0) {
        const refusal = JSON.stringify({ error: refusalOf(clientError('BATCH_UNSUPPORTED')) })
        await this.#settle(unfit, Array<string>(unfit.length).fill(refusal))
        continue
      }
      for (const { client, writes, texts } of deliveriesOf(outgoing)) {
        // A full disk undoes settlements without an error, since they don't wait for the sync.
        const id = `${client} ${writes[0]!.stamp}`
        if (sent.has(id)) {
          this.#failures = failures
          if (this.#mustSync)
            throw new Error('delivered writes could not be removed from the outbox')
          this.#mustSync = true
          sent.clear()
        }
        sent.add(id)
        const kept = receiptsMember(await this.#storage.receipts(writes, client))
        if (!this.#online) return
        const results = await this.#send(client, texts, kept)
        await this.#settle(writes, results, receiptsIn(client, results[writes.length]))
      }
    }
  }

  async #send(client: string, texts: readonly string[], receipts: string): Promise<string[]> {
    try {
      // Earlier releases may have stored an oversized write. Refuse it here, since a node would only disconnect.
      assertSendable(texts[0]!)
    } catch (error) {
      return [JSON.stringify({ error: refusalOf(error as ClientError) })]
    }
    const data = `[${texts.join(',')}]${receipts}`
    return elementsIn(await this.#host.ask(`"op":"deliver","client":"${client}","data":${data}`))
  }

  /** Removes accepted and refused writes from the outbox. Stops at the first write with a transient failure. */
  async #settle(
    batch: readonly PendingWrite[],
    results: readonly string[],
    receipts?: readonly ReceiptRow[],
  ): Promise<void> {
    const settled: PendingWrite[] = []
    const written = new Set<PendingWrite>()
    const refused: Settlement['refused'][number][] = []
    const overruled: OverruledWrite[] = []
    let stopped: ClientError | undefined
    for (const [at, write] of batch.entries()) {
      const members = membersIn(results[at] ?? '{}')
      const outcome = members.get('outcome')
      const error = members.get('error')
      const failure = error === undefined ? undefined : errorIn(error)
      if (failure === undefined && outcome === undefined) {
        throw clientError('ANSWER_INVALID', 'a delivery was not answered in full')
      }
      if (failure !== undefined && isTransient(failure)) {
        stopped = failure
        break
      }
      const partly = members.get('partly') === 'true'
      if (failure !== undefined && members.has('waiting')) {
        // Keep only the additions that wait for their entry. The last part takes the batch's row along.
        const waiting = JSON.parse(members.get('waiting')!) as number[]
        for (const [place, part] of partsOf(write).entries()) {
          settled.push(part)
          if (waiting.includes(place))
            refused.push({ write: part, error: refusalOf(failure), batch: write })
          else written.add(part)
        }
        if (partly) overruled.push({ write, partly })
        this.#resolve(write.stamp, 'written')
        continue
      }
      settled.push(write)
      if (failure !== undefined) {
        refused.push({ write, error: refusalOf(failure) })
        continue
      }
      if (outcome !== '"overruled"') written.add(write)
      if (partly || !written.has(write)) overruled.push({ write, partly })
      else this.#resolve(write.stamp, JSON.parse(outcome!) as WriteOutcome)
    }
    const mustSync = this.#mustSync
    await this.#storage.settle({ settled, written, refused, overruled, receipts, mustSync })
    if (settled.length > 0) this.#failures = 0
    this.#host.onAcknowledged?.([...written])
    const lastError = refused.at(-1)?.error
    if (lastError) this.#host.status.change({ lastError: new ClientError(lastError) })
    if (refused.length + overruled.length === 0) {
      const gone = new Set(settled.map(({ stamp }) => stamp))
      this.#publish(this.#writes.filter(({ stamp }) => !gone.has(stamp)))
    } else {
      this.#host.onConflict?.(
        [...overruled, ...refused.filter(lacksEntry)].flatMap(({ write }) => partsOf(write)),
      )
      // Refresh first, so that callers find their write in the sync state.
      await this.refresh()
      for (const { write, error } of refused) this.#resolve(write.stamp, new ClientError(error))
      for (const { write, partly } of overruled)
        this.#resolve(write.stamp, partly ? 'written' : 'overruled')
    }
    this.#broadcast?.postMessage('outbox')
    if (stopped !== undefined) throw stopped
  }

  #resolve(stamp: bigint, outcome: WriteOutcome | ClientError): void {
    const resolve = this.#waiting.get(stamp)
    this.#waiting.delete(stamp)
    if (resolve !== undefined) resolve(outcome)
    else if (this.#appending > 0 && !this.#earlyOutcomes.has(stamp))
      this.#earlyOutcomes.set(stamp, outcome)
  }

  #backOff(thrown: unknown): void {
    const error = storageError(thrown)
    this.#resolveAsPending()
    this.#failures++
    if (this.#closed) return
    if (this.#online) this.#host.status.change({ lastError: error })
    // Back off only after repeated disconnects, which the delivery itself may cause.
    else if (this.#failures === 1) return
    const waitMs = backoffSpanMs(this.#failures - 1, FIRST_RETRY_MS, MAX_RETRY_MS)
    // The timer runs while offline too, so that a brief connection can be used at once.
    this.#cancelRetry = this.#platform.after(waitMs, () => {
      this.#cancelRetry = undefined
      // The clock of the device or of the node has jumped. A new connection restamps the writes.
      if (error.code === 'SKERRY_STAMP_AHEAD') this.#host.reconnect()
      void this.#deliver()
    })
  }
}

function isTransient({ status, code }: ClientError): boolean {
  return status >= 500 || status === 429 || status === 408 || code === 'SKERRY_STAMP_AHEAD'
}

/** True if a refused write may succeed later without being changed, for instance after its access rights are fixed. */
function isRetryable({ error: { status, code } }: RefusedWrite): boolean {
  return (
    status === 403 ||
    /^SKERRY_(FILTER_REFUSED|SCHEMA_VIOLATED|BATCH_UNSUPPORTED|STAMP_PASSED|NOT_FOUND)$/.test(code)
  )
}

function lacksEntry({ error }: RefusedWrite): boolean {
  return error.code === 'SKERRY_NOT_FOUND'
}
