import type { Hello } from '../../../core/protocol/greeting.ts'
import { type Found, withSource } from '../../../core/query/options.ts'
import { isGlob } from '../../../core/path.ts'
import { serial } from '../../../core/serial.ts'
import type { Entry } from '../../entry.ts'
import type { SharedWatch } from '../../shared-watch.ts'
import type { OfflineHost } from '../host.ts'
import type { ShownChange } from '../parts.ts'
import { timeSlice } from '../slices.ts'
import { EarlyAnswers } from './early-answers.ts'
import type { Selector } from './selector.ts'
import type { Snapshot } from './snapshot.ts'
import { areCovered, type EntryTable } from './table.ts'
import { entryOf } from './version.ts'

interface StartHost extends Pick<OfflineHost, 'platform' | 'translator' | 'model'> {
  failed(error: unknown): void
}

/** Serves reads and watches from `ready` until the table is loaded. Its results are undefined for those that must wait. */
export class QuickStart {
  readonly snapshot: Snapshot
  readonly answers: EarlyAnswers
  /** The read permissions of each greeting so far. The loaded table is restricted to them. */
  readonly permissions: (readonly string[])[] = []
  /** True once a read or a watch waits for the load. */
  isAwaited = false
  readonly #host: StartHost
  readonly #inOrder = serial()
  readonly #running = new Set<Promise<unknown>>()
  readonly #watches = new Map<SharedWatch, Selector>()
  /** The watches that are queued to be shown. */
  readonly #due = new Set<SharedWatch>()
  #hasStaleWatch = false
  #isEnded = false

  constructor(snapshot: Snapshot, host: StartHost) {
    this.snapshot = snapshot
    this.answers = new EarlyAnswers(snapshot, host)
    this.#host = host
  }

  /** Ends the early answers, also those that are under way. */
  end(): void {
    this.#isEnded = true
  }

  /**
   * Ends the early answers if the permissions have narrowed. Row-level permissions don't end them: only the sync finds
   * the entries that those hide, so a read that waited for the load would get the same answer.
   * @param mayRemove false if entries that are now unreadable may first have to be set aside
   */
  greeted({ rights }: Hello, mayRemove: boolean): void {
    if (areCovered(this.snapshot.rights, rights.read)) return
    if (mayRemove) this.permissions.push(rights.read)
    this.end()
  }

  /** Resolves once the running reads have ended. The load gives way to them. */
  async idle(): Promise<void> {
    if (this.#running.size === 0) return
    await Promise.all(this.#running)
    // Let their answers reach the app first.
    await timeSlice(this.#host.platform).next()
  }

  find(selector: Selector): Promise<Found<Entry> | undefined> {
    return this.#attempt(async () => {
      const versions = await this.answers.find(selector)
      const hints = versions && (await this.answers.hints(selector, versions))
      return hints && withSource(versions.map(entryOf), 'device', hints, true)
    })
  }

  tableAt(paths: readonly string[]): Promise<EntryTable | undefined> {
    return this.#attempt(() => this.answers.tableAt(paths))
  }

  watch(shared: SharedWatch, selector: Selector): void {
    this.#watches.set(shared, selector)
    if (this.#due.has(shared)) return
    this.#due.add(shared)
    void this.#inOrder(async () => {
      this.#due.delete(shared)
      const entries = (await this.#attempt(() => this.answers.find(selector)))?.map(entryOf)
      if (shared.watches === 0 || shared.ended) this.#watches.delete(shared)
      else if (entries && !this.#isEnded)
        shared.show(isGlob(selector.target) ? entries : (entries[0] ?? null), true, false)
      else this.#hasStaleWatch ||= shared.value !== undefined
    })
  }

  showWrites(change: ShownChange): void {
    this.answers.change(change)
    for (const [shared, selector] of this.#watches)
      if (
        !('appended' in change) ||
        change.appended.some(({ path }) => isGlob(path) || selector.matches(path))
      )
        this.watch(shared, selector)
  }

  /** Resolves to true once each watch with a value shows all writes so far, or to false if that takes the load. */
  hasShownWrites(): Promise<boolean> {
    return this.#inOrder(() => !this.#hasStaleWatch)
  }

  async #attempt<T>(read: () => Promise<T | undefined>): Promise<T | undefined> {
    let result: T | undefined
    if (!this.#isEnded) {
      const running = read().catch((error: unknown) => void this.#host.failed(error))
      this.#running.add(running)
      result = await running
      this.#running.delete(running)
    }
    if (result !== undefined && !this.#isEnded) return result
    this.isAwaited = true
    return undefined
  }
}
