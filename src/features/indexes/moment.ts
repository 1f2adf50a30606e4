import { type Entry, sizeOf } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { SkerryError } from '../../core/errors.ts'
import { intersect, matches } from '../../core/path.ts'
import { caughtUp } from '../../state/reads/search.ts'
import { MAX_HELD_CHARACTERS } from '../../state/reads/selection.ts'
import type { Commit, EntryStore } from '../../store/entry-store.ts'

/** A snapshot of a glob's entries. Keeps the versions that later commits replace, until it is closed. */
export class Moment {
  readonly close: () => void
  readonly #store: EntryStore
  readonly #env: Env
  readonly #glob: string
  readonly #replaced = new Map<string, Entry | undefined>()
  #room = MAX_HELD_CHARACTERS
  #isLost = false

  constructor(store: EntryStore, env: Env, glob: string) {
    this.#store = store
    this.#env = env
    this.#glob = glob
    this.close = store.watch((commit) => this.#follow(commit))
  }

  /** Resolves to the entries at the paths; undefined if commits replaced too many entries, or did not report which. */
  async read(paths: readonly string[]): Promise<Entry[] | undefined> {
    const store = this.#store
    const now = await Promise.all(paths.map((path) => store.read(path).catch(skipDamaged)))
    // A remote store may show a commit to readers before it notifies its listeners.
    if (store.readNow === undefined && !(await caughtUp(store, this.#env))) return undefined
    if (this.#isLost) return undefined
    return paths.flatMap(
      (path, at) => (this.#replaced.has(path) ? this.#replaced.get(path) : now[at]) ?? [],
    )
  }

  #follow({ changes, deleted = [], bulk, late, rewound, summarized }: Commit): void {
    if (late || this.#isLost) return
    const unlisted = [...deleted, ...(bulk?.patterns ?? [])]
    if (rewound || unlisted.some((glob) => intersect(glob, this.#glob))) this.#isLost = true
    for (const {
      entry: { path },
      before,
      range,
    } of changes) {
      // The tombstone of a range delete replaces an entry that was hidden already.
      if (range || this.#replaced.has(path) || !matches(this.#glob, path)) continue
      this.#replaced.set(path, before)
      this.#room -= before ? sizeOf(before) : path.length
      if (summarized || this.#room < 0) this.#isLost = true
    }
  }
}

/** Returns undefined for the error of a corrupt entry, so that the entry is skipped. Rethrows other errors. */
function skipDamaged(error: unknown): undefined {
  if (error instanceof SkerryError && error.code === 'SKERRY_ENTRY_DAMAGED') return undefined
  throw error
}
