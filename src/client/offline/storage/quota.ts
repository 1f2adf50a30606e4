import { backoffSpanMs } from '../../../core/backoff.ts'
import { serial } from '../../../core/serial.ts'
import type { Platform } from '../../platform.ts'
import type { SyncStatus, Unfit } from '../../status.ts'
import { isFull } from '../error.ts'
import { Timer } from '../timer.ts'

/** The delay before retrying data that did not fit. It doubles each time, since a retry may fetch much in vain. */
const RETRY_MS = { least: 60_000, most: 24 * 3_600_000 }

/** The most evictions for one write, in case another tab fills the room as fast as it is made. */
const MAX_EVICTIONS = 20

const UNFIT: readonly Unfit[] = ['files', 'entries', 'keep']

/** One user's stored data. Each method resolves to false if it has freed nothing. */
export interface Evictable {
  evictSeals(): Promise<boolean>
  evictIndexes(): Promise<boolean>
  /** Removes this share of the bytes of the files that a node has. */
  evictFiles(share: number): Promise<boolean>
  evictEntries(): Promise<boolean>
  evictConflicts(): Promise<boolean>
}

/** The signed-in user, whose session must be notified of evictions, or it would fill the storage again. */
export interface ActiveUser {
  readonly stored: Evictable
  readonly files: { settled(): Promise<unknown>; evicted(): Promise<void>; restore(): void }
  readonly entries: { evict(): Promise<boolean>; restore(): void }
  readonly setAside?: { evict(): Promise<boolean> }
}

/**
 * Decides what to keep when the storage of a device is full. Unsent writes and files are always kept. The rest is
 * evicted in this order: stored indexes, files that a node has, the entries of other users, conflict reports, entries
 * that were only read, synced entries, and the signed-in user's copies of entries that the node has lost.
 */
export class Quota {
  activeUser: ActiveUser | undefined
  readonly #status: SyncStatus
  readonly #allUsers: () => readonly Evictable[]
  readonly #inOrder = serial()
  readonly #retryTimer: Timer
  readonly #unfit = new Set<Unfit>()
  /** Counts evictions and restores. After either, an earlier lack of room says nothing. */
  #changes = 0
  #retries = 0
  #isClosed = false

  constructor(platform: Platform, status: SyncStatus, allUsers: () => readonly Evictable[]) {
    this.#status = status
    this.#allUsers = allUsers
    this.#retryTimer = new Timer(platform)
  }

  /** Runs a write to the storage. While it finds no room, evicts something and runs it again. */
  async run<T>(write: () => Promise<T>): Promise<T> {
    let foundNothing = false
    for (let tries = 0; ; tries++) {
      const seen = this.#changes
      try {
        return await write()
      } catch (error) {
        if (!isFull(error) || tries === MAX_EVICTIONS) throw error
        // Another write may have made room meanwhile.
        const made = await this.#inOrder(() => seen !== this.#changes || this.#evict(tries))
        // Give up only the second time: meanwhile a delivery may free room, or a download become evictable.
        if (!made && foundNothing) throw error
        foundNothing = !made
      }
    }
  }

  /** Records in the sync state whether there is room for something. */
  report(what: Unfit, isUnfit: boolean): void {
    if (this.#isClosed) return
    if (isUnfit && !this.#retryTimer.isSet) {
      const pauseMs = backoffSpanMs(this.#retries++, RETRY_MS.least, RETRY_MS.most)
      this.#retryTimer.set(pauseMs, () => void this.retry())
    }
    if (this.#unfit.has(what) === isUnfit) return
    this.#unfit[isUnfit ? 'add' : 'delete'](what)
    this.#status.change({ noRoomFor: UNFIT.filter((each) => this.#unfit.has(each)) })
  }

  /** Stores again what was evicted, as far as it fits now. */
  retry(): Promise<void> {
    this.#retryTimer.cancel()
    return this.restore(() => {
      this.activeUser?.entries.restore()
      this.activeUser?.files.restore()
    })
  }

  /**
   * Runs `undo` after the evictions that are under way, since they answer a shortage that may be over. A write that
   * has failed before tries again before it evicts.
   */
  restore(undo: () => void): Promise<void> {
    return this.#inOrder(() => {
      this.#changes++
      undo()
    })
  }

  close(): void {
    this.#isClosed = true
    this.#retryTimer.cancel()
  }

  /** Makes some room, and more with each try. False if nothing is left to evict. */
  async #evict(tries: number): Promise<boolean> {
    const active = this.activeUser
    const others = this.#allUsers().filter((each) => each !== active?.stored)
    await active?.files.settled()
    const steps = [
      ...this.#allUsers().map((user) => () => user.evictSeals()),
      ...this.#allUsers().map((user) => () => user.evictIndexes()),
      ...others.map((other) => () => other.evictFiles(1)),
      async () => active && evictOwnFiles(active, Math.min(1, 2 ** tries / 8)),
      ...others.map((other) => () => other.evictEntries()),
      ...this.#allUsers().map((user) => () => user.evictConflicts()),
      async () => active?.entries.evict(),
      async () => active?.setAside?.evict(),
    ]
    for (const step of steps) {
      // If a step fails, the next may still help. The write reports its own error in the end.
      if (!(await step().catch(() => false))) continue
      this.#changes++
      return true
    }
    return false
  }
}

async function evictOwnFiles({ stored, files }: ActiveUser, share: number): Promise<boolean> {
  // A log on a full disk can only be rewritten with little or nothing in it.
  const isFreed = await stored.evictFiles(share).catch(() => stored.evictFiles(1))
  if (isFreed) await files.evicted()
  return isFreed
}
