import { stampOf } from '../../core/entry.ts'
import { NS_PER_MS } from '../../core/env.ts'
import type { Conflict } from '../../sync/options.ts'

/** The most that are named, the newest ones. */
const MAX_NAMED = 20

/** A version that was overruled by a writer who can't have known of it. */
export interface OverruledVersion {
  readonly path: string
  /** When it was written, and when the one that stands: milliseconds since the epoch. */
  readonly writtenMs: number
  readonly overruledByMs: number
  /** The holders of the tokens that wrote the two versions, if known. */
  readonly by?: string | undefined
  readonly overruledBy?: string | undefined
}

/** The conflicts that links have found last. */
export class Overruled {
  #named: readonly OverruledVersion[] = []

  /** Newest first. */
  get named(): readonly OverruledVersion[] {
    return this.#named
  }

  note({ winner, loser }: Conflict): void {
    const [writtenMs, overruledByMs] = [loser, winner].map((entry) => {
      return Number(stampOf(entry) / NS_PER_MS)
    }) as [number, number]
    const { path, by } = loser
    const version = { path, writtenMs, overruledByMs, by, overruledBy: winner.by }
    this.#named = [version, ...this.#named].slice(0, MAX_NAMED)
  }
}
