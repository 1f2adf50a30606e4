import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { backoffSpanMs } from '../../core/backoff.ts'
import { messageOf, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { serial } from '../../core/serial.ts'
import { TURN_MS } from '../../core/time-slice.ts'
import type { LossListener, Trouble, TroubleListener } from '../engine.ts'
import type { CommitObserver, StoreStep } from '../store-engine.ts'
import { inspectIndexes } from './check.ts'
import { codeOf, isDamage, isLocked, MUST_REOPEN } from './failure.ts'
import { fillReserve, freeBytes, MEBIBYTE, releaseReserve } from './reserve.ts'
import { LOG_BYTES } from './schema.ts'
import { formatPosition, type Later, Session, SUPERSEDED } from './session.ts'

/** The initial delay before retrying a failing disk. The delay then grows up to `LONGEST_WAIT_MS`. */
const FIRST_WAIT_MS = 50
const LONGEST_WAIT_MS = 2000

const ROOM_CHECK_MS = 1000
const READER_CHECK_MS = 2000

/** Disk space reserved so that deletes work on a full disk. The disk counts as full until twice this much is free. */
const MARGIN_BYTES = 4 * MEBIBYTE

/** Extra disk space kept free for the writes made between two checks of the free space. */
const SPARE_BYTES = 2 * MEBIBYTE

const MAX_WRITE_ID = 2 ** 47

const FULL = 'no room is left on it'

const LOCKED: Trouble = {
  kind: 'failed',
  why: 'another program has locked the database',
  isLocked: true,
  refusal: skerryError('STORE_LOCKED'),
}

/** Base class of the SQLite engine: runs writes and maintenance one at a time, and recovers from disk failures. */
export class RecoveringEngine {
  trouble: Trouble | undefined
  reopening: Promise<void> | undefined
  protected session: Session
  readonly #dir: string
  readonly #unlock: () => void
  readonly #troubleListeners: TroubleListener[] = []
  readonly #lossListeners: LossListener[] = []
  readonly #closing = new AbortController()
  /** Size of the file that reserves disk space; undefined if no space is reserved. */
  #reservedBytes: number | undefined
  #roomCheck: NodeJS.Timeout | undefined
  #readerCheck: NodeJS.Timeout | undefined
  readonly #inTurn = serial()
  /** True from a write that met a lock until the recovery begins. */
  #isLockedOut = false
  #waitsForDisk = true
  #observer: CommitObserver | undefined
  #closed: Promise<void> | undefined

  constructor(dir: string, session: Session, unlock: () => void) {
    this.#dir = dir
    this.session = session
    this.#unlock = unlock
    inspectIndexes(session.writer, this.#closing.signal).catch((error: unknown) =>
      this.readFailed(error),
    )
  }

  get pinnedLogBytes(): number {
    return this.session.isLogPinned ? this.session.logBytes : 0
  }

  watchTrouble(listener: TroubleListener): void {
    this.#troubleListeners.push(listener)
  }

  watchLoss(listener: LossListener): void {
    this.#lossListeners.push(listener)
    this.#reportLoss(listener)
  }

  observe(observer: CommitObserver): void {
    this.#observer = observer
    this.watchLoss(() => observer.lost())
  }

  waitForDisk(waits: boolean): void {
    this.#waitsForDisk = waits
  }

  /** Starts reserving disk space, so that deletes still work when the disk is full. */
  keepReserve(): Promise<void> {
    this.#reservedBytes = 0
    return this.#inTurn(() => this.#keepRoom())
  }

  write(steps: readonly StoreStep[], shown?: () => void): Promise<void> {
    if (this.trouble?.kind === 'failed')
      return Promise.reject(this.trouble.refusal ?? skerryError('STORE_FAILED', this.trouble.why))
    return this.#inTurn(async () => {
      if (this.trouble?.kind === 'full') await this.#assertLogHasRoom(this.trouble.why)
      try {
        await this.#write(steps, shown)
      } finally {
        // Grow the disk reserve here only by small amounts. A maintenance task adds large ones later.
        const missing = this.#missingBytes
        if (this.trouble || (missing > 0 && missing <= SPARE_BYTES)) await this.#keepRoom()
        if (this.#missingBytes > 0 || this.session.needsCheckpoint) this.#scheduleChore()
      }
    })
  }

  /** Keeps deletes from filling the released reserve with the log, after which the disk would count as failed. */
  async #assertLogHasRoom(why: string): Promise<void> {
    if (this.session.logBytes <= MEBIBYTE || this.#closed !== undefined) return
    await this.#checkRoom(why)
    // A running read keeps the log from being truncated. The next check of the room tries again.
    if (this.session.logBytes > 0 && (await freeBytes(this.#dir)) < SPARE_BYTES)
      throw skerryError('STORE_FULL', why)
  }

  /** Schedules the growth of the reserve and a checkpoint, ahead of the next write. */
  #scheduleChore(): void {
    // After a failed checkpoint the log grows, until a write reports the fault.
    const inTurn = (task: () => Promise<unknown>) => this.#inTurn(task).catch(() => undefined)
    const later: Later = (start, task) => void start.then(() => inTurn(task))
    void inTurn(async () => {
      if (this.#missingBytes > 0) await this.#keepRoom()
      if (this.session.needsCheckpoint) await this.session.checkpoint(later)
    }).then(() => this.#watchReader())
  }

  /** Repeats the checkpoint while a reader pins the log, since no write may come after that reader has ended. */
  #watchReader(): void {
    clearTimeout(this.#readerCheck)
    if (!this.session.isLogPinned || this.#closed !== undefined) return
    this.#readerCheck = setTimeout(() => this.#scheduleChore(), READER_CHECK_MS).unref()
  }

  /** The space that the reserve lacks for the write-ahead log; 0 while the disk is in trouble. */
  get #missingBytes(): number {
    if (this.trouble !== undefined || this.#closed !== undefined) return 0
    const needed = MARGIN_BYTES + Math.min(this.session.logBytes, 2 * LOG_BYTES)
    return Math.max(0, needed - (this.#reservedBytes ?? Infinity))
  }

  compact(): Promise<void> {
    return this.#inTurn(() => this.session.shrink())
  }

  close(): Promise<void> {
    this.#closing.abort()
    return (this.#closed ??= this.#inTurn(async () => {
      clearTimeout(this.#roomCheck)
      clearTimeout(this.#readerCheck)
      await this.session.close().finally(this.#unlock)
    }))
  }

  /**
   * Handles a failed read, and starts recovery if the database is corrupt.
   * @returns the error to throw
   */
  protected readFailed(error: unknown): Error {
    const { session, trouble } = this
    if (this.#closed !== undefined) return skerryError('STORE_CLOSED')
    if (isLocked(error)) return skerryErrorFrom(error, 'STORE_LOCKED')
    if (session.isClosed && trouble) return skerryErrorFrom(error, 'STORE_FAILED', trouble.why)
    if (isDamage(error) && trouble?.kind !== 'failed') {
      void this.#inTurn(async () => {
        if (session === this.session && (await this.#recover(error))) await this.#keepRoom()
      })
    }
    return skerryErrorFrom(error, 'STORE_UNREADABLE', messageOf(error))
  }

  async #write(steps: readonly StoreStep[], shown?: () => void): Promise<void> {
    // Recovery runs until it succeeds or the engine closes, so a failure that is still set means closed.
    if (this.session.isClosed || this.trouble?.kind === 'failed') throw skerryError('STORE_CLOSED')
    const { snapshots, writes } = this.session
    const id = randomInt(1, MAX_WRITE_ID)
    let unpin: (() => void) | undefined
    try {
      snapshots.prepare()
      // Readers keep the old snapshot until `shown` has updated the store's caches.
      unpin = snapshots.pin()
      await this.session.write(steps, id)
    } catch (error) {
      if (isLocked(error)) throw this.#lockedOut(error)
      if (!(await this.#recover(error, id))) throw error
      if (this.session.writes <= writes)
        throw skerryErrorFrom(error, 'WRITE_FAILED', messageOf(error))
    } finally {
      unpin?.()
    }
    this.session.snapshots.advance()
    // Keep listeners from reading rows at once, since the next commit would wait for that.
    this.session.snapshots.spend(TURN_MS)
    this.#observer?.committed(steps, formatPosition(this.session.writes, id))
    shown?.()
  }

  /**
   * Refuses writes until another program has released its lock. The write that met it is known not to be stored, so it
   * does not wait for the recovery.
   * @returns the error to throw
   */
  #lockedOut(cause: unknown): Error {
    this.#report(LOCKED)
    this.#isLockedOut = true
    if (!this.#waitsForDisk) void this.close()
    void this.#inTurn(async () => {
      this.#isLockedOut = false
      if (await this.#recover(cause)) await this.#keepRoom()
    })
    return skerryErrorFrom(cause, 'STORE_LOCKED')
  }

  /**
   * Retries after a disk failure until writes work again. Resolves to false if the engine is closed first.
   * @param writeId the id of the write that failed, which may be stored all the same
   */
  async #recover(cause: unknown, writeId?: number): Promise<boolean> {
    const { signal } = this.#closing
    const { writes } = this.session
    this.#report(troubleOf(cause))
    let failure = cause
    for (let retries = 0; !signal.aborted; retries++) {
      const waitMs = backoffSpanMs(retries, FIRST_WAIT_MS, LONGEST_WAIT_MS)
      try {
        await releaseReserve(this.#dir)
        if (isDamage(failure) || codeOf(failure) === MUST_REOPEN)
          await this.#reopen(isDamage(failure))
        // The probe is tiny and may fit on a full disk. So write a mebibyte first, which also reveals quotas.
        const hasRoom = isLocked(failure) || (await fillReserve(this.#dir, MEBIBYTE)) > 0
        await releaseReserve(this.#dir)
        if (!hasRoom) throw new Error(FULL)
        const ownWrites = (await this.session.probe()) === writeId ? writes + 1 : writes
        if (this.session.writes <= ownWrites) return true
        // The store's caches lack the other writes, so only a restart helps.
        this.#report({ kind: 'failed', why: SUPERSEDED })
        if (!signal.aborted) await once(signal, 'abort')
      } catch (error) {
        if (!this.#waitsForDisk && writeId !== undefined) {
          void this.close()
          throw skerryErrorFrom(error, 'DATA_DIR_UNWRITABLE', this.#dir, messageOf(error))
        }
        if (isLocked(error) !== (this.trouble === LOCKED)) this.#report(troubleOf(error))
        // If reopening failed, keep the original error, so that the next round reopens again.
        if (!this.session.isClosed) failure = error
        await sleep(waitMs, undefined, { signal }).catch(() => undefined)
      }
    }
    return false
  }

  async #reopen(isDamaged: boolean): Promise<void> {
    const opened = this.session.close().then(async () => {
      this.session = await Session.open(this.#dir, isDamaged)
    })
    this.reopening = opened.catch(() => undefined)
    await opened.finally(() => (this.reopening = undefined))
    for (const listener of this.#lossListeners) this.#reportLoss(listener)
  }

  /**
   * Reserves more disk space as the write-ahead log grows, to detect a full disk before a write fails. After a disk
   * failure, checks instead whether writes can be accepted again.
   */
  async #keepRoom(): Promise<void> {
    if (this.#closed !== undefined || this.#isLockedOut) return
    if (this.trouble === LOCKED) return this.#checkRoom(FULL)
    if (this.trouble?.kind === 'failed') return this.#checkRoom(this.trouble.why)
    if (this.#missingBytes === 0) return
    const needed = this.#reservedBytes! + this.#missingBytes
    // The next write reports any other fault.
    this.#reservedBytes = await fillReserve(this.#dir, needed, SPARE_BYTES).catch(() => needed)
    if (this.#reservedBytes === 0) await this.#checkRoom(FULL)
  }

  /** Decides whether the disk is full, by trying to reserve space. While it is full, repeats that check each second. */
  async #checkRoom(why: string): Promise<void> {
    if (this.#reservedBytes === undefined) return this.#report(undefined)
    clearTimeout(this.#roomCheck)
    await releaseReserve(this.#dir)
    const spare = this.trouble === undefined ? SPARE_BYTES : MARGIN_BYTES
    const shrunk = this.session.shrink(true).catch((error: unknown) => {
      // A lock says nothing about the room. The next write reports it.
      if (!isLocked(error)) throw error
    })
    const filled = shrunk.then(() => fillReserve(this.#dir, MARGIN_BYTES, spare))
    this.#reservedBytes = await filled.catch(() => 0)
    if (this.#reservedBytes > 0) return this.#report(undefined)
    await releaseReserve(this.#dir)
    this.#report({ kind: 'full', why })
    this.#roomCheck = setTimeout(() => {
      if (this.#closed === undefined && this.trouble?.kind === 'full')
        void this.#inTurn(() => this.#checkRoom(why))
    }, ROOM_CHECK_MS)
  }

  #report(trouble: Trouble | undefined): void {
    if (trouble === this.trouble) return
    this.trouble = trouble
    for (const listener of this.#troubleListeners) listener(trouble)
  }

  #reportLoss(listener: LossListener): void {
    const { loss, writer } = this.session
    const settle = () => this.#inTurn(() => writer.call('exec', 'DELETE FROM losses'))
    if (loss !== undefined) listener({ ...loss, settle })
  }
}

function troubleOf(error: unknown): Trouble {
  return isLocked(error) ? LOCKED : { kind: 'failed', why: messageOf(error) }
}
