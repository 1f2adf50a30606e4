import { skerryError } from '../../core/errors.ts'

/** The most that a batch's patches may rewrite, as a multiple of the maximum entry size. */
const MAX_ENTRIES = 2

/** Limits on a batch's field-by-field patches, which can't yield: fields in total and, below, patches per path. */
const MAX_MERGED_MEMBERS = 25_000
const MAX_MERGES_OF_PATH = 200

/**
 * Limits the data rewritten by a batch's patches. Each patch makes a full copy of its entry, which stays in memory
 * until the commit, so many small patches of a large entry are expensive.
 *
 * Patches are applied in advance, yielding between them. The commit only checks that each base is unchanged.
 */
export class Rewriting {
  /** The number of entries that the batch's glob deletes have matched so far; `Planner` enforces the limit. */
  listedDeletes = 0
  readonly #limit: number
  /** The expected data at each path that the batch changes. */
  readonly #texts = new Map<string, string>()
  #expected = 0
  #written = 0
  #mergedMembers = 0
  /** The number of the batch's patches that merge field by field, by path. */
  readonly #merges = new Map<string, number>()

  /** @param maxDataCharacters the most that one entry may hold */
  constructor(maxDataCharacters: number) {
    this.#limit = MAX_ENTRIES * maxDataCharacters
  }

  /** Records the data that a write of the batch leaves at its path. */
  sets(path: string, text: string): void {
    this.#texts.set(path, text)
  }

  /**
   * Counts a patch, and returns the data that it will find.
   * @param held returns the stored data, if it is available
   * @throws SKERRY_BATCH_TOO_HEAVY
   */
  baseOf(path: string, held: () => string | undefined): string | undefined {
    const base = this.#texts.get(path) ?? held()
    this.#expected += base?.length ?? 0
    assertWithin(this.#expected, this.#limit, 'characters')
    return base
  }

  /**
   * Makes a callback that charges one patch's cost to the batch, and throws SKERRY_BATCH_TOO_HEAVY above the limits.
   * Each call replaces the previous charge, since a shared store may retry the patch after a write conflict.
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
