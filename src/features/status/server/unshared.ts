import { covers, EVERYTHING, literalPrefix, matches } from '../../../core/path.ts'
import type { Commit, EntryStore } from '../../../store/entry-store.ts'

/** Limit on the groups of unreplicated entries in the status. Further entries go into one unnamed group. */
const MAX_GROUPS = 100

/** The largest edit distance at which a path counts as a misspelling of a replicated one. */
const MAX_TYPOS = 2

/** A group of entries that stay on this node, because their paths match no replicated path or glob. */
export interface UnsharedEntries {
  /** The first path segment that the entries of this group share, such as `users`. */
  readonly below: string
  readonly count: number
  /** The path of one entry in this group of unreplicated entries, as an example. */
  readonly path: string
  /** A replicated path or glob similar to this group's unreplicated paths, if any. Helps to spot a typo. */
  readonly nearest?: string
}

/** Says how a commit changes the counts. Holds none of the commit's data, which may be large. */
interface Effect {
  readonly seq: number
  readonly rewound: boolean
  /** The unreplicated paths that came (1) or went (-1); undefined if the commit does not list them. */
  readonly paths: (readonly [path: string, change: number])[] | undefined
}

/** Counts the entries that this node does not replicate. Scans once at startup, then updates on each commit. */
export class Unshared {
  readonly #store: EntryStore
  readonly #keys: readonly string[]
  readonly #groups = new Map<string, { count: number; path: string }>()
  #unwatch: () => void = () => undefined
  /** The effects of the commits during a full scan; undefined while no scan is running. */
  #missed: Effect[] | undefined
  #failed: (error: unknown) => void = () => undefined

  constructor(store: EntryStore, keys: readonly string[]) {
    this.#store = store
    this.#keys = keys
  }

  /**
   * Starts counting the entries that this node does not replicate.
   * @param failed called if the store can't be read
   */
  start(failed: (error: unknown) => void): void {
    if (this.#keys.includes(EVERYTHING)) return
    this.#failed = failed
    this.#unwatch = this.#store.watch((commit) => this.#follow(this.#effectOf(commit)))
    this.#count().catch(failed)
  }

  stop(): void {
    this.#missed?.splice(0)
    this.#unwatch()
  }

  status(): readonly UnsharedEntries[] {
    return [...this.#groups]
      .filter(([, { count }]) => count > 0)
      .map(([below, { count, path }]) => {
        const nearest = nearestOf(below, this.#keys)
        return { below, count, path, ...(nearest !== undefined && { nearest }) }
      })
  }

  async #count(): Promise<void> {
    const missed: Effect[] = (this.#missed = [])
    this.#groups.clear()
    let upTo: number
    try {
      upTo = await this.#store.visit(EVERYTHING, ({ path }) => {
        if (!this.#isShared(path)) this.#add(path, 1)
      })
    } finally {
      this.#missed = undefined
    }
    for (const effect of missed) if (effect.seq > upTo || effect.rewound) this.#follow(effect)
  }

  #effectOf({ seq, changes, deleted = [], rewound }: Commit): Effect {
    const isShared = (glob: string) => this.#keys.some((key) => covers(key, glob))
    if (rewound || !deleted.every(isShared))
      return { seq, rewound: rewound === true, paths: undefined }
    const paths: Effect['paths'] = []
    for (const { entry, before, after, range } of changes) {
      // The tombstones of a range delete come later. The recount has already left their entries out.
      const change =
        Number(after !== undefined) - Number(before !== undefined && range === undefined)
      if (change !== 0 && !this.#isShared(entry.path)) paths.push([entry.path, change])
    }
    return { seq, rewound: false, paths }
  }

  #follow(effect: Effect): void {
    if (this.#missed) this.#missed.push(effect)
    else if (effect.paths === undefined) this.#count().catch(this.#failed)
    else for (const [path, change] of effect.paths) this.#add(path, change)
  }

  #isShared(path: string): boolean {
    return this.#keys.some((key) => matches(key, path))
  }

  #add(path: string, change: number): void {
    const [first] = path.split('/', 1) as [string]
    const below = this.#groups.has(first) || this.#groups.size < MAX_GROUPS ? first : ''
    const group = this.#groups.get(below) ?? { count: 0, path }
    this.#groups.set(below, { count: Math.max(0, group.count + change), path: group.path })
  }
}

/** Finds a replicated path or glob whose first segment resembles `name`, to suggest it as the fix for a typo. */
function nearestOf(name: string, keys: readonly string[]): string | undefined {
  const found = keys
    .map((key) => ({ key, typos: editDistance(name, literalPrefix(key).split('/')[0]!) }))
    .filter(({ key, typos }) => typos <= MAX_TYPOS && typos < literalPrefix(key).length - 1)
  return found.sort((a, b) => a.typos - b.typos)[0]?.key
}

/** The Levenshtein distance. */
function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, at) => at)
  for (const [i, letter] of [...a].entries()) {
    const next = [i + 1]
    for (let j = 0; j < b.length; j++) {
      next.push(Math.min(row[j]! + Number(letter !== b[j]), row[j + 1]! + 1, next[j]! + 1))
    }
    row = next
  }
  return row.at(-1)!
}
