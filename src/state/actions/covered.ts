import { NS_PER_MS } from '../../core/env.ts'
import type { Entry } from '../../core/entry.ts'
import { fieldsIn, joinFields } from '../../core/json.ts'
import { findCoveredFields, isObject, keyOf } from '../../core/merge/merge.ts'
import type { DeviceCall, EntryStore } from '../../store/entry-store.ts'
import type { Attempt } from '../transactions/transactions.ts'
import { isAddition } from '../writes/once.ts'
import type { WriteRequest } from '../writes/writing.ts'

export interface Uncovered {
  readonly effects: readonly WriteRequest[]
  /** True if an amount has been left out. */
  readonly isPartly: boolean
}

/**
 * Leaves out the amounts of a late call that a counter reset has covered since, as it would a plain addition's. An
 * addition to an entry that the function has read stays, since the function has decided by the present value.
 * @param call its `stamp` is the time after which a reset covers the call
 */
export async function omitCovered(
  effects: readonly WriteRequest[],
  call: DeviceCall,
  attempt: Attempt,
  store: EntryStore,
): Promise<Uncovered> {
  const assigned = new Set(effects.filter((each) => !isAddition(each)).map(({ path }) => path))
  const kept: WriteRequest[] = []
  let isPartly = false
  for (const effect of effects) {
    const { path } = effect
    if (!isAddition(effect) || assigned.has(path) || attempt.hasRead(path)) {
      kept.push(effect)
      continue
    }
    // A reset that a fast clock has dated in the future may really be older than the call.
    const findCovered = (entry: Entry | undefined) =>
      entry ? findCoveredFields(entry, effect.data, call, store.time() + NS_PER_MS) : []
    attempt.trackChanges(
      path,
      ({ before, after }) => findCovered(before).join() !== findCovered(after).join(),
    )
    const data = omitAmounts(effect.data, findCovered(await store.read(path)))
    if (data !== undefined) kept.push({ ...effect, data })
    isPartly ||= data !== effect.data
  }
  return { effects: kept, isPartly }
}

/** Removes the fields with these keys from an addition. Returns undefined if that leaves none. */
function omitAmounts(amounts: string, keys: readonly string[], outer?: string): string | undefined {
  if (keys.length === 0 || !isObject(amounts)) return amounts
  const kept = new Map<string, string>()
  let isChanged = false
  for (const [name, text] of fieldsIn(amounts)) {
    const key = keyOf(name, outer)
    const rest = keys.includes(key) ? undefined : omitAmounts(text, keys, key)
    if (rest !== undefined) kept.set(name, rest)
    isChanged ||= rest !== text
  }
  if (!isChanged) return amounts
  return kept.size > 0 ? joinFields(kept) : undefined
}
