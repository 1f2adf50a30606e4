import { nsToMs } from '../../../core/env.ts'
import { lastWriteIn } from '../../../core/merge/merge.ts'
import type { Conflict } from '../../../sync/options.ts'

/** The most conflicts listed; the newest are kept. */
const MAX_NAMED = 20

/** A version that lost to a concurrent write. */
export interface OverruledVersion {
  readonly path: string
  /** The times of the losing and the winning write, in milliseconds since the epoch. */
  readonly writtenMs: number
  readonly overruledByMs: number
  /** The user or token that made the losing write, if known. `overruledBy` is the author of the winning write. */
  readonly by?: string | undefined
  readonly overruledBy?: string | undefined
  /** The JSON fields whose values lost the write conflict; absent if the whole version lost. */
  readonly members?: readonly string[] | undefined
}

/** Keeps the latest conflicts between concurrent writes, for the status. */
export class Overruled {
  #named: readonly OverruledVersion[] = []

  /** The most recent versions that lost a write conflict, newest first. */
  get named(): readonly OverruledVersion[] {
    return this.#named
  }

  note({ winner, loser, members }: Conflict): void {
    const [lost, won] = [lastWriteIn(loser, members?.[0]), lastWriteIn(winner, members?.[0])]
    const version = {
      path: loser.path,
      writtenMs: nsToMs(lost.stamp),
      overruledByMs: nsToMs(won.stamp),
      by: lost.author.by,
      overruledBy: won.author.by,
      members,
    }
    this.#named = [version, ...this.#named].slice(0, MAX_NAMED)
  }
}
