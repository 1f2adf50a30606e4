import { messageOf } from '../../core/errors.ts'
import type { Loss, LossListener, Trouble, TroubleListener } from '../engine.ts'
import { assertInPlace, CORRUPT, isDamage, needsReopening, SqliteError } from './failure.ts'
import { LEAST_BYTES, Reserve } from './reserve.ts'
import { openSession, type Session } from './session.ts'
import type { Notice } from './writer.ts'

/** Shortest and longest wait between two tries. */
const FIRST_WAIT_MS = 50
const LONGEST_WAIT_MS = 2000

/** Interval at which a full disk is checked, and the free space from which on it no longer counts as full. */
const ROOM_CHECK_MS = 1000
const ROOM_BYTES = 4 * 1024 * 1024

/** Length of the log from which on slow readers have to leave their moments: 64 MB. */
const MOST_LOG_PAGES = 32 * 1024

/**
 * Finds out after an error of the disk when writes work again, and opens a damaged database anew, with what is left of it.
 * Meanwhile what is there goes on being read.
 */
export class Recovery {
  readonly #dir: string
  readonly #reserve: Reserve | undefined
  /** Tells whether there is room for writes. */
  readonly #probe: Reserve
  readonly #listeners: TroubleListener[] = []
  readonly #lossListeners: LossListener[] = []
  #session: Session
  #trouble: Trouble | undefined
  #recovering: Promise<void> | undefined
  #reopening: Promise<void> | undefined
  #isClosed = false
  #wake: () => void = () => undefined
  #roomCheck: NodeJS.Timeout | undefined
  /** The number of looks at the free space; only the result of the latest one counts. */
  #looks = 0

  static async open(dir: string, reserve: Reserve | undefined): Promise<Recovery> {
    const early: Notice[] = []
    let hear = (notice: Notice): unknown => early.push(notice)
    const session = await openSession(dir, (notice) => hear(notice))
    const recovery = new Recovery(dir, reserve, session)
    hear = (notice) => recovery.#hear(notice)
    early.forEach(hear)
    await recovery.keepRoom()
    return recovery
  }

  /** Use {@link Recovery.open}. */
  constructor(dir: string, reserve: Reserve | undefined, session: Session) {
    this.#dir = dir
    this.#reserve = reserve
    this.#probe = new Reserve(dir, LEAST_BYTES)
    this.#session = session
  }

  get session(): Session {
    return this.#session
  }

  get trouble(): Trouble | undefined {
    return this.#trouble
  }

  /** Resolves once the database was opened anew, or could not be. */
  get reopening(): Promise<void> | undefined {
    return this.#reopening
  }

  watch(listener: TroubleListener): void {
    this.#listeners.push(listener)
  }

  watchLoss(listener: LossListener): void {
    this.#lossListeners.push(listener)
    const loss = this.#loss()
    if (loss !== undefined) listener(loss)
  }

  /**
   * Resolves once writes work again: by then nothing is left of one that failed. Rejects with the error if the engine is
   * closed before.
   */
  recover(error: unknown): Promise<void> {
    this.#recovering ??= this.#recover(error).finally(() => (this.#recovering = undefined))
    return this.#recovering
  }

  /** Keeps as much room as the log needs by now. Where there is none, the disk counts as full before a write fails. */
  async keepRoom(): Promise<void> {
    const reserve = this.#reserve
    if (reserve === undefined || this.#trouble !== undefined || (await reserve.grow())) return
    await this.#watchRoom('no room is left on it')
  }

  /** Ends all waiting: who waits gets the error of the disk. */
  stop(): void {
    this.#isClosed = true
    clearTimeout(this.#roomCheck)
    this.#wake()
  }

  async close(): Promise<void> {
    await this.#recovering?.catch(() => undefined)
    await this.#reopening
    await this.#session.close()
  }

  #hear({ fault, logPages = 0 }: Notice): void {
    if (logPages > MOST_LOG_PAGES) this.#session.moments.clear()
    if (fault === undefined) return
    // If the engine is closed meanwhile, the next start finds it again.
    this.recover(new SqliteError(fault, CORRUPT)).catch(() => undefined)
  }

  #loss(): Loss | undefined {
    const { lost, writer } = this.#session
    return lost && { ...lost, settle: async () => void (await writer.ask('settle')) }
  }

  async #recover(error: unknown): Promise<void> {
    const why = messageOf(error)
    clearTimeout(this.#roomCheck)
    this.#looks++
    this.#tell({ kind: 'failed', why })
    await this.#reserve?.giveBack()
    let last = error
    for (let waitMs = FIRST_WAIT_MS; ; waitMs = Math.min(waitMs * 2, LONGEST_WAIT_MS)) {
      if (needsReopening(last)) await this.#reopen(isDamage(last))
      const failure = await this.#failure()
      if (failure === undefined) break
      // A database that could not be opened anew stays damaged.
      if (!needsReopening(last)) last = failure
      if (!this.#isClosed) await this.#sleep(waitMs)
      if (this.#isClosed) throw error
    }
    if (this.#reserve === undefined) this.#tell(undefined)
    else await this.#watchRoom(why)
  }

  /** Tries writes out: some limits are told by no figure of the file system. */
  async #failure(): Promise<unknown> {
    try {
      await this.#probe.fill()
      await this.#probe.giveBack()
      assertInPlace(await this.#session.writer.ask('try'))
      this.#session.moments.assertReadable()
      return undefined
    } catch (error) {
      await this.#probe.giveBack()
      return error
    }
  }

  /** Closes the database and opens it, if that is possible now; of a damaged one what is left of it. */
  async #reopen(isDamaged: boolean): Promise<void> {
    let done = (): void => undefined
    this.#reopening = new Promise((resolve) => (done = resolve))
    try {
      await this.#session.close()
      this.#session = await openSession(this.#dir, (notice) => this.#hear(notice), isDamaged)
      const loss = this.#loss()
      if (loss !== undefined) for (const listener of this.#lossListeners) listener(loss)
    } catch {
      // It is tried again.
    } finally {
      this.#reopening = undefined
      done()
    }
  }

  /** Takes all writes again as soon as the reserve can be kept again; until then, deletes. */
  async #watchRoom(why: string): Promise<void> {
    if (this.#isClosed) return
    const reserve = this.#reserve!
    const wasFull = this.#trouble !== undefined
    clearTimeout(this.#roomCheck)
    const look = ++this.#looks
    let trouble: Trouble | undefined
    try {
      // Deletes leave free pages, and a log that was moved into the database is room too. That takes room first.
      await reserve.giveBack()
      await this.#session.writer.ask('shrink')
      await reserve.fill(wasFull ? ROOM_BYTES : 0)
    } catch {
      await reserve.giveBack()
      trouble = { kind: 'full', why }
    }
    // A write has failed meanwhile: that is told until writes work, which needs the room.
    if (look !== this.#looks) return reserve.giveBack()
    if (wasFull || trouble !== undefined) this.#tell(trouble)
    if (trouble === undefined || this.#isClosed) return
    this.#roomCheck = setTimeout(() => void this.#watchRoom(why), ROOM_CHECK_MS)
  }

  #tell(trouble: Trouble | undefined): void {
    this.#trouble = trouble
    for (const listener of this.#listeners) listener(trouble)
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms)
      this.#wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}
