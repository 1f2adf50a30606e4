import type { Env } from '../../core/env.ts'
import { matches } from '../../core/path.ts'
import { Patterns } from '../../core/patterns.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import { Digest } from '../digest.ts'
import type { Group } from '../commit/group.ts'
import type { StoreEngine } from '../store-engine.ts'

interface KeyDigest {
  readonly pattern: string
  readonly digest: Digest
  readonly ready: Promise<Digest>
}

/**
 * In-memory Merkle trees for anti-entropy, one per replicated path or glob. Each tree is built on first use by scanning
 * the store. Commits may update a tree while it is being built, because hashes can be added in any order.
 */
export class Digests {
  readonly #engine: Pick<StoreEngine, 'walk'>
  readonly #env: Env
  readonly #digests = new Map<string, KeyDigest>()
  #byPath = new Patterns<KeyDigest>()

  constructor(engine: Pick<StoreEngine, 'walk'>, env: Env) {
    this.#engine = engine
    this.#env = env
  }

  /** Resolves to the tree of a key, once it is built. */
  of(key: string): Promise<Digest> {
    const known = this.#digests.get(key)
    if (known !== undefined) return known.ready
    const digest = new Digest(this.#env.hash)
    const made = { pattern: key, digest, ready: this.#build(key, digest) }
    this.#digests.set(key, made)
    this.#byPath.add(made)
    made.ready.catch(() => {
      this.#digests.delete(key)
      this.#byPath.delete(made)
    })
    return made.ready
  }

  /** Discards all cached hash trees, after stored data was damaged or lost. */
  clear(): void {
    this.#digests.clear()
    this.#byPath = new Patterns()
  }

  /** Updates each tree at the moment when a commit becomes visible. Trees that start later scan its changes. */
  follow(group: Pick<Group, 'records' | 'collected' | 'replaced'>): void {
    if (this.#digests.size === 0) return
    for (const [path, { entry }] of group.collected)
      for (const { digest } of this.#byPath.matching(path)) digest.remove(entry)
    for (const [path, { entry }] of group.records) {
      const old = group.replaced(path)?.entry
      if (old === entry) continue
      for (const { digest } of this.#byPath.matching(path)) digest.replace(old, entry)
    }
  }

  async #build(key: string, digest: Digest): Promise<Digest> {
    for await (const chunk of this.#engine.walk({ by: 'path', pattern: key })) {
      await new TimeSlice(this.#env).each(
        chunk,
        ({ entry }) => matches(key, entry.path) && digest.add(entry),
      )
    }
    return digest
  }
}
