import { CLIENT_ORIGIN } from '../../core/author.ts'
import { type Entry, type Hash, timestampOf } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { lastWriteIn } from '../../core/merge/merge.ts'
import { findHidingScopes, type Reader } from '../rules/hidden-fields.ts'
import { storedHashes } from '../rules/read-filter.ts'

/** Maximum number of cached hashes of writer ids (origins). */
const MAX_ORIGINS = 1024

/** The precondition of a write, checked atomically against the visible entry. `*` matches any version. */
export interface Condition {
  /** Allows the write only if the entry exists and has one of the given version ids. */
  readonly ifMatch?: string | readonly string[]
  /** The entry must have none of these versions; with `*`, it must not exist. */
  readonly ifNoneMatch?: string | readonly string[]
}

/** Computes version ids from a timestamp and a hash of the writer. All nodes get the same id for a version. */
export class Versions {
  readonly #hash: Hash
  #digests = new Map<string, string>()

  constructor(hash: Hash) {
    this.#hash = hash
  }

  /**
   * Returns the entry's version id, of 24 hex digits.
   * @param by the caller who gets the id. Under `hide`, it depends only on the timestamp: the origin of a merged entry
   * is a checksum of its additions, by which that caller could test guesses.
   */
  of(entry: Entry, by?: Reader): string {
    const hidden = findHidingScopes(by, entry.path)?.map(({ options }) => options.hide)
    const digest = this.#digest(hidden ? { origin: JSON.stringify(hidden), data: null } : entry)
    return timestampOf(entry).toString(16).padStart(16, '0') + digest
  }

  /** Returns the id of the node or client that last wrote the entry. A client's id is secret, so it is hashed. */
  writerOf(entry: Entry): string {
    return this.shownOrigin(lastWriteIn(entry).author.origin)
  }

  /** Returns a writer's id in a form safe to show to readers. Client ids are secret, so they are hashed. */
  shownOrigin(origin: string): string {
    if (!origin.startsWith(CLIENT_ORIGIN)) return origin
    return CLIENT_ORIGIN + this.#digest({ origin, data: null })
  }

  /**
   * Checks a write's `ifMatch` and `ifNoneMatch` conditions.
   * @param stored the entry that readers see at the path
   * @throws SKERRY_PRECONDITION_FAILED
   */
  assert(
    path: string,
    stored: Entry | undefined,
    request: Condition & { readonly by?: Reader | undefined },
  ): void {
    const { ifMatch, ifNoneMatch, by } = request
    const fits = ifMatch === undefined || this.names(ifMatch, stored, by)
    if (fits && (ifNoneMatch === undefined || !this.names(ifNoneMatch, stored, by))) return
    throw skerryError('PRECONDITION_FAILED', path, stored && this.of(stored, by))
  }

  /** True if the stored entry has one of the given version ids. The id `*` matches any existing entry. */
  names(versions: string | readonly string[], stored: Entry | undefined, by?: Reader): boolean {
    if (stored === undefined) return false
    if (versions === '*') return true
    const version = this.of(stored, by)
    // A client knows only the timestamp of an entry, with which its id begins.
    return [versions].flat().some((named) => named === version || named === version.slice(0, 16))
  }

  #digest(entry: Pick<Entry, 'origin' | 'data'>): string {
    const { origin, data } = entry
    // Hash the data too: a pivot peer has no origin, and may use a timestamp twice.
    if (origin === '') return (storedHashes.get(entry) ?? this.#hash(data ?? '')).slice(0, 8)
    let digest = this.#digests.get(origin)
    if (digest === undefined) {
      if (this.#digests.size === MAX_ORIGINS) this.#digests = new Map()
      this.#digests.set(origin, (digest = this.#hash(origin).slice(0, 8)))
    }
    return digest
  }
}

export function isUnconditional({ ifMatch, ifNoneMatch }: Condition): boolean {
  return ifMatch === undefined && ifNoneMatch === undefined
}
