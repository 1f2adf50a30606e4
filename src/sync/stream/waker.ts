import { Patterns } from '../../core/patterns.ts'
import type { Commit } from '../../store/store.ts'

/** A stream of changes to a peer. */
interface Sleeper {
  /** The node id of the peer. Its own changes are not sent back to it. */
  readonly peer: string
  wake(): void
}

/**
 * Wakes only the streams that send a path which a commit has changed. So the cost of a write does not grow with the
 * number of followers. A stream that had sent everything and was not woken since may skip the feed up to
 * {@link Waker.seq}.
 */
export class Waker {
  /** The sequence number up to which every change has woken the streams that send its path. */
  seq = 0
  readonly #sleepers = new Set<Sleeper>()
  readonly #byPath = new Patterns<{ readonly pattern: string; readonly sleeper: Sleeper }>()

  /** Registers a stream with the patterns that it sends. Returns a function that removes it. */
  add(sleeper: Sleeper, keys: readonly string[]): () => void {
    const items = keys.map((pattern) => ({ pattern, sleeper }))
    this.#sleepers.add(sleeper)
    for (const item of items) this.#byPath.add(item)
    return () => {
      this.#sleepers.delete(sleeper)
      for (const item of items) this.#byPath.delete(item)
    }
  }

  follow({ changes, seq }: Pick<Commit, 'changes' | 'seq'>): void {
    const fresh = changes.filter((change) => change.seq > this.seq)
    // A very large commit, or one that reports a rebuilt copy, does not list all changes, so wake every stream.
    const isComplete = fresh.length === seq - this.seq
    const woken = isComplete ? new Set<Sleeper>() : this.#sleepers
    for (const { entry, from } of fresh) {
      if (woken.size === this.#sleepers.size) break
      for (const { sleeper } of this.#byPath.matching(entry.path))
        if (sleeper.peer !== from) woken.add(sleeper)
    }
    // Wake them first: each skips to the number before this commit.
    for (const sleeper of woken) sleeper.wake()
    this.seq = seq
  }
}
