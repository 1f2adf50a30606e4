import { skerryError } from '../../core/errors.ts'

/** The most that a batch's patches may rewrite, as a multiple of the maximum entry size. */
const MAX_ENTRIES = 2

/** Limits of the merging patches of a batch, which the store applies in one turn: their work in members, and their number. */
const MAX_MERGED_MEMBERS = 25_000
const MAX_MERGES_OF_PATH = 200

/** Data before and after a patch. */
export interface Patched {
  readonly base: string
  readonly text: string
}

/**
 * Limits the data rewritten by a batch's patches. Each patch makes a full copy of its entry, which stays in memory
 * until the commit, so many small patches of a large entry are expensive.
 *
 * Patches are applied in advance, yielding between them. The commit only checks that each base is unchanged.
 */
export class Rewriting {
  readonly #limit: number
  /** The expected data at each path that the batch changes. */
  readonly #texts = new Map<string, string>()
  #expected = 0
  #written = 0
  #mergedMembers = 0
  /** The number of merging patches, by path. */
  readonly #merges = new Map<string, number>()

  /** @param maxDataCharacters the most that one entry may hold */
  constructor(maxDataCharacters: number) {
    this.#limit = MAX_ENTRIES * maxDataCharacters
  }

  /** Records the data of a set in the batch. */
  sets(path: string, text: string): void {
    this.#texts.set(path, text)
  }

  /**
   * Applies a patch in advance.
   * @param held returns the stored data, if it is available
   * @param apply throws if the patch is invalid
   * @returns undefined if the patch fails; the commit tries it again and reports the error
   * @throws SKERRY_BATCH_TOO_HEAVY
   */
  patches(
    path: string,
    held: () => string | undefined,
    apply: (base: string) => string,
  ): Patched | undefined {
    const base = this.#texts.get(path) ?? held()
    if (base === undefined) return undefined
    this.#expected += base.length
    assertWithin(this.#expected, this.#limit, 'characters')
    try {
      const text = apply(base)
      this.#texts.set(path, text)
      return { base, text }
    } catch {
      return undefined
    }
  }

  /**
   * Makes the function that counts the real work of one patch, and throws SKERRY_BATCH_TOO_HEAVY. Only its last call
   * counts, since a shared store decides again after a collision.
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
