import { NS_PER_MS } from '../../core/env.ts'
import { isGlob, matches } from '../../core/path.ts'
import type { HistoryPolicy, HistoryRules } from '../../store/history/policy.ts'
import type { Filters } from './filters.ts'
import { bySpecificity, rulesOf, RuleMatcher } from './rule.ts'

/** The number of earlier versions to keep, by path or glob; `**` for everything. */
export type HistoryCounts = Readonly<Record<string, number>>

interface Count {
  readonly pattern: string
  readonly versions: number
}

/** Decides how many old versions of a path to keep, from options and filters. The most specific pattern wins. */
export class HistoryRetention implements HistoryPolicy {
  readonly #byPath = new Map<string, number>()
  readonly #globs: readonly Count[]
  readonly #limits: RuleMatcher
  readonly #ttls: RuleMatcher
  readonly keepsSome: boolean
  readonly rules: HistoryRules

  /**
   * @throws SKERRY_OPTION_INVALID if a filter is invalid
   * @throws SKERRY_OPTION_INVALID if one of the per-path rules in `filters` is invalid
   */
  constructor(history: HistoryCounts, filters: Filters) {
    const counts = Object.entries(history).map(([pattern, versions]) => ({ pattern, versions }))
    counts.sort((a, b) => bySpecificity(a.pattern, b.pattern))
    for (const { pattern, versions } of counts) {
      if (!isGlob(pattern)) this.#byPath.set(pattern, versions)
    }
    this.#globs = counts.filter(({ pattern }) => isGlob(pattern))
    this.keepsSome = counts.some(({ versions }) => versions > 0)
    this.rules = [...counts.filter(({ pattern }) => !isGlob(pattern)), ...this.#globs].map(
      ({ pattern, versions }) => [pattern, versions > 0],
    )
    const rules = rulesOf(filters)
    this.#limits = new RuleMatcher('limit', rules)
    this.#ttls = new RuleMatcher('ttlMs', rules)
  }

  versions(path: string): number {
    const own = this.#byPath.get(path)
    if (own !== undefined) return own
    return this.#globs.find(({ pattern }) => matches(pattern, path))?.versions ?? 0
  }

  maxAgeNs(path: string): bigint | undefined {
    const ttl = this.#ttls.of(path)?.filter.ttlMs ?? Infinity
    const age = this.#limits.of(path)?.filter.limit?.maxAgeMs ?? Infinity
    const shorter = Math.min(ttl, age)
    return shorter === Infinity ? undefined : BigInt(shorter) * NS_PER_MS
  }

  expires(path: string): boolean {
    return this.#ttls.of(path) !== undefined || this.#limits.of(path) !== undefined
  }
}
