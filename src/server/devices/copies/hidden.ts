import type { Entry } from '../../../core/entry.ts'
import { NS_PER_MS } from '../../../core/env.ts'
import {
  dropAdditionsAfter,
  isObject,
  isSame,
  recoveredIn,
  valuesOf,
  versionIn,
} from '../../../core/merge/merge.ts'
import type { Copy } from '../../../core/protocol/recovery-parser.ts'
import { listHiddenFrom, omitHidden } from '../../../state/rules/hidden-fields.ts'
import { restoreOmitted } from '../../../state/writes/hidden-values.ts'
import type { Fork } from '../../../store/epochs/ancestry.ts'
import type { Principal } from '../../access/access.ts'
import type { Lack } from './comparison.ts'

const OTHER_VALUES =
  "the node's entry is from a copy without hidden fields, and this one has other values of them"

/** A device's copy at a path where permissions hide fields. Its write keeps the node's values of those that it lacks. */
export class PartialCopy {
  /** The data of the copy with those values. */
  readonly completed: Copy['data']
  /** True if the lost version may have had other hidden values than the node's. */
  readonly isIncomplete: boolean
  /** True if the copy has a field that is hidden from its user. Comparing it would test a guess. */
  readonly hasGuess: boolean
  readonly #stamp: bigint
  readonly #entry: Entry | undefined
  readonly #values: ReadonlyMap<string, string>
  readonly #hiddenByAny: readonly string[]
  /** Those of them that the copy's user may read. */
  readonly #seen: readonly string[]
  readonly #former: string | undefined

  /** Returns undefined if no permission hides a field of the copy. */
  static of(
    copy: Copy,
    entry: Entry | undefined,
    user: Principal,
    hiddenByAny: readonly string[] = [],
  ) {
    const { data } = copy
    const mayHaveFields = data === undefined || isObject(data)
    return mayHaveFields && hiddenByAny.length > 0
      ? new PartialCopy(copy, entry, user, hiddenByAny)
      : undefined
  }

  constructor(
    copy: Copy,
    entry: Entry | undefined,
    user: Principal,
    hiddenByAny: readonly string[],
  ) {
    const { stamp } = copy
    const data = copy.data ?? '{}'
    const stored = entry?.data ?? undefined
    const former = entry && dropAdditionsAfter(entry, stamp)
    const hidden = listHiddenFrom(user, entry ?? copy)
    this.#stamp = stamp
    this.#entry = entry
    this.#values = valuesOf(data)
    this.#hiddenByAny = hiddenByAny
    this.#former = former
    const completed = restoreOmitted({ stored, shown: stored, written: data, former }, hiddenByAny)
    this.#seen = hiddenByAny.filter((name) => !hidden.includes(name))
    this.completed = copy.data && completed
    this.isIncomplete = completed !== data || hidden.some((name) => !this.#values.has(name))
    this.hasGuess = valuesOf(omitHidden(data, hidden)).size < this.#values.size
  }

  /** Removes the fields whose values the write takes from the node. */
  omitKept(json: string): string {
    return omitHidden(
      json,
      this.#hiddenByAny.filter((name) => !this.#values.has(name)),
    )
  }

  /** Leaves out the late additions to kept values, which have them already. */
  withoutKeptAmounts(lack: Lack): Lack {
    const amounts = lack.amounts && this.omitKept(lack.amounts)
    return { ...lack, amounts: amounts === '{}' ? undefined : amounts }
  }

  /** Returns a conflict if a later copy has replaced this one, but without the hidden values that only this one has. */
  findLostValue(fork: Fork): Lack | undefined {
    return this.#hasLostValue(fork) ? { conflict: OTHER_VALUES, overwrite: 'keep' } : undefined
  }

  #hasLostValue({ lastWriteMs }: Fork): boolean {
    const former = this.#former
    if (!former || !isObject(former) || this.#stamp / NS_PER_MS <= lastWriteMs) return false
    if (recoveredIn(versionIn(this.#entry!).whole)?.form !== 'refiltered') return false
    const own = valuesOf(former)
    return this.#seen.some((name) => {
      // A device first offers its copies without their data.
      if (this.completed === undefined) return true
      const value = this.#values.get(name)
      return value !== undefined && !isSame(own.get(name), value, value)
    })
  }
}
