import type { Hash } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import { Digest } from '../digest.ts'
import type { Group } from '../commit/group.ts'
import type { StoreEngine } from '../store-engine.ts'

/**
 * In-memory hash trees, one per replicated key, each built by a scan on first use. Commits during the scan apply at
 * once, since the sums are commutative.
 */
export class Digests {
  readonly #engine: Pick<StoreEngine, 'walk'>
  readonly #hash: Hash
  readonly #digests = new Map<string, { digest: Digest; ready: Promise<Digest> }>()

  constructor(engine: Pick<StoreEngine, 'walk'>, hash: Hash) {
    this.#engine = engine
    this.#hash = hash
  }

  of(key: string): Promise<Digest> {
    let known = this.#digests.get(key)
    if (known === undefined) {
      const digest = new Digest(this.#hash)
      known = { digest, ready: this.#build(key, digest) }
      this.#digests.set(key, known)
      known.ready.catch(() => this.#digests.delete(key))
    }
    return known.ready
  }

  /** Forgets all digests, after damage or a loss. */
  clear(): void {
    this.#digests.clear()
  }

  apply(group: Group): void {
    if (this.#digests.size === 0) return
    for (const [path, { entry }] of group.collected) {
      for (const [key, { digest }] of this.#digests) if (matches(key, path)) digest.remove(entry)
    }
    for (const [path, record] of group.records) {
      const old = group.replaced(path)
      for (const [key, { digest }] of this.#digests) {
        if (!matches(key, path)) continue
        if (old !== undefined) digest.remove(old.entry)
        digest.add(record.entry)
      }
    }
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
