import { covers } from '../../core/path.ts'
import { PATH } from '../../core/query/key.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import { Index, type IndexContext, type IndexStatus } from './index.ts'

/** The longest wait for the commits of other servers that share the store. */
const CATCH_UP_MS = 1000

export interface IndexOptions extends IndexContext {
  /** The members to index, by glob. Default none. */
  readonly index?: Readonly<Record<string, readonly string[]>>
  /** The members that must be unique, by glob. Each gets an index. Default none. */
  readonly unique?: Readonly<Record<string, readonly string[]>>
  /** The most memory of all indexes together, by estimate. Default: any. */
  readonly maxIndexBytes?: number
}

/** The indexes of a state: one for each glob of the options `index` and `unique`. */
export class Indexes {
  readonly all: readonly Index[]
  readonly #store: EntryStore
  readonly #env: IndexContext['env']
  readonly #unwatch: (() => void) | undefined

  constructor(options: IndexOptions) {
    const { store, env, index = {}, unique = {}, maxIndexBytes = Infinity } = options
    this.#store = store
    this.#env = env
    const hasRoom = () => this.all.reduce((sum, { rows }) => sum + rows.bytes, 0) <= maxIndexBytes
    const [indexed, uniques] = [new Map(Object.entries(index)), new Map(Object.entries(unique))]
    this.all = Object.keys({ ...index, ...unique }).map((pattern) => {
      const unique = uniques.get(pattern) ?? []
      const named = new Set([...(indexed.get(pattern) ?? []), ...unique])
      const members = [...named].filter((member) => member !== PATH)
      return new Index({ pattern, members, unique }, options, hasRoom)
    })
    if (this.all.length > 0) {
      this.#unwatch = store.watch((commit) => this.all.forEach((each) => each.follow(commit)))
    }
    const { indexSnapshots } = options
    indexSnapshots?.files
      .keepOnly(this.all.map(({ snapshot }) => snapshot!.name))
      .catch(indexSnapshots.failed)
  }

  /** Saves the last snapshots before a stop. */
  async save(): Promise<void> {
    for (const { snapshot } of this.all) await snapshot?.finish()
  }

  close(): void {
    this.#unwatch?.()
    for (const { snapshot } of this.all) snapshot?.close()
  }

  status(): IndexStatus[] {
    return this.all.map((index) => index.status())
  }

  /** Among the indexes that cover the glob, returns the one with most of these members. */
  best(glob: string, members: readonly string[]): Index | undefined {
    const score = ({ rows }: Index): number => members.filter((member) => rows.has(member)).length
    return this.all
      .filter(({ definition, state }) => state !== 'too-large' && covers(definition.pattern, glob))
      .sort((a, b) => score(b) - score(a) || a.rows.size - b.rows.size)[0]
  }

  /**
   * Resolves to true once the index has every write that was acknowledged before the call.
   * @param isExact true for a caller that does not read the entries, and so would miss that some are deleted
   */
  async isCurrent(index: Index, isExact = false): Promise<boolean> {
    await index.built(isExact)
    return (await this.caughtUp()) && (isExact ? index.state === 'ready' : index.isUsable)
  }

  /** Waits until listeners have received all commits so far; false on timeout. */
  async caughtUp(): Promise<boolean> {
    const store = this.#store
    // Only a remote store can have commits that its listeners have not received.
    if (store.readNow !== undefined) return true
    // Listing any path returns the store's newest sequence number.
    const { seq } = await store.list('_')
    if (store.seq >= seq) return true
    await new Promise<void>((resolve) => {
      const end = (): void => {
        cancel()
        unwatch()
        resolve()
      }
      const cancel = this.#env.setTimer(CATCH_UP_MS, end)
      const unwatch = store.watch(() => store.seq >= seq && end())
    })
    return store.seq >= seq
  }
}
