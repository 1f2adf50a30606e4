import { skerryError } from '../../core/errors.ts'

/** Limit on the data rewritten by all patches of one batch, as a multiple of the maximum entry size. */
const MAX_ENTRIES = 2

/** Maximum number of fields that one batch may patch field by field, since that work blocks the event loop. */
const MAX_MERGED_MEMBERS = 25_000
const MAX_MERGES_OF_PATH = 200

/**
 * Limits how much data the patches in one write batch may rewrite. Each patch copies its whole entry, and the copy
 * stays in memory until the commit. Many small patches of a large entry are therefore expensive.
 *
 * The patches are applied ahead of the commit, yielding to the event loop in between. The commit then only checks that
 * the entries have not changed meanwhile.
 */
export class Rewriting {
  /** The number of entries matched so far by glob deletes in this batch of writes. `Planner` limits this number. */
  listedDeletes = 0
  readonly #limit: number
  /** The JSON data that each path is expected to hold after the batch's writes so far. */
  readonly #texts = new Map<string, string>()
  #expected = 0
  #written = 0
  #mergedMembers = 0
  /** For each path, the number of patches in this write batch that use field-by-field merging. */
  readonly #merges = new Map<string, number>()

  /** Sets a batch's limit on rewritten data from `maxDataCharacters`, the size limit of one entry. */
  constructor(maxDataCharacters: number) {
    this.#limit = MAX_ENTRIES * maxDataCharacters
  }

  /** Remembers the JSON text that a write in a batch sets at `path`, as the base for the batch's later patches. */
  sets(path: string, text: string): void {
    this.#texts.set(path, text)
  }

  /**
   * Returns the JSON text that a patch of `path` will apply to, and adds the text's length to the batch's cost.
   * @param held returns the path's stored data, if available
   * @throws SKERRY_BATCH_TOO_HEAVY
   */
  baseOf(path: string, held: () => string | undefined): string | undefined {
    const base = this.#texts.get(path) ?? held()
    this.#expected += base?.length ?? 0
    assertWithin(this.#expected, this.#limit, 'characters')
    return base
  }

  /**
   * Returns a callback that records one patch's cost in the total of its write batch. The callback throws
   * SKERRY_BATCH_TOO_HEAVY if the total exceeds a limit. A repeated call replaces the earlier cost, because a patch may
   * be retried after a write conflict.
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
