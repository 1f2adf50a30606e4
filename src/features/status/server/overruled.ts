import type { Entry } from '../../../core/entry.ts'
import { NS_PER_MS } from '../../../core/env.ts'
import { versionIn } from '../../../core/members/entries.ts'
import { lastWrite, type Stamped } from '../../../core/members/version.ts'
import type { Conflict } from '../../../sync/options.ts'

/** The most conflicts listed; the newest are kept. */
const MAX_NAMED = 20

/** A version that lost to a concurrent write. */
export interface OverruledVersion {
  readonly path: string
  /** The times of the losing and the winning write, in milliseconds since the epoch. */
  readonly writtenMs: number
  readonly overruledByMs: number
  /** The principals that made the losing and the winning write, if known. */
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
    const [lost, won] = [writeOf(loser, members?.[0]), writeOf(winner, members?.[0])]
    const version = {
      path: loser.path,
      writtenMs: Number(lost.stamp / NS_PER_MS),
      overruledByMs: Number(won.stamp / NS_PER_MS),
      by: lost.author.by,
      overruledBy: won.author.by,
      members,
    }
    this.#named = [version, ...this.#named].slice(0, MAX_NAMED)
  }
}

/** Returns the timestamp and author of the write that set a JSON field; without `member`, of the last write. */
export function writeOf(entry: Entry, member: string | undefined): Stamped {
  const version = versionIn(entry)
  if (member === undefined) return lastWrite(version)
  return version.members.get(member)?.assignment ?? version.whole
}
