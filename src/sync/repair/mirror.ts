import { pack, unpack } from '../../core/codec.ts'
import { type Entry, stampOf } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import type { HashedEntry, Write } from '../../store/store.ts'
import type { CountedEntries } from '../peers/stranded.ts'
import { isPeerEpoch } from '../protocol/epochs.ts'
import { AFTER_LOSS, type Entries, type Resume } from '../protocol/messages.ts'
import type { Peering } from '../protocol/peering.ts'

/** The most paths of surplus entries that are remembered for a key. Once the leader has these, a repair finds the next. */
const MAX_REMEMBERED = 10_000

/** The start of the name of each mirrored key's note. */
const NOTES = 'mirror/'

/** The entries under one key that the leader lacks, and that stay. */
interface Surplus {
  count: number
  readonly paths: Set<string>
}

/** What the running repair of a key has found so far. */
interface Comparison extends Surplus {
  readonly key: string
  /** The paths that the stream has brought meanwhile. An answer that the leader lacks one of them is out of date. */
  readonly streamed: Set<string>
  /** True if the leader can't vouch for what it lacks: it is of an older release, or has lost data. */
  isInconclusive: boolean
}

/**
 * Keeps pulled keys a mirror of the leader's: deletes the entries that a repair finds only here. That is how a delete
 * arrives whose tombstone is gone, and how a node follows a leader that was restored.
 *
 * A leader that has lost all its data must not empty every node. So a key is mirrored only from a moment on
 * at which there is nothing to delete. A note holds the leader's epoch of that time. A restore begins a new epoch too, but
 * leaves the leader its memory of this node, which an emptied leader lacks. A leader whose disk has lost writes
 * remembers this node too, so it says in its handshake that it was not restored.
 */
export class Mirror {
  /** The pulled keys that have to be compared before this node is in step, though their stream resumes. */
  readonly due = new Set<string>()
  readonly #link: Peering
  readonly #mirrored = new Set<string>()
  readonly #surplus = new Map<string, Surplus>()
  #comparison: Comparison | undefined

  constructor(link: Peering) {
    this.#link = link
  }

  /** The entries that stay although the leader lacks them; undefined if there are none. */
  get surplus(): CountedEntries | undefined {
    const all = [...this.#surplus.values()]
    const [path] = all[0]?.paths ?? []
    return path === undefined
      ? undefined
      : { count: all.reduce((sum, { count }) => sum + count, 0), path }
  }

  /** Decides which keys are mirrored. Call it before the stream starts, which makes the leader remember this node. */
  begin({ seen }: Resume): Promise<void> | undefined {
    const { sharing, peer } = this.#link
    if (!sharing.followsAny) return undefined
    return this.#begin(seen !== undefined && !peer.features?.includes(AFTER_LOSS))
  }

  async #begin(mayBeRestored: boolean): Promise<void> {
    const { store, peer, sharing } = this.#link
    const epochs = new Map<string, string>()
    for (const { value } of await store.notes(NOTES)) {
      const [key, epoch] = unpack(value) as [string, string]
      if (mayBeRestored || isPeerEpoch(peer, epoch)) epochs.set(key, epoch)
      // Also end the mirror of a key that this link does not carry: at the next link, the leader remembers this node.
      else if (sharing.follows(key)) await this.#save(key, false)
    }
    for (const key of sharing.taken.filter((each) => sharing.follows(each))) {
      const isMirrored = epochs.has(key) || (await this.#isEmpty(key))
      if (isMirrored && epochs.get(key) !== peer.epoch) await this.#save(key, true)
      ;(isMirrored ? this.#mirrored : this.due).add(key)
    }
  }

  /** True if this node is known to have no entry under the key. A store on Redis leaves that to the repair. */
  async #isEmpty(key: string): Promise<boolean> {
    const { pages } = this.#link.store
    for await (const entries of pages?.stream(key) ?? []) if (entries.length > 0) return false
    return pages !== undefined
  }

  /** Runs a repair of a whole key or of a part, and takes note of what it has found of a pulled one. */
  async during(key: string, isWhole: boolean, repair: () => Promise<void>): Promise<void> {
    if (!this.#link.sharing.follows(key)) return repair()
    const found = {
      key,
      count: 0,
      paths: new Set<string>(),
      streamed: new Set<string>(),
      isInconclusive: false,
    }
    this.#comparison = found
    await repair()
    const isMirrored = !found.isInconclusive && found.count === 0
    const wasMirrored = this.#mirrored.has(key)
    if (isMirrored !== wasMirrored && (isWhole || wasMirrored)) await this.#save(key, isMirrored)
    this.#comparison = undefined
    if (!isWhole) return
    this.#surplus.delete(key)
    this.due.delete(key)
    if (found.count === 0) return
    this.#surplus.set(key, found)
    this.#forget([...found.streamed])
  }

  /** Deletes or counts those of a repair's local entries that the leader lacks. What it may have lost is only counted. */
  async compared(local: readonly HashedEntry[], { lacking, wanted }: Entries): Promise<void> {
    const found = this.#comparison!
    if (lacking === undefined) found.isInconclusive = true
    const hashes = new Set(lacking ?? wanted)
    const surplus = local
      .filter(
        ({ hash, entry }) =>
          hashes.has(hash) && entry.data !== null && !found.streamed.has(entry.path),
      )
      .map(({ entry }) => entry)
    if (lacking !== undefined && this.#mirrored.has(found.key)) {
      // One write each, since all of them together may be too large for one atomic step.
      await Promise.all(surplus.map((entry) => this.#link.store.write([removalOf(entry)])))
      return
    }
    found.count += surplus.length
    for (const { path } of surplus) if (found.paths.size < MAX_REMEMBERED) found.paths.add(path)
  }

  /** Takes note of entries that the leader's stream brings. Returns true if that makes a key {@link due}. */
  streamed(entries: readonly Entry[]): boolean {
    const found = this.#comparison
    if (found === undefined && this.#surplus.size === 0) return false
    const paths = entries.map(({ path }) => path)
    for (const path of paths) if (found && matches(found.key, path)) found.streamed.add(path)
    return this.#forget(paths)
  }

  #forget(arrived: readonly string[]): boolean {
    const before = this.due.size
    for (const [key, surplus] of this.#surplus) {
      for (const path of arrived) if (surplus.paths.delete(path)) surplus.count--
      if (surplus.paths.size > 0) continue
      this.#surplus.delete(key)
      this.due.add(key)
    }
    return this.due.size > before
  }

  async #save(key: string, isMirrored: boolean): Promise<void> {
    const { store, peer } = this.#link
    await store.saveNotes([
      { name: this.#noteName(key), ...(isMirrored && { value: pack([key, peer.epoch]) }) },
    ])
    if (isMirrored) this.#mirrored.add(key)
    else this.#mirrored.delete(key)
  }

  #noteName(key: string): string {
    return `${NOTES}${this.#link.env.hash(key).slice(0, 32)}`
  }
}

/** Deletes exactly this version. The tombstone takes its time, so that any later write of the leader wins. */
function removalOf(version: Entry): Write {
  const isThere = (held: Entry | undefined) =>
    held !== undefined && stampOf(held) === stampOf(version)
  return {
    path: version.path,
    inferred: true,
    decide: (held) => (isThere(held) ? null : undefined),
  }
}
