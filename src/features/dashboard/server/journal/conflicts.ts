import { relayingNode } from '../../../../core/author.ts'
import type { Author } from '../../../../core/author.ts'
import type { Entry } from '../../../../core/entry.ts'
import { matches } from '../../../../core/path.ts'
import { serial } from '../../../../core/serial.ts'
import type { Inspector } from '../inspector.ts'
import type { Conflict } from '../../../../sync/options.ts'
import { lastWriteIn } from '../../../../core/merge/merge.ts'
import { RecordLog, type MetadataStore } from './record-log.ts'

export const MAX_CONFLICTS = 500

/** The longest value, in characters, that the dashboard's log of write conflicts stores. */
export const MAX_VALUE_CHARACTERS = 8192

const KEPT_MS = 30 * 86_400_000

/** The winning or losing version in a logged write conflict. `data` is omitted if the value is large or may expire. */
export interface LoggedVersion extends Author {
  readonly created: string
  readonly updated: string
  /** The node or offline client that wrote the version. */
  readonly origin: string
  readonly data?: string | null
}

export interface LoggedConflict {
  readonly atMs: number
  readonly path: string
  readonly winner: LoggedVersion
  readonly loser: LoggedVersion
  /** The names of the JSON fields that lost the write conflict. Absent if the entire version lost. */
  readonly members?: readonly string[] | undefined
}

/** A log of recent write conflicts, with the winning and losing values. It works without version history. */
export class ConflictLog extends RecordLog<LoggedConflict> {
  readonly #inspector: Inspector
  /** A load that overlaps a save could miss the saved records. */
  readonly #inOrder = serial()

  constructor(store: MetadataStore, inspector: Inspector, serverId?: string) {
    super(store, 'conflicts', serverId)
    this.#inspector = inspector
  }

  override async load(): Promise<void> {
    await this.#inOrder(() => super.load())
    this.trim(MAX_CONFLICTS)
  }

  override save(): Promise<void> {
    return this.#inOrder(() => super.save())
  }

  note(conflict: Conflict, atMs: number): void {
    const winner = this.#logged(conflict.winner, conflict.members?.[0])
    const loser = this.#logged(conflict.loser, conflict.members?.[0])
    // Field names are useless without the values, and their size is unbounded.
    const members = loser.data === undefined ? undefined : conflict.members
    this.add(atMs, { atMs, path: conflict.winner.path, winner, loser, members })
    this.trim(MAX_CONFLICTS)
  }

  dropOld(nowMs: number): void {
    this.trim(0, ({ atMs }) => atMs < nowMs - KEPT_MS)
  }

  drop(pattern: string): void {
    this.trim(0, ({ path }) => matches(pattern, path))
  }

  #logged(entry: Entry, field: string | undefined): LoggedVersion {
    const { path, created, data } = entry
    const { stamp: updated, author } = lastWriteIn(entry, field)
    // A value with a time to live must not outlive it in this log.
    const isKept =
      data === null || (data.length <= MAX_VALUE_CHARACTERS && !this.#inspector.expires(path))
    const origin = this.#inspector.originOf({ path, created, updated, data, origin: author.origin })
    return {
      created: String(created),
      updated: String(updated),
      origin,
      by: author.by,
      via: relayingNode(author),
      ...(isKept && { data }),
    }
  }
}
