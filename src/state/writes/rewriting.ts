import { skerryError } from '../../core/errors.ts'

/** Limit on the data rewritten by all patches of one batch, as a multiple of the maximum entry size. */
const MAX_ENTRIES = 2

/** Maximum number of fields that one batch may patch field by field, since that work blocks the event loop. */
const MAX_MERGED_MEMBERS = 25_000
const MAX_MERGES_OF_PATH = 200

/**
 * Limits the data rewritten by a batch's patches. Each patch makes a full copy of its entry, which stays in memory
 * until the commit, so many small patches of a large entry are expensive.
 *
 * Patches are applied before the commit, with pauses between them. The commit only checks that the patched entries have
 * not changed since.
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
   * Adds a patch's input size to the batch's cost, and returns the JSON text that the patch will be applied to.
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
   * Returns a callback that adds one patch's cost to the batch's total. The callback throws SKERRY_BATCH_TOO_HEAVY if a
   * limit is exceeded. Calling it again replaces that patch's cost, since a shared store may retry the patch after a
   * write conflict.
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
