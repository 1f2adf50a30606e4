import { backoffSpanMs } from '../../../core/backoff.ts'
import { serial } from '../../../core/serial.ts'
import type { Platform } from '../../platform.ts'
import type { SyncStatus, Unfit } from '../../status.ts'
import { isFull } from '../error.ts'
import { awaitsWrite, type FileRow, type FileStore, isSpare } from '../files/file-store.ts'
import type { Storage } from './storage.ts'

/** The pause after which what did not fit is tried again. It doubles each time, since a try may fetch much in vain. */
const RETRY_MS = { least: 60_000, most: 24 * 3_600_000 }

/** The most evictions for one write, in case another tab fills the room as fast as it is made. */
const MAX_EVICTIONS = 20

const UNFIT: readonly Unfit[] = ['files', 'entries', 'keep']

/** What one user has stored on the device. */
export interface UserStorage {
  readonly storage: Storage
  readonly files: FileStore
}

/** The signed-in user, whose entries and files would fill the room again unless they are told. */
export interface ActiveUser {
  readonly storage: Storage
  readonly files: { settled(): Promise<unknown>; evicted(): Promise<void>; restore(): void }
  readonly entries: { evict(): Promise<boolean>; restore(): void }
}

/**
 * Decides what stays when the storage of a device is full. Unsent writes and files always do. The rest gives way in
 * this order: files that a node has, the entries of other users, entries that were only read, and kept entries.
 */
export class Quota {
  activeUser: ActiveUser | undefined
  readonly #platform: Platform
  readonly #status: SyncStatus
  readonly #everybody: () => Promise<UserStorage[]>
  readonly #inOrder = serial()
  #evictions = 0
  #retries = 0
  #cancelRetry: (() => void) | undefined
  #isClosed = false

  /** @param everybody lists the belongings of all users of the device */
  constructor(platform: Platform, status: SyncStatus, everybody: () => Promise<UserStorage[]>) {
    this.#platform = platform
    this.#status = status
    this.#everybody = everybody
  }

  /** Runs a write to the storage. While it finds no room, evicts something and runs it again. */
  async run<T>(write: () => Promise<T>): Promise<T> {
    for (let tries = 0; tries < MAX_EVICTIONS; tries++) {
      const seen = this.#evictions
      try {
        return await write()
      } catch (error) {
        if (!isFull(error)) throw error
        // Another write may have made room meanwhile.
        const made = this.#inOrder(() => seen !== this.#evictions || this.#evict(tries))
        if (!(await made)) break
      }
    }
    // A delivery may have freed some room since.
    return write()
  }

  /** Notes in the sync state whether there is room for something. */
  report(what: Unfit, isUnfit: boolean): void {
    if (this.#isClosed) return
    if (isUnfit)
      this.#cancelRetry ??= this.#platform.after(
        backoffSpanMs(this.#retries++, RETRY_MS.least, RETRY_MS.most),
        () => this.retry(),
      )
    const before = this.#status.state.noRoomFor
    if (before.includes(what) === isUnfit) return
    const noRoomFor = UNFIT.filter((each) => (each === what ? isUnfit : before.includes(each)))
    this.#status.change({ noRoomFor })
  }

  /** Stores again what has given way, as far as it fits now. */
  retry(): void {
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
    this.activeUser?.entries.restore()
    this.activeUser?.files.restore()
  }

  close(): void {
    this.#isClosed = true
    this.#cancelRetry?.()
  }

  /** Makes some room, and more with each try. False if nothing is left to evict. */
  async #evict(tries: number): Promise<boolean> {
    const { activeUser } = this
    const all = await this.#everybody()
    const others = all.filter(({ storage }) => storage !== activeUser?.storage)
    const own = all.filter((each) => !others.includes(each))
    await activeUser?.files.settled()
    const nowMs = this.#platform.nowMs()
    const share = Math.min(1, 2 ** tries / 8)
    const steps = [
      ...others.map((other) => () => evictFiles(other.files, 1, nowMs)),
      ...own.map(({ files }) => async () => {
        // A log on a full disk can only be rewritten with little or nothing in it.
        const isDone = await evictFiles(files, share, nowMs).catch(() =>
          evictFiles(files, 1, nowMs),
        )
        if (isDone) await activeUser!.files.evicted()
        return isDone
      }),
      ...others.map((other) => () => other.storage.dropCopies()),
      async () => activeUser?.entries.evict(),
    ]
    for (const step of steps) {
      // If a step fails, the next may still help. The write reports its own error in the end.
      if (!(await step().catch(() => false))) continue
      this.#evictions++
      return true
    }
    return false
  }
}

/** Removes a share of the bytes of the files that a node has. False if there are none. */
async function evictFiles(store: FileStore, share: number, nowMs: number): Promise<boolean> {
  const spare = (await store.rows()).filter(
    (row) => isSpare(row, nowMs) && !awaitsWrite(row, nowMs),
  )
  const bytesOf = (rows: FileRow[]) => rows.reduce((sum, { file }) => sum + file.size, 0)
  // The device's own files go first, the oldest in front: fetched ones belong to kept entries.
  spare.sort((a, b) => Number(a.atMs === 0) - Number(b.atMs === 0) || a.atMs - b.atMs)
  let left = share * bytesOf(spare)
  const chosen = spare.filter(({ file }) => (left -= file.size) + file.size > 0)
  await store.evict(chosen)
  return chosen.length > 0
}
