import { skerryError } from '../../core/errors.ts'

/** Limit on the unique values that one revert frees, and on those that it claims, if it does both. */
const MAX_VALUES = 250_000

/** Maps a path to all paths that must be reverted together with it, sorted. Independent paths are absent. */
export type PathGroups = ReadonlyMap<string, readonly string[]>

/** Finds the paths between which a revert moves the values of unique fields. */
export class Handovers {
  readonly #freed: [value: string, path: string][] = []
  readonly #taken: [value: string, path: string][] = []
  readonly #unaffected = new Set<string>()

  /**
   * Adds a path with its unique values before and after the revert.
   * @param isAffected false for a path that an earlier revert has left. It changes only along with an affected one.
   * @throws SKERRY_REQUEST_INVALID if there are too many
   */
  add(
    path: string,
    before: readonly string[],
    after: readonly string[],
    isAffected: boolean,
  ): void {
    const [freed, taken] = [this.#freed, this.#taken]
    if (!isAffected && this.#unaffected.size < 2 * MAX_VALUES) this.#unaffected.add(path)
    for (const value of before)
      if (!after.includes(value) && freed.length <= MAX_VALUES) freed.push([value, path])
    for (const value of after)
      if (!before.includes(value) && taken.length <= MAX_VALUES) taken.push([value, path])
    if (freed.length > 0 && taken.length > 0 && Math.max(freed.length, taken.length) > MAX_VALUES) {
      const why = `the revert changes more than ${MAX_VALUES} unique values; revert shorter periods, the latest first`
      throw skerryError('REQUEST_INVALID', why)
    }
  }

  groups(): PathGroups {
    const groups = new Map<string, string[]>()
    const groupOf = (path: string) => groups.getOrInsertComputed(path, () => [path])
    // Both directions are needed, since duplicates from other nodes give a value several holders.
    for (const [side, otherSide] of [
      [this.#freed, this.#taken],
      [this.#taken, this.#freed],
    ] as const) {
      const partners = new Map(otherSide)
      for (const [value, path] of side) {
        const partner = partners.get(value)
        if (partner === undefined) continue
        const [small, large] = [groupOf(path), groupOf(partner)].sort((a, b) => a.length - b.length)
        if (small === large) continue
        for (const moved of small!) {
          large!.push(moved)
          groups.set(moved, large!)
        }
      }
    }
    for (const group of new Set(groups.values())) {
      group.sort()
      if (group.every((path) => this.#unaffected.has(path)))
        for (const path of group) groups.delete(path)
    }
    return groups
  }
}
