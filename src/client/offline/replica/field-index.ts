import { matches } from '../../../core/path.ts'
import { fieldsOf, keysAt } from '../../../core/query/fields.ts'
import { type Key, rankOf } from '../../../core/query/key.ts'
import type { Version } from './version.ts'

/** The most values of each type that stand for all in the hints of a query. */
const EXAMPLES = 20

/** The paths of a glob's entries on a device, by the value of one member. */
export class FieldIndex {
  readonly #glob: string
  readonly #member: string
  /** One map for each type of value, so that examples of a rare type are found without a scan. */
  readonly #paths: Map<Key, Set<string>>[] = []

  constructor(glob: string, member: string, versions: readonly Version[]) {
    this.#glob = glob
    this.#member = member
    for (const version of versions) this.#change(version, 'add')
  }

  replace(path: string, before: Version | undefined, after: Version | undefined): void {
    if (!matches(this.#glob, path)) return
    this.#change(before, 'delete')
    this.#change(after, 'add')
  }

  /** Counts the entries that have one of these values. `paths` lists them. */
  lookUp(keys: readonly Key[]): { size: number; paths(): string[] } {
    const sets = [...new Set(keys)].flatMap((key) => this.#paths[rankOf(key)]?.get(key) ?? [])
    return {
      size: sets.reduce((sum, { size }) => sum + size, 0),
      paths: () => [...new Set(sets.flatMap((paths) => [...paths]))],
    }
  }

  /** Lists some values of each type that the member has. */
  examples(): Key[] {
    return this.#paths.flatMap((byKey) => {
      const keys: Key[] = []
      for (const key of byKey.keys()) if (keys.push(key) === EXAMPLES) break
      return keys
    })
  }

  #change(version: Version | undefined, how: 'add' | 'delete'): void {
    if (!version?.data) return
    for (const key of keysAt(fieldsOf(version), this.#member)) {
      const byKey = (this.#paths[rankOf(key)] ??= new Map())
      const paths = byKey.get(key) ?? new Set<string>()
      paths[how](version.path)
      if (paths.size === 0) byKey.delete(key)
      else byKey.set(key, paths)
    }
  }
}
