import type { Entry } from '../../core/entry.ts'
import { withOriginalText } from './exact.ts'
import type { StateEntry } from '../../core/value.ts'
import { valueOf } from './filters.ts'
import type { Hooks } from '../hooks.ts'
import type { Rule, RuleMatcher } from './rule.ts'

/** Maps an entry changed by a read filter to the stored one. */
const stored = new WeakMap<Entry, Entry>()

/** Returns the stored entry behind the result of a read filter. */
export function storedEntry(entry: Entry): Entry {
  return stored.get(entry) ?? entry
}

/** Applies the `read` and `readList` filters for a pattern. */
export class ReadFilter {
  readonly #pattern: string
  readonly #read: RuleMatcher
  readonly #readList: RuleMatcher
  readonly #hooks: Hooks
  /** True with a `readList` filter, which can make an entry's visibility depend on other entries. */
  readonly comparesEntries: boolean

  constructor(pattern: string, reads: { read: RuleMatcher; readList: RuleMatcher }, hooks: Hooks) {
    this.#pattern = pattern
    this.#read = reads.read
    this.#readList = reads.readList
    this.#hooks = hooks
    this.comparesEntries = reads.readList.all.some(({ filter }) => filter.readList !== undefined)
  }

  /**
   * Applies `read`; undefined if it hides the entry.
   * @throws SKERRY_FILTER_REFUSED
   */
  one(entry: Entry): Entry | undefined {
    const rule = this.#read.of(entry.path)
    const { read } = rule?.filter ?? {}
    if (read === undefined) return entry
    const shown = this.#hooks.call('read', entry.path, () => read(entry.path, valueOf(entry)))
    return shown === undefined || shown === null ? undefined : this.#shown('read', entry, shown)
  }

  /**
   * Applies `read` and `readList`, keeping the order.
   * @throws SKERRY_FILTER_REFUSED
   */
  all(entries: readonly Entry[]): Entry[] {
    const read = entries.flatMap((entry) => this.one(entry) ?? [])
    if (!this.comparesEntries) return read
    const groups = new Map<Rule, Entry[]>()
    for (const entry of read) {
      const rule = this.#readList.of(entry.path)
      if (rule?.filter.readList === undefined) continue
      const group = groups.get(rule)
      if (group === undefined) groups.set(rule, [entry])
      else group.push(entry)
    }
    const kept = new Map<string, Entry>()
    for (const [rule, group] of groups) {
      for (const entry of this.#listed(rule, group)) kept.set(entry.path, entry)
    }
    return read.flatMap((entry) => {
      const rule = this.#readList.of(entry.path)
      return rule?.filter.readList === undefined ? entry : (kept.get(entry.path) ?? [])
    })
  }

  #listed({ filter }: Rule, group: readonly Entry[]): Entry[] {
    const shown = this.#hooks.call('readList', this.#pattern, () => {
      const listed = filter.readList!(this.#pattern, group.map(valueOf))
      if (!Array.isArray(listed)) throw new TypeError('it must return a list')
      return listed as StateEntry[]
    })
    const byPath = new Map(group.map((entry) => [entry.path, entry]))
    return shown.flatMap((value) => {
      const entry = byPath.get(value.path)
      return entry === undefined ? [] : this.#shown('readList', entry, value)
    })
  }

  #shown(kind: 'read' | 'readList', entry: Entry, { data }: { readonly data: unknown }): Entry {
    const text = this.#hooks.call(kind, entry.path, () => textOf(data))
    const restatement = withOriginalText(entry.data!, text)
    if (restatement === entry.data) return entry
    const changed = { ...entry, data: restatement }
    stored.set(changed, storedEntry(entry))
    return changed
  }
}

/** @throws TypeError if JSON can't express the value */
export function textOf(value: unknown): string {
  const text = JSON.stringify(value) as string | undefined
  if (text === undefined) throw new TypeError('what it returned is not JSON')
  return text
}
