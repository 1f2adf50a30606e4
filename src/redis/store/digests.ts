import type { Hash } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import { Digest } from '../../store/digest.ts'
import { heldKey, patternRange } from '../../store/layout.ts'
import type { Point } from './head.ts'
import { afterKey, type Keyspace, parseHeld } from './keyspace.ts'
import type { Step } from './steps.ts'

/** Limit of rebuilds of a digest after gaps in the feed. */
const MAX_BUILDS = 10

/** A scanned key range that ends at `to`, with the feed position at the time of the scan. */
interface Stretch {
  readonly to: string
  readonly seq: number
  readonly released: number
}

class KeptDigest {
  readonly digest: Digest
  readonly ready: Promise<Digest>
  /** Key ranges read so far; dropped once the feed has passed them. */
  stretches: Stretch[] = []
  /** Changes received while the current page is being fetched. */
  waiting: Step[] = []
  building = true

  constructor(hash: Hash, build: (kept: KeptDigest) => Promise<Digest>) {
    this.digest = new Digest(hash)
    this.ready = build(this)
  }
}

/**
 * In-memory hash trees, one per replicated key. Each is built page by page on first use, then updated from the change
 * feed. A page's sequence number shows which concurrent changes it already includes.
 */
export class RedisDigests {
  readonly #keyspace: Keyspace
  readonly #hash: Hash
  readonly #digests = new Map<string, KeptDigest>()

  constructor(keyspace: Keyspace, hash: Hash) {
    this.#keyspace = keyspace
    this.#hash = hash
  }

  async of(key: string): Promise<Digest> {
    for (let build = 1; ; build++) {
      let kept = this.#digests.get(key)
      if (kept === undefined) {
        kept = new KeptDigest(this.#hash, (made) => this.#build(key, made))
        this.#digests.set(key, kept)
        kept.ready.catch(() => this.#drop(key, kept!))
      }
      const digest = await kept.ready
      if (this.#digests.get(key) === kept || build === MAX_BUILDS) return digest
    }
  }

  /** Applies a change to the digests. Call in feed order. */
  apply(step: Step): void {
    if (step.release) return
    for (const [key, kept] of this.#digests) {
      if (!matches(key, step.change.entry.path)) continue
      if (!step.collected) follow(kept, step)
      // Rebuilds the digest, since scanned pages may or may not include this removal.
      else if (kept.building || kept.stretches.length > 0) this.#digests.delete(key)
      else kept.digest.remove(step.change.entry)
    }
  }

  /** Drops the records of scanned ranges, once the change feed has caught up with them. */
  reached(point: Point): void {
    for (const kept of this.#digests.values()) {
      const passed = ({ seq, released }: Stretch) => seq <= point.seq && released <= point.released
      if (!kept.building && kept.stretches.every(passed)) kept.stretches = []
    }
  }

  reset(): void {
    this.#digests.clear()
  }

  #drop(key: string, kept: KeptDigest): void {
    if (this.#digests.get(key) === kept) this.#digests.delete(key)
  }

  async #build(key: string, kept: KeptDigest): Promise<Digest> {
    const { from, to } = patternRange(key)
    for (let next = from; ;) {
      const { items, seq, released, last } = await this.#keyspace.page({ from: next, to })
      for (const [, value] of items) {
        const { entry } = parseHeld(value)
        if (matches(key, entry.path)) kept.digest.add(entry)
      }
      next = last ? to : afterKey(items.at(-1)![0])
      kept.stretches.push({ to: next, seq, released })
      const came = kept.waiting
      kept.waiting = []
      kept.building = !last
      // Applies changes within the scanned range; later pages already include the others.
      for (const step of came) if (heldKey(step.change.entry.path) < next) apply(kept, step)
      if (last) return kept.digest
    }
  }
}

function follow(kept: KeptDigest, step: Step): void {
  const read = kept.stretches.at(-1)?.to ?? ''
  if (!kept.building || heldKey(step.change.entry.path) < read) apply(kept, step)
  else kept.waiting.push(step)
}

/** Applies a change to the digest, unless the scan already included the change. */
function apply({ digest, stretches }: KeptDigest, { change, old }: Step): void {
  const key = heldKey(change.entry.path)
  const stretch = stretches.find(({ to }) => key < to)
  if (stretch !== undefined && change.seq <= stretch.seq) return
  if (old !== undefined) digest.remove(old)
  digest.add(change.entry)
}
