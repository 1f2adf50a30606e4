import { Deferred } from '../../core/deferred.ts'
import type { Broadcast, Locks, Platform } from '../platform.ts'
import { PageCache } from './page-cache.ts'

// Locks and channels between the tabs of a browser. A browser that blocks site data has these APIs, but refuses their
// use. Its tabs share no storage, and so need neither.

/** The pause between two questions to the holder of a lock. */
const ASK_MS = 2000
/** The unanswered questions after which a holder counts as frozen. */
const MAX_UNANSWERED = 3
const QUESTION = 'alive?'
const ANSWER = 'alive'

/** @param isLost tells whether the page was frozen since the task began, or another tab has taken the lock */
export type LockedTask = (isLost: () => boolean) => Promise<void>

/**
 * Runs a task under a lock that all tabs share. The task must be correct without it too: it runs unlocked if the lock is
 * refused or lost, or if `signal` ends the wait.
 */
export async function withLock(
  platform: Platform,
  name: string,
  signal: AbortSignal,
  run: LockedTask,
): Promise<void> {
  const page = PageCache.of(platform.globals)
  const locks = platform.globals.navigator?.locks
  let request: LockRequest | undefined
  for (let outcome: Outcome = 'ask again'; locks && outcome !== 'run';) {
    while (page.returned) await page.returned
    request = new LockRequest(platform, name, locks, { signal, steal: outcome === 'steal' })
    outcome = await request.outcome
    if (outcome !== 'run') request.end()
  }
  const { leaves } = page
  try {
    await run(() => page.leaves !== leaves || request?.isLost === true)
  } finally {
    request?.end()
  }
}

type Outcome = 'run' | 'ask again' | 'steal'

/**
 * One request for a lock. A frozen page keeps its locks and its place in their queues, so it gives both up first.
 * Not every page can: it may be frozen without an event, or run an earlier release. So a holder must answer those who wait.
 */
class LockRequest {
  isLost = false
  readonly #platform: Platform
  readonly #decided = new Deferred<Outcome>()
  readonly #ended = new Deferred<void>()
  readonly #channel: Broadcast | undefined
  #isHeld = false
  #isOver = false
  #unanswered = 0
  #cancelTimer: (() => void) | undefined

  constructor(
    platform: Platform,
    name: string,
    locks: Locks,
    { signal, steal }: { signal: AbortSignal; steal: boolean },
  ) {
    this.#platform = platform
    this.#channel = openChannel(platform, `${name}\nlock`)
    this.#channel?.addEventListener('message', ({ data }) => {
      if (data === ANSWER) this.#unanswered = 0
      // A frozen page of Chromium still gets messages, but runs no timer.
      else if (this.#isHeld) platform.after(0, () => this.#answer())
    })
    const waiting = new AbortController()
    const stopWaiting = () => waiting.abort()
    if (signal.aborted) stopWaiting()
    signal.addEventListener('abort', stopWaiting)
    const stopListening = PageCache.of(platform.globals).onLeave(() => {
      this.#decided.resolve('ask again')
      this.end()
    })
    void this.#ended.promise.then(() => {
      stopWaiting()
      stopListening()
      signal.removeEventListener('abort', stopWaiting)
    })
    if (!steal) this.#askLater()
    void this.#request(locks, name, steal ? { steal } : { signal: waiting.signal })
  }

  get outcome(): Promise<Outcome> {
    return this.#decided.promise
  }

  /** Releases the lock, or leaves its queue. */
  end(): void {
    this.#isHeld = false
    this.#isOver = true
    this.#cancelTimer?.()
    this.#channel?.close()
    this.#ended.resolve()
  }

  async #request(locks: Locks, name: string, options: Parameters<Locks['request']>[1]) {
    const hold = async (): Promise<void> => {
      if (this.#isOver) return
      this.#isHeld = true
      this.#cancelTimer?.()
      // Others have waited as long, and would take the lock from this tab in turn.
      if (options.steal) this.#answer()
      this.#decided.resolve('run')
      await this.#ended.promise
    }
    try {
      await locks.request(name, options, hold)
    } catch {
      // The lock is refused, the wait has ended, or another tab has taken the lock.
      this.isLost = this.#isHeld
      this.end()
      this.#decided.resolve('run')
    }
  }

  #answer(): void {
    if (this.#isHeld) this.#channel?.postMessage(ANSWER)
  }

  #askLater(): void {
    this.#cancelTimer = this.#platform.after(ASK_MS, () => {
      if (this.#unanswered++ === MAX_UNANSWERED) return this.#decided.resolve('steal')
      this.#channel?.postMessage(QUESTION)
      this.#askLater()
    })
  }
}

/** Opens a channel to the other tabs; undefined if the platform has none, or refuses it. */
export function openChannel({ globals }: Platform, name: string): Broadcast | undefined {
  try {
    return globals.BroadcastChannel && new globals.BroadcastChannel(name)
  } catch {
    return undefined
  }
}
