import type { World } from './world.ts'

/** The idle time after which an open disk scan counts as leaked. It is longer than any simulated process stall. */
const ABANDONED_MS = 120_000

/** The open scans of one process. On a real disk, each holds a snapshot that keeps the log from being trimmed. */
export class OpenScans {
  readonly #world: World
  /** The time of each open scan's start or last read. */
  readonly #readMs = new Map<object, number>()

  constructor(world: World) {
    this.#world = world
  }

  /** Tracks a scan as open until it ends, fails or is closed. */
  track<Chunk>(chunks: AsyncIterable<Chunk>): AsyncIterable<Chunk> {
    const scan = chunks[Symbol.asyncIterator]()
    this.#readMs.set(scan, this.#world.nowMs)
    const end = (): void => void this.#readMs.delete(scan)
    const tracked: AsyncIterator<Chunk> = {
      next: () => {
        this.#readMs.set(scan, this.#world.nowMs)
        const next = scan.next()
        next.then(({ done }) => done === true && end(), end)
        return next
      },
      return: () => {
        end()
        return scan.return!()
      },
    }
    return { [Symbol.asyncIterator]: () => tracked }
  }

  get abandoned(): number {
    const sinceMs = this.#world.nowMs - ABANDONED_MS
    return [...this.#readMs.values()].filter((atMs) => atMs < sinceMs).length
  }
}
