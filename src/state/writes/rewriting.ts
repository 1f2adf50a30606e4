import { skerryError } from '../../core/errors.ts'

/** The most that a batch's patches may rewrite, as a multiple of the maximum entry size. */
const MAX_ENTRIES = 2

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
    this.#assert(this.#expected)
    try {
      const text = apply(base)
      this.#texts.set(path, text)
      return { base, text }
    } catch {
      return undefined
    }
  }

  /**
   * Counts the actual size of a patched entry, which concurrent writes may have changed.
   * @throws SKERRY_BATCH_TOO_HEAVY
   */
  writes(characters: number): void {
    this.#written += characters
    this.#assert(this.#written)
  }

  #assert(characters: number): void {
    if (characters > this.#limit) throw skerryError('BATCH_TOO_HEAVY', this.#limit)
  }
}
