import { statfs } from 'node:fs/promises'
import type { CancelTimer, Env } from '../../core/env.ts'
import { NS_PER_MS } from '../../core/env.ts'
import type { DiskReport } from '../../core/fleet/report.ts'
import type { Space } from '../../store/disk-health.ts'
import type { Store } from '../../store/store.ts'

const POLL_INTERVAL_MS = 30_000

/** Tracks how full the data disk is, and since when it refuses writes. */
export class DiskSpace {
  readonly #env: Env
  readonly #store: Store
  readonly #dir: string | undefined
  #refusingSinceMs: number | undefined
  #onDisk: Space | undefined
  #cancel: CancelTimer = () => undefined
  #stopped = false

  /**
   * @param dir the data directory; undefined in memory and on Redis
   * @param changed called once writes are refused, and once they are taken again
   */
  constructor(env: Env, store: Store, dir: string | undefined, changed: () => void) {
    this.#env = env
    this.#store = store
    this.#dir = dir
    this.#note()
    store.disk?.watch(() => {
      this.#note()
      changed()
    })
  }

  /** Used and free bytes; undefined without a known limit. */
  get space(): Space | undefined {
    return this.#store.disk?.space ?? this.#onDisk
  }

  /** The disk's part of the fleet report; undefined for a store in memory. */
  get report(): DiskReport | undefined {
    const { trouble, damage, medium } = this.#store.disk ?? {}
    if (this.#dir === undefined && trouble === undefined) return undefined
    return {
      state: trouble?.kind ?? 'ok',
      ...(trouble !== undefined && { refusingSinceMs: this.#refusingSinceMs }),
      ...(this.space && { used: usedShare(this.space) }),
      ...(medium && { medium }),
      ...(damage?.count && { damaged: damage.count }),
    }
  }

  /** Measures now, and then periodically. */
  async start(): Promise<void> {
    if (this.#dir === undefined) return
    // If the system can't report it, the space stays unknown.
    this.#onDisk = await spaceOf(this.#dir).catch(() => undefined)
    if (!this.#stopped) this.#cancel = this.#env.setTimer(POLL_INTERVAL_MS, () => void this.start())
  }

  stop(): void {
    this.#stopped = true
    this.#cancel()
  }

  #note(): void {
    const { trouble } = this.#store.disk ?? {}
    const nowMs = Number(this.#env.now() / NS_PER_MS)
    this.#refusingSinceMs = trouble === undefined ? undefined : (this.#refusingSinceMs ?? nowMs)
  }
}

/** As in `df`, the reserve of root counts neither as used nor as free. */
async function spaceOf(dir: string): Promise<Space | undefined> {
  const { blocks, bfree, bavail, bsize } = await statfs(dir)
  const used = blocks - bfree
  return used + bavail === 0 ? undefined : { usedBytes: used * bsize, freeBytes: bavail * bsize }
}

/** Rounds to the percent, so that a report changes rarely. */
function usedShare({ usedBytes, freeBytes }: Space): number {
  return Math.round((100 * usedBytes) / (usedBytes + freeBytes)) / 100
}
