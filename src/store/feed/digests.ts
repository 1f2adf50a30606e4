import type { Hash } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import { atOnce, type Steps, type Turns } from '../../core/turns.ts'
import { Digest } from '../digest.ts'
import type { Group } from '../commit/group.ts'
import type { StoreEngine } from '../store-engine.ts'

/** The most changes that a commit may have to be hashed without yielding to the event loop. */
const CHANGES_AT_ONCE = 4096
const CHARACTERS_AT_ONCE = 1024 * 1024

/**
 * In-memory Merkle trees for anti-entropy, one per replicated path or glob. Each tree is built on first use by scanning
 * the store. Commits may update a tree while it is being built, because hashes can be added in any order.
 */
export class Digests {
  readonly #engine: Pick<StoreEngine, 'walk'>
  readonly #hash: Hash
  readonly #digests = new Map<string, { digest: Digest; ready: Promise<Digest> }>()
  /** Settles when a large commit in progress ends. Building a new hash tree must wait until then. */
  #largeCommit: Promise<void> | undefined

  constructor(engine: Pick<StoreEngine, 'walk'>, hash: Hash) {
    this.#engine = engine
    this.#hash = hash
  }

  of(key: string): Promise<Digest> {
    let known = this.#digests.get(key)
    if (known === undefined) {
      // The large commit in progress would not update a tree that starts now.
      const retry = () => this.of(key)
      if (this.#largeCommit) return this.#largeCommit.then(retry, retry)
      const digest = new Digest(this.#hash)
      known = { digest, ready: this.#build(key, digest) }
      this.#digests.set(key, known)
      known.ready.catch(() => this.#digests.delete(key))
    }
    return known.ready
  }

  /** Discards all cached hash trees, after stored data was damaged or lost. */
  clear(): void {
    this.#digests.clear()
  }

  /**
   * Writes a commit and updates the hash trees. A large commit is hashed beforehand, with pauses for the event loop.
   * The trees are then updated atomically.
   * @param write stores the commit; it must call `apply` at the moment the commit becomes visible
   */
  follow(group: Group, turns: Turns, write: (apply: () => void) => Promise<void>): Promise<void> {
    if (group.changes.length > CHANGES_AT_ONCE || group.characters > CHARACTERS_AT_ONCE) {
      const written = turns.run(this.#differences(group)).then(write)
      return (this.#largeCommit = written.finally(() => (this.#largeCommit = undefined)))
    }
    return write(() => {
      for (const [key, { digest }] of this.#digests) atOnce(hashing(group, key, () => digest))
    })
  }

  /** Computes how a commit changes each hash tree. Returns a function that applies those changes to the trees. */
  *#differences(group: Group): Steps<() => void> {
    const differences = new Map<Digest, Digest>()
    for (const [key, { digest }] of this.#digests) {
      let difference: Digest | undefined
      yield* hashing(group, key, () => (difference ??= new Digest(this.#hash)))
      if (difference) differences.set(digest, difference)
    }
    return () => differences.forEach((difference, digest) => digest.absorb(difference))
  }

  async #build(key: string, digest: Digest): Promise<Digest> {
    for await (const chunk of this.#engine.walk({ by: 'path', pattern: key })) {
      for (const { entry } of chunk) {
        if (matches(key, entry.path)) digest.add(entry)
      }
    }
    return digest
  }
}

/** Updates a hash tree with a commit's changes to the paths that match the pattern `key`. */
function* hashing(group: Group, key: string, digest: () => Digest): Steps<void> {
  for (const [path, { entry }] of group.collected) if (matches(key, path)) digest().remove(entry)
  for (const [path, { entry }] of group.records) {
    if (!matches(key, path)) continue
    const old = group.replaced(path)
    if (old !== undefined) yield digest().remove(old.entry)
    yield digest().add(entry)
  }
}
