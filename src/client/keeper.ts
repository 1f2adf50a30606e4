import { after } from './platform.ts'
import type { KeptCopy, Storage } from './storage.ts'
import type { SharedWatch } from './shared-watch.ts'

/** Delay for batching changes, since a copy is written whole each time. */
const KEEP_DELAY_MS = 500

/** Saves the values of watches to local storage, each with its version. */
export class CopyWriter {
  readonly #storage: Storage
  readonly #failed: (error: unknown) => void
  readonly #changed = new Set<SharedWatch>()
  #cancel: (() => void) | undefined

  constructor(storage: Storage, failed: (error: unknown) => void) {
    this.#storage = storage
    this.#failed = failed
  }

  /** Schedules a save, after a watch changed or writes were delivered. */
  note(shared?: SharedWatch): void {
    if (shared !== undefined) this.#changed.add(shared)
    this.#cancel ??= after(KEEP_DELAY_MS, () => this.flush())
  }

  flush(): void {
    if (this.#cancel === undefined) return
    this.#cancel()
    this.#cancel = undefined
    const copies = new Map<string, KeptCopy>()
    for (const { pattern, held } of this.#changed) if (held !== undefined) copies.set(pattern, held)
    this.#changed.clear()
    this.#storage.keepCopies(copies).catch(this.#failed)
  }
}
