import { skerryError } from '../../core/errors.ts'
import { LONG_CHARACTERS } from '../../store/store-engine.ts'

/** The data that the patches of one batch may rewrite in total, as a multiple of the maximum size of an entry. */
const MAX_ENTRIES = 2

/** The most JSON fields that the patches of one write batch may merge in total. Merging blocks the event loop. */
const MAX_MERGED_MEMBERS = 25_000
const MAX_MERGES_OF_PATH = 200

/**
 * Limits how much data the patches of one batch may rewrite. Each patch makes a copy of its whole entry, which stays in
 * memory until the commit. Many small patches of a large entry are therefore expensive.
 */
export class Rewriting {
  /** The number of entries matched so far by this write batch's glob deletes. Used to enforce a limit. */
  listedDeletes = 0
  /** True for a large batch. All its write filters run before the commit, even for short writes. */
  readonly isLong: boolean
  readonly #limit: number
  /** The JSON data that each path is expected to hold after the batch's writes so far. */
  readonly #texts = new Map<string, string>()
  #expected = 0
  #written = 0
  #mergedMembers = 0
  /** For each path, the number of patches in this write batch that use field-by-field merging. */
  readonly #merges = new Map<string, number>()

  constructor(maxDataCharacters: number, characters: number) {
    this.isLong = characters >= LONG_CHARACTERS
    this.#limit = MAX_ENTRIES * maxDataCharacters
  }

  /** Remembers that the batch writes `text` to `path`, so that later patches in the batch apply to that text. */
  sets(path: string, text: string): void {
    this.#texts.set(path, text)
  }

  /**
   * Returns the JSON text at `path` before a patch is applied. Its length counts towards the batch's size limit.
   * @param held returns the path's stored data; called if no earlier write in the batch has set the path
   * @throws SKERRY_BATCH_TOO_HEAVY
   */
  baseOf(path: string, held: () => string | undefined): string | undefined {
    const base = this.#texts.get(path) ?? held()
    this.#expected += base?.length ?? 0
    assertWithin(this.#expected, this.#limit, 'characters')
    return base
  }

  /**
   * Returns a callback that adds one patch's cost to the batch's total, and throws SKERRY_BATCH_TOO_HEAVY beyond a
   * limit. A second call replaces the cost of the first, since a patch may be retried.
   */
  counter(path: string): (characters: number, members: number) => void {
    let last = { characters: 0, members: 0 }
    return (characters, members) => {
      const merges = (this.#merges.get(path) ?? 0) + Math.sign(members) - Math.sign(last.members)
      this.#merges.set(path, merges)
      this.#written += characters - last.characters
      this.#mergedMembers += members - last.members
      last = { characters, members }
      assertWithin(this.#written, this.#limit, 'characters')
      assertWithin(this.#mergedMembers, MAX_MERGED_MEMBERS, 'members')
      assertWithin(merges, MAX_MERGES_OF_PATH, 'versions of one entry')
    }
  }
}

function assertWithin(count: number, limit: number, what: string): void {
  if (count > limit) throw skerryError('BATCH_TOO_HEAVY', limit, what)
}
