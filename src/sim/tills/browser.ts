import type { Broadcast, Locks, Platform } from '../../client/platform.ts'
import { NS_PER_MS } from '../../core/env.ts'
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

interface LockRequest {
  readonly tab: Process
  grant(): void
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
      globals: { navigator: this.hasLocks ? { locks: this.#locksOf(tab) } : {}, BroadcastChannel },
      nowMs: () => Number(this.clock.now() / NS_PER_MS),
      monotonicMs: () => world.nowMs - loadedAtMs,
      after: (delayMs, callback) => tab.at(Math.max(delayMs, 1), '', callback),
      timeout: (delayMs) => {
        const controller = new AbortController()
        tab.at(delayMs, '', () => controller.abort())
        return controller.signal
      },
      randomHex: (length) => Array.from({ length }, () => random.below(16).toString(16)).join(''),
      fetch,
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

  #openChannel(name: string, tab: Process): Broadcast {
    const own: Channel = { name, tab, listeners: [] }
    this.#channels.add(own)
    return {
      postMessage: (message) => {
        for (const other of this.#channels) {
          if (other === own || other.name !== name) continue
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
      request: (name, { signal }, run) =>
        new Promise((resolve, reject) => {
          const release = () => this.#release(name, (each) => each === request)
          const abort = (): void => {
            release()
            reject(new Error('the request for the lock was aborted'))
          }
          const begin = (): void => {
            if (signal.aborted) return
            signal.removeEventListener('abort', abort)
            run().finally(release).then(resolve, reject)
          }
          const request = {
            tab,
            grant: () => void tab.at(this.#world.random.within([0, DELAY_MS]), '', begin),
          }
          if (signal.aborted) return abort()
          signal.addEventListener('abort', abort)
          const queue = this.#locks.get(name) ?? []
          this.#locks.set(name, [...queue, request])
          if (queue.length === 0) request.grant()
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
