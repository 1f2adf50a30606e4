import type { Env } from '../../core/env.ts'
import { Patterns } from '../../core/patterns.ts'
import type { Commit, EntryStore } from '../../store/entry-store.ts'

interface Waiter {
  readonly pattern: string
  end(): void
}

/** Lets consumers wait for a change of their paths. A commit costs nothing for the consumers of other paths. */
export class Waiters {
  readonly #store: EntryStore
  readonly #env: Env
  readonly #all = new Set<Waiter>()
  readonly #byPattern = new Patterns<Waiter>()
  #unwatch: (() => void) | undefined
  #epoch = ''
  /** No commit up to this sequence number has changed a path that someone still waits for. */
  #checkedTo = 0

  constructor(store: EntryStore, env: Env) {
    this.#store = store
    this.#env = env
  }

  /**
   * Waits until a path of the pattern may have changed after `seq`, for at most `waitMs`.
   * @returns the sequence number up to which none has changed, so that the consumer need not read those changes
   */
  wait(pattern: string, seq: number, waitMs: number, signal?: AbortSignal): Promise<number> {
    if (seq !== this.#store.seq || signal?.aborted) return Promise.resolve(seq)
    if (this.#unwatch === undefined) {
      this.#epoch = this.#store.epoch
      this.#checkedTo = seq
      this.#unwatch = this.#store.watch((commit) => this.#committed(commit))
    }
    return new Promise((resolve) => {
      const end = (): void => {
        cancel()
        signal?.removeEventListener('abort', end)
        this.#remove(waiter)
        resolve(Math.max(seq, this.#checkedTo))
      }
      const waiter = { pattern, end }
      const cancel = this.#env.setTimer(waitMs, end)
      signal?.addEventListener('abort', end)
      this.#all.add(waiter)
      this.#byPattern.add(waiter)
    })
  }

  endAll(): void {
    for (const waiter of this.#all) waiter.end()
  }

  #remove(waiter: Waiter): void {
    this.#all.delete(waiter)
    this.#byPattern.delete(waiter)
    if (this.#all.size > 0) return
    this.#unwatch?.()
    this.#unwatch = undefined
  }

  #committed({ changes, seq, bulk, rewound }: Commit): void {
    if (bulk ?? rewound ?? this.#store.epoch !== this.#epoch) return this.endAll()
    for (const { entry } of changes)
      for (const waiter of this.#byPattern.matching(entry.path)) waiter.end()
    this.#checkedTo = seq
  }
}
