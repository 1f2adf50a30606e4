import type { Entry } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { messageOf } from '../../core/errors.ts'
import { intersect, matches } from '../../core/path.ts'
import { COMPOSITE, type Key } from '../../core/query/key.ts'
import { Turns } from '../../core/turns.ts'
import type { Commit, EntryStore } from '../../store/entry-store.ts'
import { Rows, take } from './rows.ts'

/** The most duplicate values per member, and paths per value, listed in the status. */
const MAX_NAMED = 10

/** Entries that share the value of a unique member. */
export interface Duplicate {
  readonly member: string
  readonly paths: readonly string[]
}

/** An index in the status of a node. */
export interface IndexStatus {
  readonly pattern: string
  readonly members: readonly string[]
  readonly unique: readonly string[]
  /** `failed` is built again at its next use, `too-large` at the next start. Lists scan meanwhile. */
  readonly state: 'building' | 'ready' | 'failed' | 'too-large'
  readonly error?: string
  readonly entries: number
  /** An estimate of its memory. */
  readonly bytes: number
  /** The number of values of unique members that several entries have, and the first of them. */
  readonly duplicateCount: number
  readonly duplicates: readonly Duplicate[]
}

export type IndexDefinition = Pick<IndexStatus, 'pattern' | 'members' | 'unique'>

/**
 * An index of some members of a glob's entries. It lies in memory and follows the commits of the store, so it works
 * on every store and adds nothing to a write to the disk. The price is a scan at each start.
 */
export class Index {
  readonly definition: IndexDefinition
  state: IndexStatus['state'] = 'building'
  rows!: Rows
  readonly #store: EntryStore
  readonly #env: Env
  readonly #hasRoom: () => boolean
  #epoch = ''
  #error = ''
  #building: Promise<void> | undefined
  /** Paths that changed during the build, whose scan may show older versions. */
  #changed: Set<string> | undefined
  /** For each unique member, the values that several entries have. */
  #duplicates = new Map<string, Set<Key>>()

  constructor(definition: IndexDefinition, store: EntryStore, env: Env, hasRoom: () => boolean) {
    this.definition = definition
    this.#store = store
    this.#env = env
    this.#hasRoom = hasRoom
    this.#rebuild()
  }

  /** Waits for the build: a scan by each reader meanwhile would only delay it. */
  async built(): Promise<void> {
    if (this.state === 'failed' || this.#epoch !== this.#store.epoch) this.#rebuild()
    while (this.state === 'building') await this.#building
  }

  follow({ changes, deleted, rewound }: Commit): void {
    const { pattern } = this.definition
    // Neither a range delete nor a loss of data names its paths.
    const isDeleted = deleted?.some((glob) => intersect(glob, pattern) !== undefined) === true
    if (isDeleted || rewound || this.#epoch !== this.#store.epoch) this.#rebuild()
    for (const { entry, before, after } of changes) {
      if (this.state !== 'ready' && this.state !== 'building') return
      if (before === after || !matches(pattern, entry.path)) continue
      this.#changed?.add(entry.path)
      this.#set(entry.path, after)
    }
  }

  status(): IndexStatus {
    const { state, rows } = this
    const all = [...this.#duplicates]
    return {
      ...{ ...this.definition, state, entries: rows.size, bytes: rows.bytes },
      ...(state === 'failed' && { error: this.#error }),
      duplicateCount: all.reduce((sum, [, keys]) => sum + keys.size, 0),
      duplicates: all.flatMap(([member, keys]) =>
        take(keys, MAX_NAMED).map((key) => ({
          member,
          paths: take(rows.holders(member, key), MAX_NAMED),
        })),
      ),
    }
  }

  #clear(state: IndexStatus['state']): void {
    this.state = state
    this.rows = new Rows(this.definition.members)
    this.#duplicates = new Map(this.definition.unique.map((member) => [member, new Set()]))
    this.#changed = state === 'building' ? new Set() : undefined
  }

  #rebuild(): void {
    this.#clear('building')
    this.#epoch = this.#store.epoch
    this.#building = this.#scan(this.rows)
  }

  async #scan(rows: Rows): Promise<void> {
    const add = (entry: Entry): void => {
      if (this.rows !== rows) throw new Error('this build was given up')
      if (!this.#changed!.has(entry.path)) this.#set(entry.path, entry)
    }
    try {
      // Lets the constructors, or the other listeners of a commit, finish first.
      await Promise.resolve()
      await this.#store.visit(this.definition.pattern, add, new Turns(this.#env))
      if (this.rows !== rows) return
      this.#changed = undefined
      this.state = 'ready'
    } catch (error) {
      if (this.rows !== rows) return
      this.#error = messageOf(error)
      this.#clear('failed')
    }
  }

  #set(path: string, entry: Entry | undefined): void {
    const { rows } = this
    for (const row of rows.set(path, entry)) {
      for (const [member, keys] of this.#duplicates) {
        const key = rows.fieldsOf(row)(member)
        if (isClaimable(key) && take(rows.holders(member, key), 2).length === 2) keys.add(key)
        else keys.delete(key)
      }
    }
    if (!this.#hasRoom()) this.#clear('too-large')
  }
}

/** Only texts, numbers and booleans have to be unique. */
export function isClaimable(key: Key): boolean {
  return key !== undefined && key !== null && key !== COMPOSITE
}
