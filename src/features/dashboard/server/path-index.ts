import type { CancelTimer, Env } from '../../../core/env.ts'
import { EVERYTHING } from '../../../core/path.ts'
import type { EntryStore } from '../../../store/entry-store.ts'
import type { Commit } from '../../../store/store.ts'
import { SortedPaths } from './sorted-paths.ts'

/** The time for which the paths stay cached after their last use. */
const LINGER_MS = 60_000

/** Limit on the total length of the cached paths. */
const MAX_CHARACTERS = 64 * 1024 * 1024

/** Caches all paths of a store while a client pages through them, so that only the first page needs a scan. */
export class PathIndex {
  readonly #store: Pick<EntryStore, 'visitPaths' | 'watch'>
  readonly #env: Pick<Env, 'setTimer'>
  readonly #maxCharacters: number
  #paths: Promise<SortedPaths | undefined> | undefined
  #unwatch: () => void = () => undefined
  #cancel: CancelTimer = () => undefined

  constructor(
    store: Pick<EntryStore, 'visitPaths' | 'watch'>,
    env: Pick<Env, 'setTimer'>,
    maxCharacters = MAX_CHARACTERS,
  ) {
    this.#store = store
    this.#env = env
    this.#maxCharacters = maxCharacters
  }

  /** Returns a cached, continuously updated list of the visible entries' paths; undefined if too large to cache. */
  async read(): Promise<SortedPaths | undefined> {
    this.#paths ??= this.#fill()
    this.#cancel()
    this.#cancel = this.#env.setTimer(LINGER_MS, () => this.close())
    try {
      return await this.#paths
    } catch (error) {
      this.close()
      throw error
    }
  }

  /** Drops the cache; the next read rebuilds it. */
  close(): void {
    this.#cancel()
    this.#unwatch()
    this.#paths = undefined
  }

  async #fill(): Promise<SortedPaths | undefined> {
    const paths = new SortedPaths()
    // Commits from now on are buffered and applied after the listing, so that none is missed.
    let early: Change[] | undefined = []
    const unwatch = this.#store.watch((commit) => {
      if (commit.rewound || commit.spares) return this.close()
      for (const change of changesOf(commit)) {
        if (early === undefined) change(paths)
        else early.push(change)
      }
    })
    this.#unwatch = unwatch
    await this.#store.visitPaths(EVERYTHING, (path) => {
      if (paths.characters <= this.#maxCharacters) paths.add(path)
    })
    for (const change of early) change(paths)
    early = undefined
    if (paths.characters <= this.#maxCharacters) return paths
    unwatch()
    return undefined
  }
}

type Change = (paths: SortedPaths) => void

function* changesOf({ deleted = [], changes }: Commit): Iterable<Change> {
  for (const glob of deleted) yield (paths) => paths.deleteAll(glob)
  for (const { entry, before, after } of changes) {
    if ((before === undefined) === (after === undefined)) continue
    const { path } = entry
    yield after === undefined ? (paths) => paths.delete(path) : (paths) => paths.add(path)
  }
}
