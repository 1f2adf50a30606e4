import type { Entry, Hash } from '../../../core/entry.ts'
import type { Env } from '../../../core/env.ts'
import { matches } from '../../../core/path.ts'
import { TimeSlice } from '../../../core/time-slice.ts'
import { Digest } from '../../../store/digest.ts'
import { versionKey, patternRange } from '../../../store/layout.ts'
import type { Point } from './head.ts'
import type { Keyspace } from './keyspace.ts'
import { afterKey } from './layout.ts'
import { parseStored } from './record.ts'
import type { Step } from './steps.ts'

/** Limit of attempts to build a hash tree. A build starts over if changes were missed meanwhile. */
const MAX_BUILDS = 10

/** A page of keys that was read to build a hash tree. It ends before the key `to`, and reflects changes up to `seq`. */
interface ScannedRange {
  readonly to: string
  readonly seq: number
  readonly released: number
}

/** The replacement of one version by another in a hash tree. Such updates may be hashed in any order. */
type Update = readonly [digest: Digest, removed: Entry | undefined, added: Entry | undefined]

class CachedDigest {
  readonly digest: Digest
  readonly ready: Promise<Digest>
  /** The key ranges already read while building the hash tree. Used to avoid hashing a concurrent change twice. */
  scanned: ScannedRange[] = []
  waiting: Step[] = []
  building = true

  constructor(hash: Hash, build: (cached: CachedDigest) => Promise<Digest>) {
    this.digest = new Digest(hash)
    this.ready = build(this)
  }
}

/**
 * In-memory hash trees for anti-entropy, one per replicated path pattern. Each is built page by page on first use, then
 * updated from the change feed.
 */
export class RedisDigests {
  readonly #keyspace: Keyspace
  readonly #env: Env
  readonly #digests = new Map<string, CachedDigest>()

  constructor(keyspace: Keyspace, env: Env) {
    this.#keyspace = keyspace
    this.#env = env
  }

  /** Resolves to the tree of a key, once it is built. */
  async of(key: string): Promise<Digest> {
    for (let build = 1; ; build++) {
      let cached = this.#digests.get(key)
      if (cached === undefined) {
        cached = new CachedDigest(this.#env.hash, (made) => this.#build(key, made))
        this.#digests.set(key, cached)
        cached.ready.catch(() => this.#drop(key, cached!))
      }
      const digest = await cached.ready
      if (this.#digests.get(key) === cached || build === MAX_BUILDS) return digest
    }
  }

  /** Applies a commit to the hash trees. Call it in feed order. */
  follow(steps: readonly Step[], point: Point): void {
    const updates: Update[] = []
    for (const step of steps) this.#collectUpdates(step, updates)
    this.#reached(point)
    apply(updates)
  }

  #collectUpdates(step: Step, updates: Update[]): void {
    if (step.release) return
    for (const [key, cached] of this.#digests) {
      if (!matches(key, step.change.entry.path)) continue
      if (!step.collected) updates.push(...updatesOrBuffer(cached, step))
      // Rebuilds the digest, since scanned pages may or may not include this removal.
      else if (cached.building || cached.scanned.length > 0) this.#digests.delete(key)
      else updates.push([cached.digest, step.change.entry, undefined])
    }
  }

  /**
   * Tells the hash trees that the change feed has reached `point`. A finished tree then forgets which pages it has
   * read, once no change can arrive that those pages already contained.
   */
  #reached(point: Point): void {
    for (const cached of this.#digests.values()) {
      const passed = ({ seq, released }: ScannedRange) =>
        seq <= point.seq && released <= point.released
      if (!cached.building && cached.scanned.every(passed)) cached.scanned = []
    }
  }

  reset(): void {
    this.#digests.clear()
  }

  #drop(key: string, cached: CachedDigest): void {
    if (this.#digests.get(key) === cached) this.#digests.delete(key)
  }

  async #build(key: string, cached: CachedDigest): Promise<Digest> {
    const { from, to } = patternRange(key)
    for (let next = from; ;) {
      const { items, seq, released, last } = await this.#keyspace.page({ from: next, to })
      await new TimeSlice(this.#env).each(items, ([, value]) => {
        const { entry } = parseStored(value)
        if (matches(key, entry.path)) cached.digest.add(entry)
      })
      next = last ? to : afterKey(items.at(-1)![0])
      cached.scanned.push({ to: next, seq, released })
      const arrived = cached.waiting
      cached.waiting = []
      cached.building = !last
      // Applies changes within the scanned range; later pages already include the others.
      const due = arrived.filter(({ change }) => versionKey(change.entry.path) < next)
      apply(due.flatMap((step) => updatesOf(cached, step)))
      if (last) return cached.digest
    }
  }
}

function apply(updates: readonly Update[]): void {
  for (const [digest, removed, added] of updates) digest.replace(removed, added)
}

/** Returns a change's update of a hash tree. Buffers the change instead if the scan has not reached its path. */
function updatesOrBuffer(cached: CachedDigest, step: Step): Update[] {
  const read = cached.scanned.at(-1)?.to ?? ''
  if (!cached.building || versionKey(step.change.entry.path) < read) return updatesOf(cached, step)
  cached.waiting.push(step)
  return []
}

/** Returns a change's update of a hash tree; none if the tree's initial scan of the store already saw that change. */
function updatesOf({ digest, scanned }: CachedDigest, { change, old }: Step): Update[] {
  const key = versionKey(change.entry.path)
  const range = scanned.find(({ to }) => key < to)
  return range !== undefined && change.seq <= range.seq ? [] : [[digest, old, change.entry]]
}
