import type { Broadcast, Locks, Platform } from '../../client/platform.ts'
import { wallMs } from '../../core/env.ts'
import { WallClock } from '../env.ts'
import type { Process } from '../process.ts'
import type { World } from '../world.ts'

/** The longest time for a message between tabs, for the grant of a lock, and for loading code. */
const DELAY_MS = 5

interface Channel {
  readonly name: string
  readonly tab: Process
  readonly listeners: ((event: { data: unknown }) => void)[]
}

type PageListener = (event: { readonly persisted: boolean }) => void

interface LockRequest {
  readonly tab: Process
  grant(): void
  /** Rejects the request, whether or not its task has begun. */
  revoke(): void
}

/** The state that the tabs of one simulated browser share beside their databases: the clock, locks and channels. */
export class Browser {
  readonly clock: WallClock
  /** The share of the messages between tabs that are lost. */
  messageLoss = 0
  /** False for a page without HTTPS, which lacks Web Locks. */
  hasLocks = true
  readonly #world: World
  readonly #channels = new Set<Channel>()
  /** The requests for each lock, beginning with its holder. */
  readonly #locks = new Map<string, LockRequest[]>()
  /** The listeners of each tab's window, by the type of their event. */
  readonly #listeners = new WeakMap<Process, Map<string, Set<PageListener>>>()

  constructor(world: World) {
    this.#world = world
    this.clock = new WallClock(world)
  }

  platformOf(tab: Process, fetch: Platform['fetch']): Platform {
    const world = this.#world
    const random = world.random.fork()
    const loadedAtMs = world.nowMs
    const openChannel = (name: string) => this.#openChannel(name, tab)
    // A function, since the client calls it with `new`.
    const BroadcastChannel = function (name: string) {
      return openChannel(name)
    } as unknown as new (name: string) => Broadcast
    return {
      globals: {
        navigator: this.hasLocks ? { locks: this.#locksOf(tab) } : {},
        BroadcastChannel,
        addEventListener: (type, listener) => void this.#listenersOf(tab, type).add(listener),
        removeEventListener: (type, listener) => void this.#listenersOf(tab, type).delete(listener),
      },
      nowMs: () => wallMs(this.clock),
      monotonicMs: () => world.nowMs - loadedAtMs,
      after: (delayMs, callback) => {
        // A timer that has come due in a frozen tab can still be cancelled.
        let isCancelled = false
        const cancel = tab.at(Math.max(delayMs, 1), '', () => isCancelled || callback())
        return () => {
          isCancelled = true
          cancel()
        }
      },
      timeout: (delayMs) => {
        const controller = new AbortController()
        tab.at(delayMs, '', () => controller.abort())
        return controller.signal
      },
      randomHex: (length) => Array.from({ length }, () => random.below(16).toString(16)).join(''),
      fetch,
      probe: {
        // Even the smallest storage leaves its entries on the disk.
        partialFrom: 0,
        onUnloaded: (pattern) =>
          world.fail('loaded', `${tab.name} uses '${pattern}' before it has loaded it`),
      },
      // Simulated time stands still while the real file is read.
      load: (importer) =>
        new Promise((resolve) =>
          world.at(random.within([0, DELAY_MS]), '', async () => {
            const module = await importer()
            tab.at(0, '', () => resolve(module))
          }),
        ),
    }
  }

  /** Ends a tab at any point of its work, and frees what it held. */
  kill(tab: Process): void {
    tab.kill()
    for (const channel of this.#channels) if (channel.tab === tab) this.#channels.delete(channel)
    for (const name of this.#locks.keys()) this.#release(name, (request) => request.tab === tab)
  }

  /** Puts a tab into the back/forward cache as WebKit does: it stops at any point, loses its locks, and misses messages. */
  freeze(tab: Process): void {
    this.#world.note(`${tab.name} is frozen`)
    for (const listener of this.#listenersOf(tab, 'pagehide')) listener({ persisted: true })
    tab.pause()
    for (const request of [...this.#locks.values()].flat())
      if (request.tab === tab) request.revoke()
  }

  /** Stops a tab without an event, so that it keeps its locks. */
  suspend(tab: Process): void {
    this.#world.note(`${tab.name} is suspended`)
    tab.pause()
  }

  wake(tab: Process): void {
    this.#world.note(`${tab.name} wakes`)
    tab.resume()
    for (const listener of this.#listenersOf(tab, 'pageshow')) listener({ persisted: true })
  }

  #listenersOf(tab: Process, type: string): Set<PageListener> {
    const byType = this.#listeners.getOrInsert(tab, new Map())
    return byType.getOrInsert(type, new Set())
  }

  #openChannel(name: string, tab: Process): Broadcast {
    const own: Channel = { name, tab, listeners: [] }
    this.#channels.add(own)
    return {
      postMessage: (message) => {
        for (const other of this.#channels) {
          if (other === own || other.name !== name || other.tab.paused) continue
          if (this.messageLoss > 0 && this.#world.random.chance(this.messageLoss)) continue
          const data = structuredClone(message)
          other.tab.at(DELAY_MS, '', () => {
            if (this.#channels.has(other))
              for (const listener of other.listeners) listener({ data })
          })
        }
      },
      addEventListener: (_type, listener) => void own.listeners.push(listener),
      close: () => void this.#channels.delete(own),
    }
  }

  #locksOf(tab: Process): Locks {
    return {
      request: (name, { signal, steal }, run) =>
        new Promise((resolve, reject) => {
          const release = () => this.#release(name, (each) => each === request)
          const abort = (): void => {
            release()
            reject(new Error('the request for the lock was aborted'))
          }
          let isRevoked = false
          const begin = (): void => {
            if (signal?.aborted || isRevoked) return
            signal?.removeEventListener('abort', abort)
            run().finally(release).then(resolve, reject)
          }
          const request = {
            tab,
            grant: () => void tab.at(this.#world.random.within([0, DELAY_MS]), '', begin),
            revoke: () => {
              isRevoked = true
              release()
              tab.at(0, '', () => reject(new Error('the page has lost its lock')))
            },
          }
          if (signal?.aborted) return abort()
          signal?.addEventListener('abort', abort)
          const queue = this.#locks.get(name) ?? []
          this.#locks.set(name, queue.toSpliced(steal ? 1 : queue.length, 0, request))
          if (queue.length === 0) request.grant()
          else if (steal) queue[0]!.revoke()
        }),
    }
  }

  #release(name: string, isOver: (request: LockRequest) => boolean): void {
    const before = this.#locks.get(name) ?? []
    const queue = before.filter((request) => !isOver(request))
    this.#locks.set(name, queue)
    if (queue[0] !== before[0]) queue[0]?.grant()
  }
}
