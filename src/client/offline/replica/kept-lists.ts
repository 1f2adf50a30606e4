import { isGlob, pathFault, sharedKeys } from '../../../core/path.ts'
import { assertField } from '../../../core/query/query.ts'
import { testsSet } from '../../../core/query/sets.ts'
import { patternOf, targetOf } from '../../../core/query/target.ts'
import type { ClientError } from '../../error.ts'
import { deviceError } from '../device-error.ts'
import type { KeptTarget, NamedLists } from '../storage/schema.ts'
import { type IndexedField, MAX_INDEXES } from './indexer.ts'
import { refuse, Selector } from './selector.ts'
import { areCovered, type EntryTable } from './table.ts'
import type { Version } from './version.ts'

const MAX_NAMED_LISTS = 100
const MAX_NAME_CHARACTERS = 1024

/** The lists of one name, or of the option `keep`, under the current permissions. */
export interface KeptGroup {
  /** Undefined for the option. */
  readonly name: string | undefined
  /** One selector for each readable part of a list. */
  readonly selectors: readonly Selector[]
  readonly indexes: readonly IndexedField[]
  /** The reason why a list is left out. */
  readonly error: ClientError | undefined
}

/** The lists of the option `keep` and of `sync.keep`, as far as the token may read them. */
export class KeptLists {
  /** The paths and globs of all lists, whatever the token may read. */
  globs: readonly string[] = []
  readonly #option: readonly KeptTarget[]
  readonly #table: EntryTable
  #named: NamedLists | undefined
  #known: { rights: readonly string[]; groups: KeptGroup[]; selectors: Selector[] } | undefined

  constructor(option: readonly KeptTarget[], table: EntryTable) {
    this.#option = option
    this.#table = table
    this.setNamed(undefined)
  }

  setNamed(named: NamedLists | undefined): void {
    this.#named = named
    this.#known = undefined
    this.globs = this.#allWith(named).map(({ target }) => patternOf(target))
  }

  hasNamed(named: NamedLists | undefined): boolean {
    return JSON.stringify(named) === JSON.stringify(this.#named)
  }

  /**
   * Returns the named lists with those of one name replaced, or removed if `lists` is undefined.
   * @throws SKERRY_CLIENT_OPTION_INVALID
   */
  edited(before: NamedLists, name: string, lists: readonly KeptTarget[] | undefined): NamedLists {
    if (typeof name !== 'string' || name === '' || name.length > MAX_NAME_CHARACTERS)
      refuse('name', name, `use a text of 1 to ${MAX_NAME_CHARACTERS} characters`)
    if (lists === undefined) return before.filter(([each]) => each !== name)
    for (const list of lists) {
      const fault = pathFault(patternOf(list.target).replaceAll('*', 'x'))
      if (fault !== undefined) refuse('keep', list, fault)
      this.#selectorOf(list)
    }
    const named = [...new Map(before).set(name, lists)]
    if (named.reduce((sum, [, { length }]) => sum + (length || 1), 0) > MAX_NAMED_LISTS)
      refuse('keep', lists, `keep at most ${MAX_NAMED_LISTS} lists by name; release some`)
    assertFewIndexes(this.#allWith(named))
    return named
  }

  #allWith(named: NamedLists = []): KeptTarget[] {
    return [...this.#option, ...named.flatMap(([, lists]) => lists)]
  }

  /** @throws SKERRY_CLIENT_OPTION_INVALID */
  #selectorOf({ target, index }: KeptTarget): Selector {
    const selector = new Selector(target, this.#table)
    // Tabs of 0.5.0 must be able to read the record that the list is complete.
    if (testsSet(selector.options.where))
      refuse('keep', target, "it takes no ':keys'; name one key, as { 'tags.urgent': true }")
    for (const field of index) assertField('index', field ?? null, refuse)
    return selector
  }

  #groupOf(name: string | undefined, lists: readonly KeptTarget[]): KeptGroup {
    const targets: string[] = []
    const valid: KeptTarget[] = []
    let error: ClientError | undefined
    for (const list of lists) {
      try {
        const { where, readable } = this.#selectorOf(list).options
        assertFewIndexes([...valid, list])
        valid.push(list)
        const glob = patternOf(list.target)
        const target = readable === undefined ? list.target : targetOf(glob, { where })
        const parts = sharedKeys([glob], this.#table.rights)
        // Only a glob can have conditions.
        const withOptions = (part: string) =>
          isGlob(part) ? part + target.slice(glob.length) : part
        if (parts.length > 0 || readable) targets.push(...parts.map(withOptions))
        // A list of the option goes to the node, whose refusal fails `caughtUp`.
        else if (name === undefined) targets.push(target)
        else error = deviceError('KEEP_FORBIDDEN', glob)
      } catch (mistake) {
        error = mistake as ClientError
      }
    }
    const selectors = targets.map((target) => new Selector(target, this.#table))
    return { name, selectors, indexes: indexesOf(valid), error }
  }

  get #current() {
    const { rights } = this.#table
    if (this.#known?.rights === rights) return this.#known
    const named = this.#named?.map(([name, lists]) => this.#groupOf(name, lists)) ?? []
    const groups = [this.#groupOf(undefined, this.#option), ...named]
    const all = groups.flatMap(({ selectors }) => selectors)
    const selectors = [...new Map(all.map((each) => [each.target, each])).values()]
    return (this.#known = { rights, groups, selectors })
  }

  /** The group of the option, and then one for each name. */
  get groups(): readonly KeptGroup[] {
    return this.#current.groups
  }

  /** The distinct selectors of all groups. */
  get selectors(): readonly Selector[] {
    return this.#current.selectors
  }

  /** The mistake in a list of the option. */
  get failure(): ClientError | undefined {
    return this.groups[0]!.error
  }

  /** True if the app has the option, or the user has ever kept a list by name. */
  get isUsed(): boolean {
    return this.#option.length > 0 || this.#named !== undefined
  }

  get targets(): string[] {
    return this.selectors.map(({ target }) => target)
  }

  /** The lists that the token may read. */
  get readable(): Selector[] {
    return this.selectors.filter(({ globs }) => areCovered(globs, this.#table.rights))
  }

  /** True if the lists include all that a read may find. */
  cover({ globs, conditions }: Selector): boolean {
    const wider = this.readable.filter((list) =>
      list.conditions.every((one) => conditions.includes(one)),
    )
    return (
      globs.length > 0 &&
      areCovered(
        globs,
        wider.flatMap((list) => list.globs),
      )
    )
  }

  accept(version: Version): boolean {
    return this.selectors.some((list) =>
      list.conditions.length === 0 ? list.matches(version.path) : list.accepts(version),
    )
  }

  /** True if the version belongs to a list with conditions, which it may leave without being deleted. */
  acceptConditionally(version: Version | undefined): boolean {
    return this.selectors.some(
      (list) => version && list.conditions.length > 0 && list.accepts(version),
    )
  }
}

function indexesOf(lists: readonly KeptTarget[]): IndexedField[] {
  return lists.flatMap(({ target, index }) =>
    index.map((field) => ({ glob: patternOf(target), field })),
  )
}

function assertFewIndexes(lists: readonly KeptTarget[]): void {
  if (new Set(indexesOf(lists).map((each) => JSON.stringify(each))).size > MAX_INDEXES)
    refuse('index', lists, `declare at most ${MAX_INDEXES}; lists of the same glob share theirs`)
}
